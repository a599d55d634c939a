/**
 * Who may use the admin port. Some paths are for everybody who reaches it (routes.ts says whom each is for). For the
 * others a caller is, in this order:
 *
 * 1. the user of a session token (cluster/access/session-tokens.ts), who has that user's rights also on this machine;
 * 2. on this machine with the node's token (admin-token.ts);
 * 3. on this machine under a name of the node, and trusted as far as `--admin-trust` says;
 * 4. a user of the cluster (HTTP Basic, or its certificate);
 * 5. before the cluster is formed: whoever shows the peer secret, or a certificate of the cluster's authority;
 * 6. in a cluster without logins: anybody on this machine under a name of the node.
 *
 * With `--auth=off`, 5 and 6 admit anybody under a name of the node.
 */

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { isWithinMachine, type Origin, originOf } from '../base/client-origin.ts';
import { FolkmootError } from '../base/errors.ts';
import { isLoopback } from '../base/loopback.ts';
import { plainAddress } from '../base/networks.ts';
import type { LoginRefusal } from '../cluster/access/access-control.ts';
import type { Posture } from '../cluster/access/posture.ts';
import { WELL_KNOWN_TEXT } from '../cluster/access/well-known-logins.ts';
import type { AdminToken } from './admin-token.ts';
import { isBrowser, isOwnName, refuseOtherOrigins } from './browsers.ts';
import type { Caller } from './route.ts';
import { accessTo, type RouteAccess } from './routes.ts';
import { accountOfPeer } from './socket-owner.ts';

/** Who on this machine needs neither password nor token; the option `admin-trust` says what each means. */
export type AdminTrust = 'loopback' | 'owner' | 'none';

export interface Admitted {
  readonly isSuperuser: boolean;
  readonly newToken: () => string;
}

export type AdminLogin = Admitted | LoginRefusal;

/** The cluster's users, as far as this port has to do with them. */
export interface AdminUsers {
  /** Whether somebody has to say who they are; null while this node does not know it yet. */
  isRequired(): boolean | null;
  /** By what it has stored, which may be outdated. */
  posture(): Posture;
  /** What a caller is told whom a cluster without logins does not serve; null for any other. */
  shutOut(origin: Origin): string | null;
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
  /** Left out: as `trustOf` decides. */
  readonly trust?: AdminTrust | undefined;
  readonly token?: AdminToken;
  /** Whether a caller who is not trusted on this machine may form the cluster. Nobody may when it is left out. */
  readonly mayForm?: (request: IncomingMessage) => Promise<boolean>;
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
  const posture = users.posture();
  const isRequired = users.isRequired() ?? (withoutQuorum && posture !== 'unknown' ? posture !== 'open' : null);
  const address = plainAddress(socket.remoteAddress);
  const origin = { ...originOf(socket, 'admin'), address };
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
  if (isRequired === null) throw usersUnknown();
  if (isRequired) {
    const caller = await logIn(request, users, anybody, origin);
    // The login may have waited for its turn, and the node may have lost its majority meanwhile.
    if (!withoutQuorum && users.isRequired() === null) throw usersUnknown();
    return entitled(caller, access);
  }
  if (posture === 'unformed') {
    if (!(await policy.mayForm?.(request))) throw notFounder();
  } else {
    const refusal = users.shutOut(origin);
    if (refusal !== null) throw new FolkmootError('FORBIDDEN', refusal, "Or run the command on the node's machine.");
  }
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
  return (
    isOwnName(headers, policy.names) && (await isTrusted(socket, access, trustOf(policy.trust, policy.users.posture())))
  );
}

/** Unless it is told otherwise, a node trusts all accounts only where each of them could log in as a superuser anyway. */
export function trustOf(trust: AdminTrust | undefined, posture: Posture): AdminTrust {
  if (trust !== undefined) return trust;
  return posture === 'open' || posture === 'trial' ? 'loopback' : 'owner';
}

/** Finding an owner may read the list of all sockets of the machine. */
const ownSockets = new WeakMap<Socket, boolean>();

async function isTrusted(socket: Socket, access: RouteAccess, trust: AdminTrust): Promise<boolean> {
  if (trust === 'none') return false;
  if (trust === 'loopback') {
    if (access === 'user') return true;
    if (access === 'superuser' && isLoopback(plainAddress(socket.localAddress))) return true;
  }
  const isOwn = ownSockets.get(socket) ?? (await accountOfPeer(socket)) === 'own';
  ownSockets.set(socket, isOwn);
  return isOwn;
}

async function logIn(request: IncomingMessage, users: AdminUsers, anybody: Caller, origin: Origin): Promise<Caller> {
  const given = credentialsOf(request.headers.authorization);
  if (given === null) {
    const certified = users.ofCertificate(origin);
    if (certified === null) throw noLogin(origin);
    return { ...anybody, ...certified };
  }
  const login = await users.login(given.name, given.password, origin);
  if (login === 'wrong') throw unauthorized('wrong name or password');
  if (login === 'throttled') throw unauthorized('too many wrong passwords came from this address');
  if (login === 'well-known') throw unauthorized(WELL_KNOWN_TEXT);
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

const LOG_IN = 'Give a user of the cluster: --user and --password-file, or curl -u.';

function unauthorized(text: string, cure = LOG_IN): FolkmootError {
  return new FolkmootError('UNAUTHORIZED', text, cure);
}

function usersUnknown(): FolkmootError {
  return new FolkmootError(
    'NOT_READY',
    'this node does not know the users yet, or cannot confirm them',
    'It is starting, or reaches no majority. Ask another node, or run the command on its machine, as root or as its user.',
  );
}

function noLogin({ isRemote }: Origin): FolkmootError {
  const orTrust = " Other accounts of the node's machine need no login if the node has --admin-trust=loopback.";
  return unauthorized('this port asks who you are', isRemote ? LOG_IN : LOG_IN + orTrust);
}

function notFounder(): FolkmootError {
  return unauthorized(
    'this node waits for its cluster, and answers only its operator until then',
    "Run the command on its machine, as root or as the node's account. From elsewhere, folkmoot init needs the node's FOLKMOOT_PEER_SECRET, or --client-cert with a certificate of its authority. A node with --auth=off answers everybody.",
  );
}

function credentialsOf(header: string | undefined): { name: string; password: string } | null {
  const match = /^basic +([A-Za-z0-9+/=]+)$/i.exec(header ?? '');
  if (match === null) return null;
  const text = Buffer.from(match[1] as string, 'base64').toString('utf8');
  const colon = text.indexOf(':');
  return colon < 0 ? null : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}
