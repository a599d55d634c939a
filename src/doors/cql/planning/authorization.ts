/** What a statement needs permission for, and whether who asks has it. */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import { type Permission, roleIn } from '../../../cluster/access/role.ts';
import { CqlError, ErrorCode } from '../errors.ts';
import type {
  AlterTable,
  CreateAggregate,
  CreateFunction,
  CreateTable,
  QualifiedName,
  Resource,
  Statement,
} from '../language/ast.ts';
import { declaredMasks, isBuiltInMask } from '../schema/ddl-masks.ts';
import type { Schema } from '../schema/model.ts';
import { findTable } from '../schema/model.ts';
import type { Requester } from '../session/engine.ts';
import { type Scope, STATEMENT_ACCESS } from './statement-access.ts';

interface Need {
  readonly permission: Permission;
  readonly resource: string;
}

/** What drivers read before they do anything else. Other tables of the system tell of other users, and need a permission. */
const FOR_EVERYBODY: Readonly<Record<string, readonly string[] | 'all'>> = {
  system: ['local', 'peers', 'peers_v2', 'size_estimates', 'table_estimates'],
  system_schema: 'all',
  system_traces: 'all',
  // It adds to `system_schema.indexes` only whether an index is ready, which its user has to know.
  system_views: ['sai_column_indexes'],
  system_virtual_schema: 'all',
};

function isForEverybody(keyspace: string, table: string): boolean {
  const tables = Object.hasOwn(FOR_EVERYBODY, keyspace) ? FOR_EVERYBODY[keyspace] : undefined;
  return tables === 'all' || tables?.includes(table) === true;
}

/** Throws Unauthorized. `called`: the resources of the functions that its plan calls. */
export function checkAccess(
  access: Pick<AccessControl, 'isRequired' | 'isAllowed'>,
  { user }: Pick<Requester, 'user'>,
  statement: Statement,
  keyspace: string | null,
  schema: Schema,
  called: readonly string[] = [],
): void {
  if (!access.isRequired) return;
  const needs = needsOf(statement, keyspace, schema);
  for (const resource of called) needs.push({ permission: 'EXECUTE', resource });
  for (const { permission, resource } of needs) {
    if (access.isAllowed(user, permission, resource)) continue;
    throw new CqlError(
      ErrorCode.unauthorized,
      `User ${user} has no ${permission} permission on ${resourceText(resource)} or any of its parents`,
    );
  }
}

function needsOf(statement: Statement, keyspace: string | null, schema: Schema): Need[] {
  if (statement.kind === 'batch') return statement.statements.flatMap((own) => needsOf(own, keyspace, schema));
  if (statement.kind === 'select') {
    const { keyspace: own, name } = statement.table;
    if (isForEverybody(own ?? keyspace ?? '', name)) return [];
  }
  const hasConditions = 'conditions' in statement && statement.conditions !== undefined;
  const needs: Need[] = [];
  const entry = STATEMENT_ACCESS[statement.kind];
  if (entry.isOwnFree) return [];
  for (const { permission, on, isForConditions } of entry.needs) {
    if (isForConditions && !hasConditions) continue;
    needs.push({ permission, resource: resourceOf(on, statement, keyspace, schema) });
  }
  if (statement.kind === 'createTable' || statement.kind === 'alterTable')
    needs.push(...maskNeeds(statement, keyspace));
  return 'orReplace' in statement ? [...needs, ...routineNeeds(statement, keyspace, schema)] : needs;
}

/** Whoever makes a user's function a mask needs EXECUTE on it, since readers do not. */
function maskNeeds(statement: CreateTable | AlterTable, keyspace: string | null): Need[] {
  const functions = `functions/${statement.table.keyspace ?? keyspace ?? ''}`;
  return declaredMasks(statement)
    .filter((mask) => !isBuiltInMask(mask))
    .map((mask) => ({ permission: 'EXECUTE', resource: `${functions}/${mask.function.name}` }));
}

/** Beside CREATE: a new overload may take over calls of others, and an aggregate calls functions. */
function routineNeeds(statement: CreateFunction | CreateAggregate, keyspace: string | null, schema: Schema): Need[] {
  const own = statement.function.keyspace ?? keyspace ?? '';
  const need = (permission: Permission, name: string | undefined): Need[] =>
    schema.keyspaces.get(own)?.routines.some((routine) => routine.name === name)
      ? [{ permission, resource: `functions/${own}/${name}` }]
      : [];
  const parts = statement.kind === 'createAggregate' ? [statement.stateFunction, statement.finalFunction] : [];
  return [...need('ALTER', statement.function.name), ...parts.flatMap((name) => need('EXECUTE', name))];
}

function resourceOf(on: Scope, statement: Statement, keyspace: string | null, schema: Schema): string {
  switch (on) {
    case 'all keyspaces':
      return 'data';
    case 'all roles':
      return 'roles';
    case 'the role':
      return `roles/${'role' in statement ? statement.role : ''}`;
    case 'what it is for':
      return 'resource' in statement && statement.resource !== undefined
        ? resourcePath(statement.resource, keyspace)
        : 'data';
    case 'the keyspace':
      return `data/${('keyspace' in statement ? statement.keyspace : (nameIn(statement)?.keyspace ?? keyspace)) ?? ''}`;
    case 'the functions of the keyspace':
      return `functions/${nameIn(statement)?.keyspace ?? keyspace ?? ''}`;
    case 'the function':
      return `functions/${nameIn(statement)?.keyspace ?? keyspace ?? ''}/${nameIn(statement)?.name}`;
    case 'the table': {
      const name = nameIn(statement);
      const own = name?.keyspace ?? keyspace ?? '';
      const table = name?.name ?? '';
      return `data/${own}/${findTable(schema, own, table)?.view?.base ?? table}`;
    }
    case 'the table of the index': {
      const index = nameIn(statement);
      const table = index === undefined ? undefined : indexedTable(index, keyspace, schema);
      return table ?? `data/${index?.keyspace ?? keyspace ?? ''}`;
    }
  }
}

/** What it is about, within a keyspace. */
function nameIn(statement: Statement): QualifiedName | undefined {
  // The base of a view is in the view's keyspace, whichever is in use.
  if (statement.kind === 'createView') return { ...statement.view, name: statement.table.name };
  if ('function' in statement) return statement.function;
  if ('view' in statement) return statement.view;
  if ('table' in statement) return statement.table;
  if (statement.kind === 'dropIndex') return statement.index;
  return 'type' in statement && typeof statement.type === 'object' ? statement.type : undefined;
}

/** The table that an index is on; undefined when there is no such index. */
function indexedTable(index: QualifiedName, keyspace: string | null, schema: Schema): string | undefined {
  const own = index.keyspace ?? keyspace ?? '';
  const tables = [...(schema.keyspaces.get(own)?.tables.values() ?? [])];
  const table = tables.find(({ indexes }) => indexes.some(({ name }) => name === index.name));
  return table === undefined ? undefined : `data/${own}/${table.name}`;
}

/** As Cassandra shows resources: `<table shop.orders>`. */
export function resourceText(resource: string): string {
  const [kind, keyspace, name] = resource.split('/');
  if (kind === 'roles') return keyspace === undefined ? '<all roles>' : `<role ${roleIn(resource)}>`;
  if (kind === 'functions') {
    if (keyspace === undefined) return '<all functions>';
    return name === undefined ? `<all functions in ${keyspace}>` : `<function ${keyspace}.${name}>`;
  }
  if (keyspace === undefined) return '<all keyspaces>';
  return name === undefined ? `<keyspace ${keyspace}>` : `<table ${keyspace}.${name}>`;
}

/** The path of a resource that a statement names. */
export function resourcePath(resource: Resource, keyspace: string | null): string {
  switch (resource.kind) {
    case 'allKeyspaces':
      return 'data';
    case 'keyspace':
    case 'allTables':
      return `data/${resource.keyspace}`;
    case 'table':
      return `data/${resource.table.keyspace ?? keyspace ?? ''}/${resource.table.name}`;
    case 'allRoles':
      return 'roles';
    case 'role':
      return `roles/${resource.role}`;
    case 'allFunctions':
      return resource.keyspace === undefined ? 'functions' : `functions/${resource.keyspace}`;
    case 'function':
      return `functions/${resource.function.keyspace ?? keyspace ?? ''}/${resource.function.name}`;
    default:
      return 'mbeans';
  }
}
