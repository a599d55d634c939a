/** `system_schema` and `system_virtual_schema`: how drivers learn the schema. */

import { Native, typeText } from '../../types/data-type.ts';
import { literalText, plainText } from '../../types/text.ts';
import { tableFlags } from '../compact-storage.ts';
import { indexedType, isAttachedClass, isText } from '../index-kinds.ts';
import type { Column, ColumnKind, Keyspace, Routine, Schema, Table } from '../model.ts';
import { maskArguments } from '../model.ts';
import { SIMPLE_STRATEGY } from '../replication.ts';
import { initialText } from '../routines.ts';
import type { SystemRow } from './cells.ts';
import { dashed } from './cluster-tables.ts';
import type { SystemContext } from './context.ts';

/** Keyspaces in the order of their names; with `name`, that one. */
export function* keyspacesOf(schema: Schema, isVirtual: boolean, name: string | undefined): Iterable<Keyspace> {
  const named = name === undefined ? [...schema.keyspaces.values()].sort(byName) : [schema.keyspaces.get(name)];
  for (const keyspace of named) {
    if (keyspace !== undefined && (keyspace.kind === 'virtual') === isVirtual) yield keyspace;
  }
}

export function keyspaceRow({ name, replication, durableWrites, kind }: Keyspace, context: SystemContext): SystemRow {
  const isOne = context.replication === 'single' && kind === 'user';
  return {
    keyspace_name: name,
    durable_writes: durableWrites,
    replication: isOne ? { class: SIMPLE_STRATEGY, replication_factor: '1' } : replication,
  };
}

export function tableRow(table: Table): SystemRow {
  return {
    ...table.options,
    keyspace_name: table.keyspace,
    table_name: table.name,
    flags: tableFlags(table),
    id: dashed(table.id),
    dclocal_read_repair_chance: 0,
    read_repair_chance: 0,
  };
}

export function virtualTableRow(table: Table): SystemRow {
  return { keyspace_name: table.keyspace, table_name: table.name, comment: table.options['comment'] };
}

function columnRow(table: Table, column: Column): SystemRow {
  const order = column.kind !== 'clustering' ? 'none' : column.isDescending ? 'desc' : 'asc';
  return {
    keyspace_name: table.keyspace,
    table_name: table.name,
    column_name: column.name,
    clustering_order: order,
    column_name_bytes: Buffer.from(column.name, 'utf8'),
    kind: column.kind,
    position: column.position,
    type: typeText(column.type),
  };
}

export function columnRows(table: Table): SystemRow[] {
  const rows = table.isCompact ? compactColumnRows(table) : table.columns.map((column) => columnRow(table, column));
  return rows.sort((a, b) => (String(a['column_name']) < String(b['column_name']) ? -1 : 1));
}

/** With the columns that Cassandra has for COMPACT STORAGE and shows to no statement: drivers count on them, and hide them again. */
function compactColumnRows(table: Table): SystemRow[] {
  const hidden = (names: (count: number) => string, kind: ColumnKind, type: string): SystemRow => {
    let count = 0;
    while (table.byName.has(names(count))) count += 1;
    const position = kind === 'clustering' ? 0 : -1;
    return {
      ...columnRow(table, { id: -1, name: names(count), type: Native.blob, kind, position, isDescending: false }),
      type,
    };
  };
  const value = (type: string): SystemRow => hidden((count) => `value${count || ''}`, 'regular', type);
  const rows = table.columns.map((column) => columnRow(table, column));
  if (table.clustering.length > 0) return table.regulars.length > 0 ? rows : [...rows, value('empty')];
  return [
    ...rows.map((row) => (row['kind'] === 'regular' ? { ...row, kind: 'static' } : row)),
    hidden((count) => `column${count + 1}`, 'clustering', 'text'),
    value(table.isCounter ? 'counter' : 'blob'),
  ];
}

export function* columnMaskRows(table: Table): Iterable<SystemRow> {
  for (const { name, mask } of [...table.columns].sort(byName)) {
    if (mask === undefined) continue;
    const args = maskArguments(mask);
    yield {
      keyspace_name: table.keyspace,
      table_name: table.name,
      column_name: name,
      function_keyspace: mask.isBuiltIn ? 'system' : table.keyspace,
      function_name: mask.name,
      function_argument_types: args.map(({ type }) => typeText(type)),
      function_argument_nulls: args.map(({ cell }) => cell === null),
      function_argument_values: args.map(({ type, cell }) => {
        if (cell === null) return '';
        return type.kind === 'native' ? plainText(type.name, cell) : literalText(type, cell);
      }),
    };
  }
}

export function* droppedColumnRows(table: Table): Iterable<SystemRow> {
  for (const { name, type, kind, droppedAt_us } of [...table.dropped].sort(byName)) {
    yield {
      keyspace_name: table.keyspace,
      table_name: table.name,
      column_name: name,
      dropped_time: Math.floor(droppedAt_us / 1_000),
      kind,
      type: typeText(type),
    };
  }
}

export function* indexRows(table: Table): Iterable<SystemRow> {
  for (const { name, options } of [...table.indexes].sort(byName)) {
    yield {
      keyspace_name: table.keyspace,
      table_name: table.name,
      index_name: name,
      kind: options['class_name'] === undefined ? 'COMPOSITES' : 'CUSTOM',
      options,
    };
  }
}

/** `system."IndexInfo"`: the indexes that are built, each under the name of its keyspace. */
export function* builtIndexRows({ schema }: SystemContext): Iterable<SystemRow> {
  for (const { name, tables } of keyspacesOf(schema, false, undefined)) {
    const built = [...tables.values()].flatMap(({ indexes }) => indexes.filter(({ isReady }) => isReady));
    for (const index of built.sort(byName)) yield { table_name: name, index_name: index.name };
  }
}

/** `system_views.sai_column_indexes`. Its `analyzer` describes a Java object in Cassandra, and stays null. */
export function attachedIndexRows({ name, tables }: Keyspace): SystemRow[] {
  const attached = [...tables.values()].flatMap(({ indexes, columns }) =>
    indexes.filter(({ options }) => isAttachedClass(options['class_name'])).map((index) => ({ ...index, columns })),
  );
  return attached.sort(byName).map((index) => ({
    keyspace_name: name,
    index_name: index.name,
    table_name: index.table,
    column_name: index.column,
    is_building: !index.isReady,
    is_queryable: index.isReady,
    is_string: index.columns.some((column) => column.name === index.column && isText(indexedType(column.type, index))),
  }));
}

export function* typeRows(keyspace: Keyspace): Iterable<SystemRow> {
  for (const { name, fields } of [...keyspace.types.values()].sort(byName)) {
    yield {
      keyspace_name: keyspace.name,
      type_name: name,
      field_names: fields.map((field) => field.name),
      field_types: fields.map((field) => typeText(field.type)),
    };
  }
}

export function routineRow(routine: Routine): SystemRow {
  const common = {
    keyspace_name: routine.keyspace,
    argument_types: routine.argumentTypes.map(typeText),
    return_type: typeText(routine.returnType),
  };
  if (routine.kind === 'function') {
    const { name, argumentNames, body, isCalledOnNull, language } = routine;
    return {
      ...common,
      function_name: name,
      argument_names: argumentNames,
      body,
      called_on_null_input: isCalledOnNull,
      language,
    };
  }
  return {
    ...common,
    aggregate_name: routine.name,
    state_func: routine.stateFunction,
    state_type: typeText(routine.stateType),
    final_func: routine.finalFunction ?? undefined,
    initcond: initialText(routine),
  };
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}
