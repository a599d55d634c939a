/** The best results of a search so far. Ties are decided by the key, so pages follow each other without gaps. */
import { share_bytes } from '../../../base/memory-shares.ts';
import { replyError } from '../protocol/errors.ts';
import { isBehindKey } from './index-part.ts';
import type { SearchRequest } from './search-request.ts';

/** Of the keys and values that a search holds at a time. */
export const RESULT_BYTES_MAX = Math.min(256 * 1_048_576, share_bytes('request'));
const HIT_BYTES = 100;
const TEXT_BYTES = 24;

export const memoryOf = (text: string | undefined): number => TEXT_BYTES + (text?.length ?? 0);

export function checkResultBytes(bytes: number): void {
  if (bytes > RESULT_BYTES_MAX)
    throw replyError(`ERR the results have more than ${RESULT_BYTES_MAX} bytes: lower LIMIT, or use RETURN`);
}

/** `distance` and `sortKey` order as texts. Each is empty for a document without one, which comes last. */
export interface Rank {
  readonly key: string;
  readonly distance: string;
  readonly sortKey: string;
}

export interface Hit extends Rank {
  readonly score: number;
  /** Those of `Query.distances`. Only the leader reads them: a piece that travels between nodes loses them. */
  readonly distances?: readonly string[];
  /** Of one that stands for a group of matches: the state of their reducers (aggregate/reduction.ts). */
  readonly state?: readonly number[] | undefined;
  /** Names and values in turn. Undefined is JSON's null. */
  content: readonly (string | undefined)[];
}

type Order = (a: Rank, b: Rank) => number;

function compare(a: string, b: string, isDescending = false): number {
  if (a === b) return 0;
  if (a === '' || b === '') return a === '' ? 1 : -1;
  return a < b === isDescending ? 1 : -1;
}

const byDistance: Order = (a, b) => compare(a.distance, b.distance) || compare(a.key, b.key);

const bytesOf = ({ key, sortKey, content }: Hit): number =>
  content.reduce((sum, text) => sum + memoryOf(text), HIT_BYTES + key.length + sortKey.length);

export class Ranking {
  /** What is not before this cannot be a result. */
  bound: Rank | undefined;
  /** How many results matter. */
  readonly size: number;
  readonly #request: SearchRequest;
  readonly #order: Order;
  /** By key: a document may come twice from alternatives.ts. */
  #hits = new Map<string, Hit>();
  #bytes = 0;

  constructor(request: SearchRequest, bound?: Rank) {
    const { query, offset, count, isDescending } = request;
    this.#request = request;
    this.bound = bound;
    this.size = count === 0 ? 0 : (query.nearest ?? offset + count);
    this.#order =
      query.nearest === undefined
        ? (a, b) => compare(a.sortKey, b.sortKey, isDescending) || compare(a.key, b.key)
        : byDistance;
  }

  /** About the memory that it takes. */
  get bytes(): number {
    return this.#bytes;
  }

  admits(rank: Rank): boolean {
    return this.size > 0 && (this.bound === undefined || this.#order(rank, this.bound) < 0);
  }

  /** Without KNN: whether it may admit the document of this ref, or any if none is given. If not, it admits no later ref or sort key. */
  mayAdmit(sortKey: string, ref?: string): boolean {
    const { bound } = this;
    if (this.size === 0 || bound === undefined) return this.size > 0;
    const order = compare(sortKey, bound.sortKey, this.#request.isDescending);
    return order === 0 ? ref === undefined || !isBehindKey(ref, bound.key) : order < 0;
  }

  /** Brings `bound` up to date, which `add` does only now and then. */
  tighten(): void {
    if (this.#hits.size > this.size) this.best();
  }

  /** One that it admits. */
  add(hit: Hit): void {
    const known = this.#hits.get(hit.key);
    // Others may have been left out for the better one.
    if (known !== undefined && this.#order(known, hit) <= 0) return;
    this.#hits.set(hit.key, hit);
    this.#bytes += bytesOf(hit);
    if (this.#hits.size < (this.bound === undefined ? 1 : 2) * this.size && this.#bytes < 2 * RESULT_BYTES_MAX) return;
    this.best();
  }

  /** In order. */
  best(): Hit[] {
    const hits = [...this.#hits.values()].sort(this.#order).slice(0, this.size);
    this.#hits = new Map(hits.map((hit) => [hit.key, hit]));
    this.#bytes = hits.reduce((sum, hit) => sum + bytesOf(hit), 0);
    checkResultBytes(this.#bytes);
    if (hits.length === this.size) this.bound = hits.at(-1);
    return hits;
  }

  /** What LIMIT asks for. */
  page(): Hit[] {
    const { query, sortBy, isDescending, offset, count } = this.#request;
    const hits = this.best();
    if (query.nearest !== undefined && sortBy !== undefined)
      hits.sort((a, b) => compare(a.sortKey, b.sortKey, isDescending));
    return hits.slice(offset, offset + count);
  }
}
