/**
 * Passwords that are right at the same time, so that programs can change to a new one at their own pace.
 *
 * SCRAM names one salt and one number of iterations before the client proves anything. So the PostgreSQL door takes the newest password
 * of a role, and those that share both with it. PostgreSQL itself keeps only the newest; no client logs in there.
 */
import { FolkmootError } from '../../base/errors.ts';
import { hashesOf, withPasswords } from './password-hashes.ts';
import type { Role } from './role.ts';
import type { Salting, ScramVerifier } from './scram.ts';

/** Of each role. Programs are seldom more than one password behind. */
const ENDED_MAX = 4;

export function sharesSalt(one: Salting, other: Salting): boolean {
  return one.salt === other.salt && one.iterations === other.iterations;
}

/** What a further password has to share. Undefined where the role has none, or only an MD5 hash. */
export function saltingOf({ passwords }: Role): Salting | undefined {
  const newest = passwords.at(-1);
  if (newest === undefined || newest.md5 !== undefined) return undefined;
  return { salt: newest.salt, iterations: newest.iterations };
}

/** Those that the PostgreSQL door takes; the newest is last. */
export function scramPasswordsOf({ passwords }: Role): readonly ScramVerifier[] {
  const newest = passwords.at(-1);
  return newest === undefined ? [] : passwords.filter((verifier) => sharesSalt(verifier, newest));
}

/** The role with a further password, which is then its newest. Throws BAD_REQUEST where a present one would stop working. */
export function withOverlap(role: Role, verifier: ScramVerifier): Role {
  const { name, passwords } = role;
  const salting = saltingOf(role);
  if (salting === undefined && passwords.length > 0) {
    const cure = 'First set the present password again with folkmoot user passwd.';
    throw new FolkmootError(
      'BAD_REQUEST',
      `the password of "${name}" is an MD5 hash, which no other can overlap`,
      cure,
    );
  }
  if (salting !== undefined && !sharesSalt(verifier, salting)) {
    throw new FolkmootError(
      'BAD_REQUEST',
      `a verifier with a salt of its own cannot overlap the password of "${name}", because SCRAM offers a client only one salt`,
      'Give the password itself, with folkmoot user passwd --overlap or as "password".',
    );
  }
  const others = passwords.filter(({ storedKey }) => storedKey !== verifier.storedKey);
  if (others.length > 1) {
    const cure = 'When all programs use the newest one, end that overlap with folkmoot user end-overlap.';
    throw new FolkmootError('BAD_REQUEST', `"${name}" has ${others.length} passwords already`, cure);
  }
  return withPasswords(role, [...others, verifier], hashesOf(role));
}

/** The role with only its newest password. Throws BAD_REQUEST where it is not known which that is. */
export function withoutOverlap(role: Role): Role {
  if (hashesOf(role).length === 0) return withPasswords(role, role.passwords.slice(-1), []);
  throw new FolkmootError(
    'BAD_REQUEST',
    `"${role.name}" has a password that was set as a SHA-256 hash, so it is not known which one is the newest`,
    'Remove the old one with ACL SETUSER, or set the one that is to stay with folkmoot user passwd.',
  );
}

/**
 * By role, the passwords that have ended and share the salt of the present one. The PostgreSQL door can tell a proof of such a password
 * from a guess, so a program that was forgotten in an overlap holds nobody up. They are kept in memory only.
 */
export function endedPasswords(
  earlier: ReadonlyMap<string, readonly ScramVerifier[]>,
  before: ReadonlyMap<string, Role>,
  after: ReadonlyMap<string, Role>,
): Map<string, readonly ScramVerifier[]> {
  const byRole = new Map<string, readonly ScramVerifier[]>();
  for (const [name, role] of after) {
    const salting = saltingOf(role);
    if (salting === undefined) continue;
    const ended = [...(earlier.get(name) ?? []), ...(before.get(name)?.passwords ?? [])].filter(
      (old) => sharesSalt(old, salting) && !role.passwords.some(({ storedKey }) => storedKey === old.storedKey),
    );
    if (ended.length > 0) byRole.set(name, ended.slice(-ENDED_MAX));
  }
  return byRole;
}
