/** Which decimals in the key of a materialized view are compared by value. */
import { hasDecimals } from '../types/decimal-scales.ts';
import type { Table } from './model.ts';
import type { ColumnRecord } from './records.ts';

/** No statement can make a table with such a name. */
export const replacementName = (view: string): string => `${view}'`;

/** Rows of the base that differ only as 1.5 and 1.50 do, as partitions may, have to stay two rows in the view. */
export function mayBeByValue(base: Table, name: string): boolean {
  const column = base.byName.get(name);
  return (
    column !== undefined && hasDecimals(column.type) && (column.kind === 'regular' || column.isKeyedByValue === true)
  );
}

export function viewKeyedByValue(columns: readonly ColumnRecord[], base: Table): ColumnRecord[] {
  return columns.map((column) =>
    column.kind === 'clustering' && mayBeByValue(base, column.name) ? { ...column, byValue: true } : column,
  );
}
