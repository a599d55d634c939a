/**
 * Statements on the schema. The leader of the metadata group carries them out; they are answered when every live node can use what they have
 * made. An index or a view over rows that were there before is built in the background: that is waited for too, within reason.
 */

import { randomUUID } from 'node:crypto';
import type { Clock } from '../../../base/clock.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import { type Catalog, CatalogRefusal, CatalogUnknown } from '../../../cluster/catalog/catalog.ts';
import type { Router } from '../../../cluster/view.ts';
import { CqlError, ErrorCode, invalidRequest, isReadOnlyError, readOnlyError } from '../errors.ts';
import type { CreateIndex, CreateView, Statement as Syntax } from '../language/ast.ts';
import { type DdlRequest, errorOfRefusal } from '../schema/ddl.ts';
import { findTable, type Index } from '../schema/model.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { replicationWarning } from '../schema/replication.ts';
import type { DdlReply } from '../schema/schema-change.ts';
import type { SchemaRegistry } from '../schema/schema-registry.ts';
import { unusedOptionsWarning } from '../schema/unused-options.ts';
import { isFormedForTimestamps } from '../schema/write-order.ts';
import type { ResultSink } from '../session/engine.ts';
import { followChange, removeStalePermissions } from './resource-permissions.ts';
import { checkBody } from './routines/callable.ts';

export interface SchemaChangeOptions {
  readonly access: AccessControl;
  readonly router: Pick<Router, 'view'>;
  readonly catalog: Catalog;
  readonly schema: SchemaRegistry;
  readonly clock: Clock;
}

/** Drivers give up after ten seconds or twelve. */
const BUILD_PATIENCE_MS = 5_000;
const STILL_BUILDING = {
  createIndex: 'The index is still being built; statements use it from the moment on when it is ready',
  createView: 'The view is still being built; system.view_builds_in_progress shows what is left',
};
/** Changes nothing, and is answered when the fenced changes before it are in force on every node. */
const NOTHING: DdlRequest = { type: 'swept', spaces: [], slots: [] };

/** A statement on the schema is known to every node for as long as what it has made. */
const TEXT_LENGTH_MAX = 1_048_576;

export interface SchemaStatement {
  readonly syntax: Syntax;
  readonly text: string;
  /** The one in use. */
  readonly keyspace: string | null;
}

/** `user`: who asks; empty when nobody has to say. Never throws. */
export function changeSchema(
  options: SchemaChangeOptions,
  statement: SchemaStatement,
  user: string,
  sink: ResultSink,
): void {
  carryOut(options, statement, user, sink).then(
    (change) => {
      if (change === null) sink.done();
      else sink.schemaChange(change);
    },
    (error: unknown) => sink.error(schemaError(error)),
  );
}

async function carryOut(
  options: SchemaChangeOptions,
  { syntax, text, keyspace }: SchemaStatement,
  user: string,
  sink: ResultSink,
): Promise<DdlReply> {
  if (text.length > TEXT_LENGTH_MAX) {
    throw invalidRequest(`A statement on the schema has at most ${TEXT_LENGTH_MAX} characters`);
  }
  if (syntax.kind === 'createFunction') await checkBody(syntax);
  if (syntax.kind.startsWith('create')) await removeStalePermissions(options.access, options.schema);
  const recordsWriteOrder = syntax.kind === 'createKeyspace' && isFormedForTimestamps(options.router.view());
  const request: DdlRequest = {
    type: 'statement',
    text,
    keyspace,
    uuid: randomUUID(),
    recordsWriteOrder,
    keysByValue: true,
  };
  const change = (await options.catalog.change(CQL_SECTION, request)) as DdlReply;
  if (change === null) {
    // A retry, or another instance of the application, may find the index or view half built, and is about to use it.
    await waitForBuild(options, syntax, keyspace, sink);
    return null;
  }
  // The schema is changed by now: what goes wrong here must not look as if it were not.
  await followChange(options.access, user, change, options.schema.schema).catch((error: unknown) =>
    sink.warn(`Permissions could not be changed with it: ${error instanceof Error ? error.message : String(error)}`),
  );
  if (syntax.kind === 'createKeyspace' || syntax.kind === 'alterKeyspace')
    warnOfReplication(options, change.keyspace, sink);
  const table = findTable(options.schema.schema, change.keyspace, change.name);
  const unused = table && unusedOptionsWarning(syntax, table);
  if (unused !== undefined) sink.warn(unused);
  await waitForBuild(options, syntax, keyspace, sink);
  return change;
}

async function waitForBuild(
  options: SchemaChangeOptions,
  syntax: Syntax,
  inUse: string | null,
  sink: ResultSink,
): Promise<void> {
  if (syntax.kind !== 'createIndex' && syntax.kind !== 'createView') return;
  if (await isBuiltInTime(options, syntax, inUse)) await options.catalog.change(CQL_SECTION, NOTHING);
  else sink.warn(STILL_BUILDING[syntax.kind]);
}

function warnOfReplication({ router, schema }: SchemaChangeOptions, name: string, sink: ResultSink): void {
  const keyspace = schema.schema.keyspaces.get(name);
  const factor = router.view().tablets[0]?.replicas.length;
  const warning =
    keyspace === undefined || factor === undefined ? undefined : replicationWarning(name, keyspace, factor);
  if (warning !== undefined) sink.warn(warning);
}

/** False when it takes longer than anybody would wait. */
function isBuiltInTime(
  { catalog, schema, clock }: SchemaChangeOptions,
  syntax: CreateIndex | CreateView,
  inUse: string | null,
): Promise<boolean> {
  const { keyspace, name } = syntax.kind === 'createIndex' ? syntax.table : syntax.view;
  const isBuilt = (): boolean => {
    const table = findTable(schema.schema, keyspace ?? inUse ?? '', name);
    if (table === undefined) return true;
    if (syntax.kind === 'createView') return table.view === null || table.view.unbuilt.length === 0;
    const index = table.indexes.find(({ name }) => name === syntax.name) ?? table.indexes.find(isDefinedBy(syntax));
    return index?.isReady ?? true;
  };
  if (isBuilt()) return Promise.resolve(true);
  return new Promise((resolve) => {
    const finish = (built: boolean): void => {
      unwatch();
      timer.cancel();
      resolve(built);
    };
    const unwatch = catalog.watch(CQL_SECTION, () => {
      if (isBuilt()) finish(true);
    });
    const timer = clock.after(BUILD_PATIENCE_MS, () => finish(false));
  });
}

/** A collection's bare name stands for its values. */
function isDefinedBy({ targets: [target], class: implementation }: CreateIndex): (index: Index) => boolean {
  return ({ column, kind, options }) =>
    column === target?.column &&
    (kind === target.kind || (kind === 'values' && target.kind === 'simple')) &&
    options['class_name'] === implementation;
}

export function schemaError(error: unknown): CqlError {
  if (isReadOnlyError(error)) return readOnlyError();
  if (error instanceof CqlError) return error;
  if (error instanceof CatalogRefusal) return errorOfRefusal(error);
  const text = error instanceof Error ? error.message : String(error);
  if (error instanceof CatalogUnknown) {
    return new CqlError(ErrorCode.writeTimeout, `The change of the schema may or may not have happened: ${text}`, {
      writeType: 'SIMPLE',
    });
  }
  return new CqlError(ErrorCode.unavailable, text);
}
