/**
 * One piece of a vector search, for both doors: which of the next keys of a range can be among the nearest. The quantized vectors
 * give each key a least distance. The keys are measured exactly in that order, until no other can be nearer.
 *
 * Invariant: a key before `next` is left out only if it is no match, is beyond the bound, or is farther than `count` keys of the list.
 * In an approximate search that is only likely.
 */
import TinyQueue from 'tinyqueue';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { QuantizedQuery } from './quantization.ts';
import type { VectorSource } from './vector-cache.ts';
import { Window } from './window.ts';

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
  const window = new Window(transaction, source, range, query.target);
  const nearest = query.count <= LISTED_MAX.value ? nearestIn(transaction, window, query) : undefined;
  if (nearest !== undefined) return { keys: nearest.sort(), next: window.next, isRanked: true };
  const keys = window.keysWithin(query.bound, LISTED_MAX.value);
  return { keys, next: keys.length === LISTED_MAX.value ? `${keys.at(-1)}\0` : window.next, isRanked: false };
}

/** Undefined when that takes more than a piece: a filter refuses the near ones, or too many are about equally near. */
function nearestIn({ disk }: Transaction, window: Window, query: NearestQuery): ByteKey[] | undefined {
  const nearest = new TinyQueue<number>([], (a, b) => (a > b ? -1 : 0));
  const measured = new Map<ByteKey, number | undefined>();
  let { bound } = query;
  for (;;) {
    // Each wait for the disk repeats the piece, so the batches double.
    const isCold = disk?.isLikely === true;
    const keys = window.takeNearest(bound, isCold ? Math.max(FETCHED_KEYS, query.count, measured.size) : 1);
    if (keys.length === 0) break;
    if (isCold) disk.fetch(keys.flatMap(query.readsOf));
    for (const key of keys) {
      if (measured.has(key)) continue;
      if (query.isSpent()) return undefined;
      const distance = query.measure(key);
      measured.set(key, distance);
      if (distance === undefined || distance > bound) continue;
      nearest.push(distance);
      if (nearest.length > query.count) nearest.pop();
      if (nearest.length === query.count) bound = nearest.peek() as number;
    }
  }
  return [...measured].flatMap(([key, distance]) => (distance !== undefined && distance <= bound ? key : []));
}
