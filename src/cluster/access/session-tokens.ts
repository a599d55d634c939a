/**
 * What a browser shows instead of a password. Nothing is stored: every node can check a token, also after a restart and without
 * a quorum.
 *
 *   base64url(name) . end, in Unix milliseconds . HMAC
 *
 * The HMAC also covers the cluster's id and the role's id and passwords, so a token ends when the password changes or the role is
 * made anew. It outlasts the beginning of an overlap, but not its end: it does not say which of two passwords has earned it.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { AccessControl } from './access-control.ts';
import type { Role } from './role.ts';
import { verifierText } from './scram.ts';

export const SESSION_MS = 12 * 3_600_000;
/** By which the clock of the node that has issued a token may be ahead. */
const SKEW_MS = 5 * 60_000;

export interface Signer {
  readonly clusterId: string;
  /** Nothing from the catalog: a backup holds all of that. */
  readonly secret: string;
}

export function issueToken(signer: Signer, role: Role, now_ms: number): string {
  const end_ms = Math.floor(now_ms) + SESSION_MS;
  return `${Buffer.from(role.name).toString('base64url')}.${end_ms}.${signature(signer, role, end_ms)}`;
}

/** Null for a token that is forged or has ended. */
export function roleOfToken(signer: Signer, access: AccessControl, token: string, now_ms: number): Role | null {
  const [, name = '', end = '', given = ''] = /^([\w-]+)\.(\d{1,15})\.([\w-]{43})$/.exec(token) ?? [];
  const role = access.roles.get(Buffer.from(name, 'base64url').toString());
  const end_ms = Number(end);
  if (given === '' || role === undefined || !access.mayLogIn(role)) return null;
  if (end_ms <= now_ms || end_ms > now_ms + SESSION_MS + SKEW_MS) return null;
  const isSigned = (passwords: Role['passwords']): boolean =>
    timingSafeEqual(Buffer.from(given), Buffer.from(signature(signer, { ...role, passwords }, end_ms)));
  const { passwords } = role;
  return isSigned(passwords) || (passwords.length > 1 && isSigned(passwords.slice(0, -1))) ? role : null;
}

function signature({ clusterId, secret }: Signer, role: Role, end_ms: number): string {
  const key = createHmac('sha256', secret).update('folkmoot: session tokens').digest();
  const { name, id = '', passwords, passwordHashes, certificate } = role;
  const signed = [clusterId, name, id, end_ms, passwords.map(verifierText), passwordHashes?.sha256 ?? []];
  // One that a certificate alone has earned ends when the user needs a password again.
  if (certificate?.withPassword === false) signed.push(certificate.name);
  return createHmac('sha256', key).update(JSON.stringify(signed)).digest('base64url');
}
