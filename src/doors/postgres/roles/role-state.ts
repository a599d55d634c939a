/** What a role is in the cluster and in PostgreSQL alike. All else is one side's own: what it may do with tables, with keys, with keyspaces. */

import { createHash } from 'node:crypto';
import { isMd5Hash, MD5_PREFIX } from '../../../cluster/access/md5-password.ts';
import { withPasswords } from '../../../cluster/access/password-hashes.ts';
import { newRole, type Role } from '../../../cluster/access/role.ts';
import { isSqlRoleName } from '../../../cluster/access/role-names.ts';
import { md5Verifier, parseVerifier, verifierText } from '../../../cluster/access/scram.ts';

export interface RoleState {
  readonly login: boolean;
  readonly superuser: boolean;
  /** A verifier or an MD5 hash as PostgreSQL keeps it; '' for none. */
  readonly password: string;
  readonly validUntil_ms: number | null;
  readonly sessions_max: number | null;
  /** In order of name. */
  readonly memberOf: readonly string[];
}

/** A state whose password is only a hash of the verifier: everybody may read where PostgreSQL keeps it. */
export type AgreedState = RoleState;

/** As PostgreSQL has it. */
export interface FoundRole {
  readonly name: string;
  readonly oid: string;
  readonly state: RoleState;
  /** As it was when both sides were the same the last time; null when they never were. */
  readonly agreed: AgreedState | null;
  /** It was removed from the cluster, and is there only for what it owns. */
  readonly isRemoved: boolean;
  /** Earlier versions have made it from a role of the cluster. */
  readonly isOfEarlier: boolean;
}

const NEW: AgreedState = {
  login: false,
  superuser: false,
  password: '',
  validUntil_ms: null,
  sessions_max: null,
  memberOf: [],
};

/** The superuser that every PostgreSQL of the cluster has, and by which the nodes themselves log in. */
export const OWN_ROLE = 'postgres';

/** What the role has to be in PostgreSQL. `isSuperuser`: as `superusersOf` says. */
export function stateOf(role: Role, isSuperuser: boolean): RoleState {
  const newest = role.passwords.at(-1);
  const isOwn = role.name === OWN_ROLE;
  return {
    login: role.login || isOwn,
    superuser: isSuperuser || isOwn,
    password: newest === undefined ? '' : verifierText(newest),
    validUntil_ms: role.validUntil_ms ?? null,
    sessions_max: role.sessions_max ?? null,
    memberOf: role.memberOf.filter(isSqlRoleName).sort(),
  };
}

/**
 * Who has SUPERUSER in PostgreSQL: superusers, and their members by a grant at another door, whose password CREATEROLE could
 * set otherwise. A grant by SQL means what it means in PostgreSQL. To be a superuser at other doors gives such a member, or
 * whoever sets its password, no more than SET ROLE does.
 */
export function superusersOf(roles: ReadonlyMap<string, Role>): Set<string> {
  const found = new Set([OWN_ROLE]);
  for (const { name, superuser } of roles.values()) if (superuser) found.add(name);
  const members = new Set(found);
  for (let before = 0; before !== members.size;) {
    before = members.size;
    for (const { name, memberOf, grantedBySql } of roles.values()) {
      if (memberOf.some((group) => members.has(group))) members.add(name);
      if (memberOf.some((group) => members.has(group) && !grantedBySql?.includes(group))) found.add(name);
    }
  }
  return found;
}

export function agreedOn(state: RoleState): AgreedState {
  const { password } = state;
  // It has no secret salt, so passwords could be tried against a hash of it.
  if (isMd5Hash(password)) return { ...state, password: MD5_PREFIX };
  return { ...state, password: password === '' ? '' : createHash('sha256').update(password).digest('hex') };
}

export function isSame(one: RoleState, other: RoleState): boolean {
  return FIELDS.every((field) => String(one[field]) === String(other[field]));
}

export const FIELDS = ['login', 'superuser', 'password', 'validUntil_ms', 'sessions_max', 'memberOf'] as const;

/**
 * The role with what has changed in PostgreSQL since both sides were the same; the same object when it has all of that.
 * `formerNames`: what the cluster calls the roles of PostgreSQL, which may have been renamed.
 */
export function withChangesOf(
  role: Role,
  found: FoundRole,
  formerNames?: ReadonlyMap<string, string | undefined>,
): Role {
  const { state, agreed } = found;
  if (agreed === null) return role;
  const now = agreedOn(state);
  const known = stateOf(role, role.superuser);
  const isNews = (field: 'login' | 'superuser' | 'password' | 'validUntil_ms' | 'sessions_max'): boolean =>
    now[field] !== agreed[field] && state[field] !== known[field];
  let changed = role;
  if (isNews('login')) changed = { ...changed, login: state.login };
  if (isNews('superuser')) changed = { ...changed, superuser: state.superuser };
  if (isNews('password') || hasOtherMd5(role, found)) changed = withPasswordOf(changed, found);
  if (isNews('validUntil_ms')) changed = withLimit(changed, 'validUntil_ms', state.validUntil_ms);
  if (isNews('sessions_max')) changed = withLimit(changed, 'sessions_max', state.sessions_max);
  const added = state.memberOf.filter((name) => !agreed.memberOf.includes(name) && !role.memberOf.includes(name));
  const taken = agreed.memberOf.filter((name) => !state.memberOf.includes(name) && role.memberOf.includes(name));
  if (added.length + taken.length === 0) return changed;
  const memberOf = [...role.memberOf.filter((name) => !taken.includes(name)), ...added];
  const grantedElsewhere = role.memberOf.filter((name) => !role.grantedBySql?.includes(name));
  const grantedBySql = memberOf.filter((name) => !grantedElsewhere.includes(formerNames?.get(name) ?? name));
  return { ...changed, memberOf, grantedBySql };
}

/** What was agreed does not tell one MD5 hash from another, but only SQL can have set a new one. */
function hasOtherMd5(role: Role, { name, state }: FoundRole): boolean {
  const known = role.passwords.at(-1)?.md5;
  return known !== undefined && isMd5Hash(state.password) && (known.hash !== state.password || known.user !== name);
}

function withPasswordOf(role: Role, { name, state: { password } }: FoundRole): Role {
  const verifier = isMd5Hash(password) ? md5Verifier({ hash: password, user: name }) : parseVerifier(password);
  if (verifier !== null) return withPasswords(role, [verifier], []);
  // What cannot be read counts as none. If it were news for ever, no other change would reach PostgreSQL.
  return role.passwords.length === 0 ? role : withPasswords(role, [], []);
}

/** A role of the cluster that PostgreSQL has had first. */
export function newRoleOf(found: FoundRole): Role {
  return withChangesOf(newRole(found.name), { ...found, agreed: NEW });
}

function withLimit(role: Role, field: 'validUntil_ms' | 'sessions_max', value: number | null): Role {
  const { [field]: _before, ...others } = role;
  return value === null ? others : { ...others, [field]: value };
}
