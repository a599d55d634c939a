/**
 * What a tablet has applied between the beginnings of two flushes: a cell for each key that was written, and the ranges that were
 * deleted. Values stay in the log entries that brought them.
 *
 * Invariants:
 *  1. A cell is newer than every range: a range turns the cells it covers into tombstones, and cells written later win over it.
 *  2. A key that has a cell is not in the read cache: it leaves it when its cell is made, and is not looked up there again before the
 *     cell is gone.
 */
import { CellOrder } from './cell-order.ts';
import { hashOfBytes, hashOfKey, KeyTable, NO_CELL } from './key-table.ts';
import type { ByteKey, StoreChange } from './ordered-store.ts';
import { RangeSet } from './range-set.ts';
import type { ReadCache } from './read-cache.ts';
import type { WriteBatchPlaces } from './write-batch.ts';

/** What a key may take in the store beside its bytes, with its share of pages that are not full. */
const STORED_CELL_BYTES = 240;

export class Generation implements WriteBatchPlaces {
  readonly table = new KeyTable();
  readonly order = new CellOrder(this.table);
  /** Null while there are none, which is the rule. */
  ranges: RangeSet | null = null;
  /** Memory of the log entries that it comes from. */
  logBytes = 0;
  /** What the store has to take, rather more than less. */
  bytes = 0;
  tombstones = 0;
  readonly #cache: ReadCache;

  constructor(cache: ReadCache) {
    this.#cache = cache;
  }

  get heldBytes(): number {
    return this.table.memoryBytes + this.order.memoryBytes + this.logBytes;
  }

  /** Null when the key is deleted, undefined when this generation says nothing of it. */
  get(key: ByteKey, hash: number): Buffer | null | undefined {
    const cell = this.table.find(key, hash);
    if (cell !== NO_CELL) return this.table.value(cell);
    return this.ranges?.has(key) === true ? null : undefined;
  }

  range(lo: ByteKey, hi: ByteKey): void {
    if (lo >= hi) return;
    this.ranges ??= new RangeSet();
    this.ranges.add(lo, hi);
    this.order.each(lo, hi, (cell) => this.#set(cell, null, 0, 0));
  }

  entry(data: Buffer, keyFrom: number, keyTo: number, isPut: boolean, from: number, to: number): void {
    const hash = hashOfBytes(data, keyFrom, keyTo);
    let cell = this.table.findBytes(data, keyFrom, keyTo, hash);
    if (cell === NO_CELL) {
      this.#cache.delete(data, keyFrom, keyTo, hash);
      cell = this.table.addBytes(data, keyFrom, keyTo, hash);
      this.#added(keyTo - keyFrom);
    }
    this.#set(cell, isPut ? data : null, from, to);
  }

  /** Takes in the generation after it. */
  absorb(newer: Generation): void {
    for (const { lo, hi } of newer.ranges?.toArray() ?? []) this.range(lo, hi);
    const { table } = newer;
    for (let cell = 0; cell < table.size; cell += 1) {
      const key = table.key(cell);
      const hash = hashOfKey(key);
      let own = this.table.find(key, hash);
      if (own === NO_CELL) {
        own = this.table.add(key, hash);
        this.#added(key.length);
      }
      this.#set(own, table.source(cell), table.from(cell), table.to(cell));
    }
    this.logBytes += newer.logBytes;
  }

  /** Keys and values, ascending, of a generation that changes no more. Tombstones that `ranges` says already are left out. */
  *changes(): Generator<StoreChange> {
    const { table, ranges } = this;
    for (const cell of this.order.ascending()) {
      const key = table.key(cell);
      const source = table.source(cell);
      if (source !== null || ranges?.has(key) !== true)
        yield { key, source, from: table.from(cell), to: table.to(cell) };
    }
  }

  /** A new cell is a tombstone until it is set. */
  #added(keyBytes: number): void {
    this.bytes += STORED_CELL_BYTES + keyBytes;
    this.tombstones += 1;
  }

  #set(cell: number, source: Buffer | null, from: number, to: number): void {
    const { table } = this;
    this.bytes += to - from - (table.to(cell) - table.from(cell));
    this.tombstones += (source === null ? 1 : 0) - (table.hasValue(cell) ? 0 : 1);
    table.set(cell, source, from, to);
  }
}
