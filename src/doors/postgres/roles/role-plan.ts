/**
 * Roles are made and changed on either side: by SQL in PostgreSQL, and on all other ways in the catalog. This compares the two and says what
 * each has to take over from the other.
 *
 * PostgreSQL keeps beside each role what it was when both were the same the last time (`agreed`), so it is known who has changed something; a
 * role of the cluster knows which one of PostgreSQL it is (`Role.postgres`), so a role that was dropped is told from one that is not there
 * yet, and a new one from an old one of the same name.
 */

import type { AccessExchange } from '../../../cluster/access/access-records.ts';
import { isMd5Hash } from '../../../cluster/access/md5-password.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { isSqlRoleName } from '../../../cluster/access/role-names.ts';
import {
  agreedOn,
  type FoundRole,
  isSame,
  newRoleOf,
  OWN_ROLE,
  type RoleState,
  stateOf,
  superusersOf,
  withChangesOf,
} from './role-state.ts';

export interface FoundRoles {
  /** Tells this PostgreSQL from any other one. */
  readonly system: string;
  /** As PostgreSQL counts: 150018. */
  readonly version: number;
  readonly roles: readonly FoundRole[];
}

export interface RolePlan {
  /** For the catalog; to be done first. */
  readonly exchanges: readonly AccessExchange[];
  /** Roles of PostgreSQL that the cluster has no more. */
  readonly removed: readonly FoundRole[];
  readonly created: readonly Role[];
  /** Those that differ, or of which it is not written down yet that they do not. */
  readonly altered: readonly { readonly found: FoundRole; readonly wanted: RoleState }[];
}

export function planRoles(
  { system, roles: found }: Omit<FoundRoles, 'version'>,
  roles: ReadonlyMap<string, Role>,
): RolePlan {
  const byOid = new Map<string, Role>();
  const next = new Map<string, Role>();
  // A major upgrade makes another system, in which roles keep their oids and what was agreed.
  const agreedOids = new Set(found.filter(({ agreed }) => agreed !== null).map(({ oid }) => oid));
  for (const role of roles.values()) {
    const oid = role.postgres?.oid ?? '';
    if (role.postgres?.system === system) byOid.set(oid, role);
    else if (agreedOids.has(oid)) byOid.set(oid, { ...role, postgres: { system, oid } });
    else next.set(role.name, role);
  }
  const removed: FoundRole[] = [];
  const altered: { found: FoundRole; role: Role }[] = [];
  const keep = (each: FoundRole, role: Role): void => {
    next.set(each.name, role);
    altered.push({ found: each, role });
  };
  const formerNames = new Map(found.map(({ name, oid }) => [name, byOid.get(oid)?.name]));
  const others: FoundRole[] = [];
  for (const each of found) {
    const role = byOid.get(each.oid);
    if (role === undefined) others.push(each);
    else {
      const changed = withChangesOf(role, each, formerNames);
      keep(each, changed.name === each.name ? changed : { ...changed, name: each.name });
    }
  }
  for (const each of others) {
    const role = next.get(each.name);
    // Earlier versions have only taken its log-in away.
    const isOurs = each.agreed !== null || (each.isOfEarlier && !each.state.login && !each.state.superuser);
    const postgres = { system, oid: each.oid };
    if (role !== undefined && (each.agreed === null || each.name === OWN_ROLE))
      keep(each, { ...withSqlOnly(role, each, found), postgres });
    else if (each.name === OWN_ROLE) keepOwn(each);
    else if (role !== undefined || isOurs) removed.push(each);
    else if (!each.isRemoved || each.state.login) keep(each, { ...newRoleOf(each), postgres });
  }
  const names = new Set(found.map(({ name }) => name));
  const staying = new Set(found.filter((each) => !removed.includes(each)).map(({ name }) => name));
  const superusers = superusersOf(next);
  return {
    exchanges: exchangesFor(roles, next),
    removed,
    created: [...next.values()].filter(({ name }) => isSqlRoleName(name) && !names.has(name)),
    altered: altered
      .map(({ found: each, role }) => ({ found: each, wanted: wantedOf(role, superusers, staying) }))
      .filter(({ found: { state, agreed }, wanted }) => {
        return agreed === null || !isSame(agreedOn(state), agreed) || !isSame(wanted, state);
      }),
  };

  /** Clusters need not have a role of that name. It becomes one when somebody gives it a password with SQL. */
  function keepOwn(each: FoundRole): void {
    const { agreed, state } = each;
    if (agreed !== null && agreed.password !== agreedOn(state).password) {
      keep(each, { ...newRoleOf(each), postgres: { system, oid: each.oid } });
    } else if (isMd5Hash(state.password)) {
      // It opens no door, and the next one could not be told from it.
      altered.push({ found: each, role: { ...newRoleOf(each), passwords: [] } });
    } else if (agreed === null) altered.push({ found: each, role: newRoleOf(each) });
  }
}

/**
 * The first comparison after version 0.1, which left limits, and memberships in roles that it had not made, to
 * PostgreSQL alone. They count as changes by SQL.
 */
function withSqlOnly(role: Role, each: FoundRole, found: readonly FoundRole[]): Role {
  if (!each.isOfEarlier || each.agreed !== null) return role;
  const managed = new Set(found.filter(({ isOfEarlier }) => isOfEarlier).map(({ name }) => name));
  const memberOf = each.state.memberOf.filter((name) => managed.has(name));
  const agreed = { ...agreedOn(each.state), validUntil_ms: null, sessions_max: null, memberOf };
  return withChangesOf(role, { ...each, agreed });
}

/** A role that is not there yet, or is about to be removed, can have no members. */
function wantedOf(role: Role, superusers: ReadonlySet<string>, there: ReadonlySet<string>): RoleState {
  const state = stateOf(role, superusers.has(role.name));
  return { ...state, memberOf: state.memberOf.filter((name) => there.has(name)) };
}

function exchangesFor(before: ReadonlyMap<string, Role>, after: ReadonlyMap<string, Role>): AccessExchange[] {
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names]
    .map((name) => ({ name, before: before.get(name) ?? null, after: after.get(name) ?? null }))
    .filter((exchange) => exchange.before !== exchange.after);
}
