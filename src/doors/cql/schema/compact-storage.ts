/**
 * COMPACT STORAGE. Such tables are stored like any other; what is kept of the old format is what applications see of it: a row is there only
 * while it has a value, the last clustering columns may be left out, and the columns are fixed.
 */

import { invalidRequest } from '../errors.ts';
import type { TableAlteration } from '../language/ast.ts';
import { type DataType, isMultiCell } from '../types/data-type.ts';
import type { Column, ColumnKind, Table } from './model.ts';
import type { ColumnRecord, TableRecord } from './records.ts';

/** Throws where the table cannot be one. */
export function madeCompact(table: TableRecord, types: Iterable<DataType>): TableRecord {
  const ofKind = (kind: ColumnKind): ColumnRecord[] => table.columns.filter((column) => column.kind === kind);
  const [clustering, regulars] = [ofKind('clustering'), ofKind('regular')];
  if ([...types].some(isMultiCell))
    throw invalidRequest('Non-frozen collections and UDTs are not supported with COMPACT STORAGE');
  if (ofKind('static').length > 0) throw invalidRequest('Static columns are not supported in COMPACT STORAGE tables');
  if (clustering.length === 0 && regulars.length === 0)
    throw invalidRequest('No definition found that is not part of the PRIMARY KEY');
  if (clustering.length > 0 && regulars.length > 1) {
    throw invalidRequest(
      `COMPACT STORAGE with composite PRIMARY KEY allows no more than one column not part of the PRIMARY KEY (got: ${regulars.map(({ name }) => name).join(', ')})`,
    );
  }
  const columns = table.columns.map(
    (column): ColumnRecord => (clustering.indexOf(column) > 0 ? { ...column, optional: true } : column),
  );
  return { ...table, columns, compact: true };
}

export function checkCompactAlteration({ columns }: TableRecord, action: TableAlteration): void {
  if (action.kind === 'add') throw invalidRequest('Cannot add new column to a COMPACT STORAGE table');
  if (
    action.kind === 'drop' &&
    columns.every(({ name, kind }) => kind !== 'regular' || action.columns.includes(name))
  ) {
    throw invalidRequest('Cannot drop the last column of a COMPACT STORAGE table');
  }
}

export function checkCompactIndex({ columns }: TableRecord, indexed: ColumnRecord): void {
  if (indexed.kind !== 'regular')
    throw invalidRequest('Secondary indexes are not supported on PRIMARY KEY columns in COMPACT STORAGE tables');
  if (columns.some(({ kind }) => kind === 'clustering'))
    throw invalidRequest('Secondary indexes are not supported on compact value column of COMPACT STORAGE tables');
}

/** The clustering columns that a write has to name: all, or with COMPACT STORAGE those up to the last that it does name. */
export function neededClustering(
  { clustering, isCompact }: Table,
  isNamed: (column: Column) => boolean,
): readonly Column[] {
  return isCompact ? clustering.slice(0, Math.max(1, clustering.findLastIndex(isNamed) + 1)) : clustering;
}

/** The flags of `system_schema.tables`. */
export function tableFlags({ isCompact, isCounter, clustering }: Table): string[] {
  const flags = isCounter ? ['counter'] : [];
  if (!isCompact || clustering.length > 1) flags.push('compound');
  if (isCompact && clustering.length > 0) flags.push('dense');
  return flags;
}
