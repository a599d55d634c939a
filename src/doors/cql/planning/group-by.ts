/** GROUP BY, planned: a prefix of the primary key, whose last column may be rounded by a function such as floor(). */
import { invalidRequest } from '../errors.ts';
import type { Call, Selectable } from '../language/ast.ts';
import { printSelectable } from '../language/print-expression.ts';
import { columnOf } from '../schema/column-of.ts';
import type { Column, Table } from '../schema/model.ts';
import type { Cell } from '../types/composite.ts';
import type { Evaluation } from '../types/value.ts';
import type { PrepareContext } from './prepare-context.ts';
import { Selection } from './selection.ts';
import type { Where } from './where/where.ts';

/** Rows whose values of the column fall into one bucket are one group. */
export interface Buckets {
  readonly column: Column;
  of(value: Cell, at: Evaluation): Cell;
}

/** These keep the order of their first argument, so the rows of a bucket follow each other. */
const MONOTONIC = /^(floor|to_?date|to_?timestamp|to_?unix_?timestamp)$/;

/** Columns of the key that are given by `=` may be left out. */
export function planGroups(
  groupBy: readonly Selectable[],
  where: Where,
  context: PrepareContext,
): { columns: Column[]; buckets: Buckets | undefined } {
  const { table } = where;
  const keys = [...table.partitionKey, ...table.clustering];
  let next = 0;
  let buckets: Buckets | undefined;
  const columns = groupBy.map((node) => {
    if (buckets !== undefined)
      throw invalidRequest('Functions are only supported on the last element of the GROUP BY clause');
    if (node.kind === 'call') buckets = bucketsOf(node, table, context);
    const column = buckets?.column ?? keyColumn(node, table);
    for (;;) {
      const key = keys[next++];
      if (key === column) return column;
      if (key === undefined || (where.partitionValue(key) === undefined && !where.isGiven(key))) {
        throw invalidRequest(
          'Group by currently only support groups of columns following their declared order in the PRIMARY KEY',
        );
      }
    }
  });
  if (columns.length > 0 && next < table.partitionKey.length)
    throw invalidRequest('Group by is not supported on only a part of the partition key');
  return { columns, buckets };
}

function keyColumn(node: Selectable, table: Table): Column {
  if (node.kind !== 'column') throw invalidRequest('Group by is currently only supported on columns and functions');
  const column = columnOf(table, node.name);
  if (column.kind === 'partition_key' || column.kind === 'clustering') return column;
  throw invalidRequest(`Group by is currently only supported on the columns of the PRIMARY KEY, got ${column.name}`);
}

function bucketsOf(call: Call<Selectable>, table: Table, context: PrepareContext): Buckets {
  const selection = new Selection(table, [{ selectable: call, alias: undefined }], false, [], context);
  if (selection.isAggregate) {
    throw invalidRequest(
      `Aggregate functions are not supported within the GROUP BY clause, got: ${selection.columns[0]?.name}`,
    );
  }
  const [column, second] = selection.selected;
  if (column === undefined)
    throw invalidRequest('GROUP BY functions must have one clustering column name as parameter');
  if (second !== undefined) {
    const names = selection.selected.map(({ name }) => name).join();
    throw invalidRequest(`GROUP BY functions accept only one clustering column as parameter, got: ${names}`);
  }
  if (column.kind !== 'clustering')
    throw invalidRequest(`Group by functions are only supported on clustering columns, got ${column.name}`);
  if (!isMonotonic(call, table, context))
    throw invalidRequest(
      `Only monotonic functions are supported in the GROUP BY clause. Got: ${printSelectable(call)}`,
    );
  return {
    column,
    of: (value, { bound, environment }) =>
      selection.values({ bound, environment, cells: [value], aggregates: [] })[0] ?? null,
  };
}

function isMonotonic(node: Selectable | undefined, table: Table, context: PrepareContext): boolean {
  if (node?.kind !== 'call') return node?.kind === 'column';
  const isBuiltIn = context.routines(node.function, table.keyspace).length === 0;
  const [first, ...others] = node.arguments;
  return isBuiltIn && MONOTONIC.test(node.function.name) && others.every(isFixed) && isMonotonic(first, table, context);
}

/** The same for all rows and pages: it has no column, and no call without arguments, which is how the clock is read. */
function isFixed(node: unknown): boolean {
  if (typeof node !== 'object' || node === null) return true;
  const part = node as Selectable;
  if (part.kind === 'column' || (part.kind === 'call' && part.arguments.length === 0)) return false;
  return Object.values(node).every(isFixed);
}
