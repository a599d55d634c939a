/**
 * Which large values were read from the store lately. Time is counted in their bytes: a value that comes again before a cache's worth of
 * others has passed would have been found in it. Where far more is read than fits, few get in, and few copies are made in vain.
 */

/** Of one generation. */
const KEYS_MAX = 16_384;

export class LargeReads {
  #young = new Set<number>();
  #old = new Set<number>();
  #youngBytes = 0;

  /** Remembers this read of the key with `hash`. `roomBytes`: the size of the cache. */
  isRepeated(hash: number, bytes: number, roomBytes: number): boolean {
    if (this.#young.has(hash) || this.#old.has(hash)) return true;
    if (this.#youngBytes + bytes > roomBytes / 2 || this.#young.size === KEYS_MAX) {
      this.#old = this.#young;
      this.#young = new Set();
      this.#youngBytes = 0;
    }
    this.#young.add(hash);
    this.#youngBytes += bytes;
    return false;
  }
}
