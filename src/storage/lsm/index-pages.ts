/**
 * The pages of one file's index and filter. They are read when they are needed, into a cache that all files share, so the memory of a
 * store does not grow with its keys.
 */
import { type BlockCache, NOT_CACHED } from './block-cache.ts';

const POSITION_BYTES = 4;
/** A scan needs one page after the other. */
const READAHEAD_BYTES = 32 * 1024;
export const UNREADABLE = -1;

/** Puts the block between two positions of the file into `cache`, as `BlockCache.add` does. */
export type BlockLoader = (cache: BlockCache, from: number, to: number, readahead_bytes: number) => number;

export class IndexPages {
  readonly cache: BlockCache;
  readonly count: number;
  readonly #positions: Buffer;
  readonly #end: number;
  readonly #load: BlockLoader;
  /** For each page, where the cache has or had it. */
  readonly #cachedAt: Float64Array;
  #loadedLast = Number.NaN;

  /** `positions` are where the pages begin in the file, and `end` is where the last one ends. */
  constructor(positions: Buffer, end: number, cache: BlockCache, load: BlockLoader) {
    this.cache = cache;
    this.count = positions.length / POSITION_BYTES;
    this.#positions = positions;
    this.#end = end;
    this.#load = load;
    this.#cachedAt = new Float64Array(this.count);
  }

  /** Where the page begins in the cache's memory, until a page of any file is opened again; or `UNREADABLE`. */
  open(page: number): number {
    const position = this.#cachedAt[page] as number;
    return this.cache.has(position) ? this.cache.startOf(position) : this.#read(page);
  }

  positionOf(page: number): number {
    return page === this.count ? this.#end : this.#positions.readUInt32LE(page * POSITION_BYTES);
  }

  #read(page: number): number {
    const step = page - this.#loadedLast;
    const readahead_bytes = Math.abs(step) === 1 ? step * READAHEAD_BYTES : 0;
    const position = this.#load(this.cache, this.positionOf(page), this.positionOf(page + 1), readahead_bytes);
    this.#loadedLast = page;
    this.#cachedAt[page] = position;
    return position === NOT_CACHED ? UNREADABLE : this.cache.startOf(position);
  }
}
