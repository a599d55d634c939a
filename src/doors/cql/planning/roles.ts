/** CREATE, ALTER, DROP and LIST ROLE and USER, GRANT and REVOKE: over the cluster's users, which serve all doors. */

import { FolkmootError } from '../../../base/errors.ts';
import type { AccessControl, RoleEdit } from '../../../cluster/access/access-control.ts';
import {
  MASK_PERMISSIONS,
  newRole,
  PERMISSIONS,
  type Permission,
  type Role,
  roleIn,
  roleResource,
} from '../../../cluster/access/role.ts';
import { makeVerifier } from '../../../cluster/access/scram.ts';
import { CatalogUnavailable, CatalogUnknown } from '../../../cluster/catalog/catalog.ts';
import { CqlError, ErrorCode, invalidRequest, isReadOnlyError, readOnlyError } from '../errors.ts';
import type {
  AlterRole,
  CreateRole,
  DropRole,
  GrantPermissions,
  GrantRole,
  ListPermissions,
  ListRoles,
  ListUsers,
  RoleOptions,
  Statement,
} from '../language/ast.ts';
import type { Schema } from '../schema/model.ts';
import type { ColumnSpec, Requester, ResultSink } from '../session/engine.ts';
import { type Cell, packCollection } from '../types/composite.ts';
import { type DataType, mapOf, Native } from '../types/data-type.ts';
import { resourcePath, resourceText } from './authorization.ts';
import { ResultWriter } from './result-writer.ts';
import { refuseRoleRestrictions, refuseWiderGrant } from './unkept-restrictions.ts';

type RoleStatement =
  CreateRole | AlterRole | DropRole | GrantRole | ListRoles | ListUsers | GrantPermissions | ListPermissions;

interface RoleContext {
  readonly access: AccessControl;
  readonly schema: Schema;
}

const KINDS: ReadonlySet<Statement['kind']> = new Set([
  'createRole',
  'alterRole',
  'dropRole',
  'grantRole',
  'revokeRole',
  'listRoles',
  'listUsers',
  'grantPermissions',
  'revokePermissions',
  'listPermissions',
]);

export function isRoleStatement(statement: Statement): statement is RoleStatement {
  return KINDS.has(statement.kind);
}

/**
 * Tells the sink, now or when every live node knows of the change. Throws what cannot be. What a statement needs whatever it says is
 * checked by then (statement-access.ts); here is what depends on who asks for what.
 */
export function executeRoleStatement(
  statement: RoleStatement,
  cluster: RoleContext,
  requester: Requester,
  keyspace: string | null,
  sink: ResultSink,
): void {
  const { access } = cluster;
  const asking = new Asking(access, requester);
  switch (statement.kind) {
    case 'listRoles':
      listRoles(statement, asking, sink);
      return;
    case 'listUsers':
      listUsers(asking, sink);
      return;
    case 'listPermissions':
      listPermissions(statement, asking, keyspace, sink);
      return;
    case 'createRole':
      refuseRoleRestrictions(statement.options);
      if (statement.options.isSuperuser === true)
        asking.mustBeSuperuser('Only superusers can create a role with superuser status');
      asking.mustBeAbleToChange(statement.role);
      tell(createRole(statement, asking), sink);
      return;
    case 'alterRole':
      refuseRoleRestrictions(statement.options);
      checkAlter(statement, asking);
      tell(alterRole(statement, asking), sink);
      return;
    case 'dropRole':
      if (statement.role === requester.user) throw invalidRequest('Cannot DROP primary role for current login');
      if (access.isSuperuser(statement.role))
        asking.mustBeSuperuser('Only superusers can drop a role with superuser status');
      asking.mustBeAbleToChange(statement.role);
      tell(asking.change('DROP', statement.role, dropRole(statement)), sink);
      return;
    case 'grantRole':
    case 'revokeRole':
      // Who is a member of a superuser is one.
      asking.mustBeAbleToChange(statement.role);
      tell(asking.change('AUTHORIZE', statement.role, changeMembership(statement, access)), sink);
      return;
    case 'grantPermissions':
    case 'revokePermissions':
      changePermissions(statement, asking, cluster, keyspace, sink);
  }
}

function tell(change: Promise<void>, sink: ResultSink): void {
  change.then(
    () => sink.done(),
    (error: unknown) => sink.error(errorOfChange(error)),
  );
}

function errorOfChange(error: unknown): CqlError {
  if (isReadOnlyError(error)) return readOnlyError();
  if (error instanceof CqlError) return error;
  const text = error instanceof Error ? error.message : String(error);
  if (error instanceof FolkmootError && error.code === 'BAD_REQUEST') return invalidRequest(text);
  // Not a server error, after which some drivers send the statement to the next node.
  if (error instanceof CatalogUnknown) {
    return new CqlError(ErrorCode.writeTimeout, `The change of roles may or may not have happened: ${text}`, {
      writeType: 'SIMPLE',
    });
  }
  return new CqlError(error instanceof CatalogUnavailable ? ErrorCode.unavailable : ErrorCode.serverError, text);
}

/** Who asks, and what they may do. Where nobody has to say who they are, everything. */
class Asking {
  readonly access: AccessControl;
  readonly user: string;

  constructor(access: AccessControl, { user }: Requester) {
    this.access = access;
    this.user = user;
  }

  get isSuperuser(): boolean {
    return !this.access.isRequired || this.access.isSuperuser(this.user);
  }

  /** And what each of them may do. */
  get seesRoles(): boolean {
    return this.isSuperuser || this.isAllowed('DESCRIBE', 'roles');
  }

  isAllowed(permission: Permission, resource: string): boolean {
    return !this.access.isRequired || this.access.isAllowed(this.user, permission, resource);
  }

  mustBeAllowed(permission: Permission, resource: string): void {
    if (this.isAllowed(permission, resource)) return;
    throw unauthorized(
      `User ${this.user} has no ${permission} permission on ${resourceText(resource)} or any of its parents`,
    );
  }

  /** A new password for a superuser, or a role that PostgreSQL takes for one, would make its user more than it is. */
  mustBeAbleToChange(role: string): void {
    if (this.access.mayChange(this.user, role)) return;
    throw unauthorized(`${role} is a superuser of the cluster, whom only superusers may change`);
  }

  mustReach(permission: Permission, role: string): void {
    if (this.access.reachesInCql(this.user, permission, role)) return;
    throw unauthorized(
      `${role} is also a role at other doors, which a permission on ALL ROLES does not reach. User ${this.user} needs ${permission} on ${resourceText(roleResource(role))} itself`,
    );
  }

  /** Checks with the roles that the change replaces: a role of that name may have been made since the statement began. */
  change(permission: Permission, role: string | undefined, edit: RoleEdit): Promise<void> {
    return this.access.change((roles) => {
      if (role !== undefined) this.mustReach(permission, role);
      return edit(roles);
    });
  }

  mustBeSuperuser(text: string): void {
    if (!this.isSuperuser) throw unauthorized(text);
  }
}

function unauthorized(text: string): CqlError {
  return new CqlError(ErrorCode.unauthorized, text);
}

async function createRole({ role, ifNotExists, options }: CreateRole, asking: Asking): Promise<void> {
  const { access, user } = asking;
  const passwords = await passwordsOf(options);
  await access.change((roles) => {
    if (roles.has(role)) {
      if (ifNotExists) return [];
      throw invalidRequest(`${role} already exists`);
    }
    const creator = roles.get(user);
    const after = newRole(role, {
      // Otherwise a user of this door alone could make itself one for the others.
      ...(creator?.door && !asking.isSuperuser && { door: creator.door }),
      superuser: options.isSuperuser ?? false,
      login: options.canLogin ?? false,
      passwords: passwords ?? [],
    });
    const made = { name: role, before: null, after };
    if (creator === undefined || asking.isSuperuser) return [made];
    const permissions = { ...creator.permissions, [`roles/${role}`]: ['ALTER', 'DROP', 'AUTHORIZE'] as const };
    return [made, { name: user, before: creator, after: { ...creator, permissions } }];
  });
}

function checkAlter({ role, options }: AlterRole, asking: Asking): void {
  const isSelf = asking.user === role;
  if (options.isSuperuser !== undefined) {
    if (isSelf)
      throw unauthorized("You aren't allowed to alter your own superuser status or that of a role granted to you");
    asking.mustBeSuperuser('Only superusers are allowed to alter superuser status');
  }
  if (asking.isSuperuser || (isSelf && options.canLogin === undefined)) return;
  asking.mustBeAllowed('ALTER', `roles/${role}`);
  asking.mustBeAbleToChange(role);
  if (!isSelf) asking.mustReach('ALTER', role);
}

async function alterRole(statement: AlterRole, asking: Asking): Promise<void> {
  const { role, ifExists, options } = statement;
  const passwords = await passwordsOf(options);
  await asking.access.change((roles) => {
    // The role may have become a superuser meanwhile.
    checkAlter(statement, asking);
    const before = roles.get(role);
    if (before === undefined) {
      if (ifExists) return [];
      throw invalidRequest(`${role} doesn't exist`);
    }
    const after: Role = {
      ...before,
      superuser: options.isSuperuser ?? before.superuser,
      login: options.canLogin ?? before.login,
      passwords: passwords ?? before.passwords,
    };
    return [{ name: role, before, after }];
  });
}

async function passwordsOf({ password, hashedPassword }: RoleOptions): Promise<Role['passwords'] | undefined> {
  if (hashedPassword !== undefined) {
    throw invalidRequest(
      'HASHED PASSWORD is not supported, because one password serves all doors and is kept in another form; use PASSWORD',
    );
  }
  return password === undefined ? undefined : [await makeVerifier(password)];
}

function dropRole({ role, ifExists }: DropRole): RoleEdit {
  return (roles) => {
    const before = roles.get(role);
    if (before === undefined) {
      if (ifExists) return [];
      throw invalidRequest(`${role} doesn't exist`);
    }
    return [{ name: role, before, after: null }];
  };
}

function changeMembership({ kind, role, grantee }: GrantRole, access: AccessControl): RoleEdit {
  return (roles) => {
    const before = roles.get(grantee);
    if (!roles.has(role)) throw invalidRequest(`${role} doesn't exist`);
    if (before === undefined) throw invalidRequest(`${grantee} doesn't exist`);
    const isMember = before.memberOf.includes(role);
    if (kind === 'revokeRole') {
      if (!isMember) throw invalidRequest(`${grantee} is not a member of ${role}`);
      return [
        { name: grantee, before, after: { ...before, memberOf: before.memberOf.filter((name) => name !== role) } },
      ];
    }
    if (isMember) throw invalidRequest(`${grantee} is a member of ${role}`);
    if (access.rolesOf(role).has(grantee)) throw invalidRequest(`${role} is a member of ${grantee}`);
    return [{ name: grantee, before, after: { ...before, memberOf: [...before.memberOf, role] } }];
  };
}

function changePermissions(
  statement: GrantPermissions,
  asking: Asking,
  { schema }: RoleContext,
  keyspace: string | null,
  sink: ResultSink,
): void {
  const resource = resourcePath(statement.resource, keyspace);
  checkResource(resource, schema, asking.access);
  if (statement.kind === 'grantPermissions') refuseWiderGrant(statement, keyspace, schema);
  const permissions =
    statement.kind === 'grantPermissions' ? granted(statement, resource, asking) : statement.permissions;
  tell(
    asking.change('AUTHORIZE', roleIn(resource), (roles) => {
      const before = roles.get(statement.grantee);
      if (before === undefined) throw invalidRequest(`Role ${statement.grantee} doesn't exist`);
      const held = before.permissions[resource] ?? [];
      const after =
        statement.kind === 'grantPermissions'
          ? PERMISSIONS.filter((permission) => held.includes(permission) || permissions.includes(permission))
          : held.filter((permission) => !permissions.includes(permission));
      const { [resource]: _before, ...rest } = before.permissions;
      return [
        {
          name: before.name,
          before,
          after: { ...before, permissions: after.length === 0 ? rest : { ...rest, [resource]: after } },
        },
      ];
    }),
    sink,
  );
}

/** GRANT ALL leaves out the permissions on masks that the user lacks, as do the owners of tables that are older than masks. */
function granted({ permissions, isAll }: GrantPermissions, resource: string, asking: Asking): Permission[] {
  const given = permissions.filter(
    (permission) =>
      !isAll || !MASK_PERMISSIONS.some((each) => each === permission) || asking.isAllowed(permission, resource),
  );
  const role = roleIn(resource);
  for (const permission of given) {
    asking.mustBeAllowed(permission, resource);
    if (role !== undefined) asking.mustReach(permission, role);
  }
  return given;
}

function checkResource(resource: string, schema: Schema, access: AccessControl): void {
  const [kind, first, second] = resource.split('/');
  if (kind === 'mbeans') throw invalidRequest('There are no MBeans here');
  if (kind === 'roles' && first !== undefined && !access.roles.has(roleIn(resource) ?? ''))
    throw invalidRequest(`${resourceText(resource)} doesn't exist`);
  if ((kind !== 'data' && kind !== 'functions') || first === undefined) return;
  const keyspace = schema.keyspaces.get(first);
  const isThere =
    second === undefined ||
    (kind === 'data' ? keyspace?.tables.has(second) : keyspace?.routines.some(({ name }) => name === second));
  if (keyspace === undefined || !isThere) {
    throw invalidRequest(`Resource ${resourceText(resource)} doesn't exist`);
  }
}

// --- LIST

function column(table: string, name: string, type: DataType): ColumnSpec {
  return { keyspace: 'system_auth', table, name, type };
}

function text(value: string): Buffer {
  return Buffer.from(value, 'utf8');
}

function flag(value: boolean): Buffer {
  return Buffer.from([value ? 1 : 0]);
}

const ROLE_COLUMNS = [
  column('roles', 'role', Native.text),
  column('roles', 'super', Native.boolean),
  column('roles', 'login', Native.boolean),
  column('roles', 'options', mapOf(Native.text, Native.text)),
  column('roles', 'datacenters', Native.text),
];

function listRoles({ of, isRecursive }: ListRoles, asking: Asking, sink: ResultSink): void {
  const { access } = asking;
  if (of !== undefined && !access.roles.has(of)) throw invalidRequest(`${of} doesn't exist`);
  const own = asking.seesRoles ? undefined : asking.user;
  if (own !== undefined && of !== undefined && !access.rolesOf(own).has(of)) {
    throw unauthorized(`You are not authorized to view roles granted to ${of} `);
  }
  const start = of ?? own;
  const names =
    start === undefined
      ? [...access.roles.keys()]
      : isRecursive
        ? [...access.rolesOf(start)]
        : [start, ...(access.roles.get(start)?.memberOf ?? [])];
  const writer = new ResultWriter();
  for (const name of names.sort()) {
    const role = access.roles.get(name);
    if (role === undefined) continue;
    const options: Cell = packCollection(0, []);
    writer.row([text(name), flag(role.superuser), flag(role.login), options, text('ALL')]);
  }
  sink.rows(ROLE_COLUMNS, writer.rowCount, writer.take(), null);
}

const USER_COLUMNS = [
  column('users', 'name', Native.text),
  column('users', 'super', Native.boolean),
  column('users', 'datacenters', Native.text),
];

/** Who may not see all sees itself and what it was granted, as with LIST ROLES. */
function listUsers(asking: Asking, sink: ResultSink): void {
  const { access, user } = asking;
  const seen = asking.seesRoles ? access.roles.keys() : [user, ...(access.roles.get(user)?.memberOf ?? [])];
  const writer = new ResultWriter();
  for (const name of [...seen].sort()) {
    const role = access.roles.get(name);
    if (role?.login === true) writer.row([text(role.name), flag(access.isSuperuser(role.name)), text('ALL')]);
  }
  sink.rows(USER_COLUMNS, writer.rowCount, writer.take(), null);
}

const PERMISSION_COLUMNS = ['role', 'username', 'resource', 'permission'].map((name) =>
  column('permissions', name, Native.text),
);

function listPermissions(
  { permissions, resource, of, isRecursive }: ListPermissions,
  asking: Asking,
  keyspace: string | null,
  sink: ResultSink,
): void {
  const { access } = asking;
  if (of !== undefined && !access.roles.has(of)) throw invalidRequest(`${of} doesn't exist`);
  if (!asking.seesRoles && (of === undefined || !access.rolesOf(asking.user).has(of))) {
    throw unauthorized(
      of === undefined
        ? "You are not authorized to view everyone's permissions"
        : `You are not authorized to view ${of}'s permissions`,
    );
  }
  const path = resource === undefined ? undefined : resourcePath(resource, keyspace);
  const names = of === undefined ? [...access.roles.keys()] : [...access.rolesOf(of)];
  const writer = new ResultWriter();
  for (const name of names.sort()) {
    for (const [held, list] of Object.entries(access.roles.get(name)?.permissions ?? {})) {
      const isAsked = path === undefined || held === path || (isRecursive && path.startsWith(`${held}/`));
      if (!isAsked) continue;
      for (const permission of list)
        if (permissions.includes(permission))
          writer.row([text(name), text(name), text(resourceText(held)), text(permission)]);
    }
  }
  sink.rows(PERMISSION_COLUMNS, writer.rowCount, writer.take(), null);
}
