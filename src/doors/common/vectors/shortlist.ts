/**
 * One piece of an exact vector search, for both doors: which of the next keys of a range can be among the nearest. The quantized vectors
 * give each key a least distance. The keys are measured exactly in that order, until no other can be nearer.
 *
 * Invariant: a key before `next` is left out only if it is no match, is beyond the bound, or is farther than `count` keys of the list.
 */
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
const LISTED_MAX = threshold('vectors.listedKeys', 1_000);
const FETCHED_KEYS = 32;

export interface NearestQuery {
  readonly target: QuantizedQuery;
  /** At least 1, and infinite for all within the bound. */
  readonly count: number;
  /** No farther key is wanted. */
  readonly bound: number;
  /** The door has measured as much as one piece may. */
  isSpent(): boolean;
  /** The exact distance; undefined when the key is no match. */
  measure(key: ByteKey): number | undefined;
  /** The keys of the store that `measure` reads. */
  readsOf(key: ByteKey): readonly ByteKey[];
}

export interface Shortlist {
  /** In order. */
  readonly keys: readonly ByteKey[];
  /** Undefined at the end of the range. */
  readonly next: ByteKey | undefined;
  /**
   * The keys are the nearest matches, and must all be taken in this transaction, since others were left out for them. Otherwise they
   * are just all that may be within the bound, and the door may stop at any.
   */
  readonly isRanked: boolean;
}

/** With about so many matches of a filter among `vectors`, reading them all costs as much as to find `count` of them by distance. */
export function breakEvenMatches(vectors: number, count: number): number {
  return Math.ceil(Math.sqrt(2 * count * vectors) + vectors / 100);
}

export function shortlist(
  transaction: Transaction,
  source: VectorSource,
  range: KeyRange,
  query: NearestQuery,
): Shortlist {
  const window = new Window(transaction, source, range, query);
  const nearest = query.count <= LISTED_MAX.value ? nearestIn(transaction, window, query) : undefined;
  if (nearest !== undefined) return { keys: nearest.sort(), next: window.next, isRanked: true };
  const keys = [...new Set(window.rows.slice(0, LISTED_MAX.value).map((row) => window.keyOf(row)))];
  return { keys, next: window.rows.length > LISTED_MAX.value ? `${keys.at(-1)}\0` : window.next, isRanked: false };
}

/** Undefined when that takes more than a piece: a filter refuses the near ones, or too many are about equally near. */
function nearestIn({ disk }: Transaction, window: Window, query: NearestQuery): ByteKey[] | undefined {
  const rows = new Heap((a: number, b: number) => (bounds[a] as number) < (bounds[b] as number), window.rows.slice());
  const nearest = new Heap((a: number, b: number) => a > b);
  const measured = new Map<ByteKey, number | undefined>();
  let { bound } = query;
  const mayBeNear = (row: number | undefined): boolean => row !== undefined && (bounds[row] as number) <= bound;
  while (mayBeNear(rows.peek())) {
    const keys = [window.keyOf(rows.pop() as number)];
    if (disk?.isLikely === true) {
      // Each wait for the disk repeats the piece, so the batches double.
      const size = Math.max(FETCHED_KEYS, query.count, measured.size);
      while (keys.length < size && mayBeNear(rows.peek())) keys.push(window.keyOf(rows.pop() as number));
      disk.fetch(keys.flatMap(query.readsOf));
    }
    for (const key of keys) {
      if (measured.has(key)) continue;
      if (query.isSpent()) return undefined;
      const distance = query.measure(key);
      measured.set(key, distance);
      if (distance === undefined || distance > bound) continue;
      nearest.push(distance);
      if (nearest.size > query.count) nearest.pop();
      if (nearest.size === query.count) bound = nearest.peek() as number;
    }
  }
  return [...measured].flatMap(([key, distance]) => (distance !== undefined && distance <= bound ? key : []));
}

/** The least distances of the rows of the present window. */
let bounds = new Float64Array(0);

/** The blocks that one piece compares, with their rows numbered through. */
class Window {
  /** Those that are in the range and may be within the bound, in order. */
  readonly rows: number[] = [];
  readonly next: ByteKey | undefined;
  readonly #blocks: { readonly block: VectorBlock; readonly start: number }[] = [];
  #length = 0;

  constructor(transaction: Transaction, source: VectorSource, range: KeyRange, query: NearestQuery) {
    const cache = VectorCache.of(transaction, source);
    let { lo } = range;
    for (let spent = 0; lo < range.hi && spent < PIECE_WORK.value; ) {
      const { block, hi, work } = cache.read(transaction, { lo, hi: range.hi });
      const first = lo === range.lo ? block.rowOf(lo) : 0;
      this.#add(block, first, hi > range.hi ? block.rowOf(range.hi) : block.length, query);
      spent += work + ROW_WORK * block.length;
      lo = hi;
    }
    this.next = lo < range.hi ? lo : undefined;
  }

  keyOf(row: number): ByteKey {
    const { block, start } = this.#blocks.findLast((each) => each.start <= row) as {
      block: VectorBlock;
      start: number;
    };
    return block.keyOf(row - start);
  }

  #add(block: VectorBlock, first: number, end: number, { target, bound }: NearestQuery): void {
    const start = this.#length;
    this.#blocks.push({ block, start });
    this.#length += block.length;
    if (bounds.length < this.#length) {
      const larger = new Float64Array(2 * this.#length);
      larger.set(bounds);
      bounds = larger;
    }
    block.vectors.bounds(target, bounds, start);
    for (let row = start + first; row < start + end; row += 1)
      if ((bounds[row] as number) <= bound) this.rows.push(row);
  }
}
