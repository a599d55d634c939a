/**
 * Shares the memory for indexes between the roots of the files in use and their pages. The roots come first: one that is missing costs
 * ten times the bytes of a page, and all of its file's pages that are cached.
 */
import { BlockCache } from './block-cache.ts';

/** The pages have half of the memory, or what the roots leave. */
const PAGES_PART_MAX = 1 / 2;
const ROOTS_PART_MAX = 7 / 8;
/** A cache grows to this multiple of the pages of its files. Those are compressed, and the pages of removed files stay a while. */
const PAGES_FACTOR = 4;
/** Positions in a cache have 31 bits, so more memory is several caches. */
const CACHE_BYTES_MAX = 1024 ** 3;
const CACHES_MAX = 256;

/** What the index of one file takes, and where its pages go. */
export interface IndexShare {
  readonly rootBytes: number;
  /** As they are stored. */
  readonly pagesBytes: number;
  readonly cache: BlockCache;
}

export class IndexMemory {
  readonly #bytesMax: number;
  /** With the stored bytes of the pages of their files. */
  readonly #caches = new Map<BlockCache, number>();
  #rootBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    // A cache doubles, so one that may have less than the most would use only half of that.
    const count = Math.min(Math.floor((PAGES_PART_MAX * bytesMax) / CACHE_BYTES_MAX), CACHES_MAX);
    do this.#caches.set(new BlockCache(0), 0);
    while (this.#caches.size < count);
  }

  get hasTooManyRoots(): boolean {
    return this.#rootBytes > ROOTS_PART_MAX * this.#bytesMax;
  }

  /** For the pages of the next file. */
  get emptiestCache(): BlockCache {
    return [...this.#caches].reduce((least, each) => (each[1] < least[1] ? each : least))[0];
  }

  /** Not while a page is being looked at, since a cache that has to shrink is emptied. */
  count(share: IndexShare, sign: 1 | -1): void {
    this.#rootBytes += sign * share.rootBytes;
    this.#caches.set(share.cache, (this.#caches.get(share.cache) as number) + sign * share.pagesBytes);
    const rootsPart = Math.min(this.#rootBytes / this.#bytesMax, ROOTS_PART_MAX);
    const eachBytes = (Math.min(PAGES_PART_MAX, 1 - rootsPart) * this.#bytesMax) / this.#caches.size;
    for (const [cache, pagesBytes] of this.#caches) {
      cache.bytesMax = Math.min(PAGES_FACTOR * pagesBytes, eachBytes, CACHE_BYTES_MAX);
      if (1 - rootsPart < PAGES_PART_MAX && cache.bytes.length > eachBytes) cache.clear();
    }
  }
}
