/** What the rules of ACL SETUSER do to the passwords of a role. */
import { saltingOf, scramPasswordsOf } from '../../../cluster/access/overlap.ts';
import { hashesOf, hashOfPassword, withPasswords } from '../../../cluster/access/password-hashes.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { isPasswordOf, makeVerifier, type ScramVerifier } from '../../../cluster/access/scram.ts';
import { replyError } from '../protocol/errors.ts';
import { AclRuleError, type AclStep, type AclUser, NEW_USER } from './rules.ts';

type PasswordStep = Exclude<AclStep, { type: 'edit' }>;

/** What is worked out of a password in a rule before the role is changed, because it takes time. */
export interface GivenPassword {
  readonly verifier: ScramVerifier;
  /** Stored keys of the same password: of what the role has, and of `verifier`. */
  readonly same: readonly string[];
  readonly sha256: string;
}

const NO_SUCH_PASSWORD = 'The password you are trying to remove from the user does not exist';

const UNKNOWN_VERIFIER =
  'This is not a SHA-256 hash: ACL LIST showed it for a salted password, which is not in this cluster or cannot be copied by you. Give the password itself (>...) or its SHA-256 hash';
/** Tells what stands for a verifier from the SHA-256 hash of a password. */
const VERIFIER_MARK = '5a17ed005a17ed00';

/** What stands for the password in ACL LIST. */
export function shownHash({ storedKey }: ScramVerifier): string {
  return VERIFIER_MARK + Buffer.from(storedKey, 'base64').toString('hex').slice(VERIFIER_MARK.length);
}

/** By password. `mayOverlap`: one that is added takes the salt of those that it joins, so that the PostgreSQL door takes them all. */
export async function givenPasswords(
  steps: readonly AclStep[],
  role: Role | undefined,
  mayOverlap: boolean,
): Promise<Map<string, GivenPassword>> {
  const sameOf = new Map<string, string[]>();
  for (const step of steps) {
    if (!('password' in step) || sameOf.has(step.password)) continue;
    const same: string[] = [];
    for (const known of role?.passwords ?? []) if (await isPasswordOf(known, step.password)) same.push(known.storedKey);
    sameOf.set(step.password, same);
  }
  // Tools write `resetpass >old >new`. With another salt, the SQL logins that are under way would fail.
  const isReplaced =
    steps.some(({ type }) => type === 'clearPasswords' || type === 'reset') &&
    sameOf.values().every((same) => same.length === 0);
  let salting = role === undefined || isReplaced ? undefined : saltingOf(role);
  const given = new Map<string, GivenPassword>();
  for (const [password, same] of sameOf) {
    const verifier = await makeVerifier(password, mayOverlap ? salting : undefined);
    salting ??= verifier;
    given.set(password, { verifier, same: [...same, verifier.storedKey], sha256: hashOfPassword(password) });
  }
  return given;
}

/** Throws a ReplyError where a new password would end one at the PostgreSQL door that stays right at the others. */
export function checkOverlap(before: Role | null, after: Role): void {
  if (before === null || (after.door ?? 'postgres') !== 'postgres' || saltingOf(before) === undefined) return;
  const isIn = (verifiers: readonly ScramVerifier[], one: ScramVerifier | undefined): boolean =>
    verifiers.some(({ storedKey }) => storedKey === one?.storedKey);
  const present = before.passwords.at(-1);
  const isEnded = isIn(after.passwords, present) && !isIn(scramPasswordsOf(after), present);
  if (!isEnded || isIn(before.passwords, after.passwords.at(-1))) return;
  throw replyError(
    `ERR a password with a salt of its own cannot overlap that of '${after.name}', because SCRAM offers SQL clients only one salt. Give the password itself (>...), or replace the present one (resetpass)`,
  );
}

/** `copyable`: the verifiers that the role may be given by what ACL LIST shows of them. Throws AclRuleError. */
export function changePasswords(
  step: PasswordStep,
  role: Role,
  copyable: readonly ScramVerifier[],
  given: ReadonlyMap<string, GivenPassword>,
): Role {
  const hashes = hashesOf(role);
  if (step.type === 'clearPasswords' || step.type === 'reset') return withPasswords(role, [], []);
  if (step.type === 'addHash') {
    if (role.passwords.some((verifier) => step.hash === shownHash(verifier))) return role;
    const known = copyable.find((verifier) => step.hash === shownHash(verifier));
    if (known !== undefined) return withPasswords(role, [...role.passwords, known], hashes);
    if (step.hash.startsWith(VERIFIER_MARK)) throw new AclRuleError(UNKNOWN_VERIFIER);
    return withPasswords(role, role.passwords, [...new Set([...hashes, step.hash])]);
  }
  const password = 'password' in step ? (given.get(step.password) as GivenPassword) : undefined;
  const hash = 'hash' in step ? step.hash : password?.sha256;
  const isIt = (verifier: ScramVerifier): boolean =>
    password === undefined ? hash === shownHash(verifier) : password.same.includes(verifier.storedKey);
  const otherPasswords = role.passwords.filter((verifier) => !isIt(verifier));
  const otherHashes = hashes.filter((other) => other !== hash);
  if (step.type === 'addPassword' && password !== undefined) {
    // One that is set again is not kept twice.
    const kept = role.passwords.find((verifier) => isIt(verifier) && verifier.md5 === undefined);
    return withPasswords(role, [...otherPasswords, kept ?? password.verifier], otherHashes);
  }
  const removed = role.passwords.length + hashes.length - otherPasswords.length - otherHashes.length;
  if (removed === 0) throw new AclRuleError(NO_SUCH_PASSWORD);
  return withPasswords(role, otherPasswords, otherHashes);
}

/** Whether it needs a password follows from what is done to them. */
export function userAfter(step: PasswordStep, user: AclUser): AclUser {
  if (step.type === 'reset') return NEW_USER;
  if (step.type === 'clearPasswords') return { ...user, noPassword: step.noPassword };
  return step.type === 'addPassword' || step.type === 'addHash' ? { ...user, noPassword: false } : user;
}
