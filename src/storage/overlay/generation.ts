/**
 * What a tablet has applied between the beginnings of two flushes: a cell for each key that was written, and the ranges that were
 * deleted. Values stay in the log entries that brought them.
 *
 * A cell is newer than every range: a range turns the cells it covers into tombstones, and cells written later win over it.
 */

import type { ByteKey } from '../ordered-store.ts';
import type { WriteBatchPlaces } from '../write-batch.ts';
import { CellOrder } from './cell-order.ts';
import { HashedKey } from './hashed-key.ts';
import { FIRST_CELL, KeyTable, NO_CELL } from './key-table.ts';
import { RangeSet } from './range-set.ts';

/** What a key may take in the store beside its bytes, with its share of pages that are not full. */
const STORED_CELL_BYTES = 240;

const written = new HashedKey();

export class Generation implements WriteBatchPlaces {
  readonly table = new KeyTable();
  readonly order = new CellOrder(this.table);
  /** Null while there are none, which is the rule. */
  ranges: RangeSet | null = null;
  /** Where scans look no further down: `ranges`, and stretches that they have found empty. */
  hidden: RangeSet | null = null;
  /** Memory of the log entries that it comes from. */
  logBytes = 0;
  /** What the store has to take, rather more than less. */
  bytes = 0;
  tombstones = 0;

  get heldBytes(): number {
    return this.table.memoryBytes + this.order.memoryBytes + this.logBytes;
  }

  /** Null when the key is deleted, undefined when this generation says nothing of it. */
  get(hashed: HashedKey): Buffer | null | undefined {
    const cell = this.table.find(hashed);
    if (cell !== NO_CELL) return this.table.value(cell);
    return this.ranges !== null && hashed.isIn(this.ranges) ? null : undefined;
  }

  range(lo: ByteKey, hi: ByteKey): void {
    if (lo >= hi) return;
    this.ranges ??= new RangeSet();
    this.ranges.add(lo, hi);
    this.vacate(lo, hi);
  }

  /** Scans pass [lo, hi) in one step from now on. Outside of `ranges`, neither this generation nor what is below may show a key there. */
  vacate(lo: ByteKey, hi: ByteKey): void {
    this.hidden ??= new RangeSet();
    this.hidden.add(lo, hi);
    this.order.unlist(lo, hi, (cell) => {
      this.#set(cell, null, 0, 0);
      this.table.unlist(cell);
    });
  }

  entry(data: Buffer, keyFrom: number, keyTo: number, isPut: boolean, from: number, to: number): void {
    this.#set(this.#obtain(written.ofBytes(data, keyFrom, keyTo)), isPut ? data : null, from, to);
  }

  put(key: ByteKey, value: Buffer): void {
    this.#set(this.#obtain(written.of(key)), value, 0, value.length);
  }

  /** Takes in the generation after it. */
  absorb(newer: Generation): void {
    for (const { lo, hi } of newer.ranges?.toArray() ?? []) this.range(lo, hi);
    const { table } = newer;
    for (let cell = FIRST_CELL; cell < table.end; cell = table.after(cell)) {
      this.#set(this.#obtain(table.load(cell, written)), table.value(cell), 0, table.valueLength(cell));
    }
    this.logBytes += newer.logBytes;
  }

  /** A new cell is a tombstone until it is set. */
  #obtain(key: HashedKey): number {
    const cell = this.table.find(key);
    if (cell !== NO_CELL) return cell;
    this.bytes += STORED_CELL_BYTES + key.length;
    this.tombstones += 1;
    return this.table.add(key);
  }

  #set(cell: number, source: Buffer | null, from: number, to: number): void {
    const { table } = this;
    if (table.isUnlisted(cell)) {
      if (source === null) return;
      this.order.relist(cell);
    }
    this.bytes += to - from - table.valueLength(cell);
    this.tombstones += (source === null ? 1 : 0) - (table.hasValue(cell) ? 0 : 1);
    table.set(cell, source, from, to);
  }
}
