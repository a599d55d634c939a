import { invalidRequest } from '../errors.ts';
import { type DataType, isMultiCell, typeText } from '../types/data-type.ts';
import type { Column, Table } from './model.ts';

export function columnOf(table: Table, name: string): Column {
  const column = table.byName.get(name);
  if (column === undefined)
    throw invalidRequest(`Undefined column name ${name} in table ${table.keyspace}.${table.name}`);
  return column;
}

/** The type of what a column is compared with. */
export function comparedType({ name, type }: Column, operator: string): DataType {
  if (operator === 'contains') {
    if (type.kind === 'list' || type.kind === 'set') return type.element;
    if (type.kind === 'map') return type.value;
    throw invalidRequest(`Cannot use CONTAINS on non-collection column ${name}`);
  }
  if (operator === 'containsKey') {
    if (type.kind === 'map') return type.key;
    throw invalidRequest(`Cannot use CONTAINS KEY on non-map column ${name}`);
  }
  if (isMultiCell(type)) {
    if (type.kind === 'udt')
      throw invalidRequest(`Non-frozen UDT column '${name}' (${typeText(type)}) cannot be restricted by any relation`);
    throw invalidRequest(
      `Collection column '${name}' (${typeText(type)}) cannot be restricted by a '${operator}' relation`,
    );
  }
  return type;
}
