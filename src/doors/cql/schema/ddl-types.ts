/** CREATE, ALTER and DROP TYPE. */
import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import { invalidRequest } from '../errors.ts';
import type { AlterType, CreateType, DropType, FieldDefinition, TypeSyntax } from '../language/ast.ts';
import { printType } from '../language/print-expression.ts';
import { quotedName } from '../types/data-type.ts';
import { hasDecimals } from '../types/decimal-scales.ts';
import { keyspaceNameOf, keyspaceOfName } from './ddl-keyspaces.ts';
import {
  keyedByValue,
  RECORD_FORMAT,
  storedType,
  type TableRecord,
  type TypeRecord,
  tableKey,
  tableRecord,
  tableRecords,
  typeKey,
  typesIn,
} from './records.ts';
import { routineName, routinesIn } from './routines.ts';
import type { DdlContext, DdlReply } from './schema-change.ts';
import { type FindsType, parseStoredType, referencesUserType, resolveType } from './type-syntax.ts';

type Field = TypeRecord['fields'][number];

/** Types are walked in full wherever they are used, and ten types of ten fields can nest to ten billion. */
const NESTED_FIELDS_MAX = 4_096;

export function createType(statement: CreateType, context: DdlContext): DdlReply {
  const { records } = context;
  const keyspace = keyspaceOfName(statement.type, context);
  const { name } = statement.type;
  if (records.get(typeKey(keyspace, name)) !== undefined) {
    if (statement.ifNotExists) return null;
    throw invalidRequest(`A user type with name '${name}' already exists`);
  }
  const names = new Set<string>();
  for (const field of statement.fields) {
    if (names.has(field.name)) throw invalidRequest(`Duplicate field name '${field.name}' in type '${name}'`);
    names.add(field.name);
  }
  for (const { type } of statement.fields) {
    if (type.kind === 'native' && type.name === 'counter') {
      throw invalidRequest('A user type cannot contain counters');
    }
    if (type.kind === 'user') throw invalidRequest('A user type cannot contain non-frozen UDTs');
  }
  const fields = statement.fields.map((field) => fieldOf(field, keyspace, records));
  checkNesting(records, { keyspace, name, fields }, [name]);
  records.put(typeKey(keyspace, name), {
    format: RECORD_FORMAT,
    keyspace,
    name,
    fields,
    keyFields: fields.length,
  } satisfies TypeRecord);
  return { change: 'CREATED', target: 'TYPE', keyspace, name };
}

export function alterType(statement: AlterType, context: DdlContext): DdlReply {
  const { records } = context;
  const keyspace = keyspaceNameOf(statement.type, context);
  const { name } = statement.type;
  const record = records.get(typeKey(keyspace, name)) as TypeRecord | undefined;
  if (record === undefined) {
    if (statement.ifExists) return null;
    throw invalidRequest(`Type ${keyspace}.${name} doesn't exist`);
  }
  const fields = alteredFields(record, statement, records);
  if (fields === record.fields) return null;
  if (fields.length > record.fields.length) {
    const all = records.entries(`type/${keyspace}/`).map(([, each]) => (each as TypeRecord).name);
    checkNesting(records, { keyspace, name, fields }, all);
  }
  const kept = record.keyFields === undefined ? { keyFields: record.fields.length, mayBeShorter: true } : {};
  const before = typesIn({ get: (key) => (key === typeKey(keyspace, name) ? record : records.get(key)) });
  records.put(typeKey(keyspace, name), { ...record, ...kept, fields } satisfies TypeRecord);
  // Tables are other tables when a type of theirs is another one, so that what was planned with the old one is planned anew.
  for (const table of tablesUsing(records, keyspace, name)) {
    const columns = withFirstDecimals(table, records, before);
    records.put(tableKey(keyspace, table.name), { ...table, columns, version: records.nextVersion });
  }
  return { change: 'UPDATED', target: 'TYPE', keyspace, name };
}

/**
 * Clustering columns that get their first decimal are keyed by value at once. No stored key has such a decimal, so there is nothing to
 * migrate, and the table need not refuse requests meanwhile. `before` finds the types as they were.
 */
function withFirstDecimals(table: TableRecord, records: CatalogRecords, before: FindsType): TableRecord['columns'] {
  const { keyspace, columns, view } = table;
  const base = view === undefined ? table : (tableRecord(records, keyspace, view.base) as TableRecord);
  const hasByValue = (some: TableRecord['columns']): boolean => some.some(({ byValue }) => byValue);
  // The migration of a table of 0.1 or 0.2 begins only while none of its columns is keyed by value.
  if (!hasByValue(base.columns) && hasByValue(keyedByValue(base.columns, keyspace, before))) return columns;
  return keyedByValue(columns, keyspace, typesIn(records)).map((column, at) =>
    hasDecimals(parseStoredType(column.type, keyspace, before)) ? (columns[at] as typeof column) : column,
  );
}

/** Refuses a change that gives one of the `affected` types too many fields. */
function checkNesting(
  records: CatalogRecords,
  changed: Pick<TypeRecord, 'keyspace' | 'name' | 'fields'>,
  affected: readonly string[],
): void {
  const { keyspace } = changed;
  const counts = new Map<string, number>();
  const countOf = (name: string): number => {
    const { fields } = name === changed.name ? changed : (records.get(typeKey(keyspace, name)) as TypeRecord);
    let count = fields.length;
    for (const { type } of fields) {
      parseStoredType(type, keyspace, (_, inner) => {
        count += counts.get(inner) ?? countOf(inner);
        return { keyspace, name: inner, fields: [], keyFields: 0, mayBeShorter: false };
      });
    }
    counts.set(name, count);
    return count;
  };
  const large = affected.find((name) => countOf(name) > NESTED_FIELDS_MAX);
  if (large === undefined) return;
  throw invalidRequest(
    `Type ${large} would have more than ${NESTED_FIELDS_MAX} fields, counting those of nested types`,
  );
}

function alteredFields(record: TypeRecord, { action }: AlterType, records: CatalogRecords): readonly Field[] {
  switch (action.kind) {
    case 'alter':
      throw invalidRequest('Altering field types is no longer supported');
    case 'add': {
      const { field } = action;
      if (record.fields.some(({ name }) => name === field.name)) {
        if (action.ifNotExists) return record.fields;
        throw invalidRequest(
          `Cannot add field ${field.name} to type ${typeName(record)}: a field with name ${field.name} already exists`,
        );
      }
      return [...record.fields, addedField(record, field, records)];
    }
    case 'rename': {
      let fields = record.fields;
      for (const { from, to } of action.renames) {
        if (!record.fields.some(({ name }) => name === from)) {
          if (action.ifExists) continue;
          throw invalidRequest(`Unkown field ${from} in user type ${typeName(record)}`);
        }
        fields = fields.map((field) => (field.name === from ? { ...field, name: to } : field));
      }
      const names = fields.map(({ name }) => name);
      const twice = names.find((name, i) => names.indexOf(name) !== i);
      if (twice !== undefined) throw invalidRequest(`Duplicate field name ${twice} in type ${record.keyspace}`);
      return fields;
    }
  }
}

function addedField(record: TypeRecord, field: FieldDefinition, records: CatalogRecords): Field {
  const { keyspace, name } = record;
  const type = resolveType(field.type, keyspace, typesIn(records));
  const said = `Cannot add new field ${field.name} of type ${printType(qualified(field.type, keyspace))} to user type ${typeName(record)} as`;
  if (referencesUserType(type, name)) throw invalidRequest(`${said} it would create a circular reference`);
  if (isCounterSyntax(field.type)) throw invalidRequest('A user type cannot contain counters');
  if (field.type.kind === 'user') throw invalidRequest('A user type cannot contain non-frozen UDTs');
  const tables = tablesUsing(records, keyspace, name, 'partition_key').map((table) => `${keyspace}.${table.name}`);
  if (tables.length > 0) {
    throw invalidRequest(
      `${said} the type is being used in partition key by the following tables: ${tables.join(', ')}`,
    );
  }
  return { name: field.name, type: storedType(type) };
}

export function dropType(statement: DropType, context: DdlContext): DdlReply {
  const { records } = context;
  const keyspace = keyspaceNameOf(statement.type, context);
  const { name } = statement.type;
  if (records.get(typeKey(keyspace, name)) === undefined) {
    if (statement.ifExists) return null;
    throw invalidRequest(`Type '${keyspace}.${name}' doesn't exist`);
  }
  const types = records
    .entries(`type/${keyspace}/`)
    .map(([, record]) => record as TypeRecord)
    .filter((record) => record.name !== name && record.fields.some(({ type }) => uses(type, keyspace, name, records)))
    .map((record) => record.name);
  const said = `Cannot drop user type '${keyspace}.${name}' as it is still used by`;
  if (types.length > 0) throw invalidRequest(`${said} user types ${types.join(', ')}`);
  const tables = tablesUsing(records, keyspace, name).map((table) => table.name);
  if (tables.length > 0) throw invalidRequest(`${said} tables ${tables.join(', ')}`);
  const routines = routinesIn(records, keyspace).filter(({ argumentTypes, returnType }) =>
    [...argumentTypes, returnType].some((type) => referencesUserType(type, name)),
  );
  if (routines.length > 0) throw invalidRequest(`${said} functions ${routines.map(routineName).join(', ')}`);
  records.delete(typeKey(keyspace, name));
  return { change: 'DROPPED', target: 'TYPE', keyspace, name };
}

function fieldOf({ name, type }: FieldDefinition, keyspace: string, records: CatalogRecords): Field {
  return { name, type: storedType(resolveType(type, keyspace, typesIn(records))) };
}

function isCounterSyntax(type: TypeSyntax): boolean {
  return type.kind === 'native' && type.name === 'counter';
}

/** With the keyspace of user types, as Cassandra shows them. */
function qualified(type: TypeSyntax, keyspace: string): TypeSyntax {
  switch (type.kind) {
    case 'user':
      return { ...type, name: { ...type.name, keyspace } };
    case 'frozen':
      return { ...type, type: qualified(type.type, keyspace) };
    case 'list':
    case 'set':
    case 'vector':
      return { ...type, element: qualified(type.element, keyspace) };
    case 'map':
      return { ...type, key: qualified(type.key, keyspace), value: qualified(type.value, keyspace) };
    case 'tuple':
      return { ...type, elements: type.elements.map((element) => qualified(element, keyspace)) };
    default:
      return type;
  }
}

function typeName({ keyspace, name }: TypeRecord): string {
  return `${quotedName(keyspace)}.${quotedName(name)}`;
}

function tablesUsing(records: CatalogRecords, keyspace: string, name: string, kind?: string): TableRecord[] {
  return tableRecords(records, keyspace).filter((table) =>
    table.columns.some(
      (column) => (kind === undefined || column.kind === kind) && uses(column.type, keyspace, name, records),
    ),
  );
}

function uses(type: string, keyspace: string, name: string, records: CatalogRecords): boolean {
  return referencesUserType(parseStoredType(type, keyspace, typesIn(records)), name);
}
