/** The schema of a keyspace as statements, made from `system_schema`, which Cassandra has since 3.0 and ScyllaDB has, too. */

import { printPropertyMap, quoteName, quoteString } from '../../doors/cql/language/print-expression.ts';
import type { CqlServer } from './server.ts';
import { readMasks } from './source-masks.ts';

export interface SourceColumn {
  /** In quotes. */
  readonly name: string;
  readonly kind: string;
  readonly type: string;
  readonly isDescending: boolean;
  /** What has write times of its own in it: its elements, or these fields. */
  readonly parts: 'elements' | 'entries' | readonly string[] | null;
  /** What follows its MASKED WITH. */
  readonly mask?: string | undefined;
}

export interface SourceTable {
  readonly name: string;
  /** With its keyspace, in quotes. */
  readonly qualified: string;
  /** Those of the key in its order. */
  readonly columns: readonly SourceColumn[];
  readonly isCounter: boolean;
  /** 0 for none. */
  readonly defaultTtl_s: number;
  /** Masked columns get the default mask, which stays if the target refuses their own. */
  readonly create: string;
  /** Its indexes and views. */
  readonly dependents: readonly string[];
}

export interface SourceKeyspace {
  /** Itself and its types. */
  readonly create: readonly string[];
  readonly types: readonly SchemaRows['types'][];
  readonly tables: readonly SourceTable[];
}

interface SchemaRows {
  tables: {
    table_name: string;
    flags: string[] | null;
    comment: string | null;
    default_time_to_live: number;
    gc_grace_seconds: number;
  };
  columns: {
    table_name: string;
    column_name: string;
    kind: string;
    position: number;
    type: string;
    clustering_order: string;
  };
  types: { type_name: string; field_names: string[]; field_types: string[] };
  indexes: { table_name: string; index_name: string; options: Record<string, string> };
  views: { view_name: string; base_table_name: string; include_all_columns: boolean; where_clause: string };
}

export async function readKeyspace(source: CqlServer, keyspace: string): Promise<SourceKeyspace> {
  const read = <Name extends keyof SchemaRows>(name: Name, columns: string): Promise<SchemaRows[Name][]> =>
    source.json(`${columns} FROM system_schema.${name} WHERE keyspace_name = ${quoteString(keyspace)}`);
  const tables = await read('tables', 'table_name, flags, comment, default_time_to_live, gc_grace_seconds');
  const columns = await read('columns', 'table_name, column_name, kind, position, type, clustering_order');
  const types = await read('types', 'type_name, field_names, field_types');
  const indexes = await read('indexes', 'table_name, index_name, options');
  const views = await read('views', 'view_name, base_table_name, include_all_columns, where_clause');
  const masks = await readMasks(source, keyspace);
  const qualify = (name: string): string => `${quoteName(keyspace)}.${quoteName(name)}`;
  const columnsOf = (name: string): SourceColumn[] =>
    columns
      .filter(({ table_name, type }) => table_name === name && type !== 'empty')
      .sort((a, b) => a.position - b.position)
      .map((row) => ({
        ...sourceColumn(row, types),
        mask: masks.find(({ table, column }) => table === name && column === row.column_name)?.call,
      }));
  // ScyllaDB shows the view that it keeps an index in.
  const isOfIndex = (view: string): boolean => indexes.some(({ index_name }) => view === `${index_name}_index`);
  return {
    create: [
      `CREATE KEYSPACE IF NOT EXISTS ${quoteName(keyspace)} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}`,
      ...inOrderOfUse(types).map(({ type_name, field_names, field_types }) => {
        const fields = field_names.map((name, at) => `${quoteName(name)} ${field_types[at]}`);
        return `CREATE TYPE IF NOT EXISTS ${qualify(type_name)} (${fields.join(', ')})`;
      }),
    ],
    types,
    tables: tables.map((row) => {
      const name = row.table_name;
      const dependents = [
        ...indexes.filter(({ table_name }) => table_name === name).map((index) => indexStatement(index, qualify(name))),
        ...views
          .filter((view) => view.base_table_name === name && !isOfIndex(view.view_name))
          .map((view) => viewStatement(view, columnsOf(view.view_name), qualify)),
      ];
      return { ...sourceTable(row, qualify(name), columnsOf(name)), dependents };
    }),
  };
}

function sourceColumn(row: SchemaRows['columns'], types: readonly SchemaRows['types'][]): SourceColumn {
  const { kind, type } = row;
  const fields = types
    .find(({ type_name }) => type === type_name || type === quoteName(type_name))
    ?.field_names.map(quoteName);
  const parts = type.startsWith('map<') ? 'entries' : /^(list|set)</.test(type) ? 'elements' : (fields ?? null);
  return {
    name: quoteName(row.column_name),
    kind,
    type,
    parts,
    isDescending: row.clustering_order.toLowerCase() === 'desc',
  };
}

function sourceTable(
  row: SchemaRows['tables'],
  qualified: string,
  stored: readonly SourceColumn[],
): Omit<SourceTable, 'dependents'> {
  const flags = row.flags ?? [];
  const isCompact = flags.includes('dense') || !flags.includes('compound');
  // A compact table without clustering has its columns as static ones, beside two that no statement sees.
  const columns =
    isCompact && stored.some(({ kind }) => kind === 'static')
      ? [
          ...ofKind(stored, 'partition_key'),
          ...ofKind(stored, 'static').map((column) => ({ ...column, kind: 'regular' })),
        ]
      : stored;
  const definitions = columns.map(
    ({ name, type, kind, mask }) =>
      `${name} ${type}${kind === 'static' ? ' STATIC' : ''}${mask === undefined ? '' : ' MASKED WITH DEFAULT'}`,
  );
  const options = [
    ...(isCompact ? ['COMPACT STORAGE'] : []),
    ...orderOf(columns),
    `comment = ${quoteString(row.comment ?? '')}`,
    `default_time_to_live = ${row.default_time_to_live}`,
    `gc_grace_seconds = ${row.gc_grace_seconds}`,
  ];
  const create = `CREATE TABLE IF NOT EXISTS ${qualified} (${definitions.join(', ')}, ${keyOf(columns)}) WITH ${options.join(' AND ')}`;
  return {
    name: row.table_name,
    qualified,
    columns,
    isCounter: flags.includes('counter'),
    defaultTtl_s: row.default_time_to_live,
    create,
  };
}

function indexStatement({ index_name, options }: SchemaRows['indexes'], table: string): string {
  const { target, class_name, ...others } = options;
  const what = `INDEX IF NOT EXISTS ${quoteName(index_name)} ON ${table} (${target})`;
  if (class_name === undefined) return `CREATE ${what}`;
  return `CREATE CUSTOM ${what} USING ${quoteString(class_name)} WITH OPTIONS = ${printPropertyMap(new Map(Object.entries(others)))}`;
}

function viewStatement(
  view: SchemaRows['views'],
  columns: readonly SourceColumn[],
  qualify: (name: string) => string,
): string {
  const select = `SELECT ${view.include_all_columns ? '*' : namesOf(columns)} FROM ${qualify(view.base_table_name)} WHERE ${view.where_clause}`;
  return [
    `CREATE MATERIALIZED VIEW IF NOT EXISTS ${qualify(view.view_name)} AS ${select} ${keyOf(columns)}`,
    ...orderOf(columns),
  ].join(' WITH ');
}

export function ofKind(columns: readonly SourceColumn[], kind: string): SourceColumn[] {
  return columns.filter((column) => column.kind === kind);
}

export function namesOf(columns: readonly SourceColumn[]): string {
  return columns.map(({ name }) => name).join(', ');
}

function keyOf(columns: readonly SourceColumn[]): string {
  const clustering = ofKind(columns, 'clustering').map(({ name }) => `, ${name}`);
  return `PRIMARY KEY ((${namesOf(ofKind(columns, 'partition_key'))})${clustering.join('')})`;
}

function orderOf(columns: readonly SourceColumn[]): string[] {
  const orders = ofKind(columns, 'clustering').map(
    ({ name, isDescending }) => `${name} ${isDescending ? 'DESC' : 'ASC'}`,
  );
  return orders.length === 0 ? [] : [`CLUSTERING ORDER BY (${orders.join(', ')})`];
}

/** Each after those that it is made of. */
function inOrderOfUse(types: readonly SchemaRows['types'][]): SchemaRows['types'][] {
  const seen = new Set<string>();
  const visit = (type: SchemaRows['types']): SchemaRows['types'][] => {
    if (seen.has(type.type_name)) return [];
    seen.add(type.type_name);
    const words = new Set(type.field_types.join().match(/"(?:[^"]|"")*"|\w+/g));
    return [
      ...types.filter(({ type_name }) => words.has(type_name) || words.has(quoteName(type_name))).flatMap(visit),
      type,
    ];
  };
  return types.flatMap(visit);
}
