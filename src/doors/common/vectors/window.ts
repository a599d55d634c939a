/** The blocks that one piece of a search compares, with the least distance of each row. Only one is in use at a time. */
import TinyQueue from 'tinyqueue';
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
/** Of the bytes of a block, for an approximate search. */
const SIGNS_SHARE = 1 / 4;
const REFINED_ALONE_MAX = threshold('vectors.refinedRows', 8);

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
  /** Until then, the bounds are those of the signs, but for the places in `refined`. */
  isRefined: boolean;
  refined: Set<number> | undefined;
}

export class Window {
  /** Undefined at the end of the range. */
  readonly next: ByteKey | undefined;
  readonly #target: QuantizedQuery;
  readonly #inOrder: Rows[] = [];
  /** Few rows are ever taken, so only the nearest of each block are ordered. */
  readonly #byDistance = new TinyQueue<Rows>([], (a, b) => (a.least < b.least ? -1 : 0));

  constructor(transaction: Transaction, source: VectorSource, range: KeyRange, target: QuantizedQuery) {
    this.#target = target;
    const cache = VectorCache.of(transaction, source);
    let { lo } = range;
    for (let spent = 0, start = 0; lo < range.hi && spent < PIECE_WORK.value;) {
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
        isRefined: target.likelyCosines === undefined,
        refined: undefined,
      };
      this.#inOrder.push(rows);
      this.#queue(rows);
      start += block.length;
      spent += work + ROW_WORK * block.length + (rows.isRefined ? 1 : SIGNS_SHARE) * block.bytes;
      lo = hi;
    }
    this.next = lo < range.hi ? lo : undefined;
  }

  /** The keys of up to `count` further rows that may be within the bound, by their least distance. */
  takeNearest(bound: number, count: number): ByteKey[] {
    const keys: ByteKey[] = [];
    while (keys.length < count && (this.#byDistance.peek()?.least ?? Number.NaN) <= bound) {
      const rows = this.#byDistance.pop() as Rows;
      const { block, first, bounds, nearest } = rows;
      if (rows.isRefined || rows.refined?.has(nearest)) {
        keys.push(block.keyOf(first + nearest));
        bounds[nearest] = Number.NaN;
      } else this.#refine(rows);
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

  /** The nearest row, or all that are left once the signs have proved of little use in this block. */
  #refine(rows: Rows): void {
    const { block, first, bounds, nearest } = rows;
    rows.refined ??= new Set();
    const [from, to] = rows.refined.size < REFINED_ALONE_MAX.value ? [nearest, nearest + 1] : [0, bounds.length];
    const taken = to - from > 1 ? [...rows.refined].filter((at) => Number.isNaN(bounds[at])) : [];
    block.vectors.likelyBounds(this.#target, first + from, bounds.subarray(from, to));
    for (const at of taken) bounds[at] = Number.NaN;
    rows.refined.add(nearest);
    rows.isRefined = to - from === bounds.length;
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
