/**
 * What each kind of statement needs permission for: the table that authorization.ts checks by and docs/reference/permissions.md is written from. A kind
 * without an entry is an error of types.
 */
import type { Permission } from '../../../cluster/access/role.ts';
import type { Statement } from '../language/ast.ts';

/** What the permission has to be on: what the statement names, or all of its kind. A permission on what that lies in will do, too. */
export type Scope =
  | 'all keyspaces'
  | 'the keyspace'
  | 'the table'
  | 'the table of the index'
  | 'the functions of the keyspace'
  | 'the function'
  | 'all roles'
  | 'the role'
  | 'what it is for';

export interface StatementNeed {
  readonly permission: Permission;
  readonly on: Scope;
  /** Only with conditions, whose answer tells what is in the table. */
  readonly isForConditions?: true;
}

export interface StatementAccess {
  /** All of them. Empty: every user. */
  readonly needs: readonly StatementNeed[];
  /** What else decides, in words. */
  readonly remark?: string;
  /** Users need nothing where it is about themselves: the statement asks for the permission itself (roles.ts). */
  readonly isOwnFree?: true;
  /** Nobody can: there is no such thing here. */
  readonly isRefused?: true;
}

function needs(permission: Permission, on: Scope, remark?: string): StatementAccess {
  return { needs: [{ permission, on }], ...(remark === undefined ? {} : { remark }) };
}

const WRITING: StatementAccess = {
  needs: [
    { permission: 'MODIFY', on: 'the table' },
    { permission: 'SELECT', on: 'the table', isForConditions: true },
  ],
};
const REFUSED: StatementAccess = { needs: [], isRefused: true };
const OF_BASE = 'a view has the permissions of its base table';
const SUPERUSERS = 'superusers are changed by superusers alone';
const OTHER_DOORS = `${SUPERUSERS}; a permission on all roles reaches only those that are held to the CQL door`;

export const STATEMENT_ACCESS: Readonly<Record<Statement['kind'], StatementAccess>> = {
  select: needs(
    'SELECT',
    'the table',
    'every user reads the tables of the system that drivers need; masked columns need UNMASK to be seen, and that or SELECT_MASKED to be compared',
  ),
  insert: WRITING,
  insertJson: WRITING,
  update: WRITING,
  delete: WRITING,
  batch: { needs: [], remark: 'what its statements need' },
  truncate: needs('MODIFY', 'the table'),
  use: { needs: [] },
  describe: { needs: [] },

  createKeyspace: needs('CREATE', 'all keyspaces'),
  alterKeyspace: needs('ALTER', 'the keyspace'),
  dropKeyspace: needs('DROP', 'the keyspace'),
  createTable: needs('CREATE', 'the keyspace'),
  alterTable: needs('ALTER', 'the table'),
  dropTable: needs('DROP', 'the table'),
  createType: needs('CREATE', 'the keyspace'),
  alterType: needs('ALTER', 'the keyspace'),
  dropType: needs('DROP', 'the keyspace'),
  createIndex: needs('ALTER', 'the table'),
  dropIndex: needs('ALTER', 'the table of the index'),

  createView: needs('ALTER', 'the table'),
  alterView: needs('ALTER', 'the table', OF_BASE),
  dropView: needs('ALTER', 'the table', OF_BASE),
  createFunction: needs(
    'CREATE',
    'the functions of the keyspace',
    'and ALTER on one of the same name; a call needs EXECUTE',
  ),
  dropFunction: needs('DROP', 'the function'),
  createAggregate: needs(
    'CREATE',
    'the functions of the keyspace',
    'as for a function, and EXECUTE on those that it calls',
  ),
  dropAggregate: needs('DROP', 'the function'),
  createRole: needs('CREATE', 'all roles', SUPERUSERS),
  alterRole: { ...needs('ALTER', 'the role', `every user changes its own password; ${OTHER_DOORS}`), isOwnFree: true },
  dropRole: needs('DROP', 'the role', OTHER_DOORS),
  grantRole: needs('AUTHORIZE', 'the role', OTHER_DOORS),
  revokeRole: needs('AUTHORIZE', 'the role', OTHER_DOORS),
  grantPermissions: needs('AUTHORIZE', 'what it is for', 'and what is granted'),
  revokePermissions: needs('AUTHORIZE', 'what it is for'),
  listRoles: { needs: [], remark: 'shows those of the user; with DESCRIBE on all roles every one' },
  listUsers: { needs: [], remark: 'shows the user itself; with DESCRIBE on all roles everybody' },
  listPermissions: { ...needs('DESCRIBE', 'all roles', 'every user lists its own without it'), isOwnFree: true },

  addIdentity: REFUSED,
  dropIdentity: REFUSED,

  createTrigger: REFUSED,
  dropTrigger: REFUSED,
};
