/**
 * What a browser shows instead of a password. Nothing is stored: every node can check a token, also after a restart and without
 * a quorum.
 *
 *   base64url(name) . end, in Unix milliseconds . HMAC
 *
 * The HMAC also covers the role's id and passwords, so a token ends when the password changes or the role is made anew.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import type { AccessControl } from './access-control.ts';
import type { Role } from './role.ts';
import { verifierText } from './scram.ts';

export const SESSION_MS = 12 * 3_600_000;

export function issueToken(access: AccessControl, role: Role, now_ms: number): string {
  const end_ms = Math.floor(now_ms) + SESSION_MS;
  return `${Buffer.from(role.name).toString('base64url')}.${end_ms}.${signature(access, role, end_ms)}`;
}

/** Null for a token that is forged or has ended. */
export function roleOfToken(access: AccessControl, token: string, now_ms: number): Role | null {
  const [, name = '', end = '', given = ''] = /^([\w-]+)\.(\d{1,15})\.([\w-]{43})$/.exec(token) ?? [];
  const role = access.roles.get(Buffer.from(name, 'base64url').toString());
  if (given === '' || role === undefined || !access.mayLogIn(role) || Number(end) <= now_ms) return null;
  return timingSafeEqual(Buffer.from(given), Buffer.from(signature(access, role, Number(end)))) ? role : null;
}

function signature(access: AccessControl, role: Role, end_ms: number): string {
  // A hash, not an HMAC: those of this secret are shown to anybody, as the salts of names that nobody has.
  const key = createHash('sha256').update('folkmoot: session tokens').update(access.decoySecret.bytes()).digest();
  const { name, id = '', passwords, passwordHashes } = role;
  const signed = [name, id, end_ms, passwords.map(verifierText), passwordHashes?.sha256 ?? []];
  return createHmac('sha256', key).update(JSON.stringify(signed)).digest('base64url');
}
