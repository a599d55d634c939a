/** What a restore makes of the users of a backup and those of the new cluster. */
import type { CatalogRecords } from '../catalog/catalog-store.ts';
import { putInitialAccess, readRoles, readSettings } from './access-records.ts';
import { DEFAULT_REDIS_USER, keepsPeopleOut, LOCAL_SUPERUSERS } from './first-users.ts';
import { withPasswords } from './password-hashes.ts';
import { newRole, type Role } from './role.ts';
import { isPasswordOf } from './scram.ts';
import { opennessOf } from './well-known-logins.ts';

/** In a backup of a cluster of `folkmoot up`: those as whom anybody can log in who has read the manual. */
export async function wellKnownUsers(restored: ReadonlyMap<string, unknown>): Promise<string[]> {
  const roles = readRoles(restored);
  const names = new Set<string>();
  for (const name of LOCAL_SUPERUSERS) {
    for (const verifier of roles.get(name)?.passwords ?? []) if (await isPasswordOf(verifier, name)) names.add(name);
  }
  const everybody = roles.get(DEFAULT_REDIS_USER);
  // A cluster's first users have no id. One that has was made on purpose.
  if (everybody?.redis?.noPassword && (names.size > 0 || everybody.id === undefined)) names.add(DEFAULT_REDIS_USER);
  return [...names];
}

/**
 * The roles of a backup replace those of the same name, and others stay. Roles are linked to those of PostgreSQL anew, since
 * that has been replaced too. A restore never turns authentication off, and brings no well-known log-in into a cluster that
 * keeps people out. Where only one side has logins, the other side's default user does not stay without a password: any ACL SETUSER stores
 * it so there, and nobody has chosen that. Returns the users of the backup whose log-in was left behind.
 */
export function restoreAccess(
  records: CatalogRecords,
  restored: ReadonlyMap<string, unknown>,
  wellKnown: readonly string[],
): readonly string[] {
  const present = new Map(records.entries());
  const { authentication } = readSettings(present);
  const roles = readRoles(present);
  const hadLogins = readSettings(restored).authentication;
  const restoredRoles = readRoles(restored);
  const isClosed =
    keepsPeopleOut({ authentication, roles: roles.values() }) || opennessOf(authentication, roles) === 'closed';
  const locked = new Set(isClosed ? wellKnown : []);
  const everybody = (authentication ? restoredRoles : roles).get(DEFAULT_REDIS_USER);
  if (authentication !== hadLogins && everybody?.redis?.noPassword) {
    if (authentication) locked.add(everybody.name);
    else roles.set(everybody.name, withoutLogin(everybody));
  }
  for (const [name, role] of restoredRoles) {
    roles.set(name, locked.has(name) ? (roles.get(name) ?? withoutLogin(role)) : role);
  }
  putInitialAccess(records, {
    authentication: authentication || hadLogins,
    roles: [...roles.values()].map(({ postgres: _link, ...role }) => newRole(role.name, role)),
  });
  return [...locked];
}

function withoutLogin(role: Role): Role {
  return { ...withPasswords(role, [], []), redis: role.redis && { ...role.redis, noPassword: false } };
}
