/**
 * The keys of a table in order, worked out only as far as somebody asks. Keys are dealt into groups by their first six bytes (space and
 * slot), and a group is sorted when a scan or a flush reaches it. So writes of single keys never pay for order, and a scan pays for what
 * it passes.
 */

import type { ByteKey } from '../ordered-store.ts';
import { hashOfNumber } from './hashed-key.ts';
import { FIRST_CELL, type KeyTable } from './key-table.ts';
import { type CellCursor, OrderedCells } from './ordered-cells.ts';

const PREFIX_BYTES = 6;
/** Memory on the heap: a place in a group's list, a group, and a `ListedCell` with the head of its key. */
const DEALT_BYTES = 12;
const GROUP_BYTES = 300;
const LISTED_BYTES = 64;
/** Groups share 2 ** this many counters. */
const COUNTER_BITS = 8;
/** 2 ** 32 over the golden ratio, which spreads consecutive slots evenly. */
const SPREAD = 0x9e37_79b1;

/** A key that a scan has passed, with its cell in the table. */
export interface ListedCell {
  readonly key: ByteKey;
  readonly cell: number;
}

interface Group {
  /** The prefix, filled up with zeros. */
  readonly key: ByteKey;
  readonly cells: number[];
  /** The first `listed` of them, but for those that are unlisted. */
  ordered: OrderedCells<ListedCell> | null;
  listed: number;
}

export class CellOrder {
  memoryBytes = 0;
  readonly #table: KeyTable;
  readonly #byPrefix = new Map<number, Group>();
  readonly #groups = new OrderedCells<Group>();
  #dealt = FIRST_CELL;
  #counters: Uint32Array | undefined;
  #counted = FIRST_CELL;
  #largestCount = 0;

  constructor(table: KeyTable) {
    this.#table = table;
  }

  /**
   * The most keys that a scan may have to sort at once, rather more than less. It is asked of every table that is written, so it only
   * counts: a group for each slot would double what the garbage collector has to mark.
   */
  get largestGroup(): number {
    const table = this.#table;
    for (; this.#counted < table.end; this.#counted = table.after(this.#counted)) {
      this.#counters ??= new Uint32Array(2 ** COUNTER_BITS);
      const at = Math.imul(table.prefix(this.#counted, PREFIX_BYTES), SPREAD) >>> (32 - COUNTER_BITS);
      const count = (this.#counters[at] as number) + 1;
      this.#counters[at] = count;
      if (count > this.#largestCount) this.#largestCount = count;
    }
    return this.#largestCount;
  }

  /** Gives the cells of [lo, hi) one by one, then null. Valid until the next key is added or unlisted. */
  cursor(lo: ByteKey, hi: ByteKey, reverse: boolean): () => ListedCell | null {
    const [first, last] = [prefixOf(lo), prefixOf(hi)];
    const groups = this.#seekGroups(reverse ? `${last}\0` : first);
    let cells: CellCursor<ListedCell> | null = null;
    return () => {
      for (;;) {
        const cell = cells?.step(reverse) ?? null;
        if (cell !== null) return (reverse ? cell.key >= lo : cell.key < hi) ? cell : null;
        const group = groups.step(reverse);
        if (group === null || (reverse ? group.key < first : group.key > last)) return null;
        cells = this.#ordered(group).seek(reverse ? hi : lo);
      }
    };
  }

  /** Visits the cells of [lo, hi), which cursors give no more. Only the groups at its ends are sorted. */
  unlist(lo: ByteKey, hi: ByteKey, visit: (cell: number) => void): void {
    const [first, last] = [prefixOf(lo), prefixOf(hi)];
    const groups = this.#seekGroups(first);
    for (let group = groups.next(); group !== null && group.key <= last; group = groups.next()) {
      if (first < group.key && group.key < last) {
        for (; group.listed < group.cells.length; group.listed += 1) visit(group.cells[group.listed] as number);
        if (group.ordered === null) continue;
      }
      this.#ordered(group).remove(lo, hi, ({ cell }) => visit(cell));
    }
  }

  /** Undoes `unlist` for one cell. */
  relist(cell: number): void {
    const group = this.#byPrefix.get(this.#table.prefix(cell, PREFIX_BYTES)) as Group;
    group.ordered ??= new OrderedCells();
    group.ordered.add({ key: this.#table.key(cell), cell });
  }

  /** All cells of a table that changes no more. A large group is sorted bit by bit as it is taken (incremental quicksort). */
  *ascending(): Generator<number> {
    const groups = this.#seekGroups('');
    for (let group = groups.next(); group !== null; group = groups.next()) {
      const cells = group.cells.slice();
      const isSorted = this.#ascend(cells);
      // Places whose cell is where it belongs, nearest last.
      const settled = [cells.length];
      for (let at = 0; at < cells.length; at += 1) {
        if (!isSorted)
          for (let end = settled.pop() as number; end !== at; end = this.#partition(cells, at, end)) settled.push(end);
        yield cells[at] as number;
      }
    }
  }

  /** As those of a snapshot, a restore or a time series do. */
  #ascend(cells: readonly number[]): boolean {
    for (let at = 1; at < cells.length; at += 1)
      if (!this.#table.isBefore(cells[at - 1] as number, cells[at] as number)) return false;
    return true;
  }

  /** Moves a cell of cells[from, to) to its place, with the smaller ones before it, and returns that place. */
  #partition(cells: number[], from: number, to: number): number {
    // By the secret hash, so that no order of writes makes it quadratic.
    const chosen = from + (hashOfNumber(from + to) % (to - from));
    const pivot = cells[chosen] as number;
    cells[chosen] = cells[to - 1] as number;
    let place = from;
    for (let at = from; at < to - 1; at += 1) {
      const cell = cells[at] as number;
      if (!this.#table.isBefore(cell, pivot)) continue;
      cells[at] = cells[place] as number;
      cells[place] = cell;
      place += 1;
    }
    cells[to - 1] = cells[place] as number;
    cells[place] = pivot;
    return place;
  }

  #seekGroups(from: ByteKey): CellCursor<Group> {
    this.#deal();
    this.#groups.settle();
    return this.#groups.seek(from);
  }

  #deal(): void {
    for (; this.#dealt < this.#table.end; this.#dealt = this.#table.after(this.#dealt)) {
      const cell = this.#dealt;
      const prefix = this.#table.prefix(cell, PREFIX_BYTES);
      let group = this.#byPrefix.get(prefix);
      if (group === undefined) {
        group = { key: prefixOf(this.#table.key(cell)), cells: [], ordered: null, listed: 0 };
        this.#byPrefix.set(prefix, group);
        this.#groups.add(group);
        this.memoryBytes += GROUP_BYTES;
      }
      group.cells.push(cell);
      this.memoryBytes += DEALT_BYTES;
    }
  }

  #ordered(group: Group): OrderedCells<ListedCell> {
    if (group.ordered === null) {
      group.ordered = new OrderedCells();
      this.memoryBytes += GROUP_BYTES;
    }
    for (; group.listed < group.cells.length; group.listed += 1) {
      const cell = group.cells[group.listed] as number;
      const key = this.#table.key(cell);
      group.ordered.add({ key, cell });
      this.memoryBytes += LISTED_BYTES + key.length;
    }
    group.ordered.settle();
    return group.ordered;
  }
}

function prefixOf(key: ByteKey): ByteKey {
  return key.slice(0, PREFIX_BYTES).padEnd(PREFIX_BYTES, '\0');
}
