/** CREATE, ALTER and DROP MATERIALIZED VIEW, and what becomes of views when their base is altered. */

import type { CatalogRecords } from '../../../cluster/catalog/catalog-store.ts';
import { invalidRequest } from '../errors.ts';
import type { AlterView, CreateView, DropView } from '../language/ast.ts';
import { printNames, printSelectable, printWhere } from '../language/print-expression.ts';
import { columnOf } from './column-of.ts';
import { keyspaceNameOf, keyspaceOfName, sweepTable } from './ddl-keyspaces.ts';
import { maskedLike } from './ddl-masks.ts';
import { checkKeyColumn, checkTableName, newSpace, tableExists } from './ddl-tables.ts';
import type { Column, SlotRange, Table } from './model.ts';
import { hasTtl, tableOptions } from './options.ts';
import {
  type ColumnRecord,
  putTable,
  RECORD_FORMAT,
  storedType,
  type TableRecord,
  tableKey,
  tableOf,
  tableRecord,
  typesIn,
  type ViewRecord,
  viewRecords,
} from './records.ts';
import type { DdlContext, DdlReply } from './schema-change.ts';
import { ALL_SLOTS, withoutSlots } from './slot-ranges.ts';
import { columnsOfRelation, viewFilter, withRenamed } from './view-filter.ts';
import { replacementName, viewKeyedByValue } from './view-keys.ts';

const EXPIRY =
  'Data in a materialized view always expire at the same time than the corresponding data in the parent table.';

export function createView(statement: CreateView, context: DdlContext): DdlReply {
  const { records } = context;
  const keyspace = keyspaceOfName(statement.view, context);
  const { name } = statement.view;
  const record = baseOf(statement, keyspace, records);
  const existing = tableRecord(records, keyspace, name);
  if (existing !== undefined) {
    if (existing.view === undefined)
      throw invalidRequest(`Cannot create materialized view '${name}' - a table with the same name already exists`);
    if (statement.ifNotExists) return null;
    throw tableExists(keyspace, name);
  }
  checkTableName(keyspace, name);
  const options = tableOptions({}, statement.properties);
  if (hasTtl(options)) throw invalidRequest(`Cannot set default_time_to_live for a materialized view. ${EXPIRY}`);
  const find = typesIn(records);
  const base = tableOf(record, find);
  const selected = selectedColumns(statement, base);
  const key = keyColumns(statement, base, selected);
  const filter = viewFilter(statement.where, base, find);
  const others = record.columns.filter(
    (column) => selected.has(column.name) && !key.some((part) => part.name === column.name),
  );
  putTable(records, {
    format: RECORD_FORMAT,
    keyspace,
    name,
    id: context.uuid,
    space: newSpace(records),
    columns: maskedLike(record, [...viewKeyedByValue(key, base), ...others]),
    nextColumnId: record.nextColumnId,
    counter: false,
    dropped: [],
    indexes: [],
    options,
    version: 0,
    view: {
      base: base.name,
      baseId: base.id,
      hasAllColumns: statement.selectors.length === 0,
      where: printWhere(statement.where),
      filter,
      unbuilt: ALL_SLOTS,
    },
  });
  return { change: 'CREATED', target: 'TABLE', keyspace, name };
}

function baseOf({ table }: CreateView, keyspace: string, records: CatalogRecords): TableRecord {
  if ((table.keyspace ?? keyspace) !== keyspace)
    throw invalidRequest('Cannot create a materialized view on a table in a different keyspace');
  const base = tableRecord(records, keyspace, table.name);
  if (base === undefined || base.view !== undefined) throw invalidRequest(`Base table '${table.name}' doesn't exist`);
  if (base.counter) throw invalidRequest('Materialized views are not supported on counter tables');
  return base;
}

function selectedColumns({ selectors, view }: CreateView, base: Table): ReadonlyMap<string, Column> {
  const named = selectors.map(({ selectable, alias }) => {
    const got = `when defining a materialized view (got ${printSelectable(selectable)})`;
    if (alias !== undefined) throw invalidRequest(`Cannot use aliases ${got}`);
    if (selectable.kind !== 'column') throw invalidRequest(`Can only select columns by name ${got}`);
    return columnOf(base, selectable.name);
  });
  const columns = named.length === 0 ? base.columns : named;
  const shared = columns.find(({ kind }) => kind === 'static');
  if (shared !== undefined)
    throw invalidRequest(`Cannot include static column '${shared.name}' in materialized view '${view.name}'`);
  return new Map(columns.map((column) => [column.name, column]));
}

function keyColumns(statement: CreateView, base: Table, selected: ReadonlyMap<string, Column>): ColumnRecord[] {
  const { primaryKey, clusteringOrder, view } = statement;
  const names = [...primaryKey.partition, ...primaryKey.clustering];
  const columns = names.map((name, i) => {
    const column = selected.get(name);
    if (column === undefined)
      throw invalidRequest(`Unknown column '${name}' referenced in PRIMARY KEY for materialized view '${view.name}'`);
    if (names.indexOf(name) !== i)
      throw invalidRequest(`Duplicate column '${name}' in PRIMARY KEY clause for materialized view '${view.name}'`);
    checkKeyColumn(name, column.type, false);
    return column;
  });
  const ordered = clusteringOrder.map(({ column }) => column);
  if (ordered.length > 0 && printNames(ordered) !== printNames(primaryKey.clustering)) {
    throw invalidRequest('Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive');
  }
  checkKey(statement, base, columns);
  return columns.map(({ name, type, isDescending }, i) => {
    const position = i - primaryKey.partition.length;
    // In the partition key, too, where Cassandra orders the partitions of IN by it.
    const descending = clusteringOrder[position]?.isDescending ?? isDescending;
    return { id: -1, name, type: storedType(type), kind: position < 0 ? 'partition_key' : 'clustering', descending };
  });
}

/** A row of the view is made of exactly one row of the base, and lives as long as it or as one of its cells. */
function checkKey({ view, where }: CreateView, base: Table, key: readonly Column[]): void {
  const listed = (columns: readonly Column[]): string => columns.map(({ name }) => name).join(', ');
  const missing = [...base.partitionKey, ...base.clustering].filter((column) => !key.includes(column));
  if (missing.length > 0)
    throw invalidRequest(
      `Cannot create materialized view '${view.name}' without primary key columns ${listed(missing)} from base table '${base.name}'`,
    );
  const added = key.filter(({ kind }) => kind === 'regular');
  if (added.length > 1)
    throw invalidRequest(
      `Cannot include more than one non-primary key column in materialized view primary key (got ${listed(added)})`,
    );
  const restricted = new Set(where.flatMap(columnsOfRelation));
  const free = key.filter(({ name }) => !restricted.has(name));
  if (free.length > 0)
    throw invalidRequest(`Primary key columns ${listed(free)} must be restricted with 'IS NOT NULL' or otherwise`);
}

export function alterView(statement: AlterView, context: DdlContext): DdlReply {
  const record = namedView(statement, context);
  if (record === undefined) return null;
  const options = tableOptions(record.options, statement.properties);
  if (hasTtl(options)) {
    throw invalidRequest(
      `Forbidden default_time_to_live detected for a materialized view. ${EXPIRY} default_time_to_live must be set to zero, see CASSANDRA-12868 for more information`,
    );
  }
  putTable(context.records, { ...record, options });
  return { change: 'UPDATED', target: 'TABLE', keyspace: record.keyspace, name: record.name };
}

export function dropView(statement: DropView, context: DdlContext): DdlReply {
  const record = namedView(statement, context);
  if (record === undefined) return null;
  const { records } = context;
  const { keyspace, name, view } = record;
  for (const each of [record, tableRecord(records, keyspace, replacementName(name))]) {
    if (each === undefined) continue;
    sweepTable(records, each);
    records.delete(tableKey(keyspace, each.name));
  }
  putTable(records, tableRecord(records, keyspace, view.base) as TableRecord);
  return { change: 'DROPPED', target: 'TABLE', keyspace, name };
}

function namedView({ view, ifExists }: AlterView | DropView, context: DdlContext): ViewRecord | undefined {
  const keyspace = keyspaceNameOf(view, context);
  const record = tableRecord(context.records, keyspace, view.name);
  if (record?.view !== undefined && record.view.replaces === undefined) return { ...record, view: record.view };
  if (ifExists) return undefined;
  throw invalidRequest(`Materialized view '${keyspace}.${view.name}' doesn't exist`);
}

/** ALTER TABLE has made `after` of `before`. */
export function followBase(records: CatalogRecords, before: TableRecord, after: TableRecord): void {
  const views = viewRecords(records, before);
  if (views.length === 0) return;
  const gone = before.columns.find(({ id }) => !after.columns.some((column) => column.id === id));
  if (gone !== undefined)
    throw invalidRequest(`Cannot drop column ${gone.name} on base table ${before.name} with materialized views`);
  // Columns keep their places, and new ones come last.
  const names = new Map(before.columns.map(({ name }, i) => [name, after.columns[i]?.name]));
  const nameOf = (name: string): string => names.get(name) ?? name;
  const added = after.columns.slice(before.columns.length).filter(({ kind }) => kind === 'regular');
  for (const record of views) {
    const columns = record.columns.map((column) => ({ ...column, name: nameOf(column.name) }));
    if (record.view.hasAllColumns) columns.push(...added);
    putTable(records, { ...record, columns: maskedLike(after, columns), view: withRenamed(record.view, nameOf) });
  }
}

/** Rows of the base in these slots are in the view with this space now. */
export function markViewBuilt(records: CatalogRecords, space: number, slots: readonly SlotRange[]): void {
  for (const [, record] of records.entries('table/')) {
    const table = record as TableRecord;
    if (table.space !== space || table.view === undefined) continue;
    const unbuilt = withoutSlots(table.view.unbuilt, slots);
    putTable(records, { ...table, view: { ...table.view, unbuilt } });
    if (unbuilt.length === 0) records.fence();
  }
}
