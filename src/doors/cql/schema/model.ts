/**
 * The schema in memory, made anew from the catalog's records when they change (`schema-registry.ts`); what has not changed stays the
 * same object. Planning reads it without looking anything up twice.
 */

import { mayHaveShorterKeys } from '../../../migrations/cql/older-types.ts';
import { type DataType, isMultiCell, Native } from '../types/data-type.ts';
import type { TextFolding } from '../types/text-folding.ts';

export interface Schema {
  /** Version of the catalog's section: goes up with every change. */
  readonly version: number;
  readonly keyspaces: ReadonlyMap<string, Keyspace>;
}

export interface Keyspace {
  readonly name: string;
  /** As written, the class in full. */
  readonly replication: Readonly<Record<string, string>>;
  readonly durableWrites: boolean;
  readonly tables: ReadonlyMap<string, Table>;
  readonly types: ReadonlyMap<string, UserTypeDefinition>;
  /** Functions and aggregates, in the order of their names. */
  readonly routines: readonly Routine[];
  /** Only those of users are stored and may be changed. Drivers ask for `virtual` ones in `system_virtual_schema`. */
  readonly kind: 'user' | 'system' | 'virtual';
}

interface Signature<Type> {
  readonly keyspace: string;
  readonly name: string;
  readonly argumentTypes: readonly Type[];
  readonly returnType: Type;
}

export interface UserFunction<Type = DataType> extends Signature<Type> {
  readonly kind: 'function';
  readonly argumentNames: readonly string[];
  readonly isCalledOnNull: boolean;
  readonly language: string;
  readonly body: string;
}

export interface UserAggregate<Type = DataType> extends Signature<Type> {
  readonly kind: 'aggregate';
  readonly stateType: Type;
  readonly stateFunction: string;
  readonly finalFunction: string | null;
  /** The first state, in hexadecimal digits. */
  readonly initial: string | null;
}

export type Routine<Type = DataType> = UserFunction<Type> | UserAggregate<Type>;

export interface UserTypeDefinition {
  readonly keyspace: string;
  readonly name: string;
  readonly fields: readonly { readonly name: string; readonly type: DataType }[];
  /** Both as in `UserDataType`. */
  readonly keyFields: number;
  readonly mayBeShorter: boolean;
}

/** Both ends included. */
export type SlotRange = readonly [first: number, last: number];

export type ColumnKind = 'partition_key' | 'clustering' | 'static' | 'regular';

export interface Column {
  /** Never used again in its table; key columns have none (-1). */
  readonly id: number;
  readonly name: string;
  readonly type: DataType;
  readonly kind: ColumnKind;
  /** Place among the partition key's or the clustering columns, else -1. */
  readonly position: number;
  readonly isDescending: boolean;
  /** A clustering column that rows may leave out, as COMPACT STORAGE allows for all but the first. */
  readonly isOptional?: true;
  /** A clustering column whose decimals are in keys without their zeros at the end. Not so in views from before 0.3. */
  readonly isKeyedByValue?: true;
  /** The column was dropped as of this time of writing and has come back: what is older is not seen. */
  readonly newerThan_us?: number;
  readonly mask?: Mask;
}

/** The function through which users without UNMASK see a column. */
export interface Mask<Type = DataType> {
  readonly name: string;
  /** Otherwise it is a function in the table's keyspace. */
  readonly isBuiltIn: boolean;
  /** The first argument is the column's value. */
  readonly argumentTypes: readonly Type[];
  /** The values of the other arguments, in hexadecimal digits. */
  readonly values: readonly (string | null)[];
  /** A random key for paging states, in hexadecimal digits. No client is told it. */
  readonly secret: string;
}

/** The arguments that follow the column's value. */
export function maskArguments({ argumentTypes, values }: Mask): { type: DataType; cell: Buffer | null }[] {
  return values.map((hex, i) => ({
    type: argumentTypes[i + 1] as DataType,
    cell: hex === null ? null : Buffer.from(hex, 'hex'),
  }));
}

export interface Index {
  readonly name: string;
  readonly keyspace: string;
  readonly table: string;
  readonly column: string;
  readonly kind: 'simple' | 'values' | 'keys' | 'entries' | 'full';
  /** What is done to texts before they are compared. */
  readonly folding?: TextFolding;
  /** The key space of its entries. */
  readonly space: number;
  /** False while rows that were there before are being added. */
  readonly isReady: boolean;
  /** Slots whose rows are still to be added. */
  readonly unbuilt: readonly SlotRange[];
  readonly options: Readonly<Record<string, string>>;
}

export type TableOptions = Readonly<Record<string, string | Readonly<Record<string, string>>>>;

export interface DroppedColumn {
  readonly name: string;
  readonly type: DataType;
  readonly kind: ColumnKind;
  readonly droppedAt_us: number;
}

/** Columns of a table's key, compared as a tuple with one list of values, or for `in` with any number. */
export interface ViewRestriction<Value = Buffer> {
  readonly columns: readonly string[];
  readonly operator: '=' | '<' | '<=' | '>' | '>=' | 'in' | 'contains' | 'containsKey';
  readonly values: readonly (readonly Value[])[];
}

/** What makes a table a materialized view. Its columns have the names, and beside its key the ids, of those of its base. */
export interface ViewDefinition<Value = Buffer> {
  readonly base: string;
  readonly baseId: string;
  /** `SELECT *`: it gets the columns that its base gets. */
  readonly hasAllColumns: boolean;
  /** As it is shown. */
  readonly where: string;
  readonly filter: readonly ViewRestriction<Value>[];
  /** Slots of the base whose rows are still to be added. */
  readonly unbuilt: readonly SlotRange[];
  /** A hidden view, which takes the place of the one with this name once it is built (migrations/cql/schema-steps.ts). */
  readonly replaces?: string;
}

export type View = Table & { readonly view: ViewDefinition };

export function isView(table: Table): table is View {
  return table.view !== null;
}

export interface Table {
  readonly keyspace: string;
  readonly name: string;
  /** 32 hexadecimal digits, a uuid for drivers. */
  readonly id: string;
  /** The key space of its rows; another one after TRUNCATE. 0 for tables of the system, whose rows are computed (`system/system-tables.ts`). */
  readonly space: number;
  readonly partitionKey: readonly Column[];
  readonly clustering: readonly Column[];
  /** As DESCRIBE orders them: those with cells for their elements last, and each by name. */
  readonly statics: readonly Column[];
  readonly regulars: readonly Column[];
  /** All, as `SELECT *` gives them: partition key, clustering, static, regular, the last two each by name. */
  readonly columns: readonly Column[];
  readonly byName: ReadonlyMap<string, Column>;
  readonly byId: ReadonlyMap<number, Column>;
  readonly dropped: readonly DroppedColumn[];
  readonly indexes: readonly Index[];
  /** Null unless it is a materialized view. */
  readonly view: ViewDefinition | null;
  /** Those whose base it is. */
  readonly views: readonly View[];
  readonly options: TableOptions;
  readonly isCounter: boolean;
  /** COMPACT STORAGE (compact-storage.ts). */
  readonly isCompact: boolean;
  /** A system table: its rows are computed, and nobody changes them. */
  readonly isSystem: boolean;
  /** Seconds; 0: rows live for ever. */
  readonly defaultTtl_s: number;
  /** How long tombstones are kept. */
  readonly gcGrace_s: number;
  /** Until it is swept, it may have keys that 0.1 made before a user type had all its fields (migrations/cql/older-types.ts). */
  readonly hasOlderKeys: boolean;
  readonly hasMasks: boolean;
  /** With a column that `isKeyedByValue`: a hidden cell for the clustering as it was written. It keeps no row alive. */
  readonly spelling: Column | undefined;
  /** Only in a table that came to be keyed by value later: slots whose rows may still have the keys of their spelling. */
  readonly unmigrated?: readonly SlotRange[] | undefined;
  /** Its rows were loaded without their entries in the expiry index (migrations/cql/key-sweep.ts). */
  readonly isRestored?: true;
  /** Version of the schema in which this table was changed last. */
  readonly version: number;
}

export type TableParts = Omit<
  Table,
  | 'columns'
  | 'byName'
  | 'byId'
  | 'isSystem'
  | 'statics'
  | 'regulars'
  | 'defaultTtl_s'
  | 'gcGrace_s'
  | 'hasOlderKeys'
  | 'hasMasks'
  | 'spelling'
> & {
  readonly others: readonly Column[];
};

/** The default of `gc_grace_seconds`: ten days. */
export const GC_GRACE_S = 864_000;

/** Of `Table.spelling`: above the ids of all other columns. */
export const SPELLING_ID = 0xfdff;

const SPELLING: Column = {
  id: SPELLING_ID,
  name: '',
  type: Native.blob,
  kind: 'regular',
  position: -1,
  isDescending: false,
};

export function makeTable({ others, ...parts }: TableParts): Table {
  const statics = others.filter(({ kind }) => kind === 'static').sort(inOrder);
  const regulars = others.filter(({ kind }) => kind === 'regular').sort(inOrder);
  const columns = [
    ...parts.partitionKey,
    ...parts.clustering,
    ...statics.toSorted(byName),
    ...regulars.toSorted(byName),
  ];
  return {
    statics,
    regulars,
    columns,
    byName: new Map(columns.map((column) => [column.name, column])),
    byId: new Map(others.map((column) => [column.id, column])),
    spelling: parts.clustering.some(({ isKeyedByValue }) => isKeyedByValue) ? SPELLING : undefined,
    isSystem: parts.space === 0,
    hasOlderKeys: mayHaveShorterKeys(parts.clustering, columns, parts.indexes),
    hasMasks: columns.some(({ mask }) => mask !== undefined),
    defaultTtl_s: Number(parts.options['default_time_to_live'] ?? 0),
    gcGrace_s: Number(parts.options['gc_grace_seconds'] ?? GC_GRACE_S),
    // Last: in an object that begins with a spread, V8 gives each table a hidden class of its own.
    ...parts,
  };
}

function inOrder(a: Column, b: Column): number {
  const [complexA, complexB] = [isMultiCell(a.type), isMultiCell(b.type)];
  if (complexA !== complexB) return complexA ? 1 : -1;
  return byName(a, b);
}

function byName(a: Column, b: Column): number {
  return a.name < b.name ? -1 : 1;
}

export function findTable(schema: Schema, keyspace: string, name: string): Table | undefined {
  return schema.keyspaces.get(keyspace)?.tables.get(name);
}
