/**
 * The schema as records of the catalog, section `cql`: `keyspace/K`, `type/K/T`, `table/K/T`, `routine/K/HASH` and `sweep/SPACE`. JSON, and data types as
 * the text that CQL has for them.
 *
 * Format 1: the first. Fields with `?` came later, and records without them mean what they meant.
 */

import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import { invalidRequest } from '../errors.ts';
import { parseType } from '../language/parse.ts';
import { CqlSyntaxError } from '../language/syntax-error.ts';
import { type DataType, typeText } from '../types/data-type.ts';
import { hasDecimals } from '../types/decimal-scales.ts';
import type { TextFolding } from '../types/text-folding.ts';
import {
  type Column,
  type ColumnKind,
  type Index,
  type Keyspace,
  type Mask,
  makeTable,
  type Routine,
  type SlotRange,
  type Table,
  type TableOptions,
  type UserTypeDefinition,
  type View,
  type ViewDefinition,
} from './model.ts';
import { TABLE_OPTIONS } from './options.ts';
import { type FindsType, parseStoredType } from './type-syntax.ts';

export const CQL_SECTION = 'cql';
export const RECORD_FORMAT = 1;

export interface KeyspaceRecord {
  readonly format: number;
  readonly name: string;
  readonly replication: Readonly<Record<string, string>>;
  readonly durableWrites: boolean;
}

export interface TypeRecord {
  readonly format: number;
  readonly keyspace: string;
  readonly name: string;
  readonly fields: readonly { readonly name: string; readonly type: string }[];
  /** How many of them the type began with; the others are in keys only where they are not null. Without it: all. */
  readonly keyFields?: number;
  /** A version that wrote no `keyFields` may have added some of them, and put values into keys before and after that. */
  readonly mayBeShorter?: boolean;
}

export interface ColumnRecord {
  /** -1 for columns of the key. */
  readonly id: number;
  readonly name: string;
  readonly type: string;
  readonly kind: ColumnKind;
  readonly descending?: boolean;
  readonly optional?: true;
  /** `Column.isKeyedByValue`. */
  readonly byValue?: true;
  /** As in `Column`. */
  readonly newerThan_us?: number;
  readonly mask?: Mask<string>;
}

export interface IndexRecord {
  readonly name: string;
  readonly column: string;
  readonly kind: Index['kind'];
  /** Absent in indexes of the first version, whatever their options say: their entries are not folded. */
  readonly folding?: TextFolding;
  readonly space: number;
  /** Slots whose rows from before are not all in it yet; it is ready when there are none. */
  readonly unbuilt: readonly SlotRange[];
  readonly options: Readonly<Record<string, string>>;
}

export interface DroppedColumnRecord {
  readonly name: string;
  /** Without user types, which may be dropped too: tuples stand for them. */
  readonly type: string;
  readonly kind: ColumnKind;
  readonly at_us: number;
  /** Where the statement said as of when: a column that comes back has it again, and with it what was written later. */
  readonly id?: number;
}

export interface TableRecord {
  readonly format: number;
  readonly keyspace: string;
  readonly name: string;
  /** 32 hexadecimal digits. */
  readonly id: string;
  readonly space: number;
  /** Key columns in their order, then the others. */
  readonly columns: readonly ColumnRecord[];
  readonly nextColumnId: number;
  /** Made with counters; it has no other columns ever. */
  readonly counter: boolean;
  readonly compact?: boolean;
  readonly dropped: readonly DroppedColumnRecord[];
  readonly indexes: readonly IndexRecord[];
  /** The definition of a materialized view; values in hexadecimal digits. */
  readonly view?: ViewDefinition<string>;
  /** As in `Table`. */
  readonly unmigrated?: readonly SlotRange[];
  /** As in `Table`. */
  readonly isRestored?: true;
  /** Those that were given. */
  readonly options: TableOptions;
  /** The version of the section when the record was changed last. */
  readonly version: number;
}

/** A space that is nobody's any more. */
export interface SweepRecord {
  readonly space: number;
  /** Slots where keys of the space may still be. The record goes when there are none. */
  readonly slots: readonly SlotRange[];
}

export const keyspaceKey = (name: string): string => `keyspace/${name}`;
export const typeKey = (keyspace: string, name: string): string => `type/${keyspace}/${name}`;
export const tableKey = (keyspace: string, name: string): string => `table/${keyspace}/${name}`;
export const sweepKey = (space: number): string => `sweep/${space}`;

export function keyspaceRecord(records: Pick<CatalogRecords, 'get'>, name: string): KeyspaceRecord | undefined {
  return records.get(keyspaceKey(name)) as KeyspaceRecord | undefined;
}

export function tableRecord(
  records: Pick<CatalogRecords, 'get'>,
  keyspace: string,
  name: string,
): TableRecord | undefined {
  return records.get(tableKey(keyspace, name)) as TableRecord | undefined;
}

export function tableRecords(records: CatalogRecords, keyspace: string): TableRecord[] {
  return records.entries(`table/${keyspace}/`).map(([, record]) => record as TableRecord);
}

export type ViewRecord = TableRecord & Required<Pick<TableRecord, 'view'>>;

export function viewRecords(records: CatalogRecords, base: TableRecord): ViewRecord[] {
  return tableRecords(records, base.keyspace).filter((table): table is ViewRecord => table.view?.base === base.name);
}

/** Writes it as changed in this version. A view is a part of its base, which changes with it. */
export function putTable(records: CatalogRecords, table: TableRecord): void {
  records.put(tableKey(table.keyspace, table.name), { ...table, version: records.nextVersion });
  if (table.view !== undefined) putTable(records, tableRecord(records, table.keyspace, table.view.base) as TableRecord);
}

export function keyedByValue(columns: readonly ColumnRecord[], keyspace: string, find: FindsType): ColumnRecord[] {
  return columns.map((column) =>
    column.kind === 'clustering' && hasDecimals(parseStoredType(column.type, keyspace, find))
      ? { ...column, byValue: true }
      : column,
  );
}

function viewOf(view: ViewDefinition<string>): ViewDefinition {
  const filter = view.filter.map((restriction) => ({
    ...restriction,
    values: restriction.values.map((tuple) => tuple.map((hex) => Buffer.from(hex, 'hex'))),
  }));
  return { ...view, filter };
}

function maskOf(mask: Mask<string>, keyspace: string, find: FindsType): Mask {
  return { ...mask, argumentTypes: mask.argumentTypes.map((type) => parseStoredType(type, keyspace, find)) };
}

export function tableOf(record: TableRecord, find: FindsType, views: readonly View[] = []): Table {
  checkFormat(record.format);
  const { keyspace, name } = record;
  const column = (entry: ColumnRecord, position: number): Column => ({
    id: entry.id,
    name: entry.name,
    type: parseStoredType(entry.type, keyspace, find),
    kind: entry.kind,
    position,
    isDescending: entry.descending === true,
    ...(entry.optional ? { isOptional: true } : {}),
    ...(entry.byValue ? { isKeyedByValue: true } : {}),
    ...(entry.newerThan_us === undefined ? {} : { newerThan_us: entry.newerThan_us }),
    ...(entry.mask && { mask: maskOf(entry.mask, keyspace, find) }),
  });
  const ofKind = (kind: ColumnKind): Column[] =>
    record.columns.filter((entry) => entry.kind === kind).map((entry, i) => column(entry, i));
  const others = record.columns
    .filter(({ kind }) => kind === 'static' || kind === 'regular')
    .map((entry) => column(entry, -1));
  return makeTable({
    keyspace,
    name,
    id: record.id,
    space: record.space,
    partitionKey: ofKind('partition_key'),
    clustering: ofKind('clustering'),
    others,
    dropped: record.dropped.map(({ at_us, type, ...rest }) => ({
      ...rest,
      type: parseStoredType(type, keyspace, find),
      droppedAt_us: at_us,
    })),
    indexes: record.indexes.map((index) => ({ ...index, keyspace, table: name, isReady: index.unbuilt.length === 0 })),
    view: record.view === undefined ? null : viewOf(record.view),
    views,
    isCounter: record.counter,
    isCompact: record.compact === true,
    options: { ...TABLE_OPTIONS, ...record.options },
    ...(record.unmigrated && { unmigrated: record.unmigrated }),
    ...(record.isRestored && { isRestored: true }),
    version: record.version,
  });
}

export function typeOf(record: TypeRecord, find: FindsType): UserTypeDefinition {
  checkFormat(record.format);
  const { keyspace, name } = record;
  const fields = record.fields.map((field) => ({
    name: field.name,
    type: parseStoredType(field.type, keyspace, find),
  }));
  const { keyFields } = record;
  return {
    keyspace,
    name,
    fields,
    keyFields: keyFields ?? fields.length,
    mayBeShorter: keyFields === undefined || record.mayBeShorter === true,
  };
}

export function keyspaceOf(
  record: KeyspaceRecord,
  tables: ReadonlyMap<string, Table>,
  types: ReadonlyMap<string, UserTypeDefinition>,
  routines: readonly Routine[],
): Keyspace {
  checkFormat(record.format);
  const { name, replication, durableWrites } = record;
  return { name, replication, durableWrites, tables, types, routines, kind: 'user' };
}

export function storedType(type: DataType): string {
  const text = typeText(type);
  // A record that cannot be read would keep every node from applying any later change of the schema.
  try {
    parseType(text);
  } catch (error) {
    if (!(error instanceof CqlSyntaxError)) throw error;
    throw invalidRequest(`The type cannot be stored in its full form, with every frozen<>: ${error.message}`);
  }
  return text;
}

/** Resolves user types from records, on the leader. */
export function typesIn(records: Pick<CatalogRecords, 'get'>): FindsType {
  const find: FindsType = (keyspace, name) => {
    const record = records.get(typeKey(keyspace, name));
    return record === undefined ? undefined : typeOf(record as TypeRecord, find);
  };
  return find;
}

/** Nodes of a later version may have written what this one cannot read; then it must not guess. */
export function checkFormat(format: number): void {
  if (format !== RECORD_FORMAT) {
    throw new Error(
      `a record of the schema has format ${format}; this version of the node reads format ${RECORD_FORMAT}`,
    );
  }
}
