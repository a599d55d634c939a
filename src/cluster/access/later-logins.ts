/** Gives a cluster that began as a trial its first real superuser, and turns its logins on. */
import type { AccessControl } from './access-control.ts';
import type { AccessExchange } from './access-records.ts';
import { DEFAULT_REDIS_USER } from './first-users.ts';
import { hashesOf, withPasswords } from './password-hashes.ts';
import { newRole, type Role } from './role.ts';
import type { ScramVerifier } from './scram.ts';
import { hasWellKnownPassword } from './well-known-logins.ts';

/** False once somebody has a real password: a node that is given `--superuser` at every start must not set it again. */
export function lacksSuperuser({ openness, roles }: Pick<AccessControl, 'openness' | 'roles'>): boolean {
  if (openness !== 'trial') return openness === 'open';
  return !roles.values().some((role) => role.superuser && role.login && hasRealLogin(role));
}

function hasRealLogin(role: Role): boolean {
  const hasProof = role.passwords.length + hashesOf(role).length > 0 || role.certificate !== undefined;
  return hasProof && !hasWellKnownPassword(role);
}

/** Needs cluster version 7 where the cluster has no logins. The users come first, so that a crash in between locks nobody out. */
export async function addFirstSuperuser(access: AccessControl, name: string, password: ScramVerifier): Promise<void> {
  await access.change((roles) => {
    if (!lacksSuperuser(access)) return [];
    const before = roles.get(name) ?? null;
    const { door: _anyDoor, ...role }: Role = before ?? newRole(name);
    const after = withPasswords({ ...role, superuser: true, login: true }, [password], []);
    const closing = access.isRequired || name === DEFAULT_REDIS_USER ? [] : closeDefaultUser(roles);
    return [{ name, before, after }, ...closing];
  });
  if (!access.isRequired) await access.requireLogins();
}

/** Any ACL SETUSER on the default user of an open cluster has stored that it needs no password, which would keep Redis open. */
function closeDefaultUser(roles: ReadonlyMap<string, Role>): AccessExchange[] {
  const before = roles.get(DEFAULT_REDIS_USER);
  if (!before?.redis?.noPassword) return [];
  return [{ name: before.name, before, after: { ...before, redis: { ...before.redis, noPassword: false } } }];
}
