/**
 * Who may use the admin port. Some paths are for everybody who reaches it (routes.ts says whom each is for). For the
 * others a caller is, in this order:
 *
 * 1. the user of a session token (cluster/access/session-tokens.ts), who has that user's rights also on this machine;
 * 2. on this machine with the node's token (admin-token.ts);
 * 3. on this machine under a name of the node, and trusted as far as `--admin-trust` says;
 * 4. a user of the cluster (HTTP Basic, or its certificate), or anybody under a name of the node where the cluster has no users.
 */

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { type Origin, originOf } from '../base/client-origin.ts';
import { FolkmootError } from '../base/errors.ts';
import { isLoopback } from '../base/loopback.ts';
import { plainAddress } from '../base/networks.ts';
import type { AdminToken } from './admin-token.ts';
import { isBrowser, isOwnName, refuseOtherOrigins } from './browsers.ts';
import type { Caller } from './route.ts';
import { accessTo, type RouteAccess } from './routes.ts';
import { isWithinMachine, ownerOfPeer } from './socket-owner.ts';

/** Who on this machine needs neither password nor token; the option `admin-trust` says what each means. */
export type AdminTrust = 'loopback' | 'owner' | 'none';

export interface Admitted {
  readonly isSuperuser: boolean;
  readonly newToken: () => string;
}

export type AdminLogin = Admitted | 'wrong' | 'throttled';

/** The cluster's users, as far as this port has to do with them. */
export interface AdminUsers {
  /** Whether somebody has to say who they are; null while this node does not know it yet. */
  isRequired(): boolean | null;
  /** The same by what it has stored, which may be outdated; null when it has nothing. */
  wasRequired(): boolean | null;
  /** Null for a token that is none, or has ended, or comes from where its user may not log in. */
  ofToken(token: string, origin: Origin): { readonly user: string; readonly isSuperuser: boolean } | null;
  /** The user whom the certificate alone logs in. */
  ofCertificate(origin: Origin): (Admitted & { readonly user: string }) | null;
  login(name: string, password: string, origin: Origin): Promise<AdminLogin>;
}

export interface AdminPolicy {
  readonly users: AdminUsers;
  /** By which this node is known, beside its addresses: lower case. */
  readonly names: ReadonlySet<string>;
  /** `loopback` when left out. */
  readonly trust?: AdminTrust | undefined;
  readonly token?: AdminToken;
}

/** The refusal of somebody who has proved who they are. */
export class NotEntitled extends FolkmootError {
  readonly user: string;

  constructor(user: string) {
    super('FORBIDDEN', `"${user}" is not a superuser`, 'Changes are for superusers.');
    this.user = user;
  }
}

/** Rejects with FORBIDDEN, UNAUTHORIZED or NOT_READY unless the request may be answered. */
export async function admit(request: IncomingMessage, path: string, policy: AdminPolicy): Promise<Caller> {
  const { headers, method = '', socket } = request;
  const { users, names } = policy;
  if (method === 'POST') refuseOtherOrigins(headers);
  const { access, withoutQuorum = false } = accessTo(method, path);
  const isRequired = users.isRequired() ?? (withoutQuorum ? users.wasRequired() : null);
  const address = plainAddress(socket.remoteAddress);
  const origin = { ...originOf(socket), address };
  const anybody: Caller = { user: '', isSuperuser: false, hasUsers: isRequired !== false, address };
  if (access === 'everybody') return anybody;
  const isNamed = isOwnName(headers, names);
  if (access === 'scraper' && (isNamed || !isBrowser(headers))) return anybody;
  const session = sessionOf(request) ?? '';
  if (isRequired === true && session !== '') {
    const found = users.ofToken(session, origin);
    if (found === null) throw unauthorized('the session has ended');
    return entitled({ ...anybody, ...found }, access);
  }
  if (access !== 'login' && (await isLocal(request, access, policy))) return anybody;
  if (isRequired === null) {
    throw new FolkmootError(
      'NOT_READY',
      'this node does not know the users yet, or cannot confirm them',
      'It is starting, or reaches no majority. Ask another node, or run the command on its machine, as root or as its user.',
    );
  }
  if (isRequired) return entitled(await logIn(request, users, anybody, origin), access);
  if (!isNamed) {
    throw new FolkmootError(
      'FORBIDDEN',
      `"${request.headers.host ?? ''}" is not a name of this node`,
      'Use its address, or name it with --admin-names.',
    );
  }
  return anybody;
}

async function isLocal(
  { socket, headers }: IncomingMessage,
  access: RouteAccess,
  policy: AdminPolicy,
): Promise<boolean> {
  if (!isWithinMachine(socket)) return false;
  const bearer = /^bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1];
  if (bearer !== undefined && policy.token?.matches(bearer)) return true;
  return isOwnName(headers, policy.names) && (await isTrusted(socket, access, policy.trust ?? 'loopback'));
}

/** Finding an owner reads the list of all sockets of the machine. */
const owners = new WeakMap<Socket, number | null>();

async function isTrusted(socket: Socket, access: RouteAccess, trust: AdminTrust): Promise<boolean> {
  if (trust === 'none') return false;
  if (trust === 'loopback') {
    if (access === 'user') return true;
    if (access === 'superuser' && isLoopback(plainAddress(socket.localAddress))) return true;
  }
  // These two can read the token anyway.
  const account = owners.get(socket) ?? (await ownerOfPeer(socket));
  owners.set(socket, account);
  return account === 0 || account === process.getuid?.();
}

async function logIn(request: IncomingMessage, users: AdminUsers, anybody: Caller, origin: Origin): Promise<Caller> {
  const given = credentialsOf(request.headers.authorization);
  if (given === null) {
    const certified = users.ofCertificate(origin);
    if (certified === null) throw unauthorized('this port asks who you are');
    return { ...anybody, ...certified };
  }
  const login = await users.login(given.name, given.password, origin);
  if (login === 'wrong') throw unauthorized('wrong name or password');
  if (login === 'throttled') throw unauthorized('too many wrong passwords came from this address');
  return { ...anybody, user: given.name, ...login };
}

function entitled(caller: Caller, access: RouteAccess): Caller {
  if (caller.isSuperuser || (access !== 'superuser' && access !== 'owner')) return caller;
  throw new NotEntitled(caller.user);
}

/** The token of a console; empty before its log-in, and undefined for other clients. */
export function sessionOf({ headers }: IncomingMessage): string | undefined {
  return /^session\b *(\S*)$/i.exec(headers.authorization ?? '')?.[1];
}

function unauthorized(text: string): FolkmootError {
  return new FolkmootError('UNAUTHORIZED', text, 'Give a user of the cluster: --user and --password-file, or curl -u.');
}

function credentialsOf(header: string | undefined): { name: string; password: string } | null {
  const match = /^basic +([A-Za-z0-9+/=]+)$/i.exec(header ?? '');
  if (match === null) return null;
  const text = Buffer.from(match[1] as string, 'base64').toString('utf8');
  const colon = text.indexOf(':');
  return colon < 0 ? null : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}
