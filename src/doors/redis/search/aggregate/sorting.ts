/** SORTBY. It keeps only the rows that its limit needs, in a heap, which unlike `Array.sort` can pause after any row. */
import type { Arguments } from '../arguments.ts';
import { type Expression, propertyName, type Scope } from './expression.ts';
import { isSignal, type Limit, type Step } from './steps.ts';
import { bytesOf, compareValues, type Row, rowBytes, sortOrder, type Value } from './values.ts';

export interface SortKey {
  readonly read: Expression;
  readonly isDescending: boolean;
}

interface Entry {
  readonly row: Row;
  readonly values: readonly Value[];
  readonly bytes: number;
}

type Order = (a: Entry, b: Entry) => number;

export function parseSortKey(args: Arguments, scope: Scope): SortKey {
  const read = scope(propertyName(args.text('the order')));
  return { read, isDescending: !args.accept('ASC') && args.accept('DESC') };
}

export function sorting(keys: readonly SortKey[], { offset, count }: Limit): Step {
  return function* (rows, { budget }) {
    const heap = new Heap(orderBy(keys));
    for (const row of rows) {
      if (isSignal(row)) {
        yield row;
        continue;
      }
      const values = keys.map(({ read }) => read(row, budget));
      const bytes = rowBytes(row) + bytesOf(values);
      budget.hold(bytes);
      heap.push({ row, values, bytes });
      if (heap.size > offset + count) budget.release(heap.pop().bytes);
      if (budget.endRow(bytes)) yield 'pause';
    }
    const reversed: Entry[] = [];
    while (heap.size > offset) {
      const entry = heap.pop();
      reversed.push(entry);
      if (budget.endRow(entry.bytes)) yield 'pause';
    }
    for (let entry = reversed.pop(); entry !== undefined; entry = reversed.pop()) {
      yield entry.row;
      budget.release(entry.bytes);
    }
  };
}

function orderBy(keys: readonly SortKey[]): Order {
  return (a, b) => {
    for (let at = 0; at < keys.length; at += 1) {
      const order = sortOrder(a.values[at], b.values[at], (keys[at] as SortKey).isDescending);
      if (order !== 0) return order;
    }
    return compareValues(a.row.id, b.row.id);
  };
}

/** A binary heap with the last entry of the order at its top. */
class Heap {
  readonly #entries: Entry[] = [];
  readonly #order: Order;

  constructor(order: Order) {
    this.#order = order;
  }

  get size(): number {
    return this.#entries.length;
  }

  push(entry: Entry): void {
    let at = this.#entries.push(entry) - 1;
    while (at > 0 && this.#raise(at)) at = (at - 1) >> 1;
  }

  pop(): Entry {
    const entries = this.#entries;
    const top = entries[0] as Entry;
    entries[0] = entries.at(-1) as Entry;
    entries.pop();
    for (let child = 1; child < entries.length; child = 2 * child + 1) {
      const sibling = entries[child + 1];
      if (sibling !== undefined && this.#order(sibling, entries[child] as Entry) > 0) child += 1;
      if (!this.#raise(child)) break;
    }
    return top;
  }

  /** Exchanges an entry with its parent if it belongs above that, and returns whether it did. */
  #raise(at: number): boolean {
    const entry = this.#entries[at] as Entry;
    const parent = this.#entries[(at - 1) >> 1] as Entry;
    if (this.#order(entry, parent) <= 0) return false;
    this.#entries[at] = parent;
    this.#entries[(at - 1) >> 1] = entry;
    return true;
  }
}
