/** SORTBY. It keeps only the rows that its limit needs, in a heap, which unlike `Array.sort` can pause after any row. */
import TinyQueue from 'tinyqueue';
import type { Arguments } from '../arguments.ts';
import { type Expression, propertyName, type Scope } from './expression.ts';
import { isSignal, type Limit, type Step } from './steps.ts';
import { bytesOf, type Row, rowBytes, sortOrder, type Value } from './values.ts';

export interface SortKey {
  readonly read: Expression;
  readonly isDescending: boolean;
}

interface Entry {
  readonly row: Row;
  readonly values: readonly Value[];
  readonly bytes: number;
}

export function parseSortKey(args: Arguments, scope: Scope): SortKey {
  const read = scope(propertyName(args.text('the order')));
  return { read, isDescending: !args.accept('ASC') && args.accept('DESC') };
}

export function sorting(keys: readonly SortKey[], { offset, count }: Limit): Step {
  return function* (rows, { budget }) {
    const heap = new TinyQueue([], lastFirst(keys));
    for (const row of rows) {
      if (isSignal(row)) {
        yield row;
        continue;
      }
      const values = keys.map(({ read }) => read(row, budget));
      const bytes = rowBytes(row) + bytesOf(values);
      budget.hold(bytes);
      heap.push({ row, values, bytes });
      if (heap.length > offset + count) budget.release((heap.pop() as Entry).bytes);
      if (budget.endRow(bytes)) yield 'pause';
    }
    const reversed: Entry[] = [];
    while (heap.length > 0) {
      const entry = heap.pop() as Entry;
      if (heap.length >= offset) reversed.push(entry);
      else budget.release(entry.bytes);
      if (budget.endRow(entry.bytes)) yield 'pause';
    }
    for (let entry = reversed.pop(); entry !== undefined; entry = reversed.pop()) {
      yield entry.row;
      budget.release(entry.bytes);
    }
  };
}

function lastFirst(keys: readonly SortKey[]): (a: Entry, b: Entry) => number {
  return (a, b) => {
    for (let at = 0; at < keys.length; at += 1) {
      const order = sortOrder(a.values[at], b.values[at], (keys[at] as SortKey).isDescending);
      if (order !== 0) return -order;
    }
    return a.row.id > b.row.id ? -1 : 0;
  };
}
