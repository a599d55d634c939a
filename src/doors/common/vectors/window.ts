/** The blocks that one piece of a search compares, with the least distance of each row. Only one is in use at a time. */
import { Heap } from '../../../base/heap.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { QuantizedQuery } from './quantization.ts';
import type { VectorBlock } from './vector-block.ts';
import { VectorCache, type VectorSource } from './vector-cache.ts';

/** In bytes of quantized vectors: a few milliseconds. */
const PIECE_WORK = threshold('vectors.pieceWork', 16 * 1_048_576, 2_048);
/** What a vector costs beside its bytes. */
const ROW_WORK = 128;

let scratch = new Float64Array(0);

/** The rows of a block that are in the range. */
interface Rows {
  readonly block: VectorBlock;
  readonly first: number;
  /** From `first` on. That of a row that has been taken is NaN. */
  readonly bounds: Float64Array;
  /** The place of the least bound, and that bound. */
  nearest: number;
  least: number;
}

export class Window {
  /** Undefined at the end of the range. */
  readonly next: ByteKey | undefined;
  readonly #inOrder: Rows[] = [];
  /** Few rows are ever taken, so only the nearest of each block are ordered. */
  readonly #byDistance = new Heap<Rows>((a, b) => a.least < b.least);

  constructor(transaction: Transaction, source: VectorSource, range: KeyRange, target: QuantizedQuery) {
    const cache = VectorCache.of(transaction, source);
    let { lo } = range;
    for (let spent = 0, start = 0; lo < range.hi && spent < PIECE_WORK.value; ) {
      const { block, hi, work } = cache.read(transaction, { lo, hi: range.hi });
      if (scratch.length < start + block.length) scratch = new Float64Array(2 * (start + block.length));
      block.vectors.bounds(target, scratch, start);
      const first = lo === range.lo ? block.rowOf(lo) : 0;
      const end = hi > range.hi ? block.rowOf(range.hi) : block.length;
      const rows = {
        block,
        first,
        bounds: scratch.subarray(start + first, start + end),
        nearest: 0,
        least: Number.NaN,
      };
      this.#inOrder.push(rows);
      this.#queue(rows);
      start += block.length;
      spent += work + ROW_WORK * block.length;
      lo = hi;
    }
    this.next = lo < range.hi ? lo : undefined;
  }

  /** The keys of up to `count` further rows that may be within the bound, by their least distance. */
  takeNearest(bound: number, count: number): ByteKey[] {
    const keys: ByteKey[] = [];
    while (keys.length < count && (this.#byDistance.peek()?.least ?? Number.NaN) <= bound) {
      const rows = this.#byDistance.pop() as Rows;
      keys.push(rows.block.keyOf(rows.first + rows.nearest));
      rows.bounds[rows.nearest] = Number.NaN;
      this.#queue(rows);
    }
    return keys;
  }

  /** The first `count` keys that may be within the bound, or have been taken. */
  keysWithin(bound: number, count: number): ByteKey[] {
    const keys = new Set<ByteKey>();
    for (const { block, first, bounds } of this.#inOrder)
      for (let at = 0; at < bounds.length && keys.size < count; at += 1)
        if (!((bounds[at] as number) > bound)) keys.add(block.keyOf(first + at));
    return [...keys];
  }

  #queue(rows: Rows): void {
    const { bounds } = rows;
    let least = Number.POSITIVE_INFINITY;
    let nearest = -1;
    for (let at = 0; at < bounds.length; at += 1) {
      if ((bounds[at] as number) <= least) {
        least = bounds[at] as number;
        nearest = at;
      }
    }
    rows.nearest = nearest;
    rows.least = least;
    if (nearest >= 0) this.#byDistance.push(rows);
  }
}
