/** Values of restrictions at one execution. */
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import { type CqlError, invalidRequest } from '../../errors.ts';
import type { Operator, Predicate, Slice } from '../../rows/commands.ts';
import { clusteringPart, compareRows } from '../../rows/layout.ts';
import { type Bound, boundsOf, slicesBehind, unionOfSlices } from '../../rows/slices.ts';
import type { Column, Table } from '../../schema/model.ts';
import { packFields, splitCollection, splitFields } from '../../types/composite.ts';
import type { Evaluable, Evaluation } from '../../types/value.ts';
import { comparedValue, filteredValue, keyValue, listValue } from '../column-values.ts';
import { type Restriction, tupleName } from './restriction.ts';
import { isExact } from './rules.ts';

export interface TokenRange {
  readonly first: bigint;
  readonly last: bigint;
}

const TOKEN_MIN = -(2n ** 63n);

/** The tokens that lie within all bounds. */
export function tokenRange(tokens: readonly Restriction[], at: Evaluation): TokenRange {
  let first = TOKEN_MIN;
  let last = 2n ** 63n - 1n;
  for (const { comparison, values } of tokens) {
    const value = comparedValue('partition key token', values[0]?.[0] as Evaluable, at);
    if (value.length === 0) throw invalidRequest('Invalid empty value for partition key token');
    const token = value.readBigInt64BE(0);
    if (comparison === '=' || comparison === '>=') first = max(first, token);
    if (comparison === '>') first = max(first, token + 1n);
    // No key has the least token: as an upper bound it is the end of the ring, as programs that walk the ring have it.
    if (token === TOKEN_MIN && comparison !== '=') continue;
    if (comparison === '=' || comparison === '<=') last = min(last, token);
    if (comparison === '<') last = min(last, token - 1n);
  }
  return { first, last };
}

export function isWithin({ first, last }: TokenRange, token: bigint): boolean {
  return first <= token && token <= last;
}

/** More combinations of several IN lists are refused: a few hundred bytes would ask for millions of rows. */
const COMBINATIONS_MAX = 10_000;

/** Every combination of the values that `=` and IN give to the partition key, once, each in the order of the columns. */
export function namedPartitions(restrictions: readonly Restriction[], at: Evaluation): Buffer[][] {
  const lists = restrictions.map((restriction) => unique(alternativesOf(restriction, at)));
  checkCombinations(lists, 'partition key');
  let keys: Buffer[][] = [[]];
  for (const alternatives of lists) {
    const [only] = alternatives;
    if (only === undefined || alternatives.length > 1)
      keys = keys.flatMap((key) => alternatives.map((alternative) => [...key, ...alternative]));
    // Nearly always, and nothing is made for it.
    else for (const key of keys) key.push(...only);
  }
  return keys;
}

/** The same of clustering columns, as keys and in their order. */
export function namedRows(restrictions: readonly Restriction[], at: Evaluation): ByteKey[] {
  const lists = restrictions.map((restriction) => {
    const { columns } = restriction;
    const parts = alternativesOf(restriction, at).map((values) => {
      let part = '';
      for (let i = 0; i < values.length; i += 1) part += clusteringPart(columns[i] as Column, values[i] as Buffer);
      return part;
    });
    return parts.length < 2 ? parts : [...new Set(parts)].sort();
  });
  checkCombinations(lists, 'clustering key');
  const keys = lists.reduce((begun, parts) => begun.flatMap((key) => parts.map((part) => key + part)), ['']);
  // A user type's value may begin as another one that has an added field: sorted parts alone do not make sorted keys.
  return keys.length < 2 ? keys : keys.sort(compareRows);
}

function checkCombinations(lists: readonly (readonly unknown[])[], what: string): void {
  const several = lists.filter(({ length }) => length !== 1);
  const count = several.reduce((product, { length }) => product * length, 1);
  if (several.length < 2 || count <= COMBINATIONS_MAX) return;
  throw tooManyCombinations(what, count, COMBINATIONS_MAX);
}

/** A write makes the changes of all its partitions at once, whereas a read takes one partition after the other. */
const WRITTEN_ROWS_MAX = 100_000;

export function checkWrittenRows(partitions: number, rowsOfEach: number): void {
  const count = partitions * rowsOfEach;
  if (partitions > 1 && rowsOfEach > 1 && count > WRITTEN_ROWS_MAX)
    throw tooManyCombinations('primary key', count, WRITTEN_ROWS_MAX);
}

function tooManyCombinations(what: string, count: number, max: number): CqlError {
  return invalidRequest(
    `Guardrail in_select_cartesian_product violated: Aborting query because the cartesian product of the IN restrictions on ${what} produces ${count} values, this exceeds fail threshold of ${max}.`,
  );
}

/** The rows that restrictions of the clustering mean, in the order of keys. */
export function namedSlices(table: Table, clustering: readonly Restriction[], at: Evaluation): Slice[] {
  const exact = clustering.filter(isExact);
  const count = exact.reduce((sum, { columns }) => sum + columns.length, 0);
  const keys = namedRows(exact, at);
  if (count === table.clustering.length) return keys.map((lo) => ({ lo, hi: null, isRow: true }));
  const others = clustering.filter((restriction) => !isExact(restriction));
  const bounds = boundsOf(table, count, boundOf(others, ['>', '>='], at), boundOf(others, ['<', '<='], at));
  return unionOfSlices(keys.flatMap((key) => slicesBehind(table, key, count, bounds)));
}

export function predicateOf(restriction: Restriction, at: Evaluation): Predicate {
  const { columns, operator, values, key } = restriction;
  const column = columns[0] as Column;
  const cells =
    restriction.list === null
      ? values.map(([value]) => filteredValue(column.name, value as Evaluable, at))
      : alternativesOf(restriction, at).map(([value]) => value as Buffer);
  return {
    column,
    operator: operator as Operator,
    values: cells,
    element: key === null ? null : filteredValue(column.name, key, at),
  };
}

/** What the columns of `=` or IN may be, each time a value for each of them. */
function alternativesOf(restriction: Restriction, at: Evaluation): Buffer[][] {
  const { columns, values, list, isTuple } = restriction;
  if (list === null) {
    return values.map((alternative) => alternative.map((value, i) => keyValue(columns[i] as Column, value, at)));
  }
  const parts = splitCollection(listValue(tupleName(columns), list, at));
  if (!isTuple) return parts.map((part) => [part]);
  return parts.map((tuple) =>
    splitFields(tuple, columns.length).map((field, i) => {
      if (field === null) throw invalidRequest(`Invalid null value in condition for column ${columns[i]?.name}`);
      return field;
    }),
  );
}

function boundOf(bounds: readonly Restriction[], operators: readonly Operator[], at: Evaluation): Bound | null {
  const found = bounds.find(({ operator }) => operators.includes(operator as Operator));
  if (found === undefined) return null;
  const { columns, operator } = found;
  const values = (found.values[0] ?? []).map((value, i) => {
    const column = columns[i] as Column;
    return found.isTuple ? keyValue(column, value, at) : comparedValue(column.name, value, at);
  });
  return { values, isInclusive: operator === '>=' || operator === '<=' };
}

function unique(alternatives: Buffer[][]): Buffer[][] {
  if (alternatives.length < 2) return alternatives;
  return [...new Map(alternatives.map((each) => [packFields(each).toString('latin1'), each])).values()];
}

function max(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function min(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}

/** The values of the rows that `namedRows` gives the keys of. */
export function namedValues(restrictions: readonly Restriction[], at: Evaluation): Buffer[][] {
  let rows: Buffer[][] = [[]];
  for (const restriction of restrictions) {
    const tuples = alternativesOf(restriction, at);
    rows = rows.flatMap((row) => tuples.map((tuple) => [...row, ...tuple]));
  }
  return rows;
}
