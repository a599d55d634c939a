/** Clauses on roles and grants that would limit access in Cassandra and cannot here. They are refused, so that nobody relies on them. */
import type { Permission } from '../../../cluster/access/role.ts';
import { invalidRequest } from '../errors.ts';
import type { GrantPermissions, RoleOptions } from '../language/ast.ts';
import type { Schema } from '../schema/model.ts';
import { routineName } from '../schema/routines.ts';

/** These act on a keyspace or a function itself. The others reach only the rows of tables, or a body that everybody can read. */
const OF_OWNERS: readonly Permission[] = ['ALTER', 'DROP', 'AUTHORIZE'];

export function refuseRoleRestrictions({ cidrGroups, datacenters, options }: RoleOptions): void {
  const cure = 'to limit where a user logs in from, run "folkmoot user networks NAME NETWORK..."';
  if (Array.isArray(cidrGroups)) throw invalidRequest(`ACCESS FROM CIDRS is not supported; ${cure}`);
  if (Array.isArray(datacenters))
    throw invalidRequest(`ACCESS TO DATACENTERS is not supported, because every node serves every user; ${cure}`);
  if (options !== undefined && options.size > 0)
    throw invalidRequest('OPTIONS of roles are not supported, because nothing would read them; leave them out');
}

/** Permissions on all tables are stored as those on their keyspace, and those on a function as those on all of its name. */
export function refuseWiderGrant(
  { resource, permissions }: GrantPermissions,
  keyspace: string | null,
  schema: Schema,
): void {
  const wider = permissions.filter((permission) => OF_OWNERS.includes(permission)).join(', ');
  if (wider === '') return;
  if (resource.kind === 'allTables') {
    throw invalidRequest(
      `${wider} on ALL TABLES would also hold for the keyspace itself; grant that ON KEYSPACE if you mean it, or on each table`,
    );
  }
  if (resource.kind !== 'function') return;
  const { keyspace: own = keyspace ?? '', name } = resource.function;
  const overloads = schema.keyspaces.get(own)?.routines.filter((routine) => routine.name === name) ?? [];
  if (overloads.length > 1) {
    throw invalidRequest(
      `${wider} would hold for all of ${overloads.map(routineName).join(', ')}, because overloads share their permissions; give them different names, or grant that ON ALL FUNCTIONS IN KEYSPACE`,
    );
  }
}
