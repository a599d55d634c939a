/** The newest write in flight of each key. They are put into order only once a scan or a range delete asks for it. */

import type { ByteKey } from '../ordered-store.ts';
import { HashedKey } from './hashed-key.ts';
import { OrderedCells } from './ordered-cells.ts';

/** A bucket, a cell, its places in a batch, and the heads of a key and a value. */
export const PENDING_CELL_BYTES = 240;

export interface PendingCell {
  readonly key: ByteKey;
  readonly hash: number;
  /** In the same bucket. */
  next: PendingCell | undefined;
  /** Null: deleted. */
  value: Buffer | null;
  /** The batch that `value` comes from, and the place of the key in it. The sequence is 0 once the cell has ended. */
  sequence: number;
  slot: number;
}

const BUCKETS_MIN = 16;
/** More are given back when little is in flight. */
const BUCKETS_KEPT_MAX = 1_024;

const written = new HashedKey();

/** A chained table by the hash that a read needs anyway. A Map would hash each key again, and rebuild itself as cells come and go. */
export class PendingCells {
  size = 0;
  #buckets = emptyBuckets(BUCKETS_MIN);
  #ordered: OrderedCells<PendingCell> | null = null;
  /** Cells that have ended and are still in `#ordered`. */
  #ended = 0;

  get(key: ByteKey, hash: number): PendingCell | undefined {
    let cell = this.#buckets[hash & (this.#buckets.length - 1)];
    while (cell !== undefined && (cell.hash !== hash || cell.key !== key)) cell = cell.next;
    return cell;
  }

  /** False only if no key with this hash is here. */
  mayHave(hash: number): boolean {
    let cell = this.size === 0 ? undefined : this.#buckets[hash & (this.#buckets.length - 1)];
    while (cell !== undefined && cell.hash !== hash) cell = cell.next;
    return cell !== undefined;
  }

  /** The caller gives a new cell its batch at once. */
  obtain(key: ByteKey): PendingCell {
    const { hash } = written.of(key);
    let cell = this.get(key, hash);
    if (cell === undefined) {
      if (this.size === this.#buckets.length) this.#rebuild(this.size * 4);
      cell = { key, hash, next: undefined, value: null, sequence: 0, slot: 0 };
      this.#link(cell);
      this.size += 1;
      this.#ordered?.add(cell);
    }
    return cell;
  }

  /** Batch `sequence` is committed: its cells end, unless a later batch has written them. */
  end(cells: readonly PendingCell[], sequence: number): void {
    for (const cell of cells) {
      if (cell.sequence !== sequence) continue;
      cell.sequence = 0;
      this.#unlink(cell);
      this.size -= 1;
      this.#ended += 1;
    }
    if (this.#ended >= this.size) this.#ordered = null;
    if (this.size <= BUCKETS_KEPT_MAX / 4 && this.#buckets.length > BUCKETS_KEPT_MAX) this.#rebuild(BUCKETS_KEPT_MAX);
  }

  clear(): void {
    this.size = 0;
    this.#buckets = emptyBuckets(BUCKETS_MIN);
    this.#ordered = null;
  }

  /** Gives the cells of [lo, hi) one by one, then null. Valid until the next cell is made or ends. */
  cursor(lo: ByteKey, hi: ByteKey, reverse: boolean): () => PendingCell | null {
    if (this.#ordered === null) {
      this.#ordered = new OrderedCells();
      for (const cell of this.#all()) this.#ordered.add(cell);
    } else if (this.#ended > 0) this.#ordered.keep((cell) => cell.sequence !== 0);
    this.#ended = 0;
    this.#ordered.settle();
    const cells = this.#ordered.seek(reverse ? hi : lo);
    return () => {
      const cell = cells.step(reverse);
      return cell !== null && (reverse ? cell.key >= lo : cell.key < hi) ? cell : null;
    };
  }

  #link(cell: PendingCell): void {
    const bucket = cell.hash & (this.#buckets.length - 1);
    cell.next = this.#buckets[bucket];
    this.#buckets[bucket] = cell;
  }

  #unlink(cell: PendingCell): void {
    const bucket = cell.hash & (this.#buckets.length - 1);
    let before = this.#buckets[bucket] as PendingCell;
    if (before === cell) this.#buckets[bucket] = cell.next;
    else {
      while (before.next !== cell) before = before.next as PendingCell;
      before.next = cell.next;
    }
  }

  #all(): PendingCell[] {
    const all: PendingCell[] = [];
    for (const first of this.#buckets) for (let cell = first; cell !== undefined; cell = cell.next) all.push(cell);
    return all;
  }

  #rebuild(buckets: number): void {
    const all = this.#all();
    this.#buckets = emptyBuckets(buckets);
    for (const cell of all) this.#link(cell);
  }
}

function emptyBuckets(count: number): (PendingCell | undefined)[] {
  return new Array<PendingCell | undefined>(count).fill(undefined);
}
