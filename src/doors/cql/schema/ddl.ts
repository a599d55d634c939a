/**
 * Statements on the schema, evaluated on the leader of the metadata group over the catalog's records. A request is the text with the
 * keyspace in use, so that every node parses by its own version what it carries out; the checks and their texts are Cassandra's.
 */
import { type CatalogRecords, CatalogRefusal } from '../../../cluster/catalog/catalog.ts';
import { advanceMigration, markMigrated } from '../../../migrations/cql/schema-steps.ts';
import { CqlError, ErrorCode, type ErrorDetail, invalidRequest } from '../errors.ts';
import type { Statement } from '../language/ast.ts';
import { parse } from '../language/parse.ts';
import { CqlSyntaxError } from '../language/syntax-error.ts';
import { alterTable } from './ddl-alter-table.ts';
import { createIndex, dropIndex, markIndexBuilt } from './ddl-indexes.ts';
import { alterKeyspace, createKeyspace, dropKeyspace, keyspaceNameOf } from './ddl-keyspaces.ts';
import { createAggregate, createFunction, dropRoutine } from './ddl-routines.ts';
import { createTable, dropTable, truncateTable } from './ddl-tables.ts';
import { alterType, createType, dropType } from './ddl-types.ts';
import { alterView, createView, dropView, markViewBuilt } from './ddl-views.ts';
import type { SlotRange } from './model.ts';
import { type SweepRecord, sweepKey } from './records.ts';
import type { DdlContext, DdlReply } from './schema-change.ts';
import { withoutSlots } from './slot-ranges.ts';
import { recordTimestampOrder, WRITE_ORDER, type WriteOrder } from './write-order.ts';

export type DdlRequest =
  | {
      readonly type: 'statement';
      readonly text: string;
      readonly keyspace: string | null;
      readonly uuid: string /** It makes a keyspace in a cluster whose default is the order of stamps. */;
      readonly recordsWriteOrder?: boolean;
      /** Only a metadata leader of 0.6 reads it, and would key decimals by their spelling without it. */
      readonly keysByValue?: true;
    }
  | { readonly type: 'writeOrder'; readonly order: WriteOrder }
  /** Rows in these slots that were there before the indexes or views (named by their spaces) are in them now. */
  | { readonly type: 'indexesBuilt'; readonly spaces: readonly number[]; readonly slots: readonly SlotRange[] }
  /** Tables without `Column.isKeyedByValue` are to be migrated. */
  | { readonly type: 'keysByValue' }
  | { readonly type: 'migrated'; readonly spaces: readonly number[]; readonly slots: readonly SlotRange[] }
  /** In these slots nothing is left in the spaces, which are nobody's. */
  | { readonly type: 'swept'; readonly spaces: readonly number[]; readonly slots: readonly SlotRange[] };

interface RefusalDetail {
  readonly code: ErrorCode;
  readonly detail: ErrorDetail;
}

/** The handler of the section. */
export function serveSchema(request: unknown, records: CatalogRecords): DdlReply {
  const asked = request as DdlRequest;
  switch (asked.type) {
    case 'writeOrder':
      records.put(WRITE_ORDER, asked.order);
      return null;
    case 'statement':
      if (asked.recordsWriteOrder === true) recordTimestampOrder(records);
      return carryOut(asked.text, {
        records,
        keyspace: asked.keyspace ?? undefined,
        uuid: asked.uuid.replaceAll('-', '').toLowerCase(),
      });
    case 'indexesBuilt':
      for (const space of asked.spaces) {
        markIndexBuilt(records, space, asked.slots);
        markViewBuilt(records, space, asked.slots);
      }
      return null;
    case 'keysByValue':
      advanceMigration(records);
      return null;
    case 'migrated':
      markMigrated(records, asked.spaces, asked.slots);
      return null;
    case 'swept':
      for (const space of asked.spaces) markSwept(records, space, asked.slots);
      return null;
    default:
      throw new CatalogRefusal('the leader of the metadata group knows no such change of the schema');
  }
}

function carryOut(text: string, context: DdlContext): DdlReply {
  try {
    return evaluate(parse(text).statement, context);
  } catch (error) {
    if (error instanceof CqlSyntaxError) {
      throw new CatalogRefusal(error.message, { code: ErrorCode.syntaxError, detail: {} } satisfies RefusalDetail);
    }
    if (!(error instanceof CqlError)) throw error;
    throw new CatalogRefusal(error.message, { code: error.code, detail: error.detail } satisfies RefusalDetail);
  }
}

function markSwept(records: CatalogRecords, space: number, done: readonly SlotRange[]): void {
  const record = records.get(sweepKey(space)) as SweepRecord | undefined;
  if (record === undefined) return;
  const slots = withoutSlots(record.slots, done);
  if (slots.length === 0) records.delete(sweepKey(space));
  else records.put(sweepKey(space), { space, slots } satisfies SweepRecord);
}

/** The error that a refusal was made from. */
export function errorOfRefusal(refusal: CatalogRefusal): CqlError {
  const { code = ErrorCode.serverError, detail = {} } = (refusal.detail ?? {}) as Partial<RefusalDetail>;
  return new CqlError(code, refusal.message, detail);
}

function evaluate(statement: Statement, context: DdlContext): DdlReply {
  switch (statement.kind) {
    case 'createKeyspace':
      return createKeyspace(statement, context);
    case 'alterKeyspace':
      return alterKeyspace(statement, context);
    case 'dropKeyspace':
      return dropKeyspace(statement, context);
    case 'createTable':
      return createTable(statement, context);
    case 'alterTable':
      return alterTable(statement, context);
    case 'dropTable':
      return dropTable(statement, context);
    case 'truncate':
      return truncateTable(statement, context);
    case 'createType':
      return createType(statement, context);
    case 'alterType':
      return alterType(statement, context);
    case 'dropType':
      return dropType(statement, context);
    case 'createIndex':
      return createIndex(statement, context);
    case 'dropIndex':
      return dropIndex(statement, context);
    case 'createView':
      return createView(statement, context);
    case 'alterView':
      return alterView(statement, context);
    case 'dropView':
      return dropView(statement, context);
    case 'createFunction':
      return createFunction(statement, context);
    case 'createAggregate':
      return createAggregate(statement, context);
    case 'createTrigger':
      throw invalidRequest('Triggers are not supported, because they are written in Java, which no node runs');
    case 'dropFunction':
    case 'dropAggregate':
      return dropRoutine(statement, context);
    case 'dropTrigger': {
      const table = `${keyspaceNameOf(statement.table, context)}.${statement.table.name}`;
      if (statement.ifExists) return null;
      throw invalidRequest(`Trigger '${statement.trigger}' on '${table}' doesn't exist`);
    }
    default:
      throw invalidRequest(`${statement.kind} is not a schema statement`);
  }
}
