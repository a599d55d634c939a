/**
 * Keys that are looked up together, in the memory of their overlays. A lookup is a chain of three cache misses: the slot of a hash
 * table, the record, and the value. A run takes each step for all its keys before the next, so that the processor waits for many at once.
 */
import type { RecordPlace } from './hash-slots.ts';
import { HashedKey } from './hashed-key.ts';
import type { Overlay } from './overlay.ts';

/** Longer keys are looked up one by one. */
export const RUN_KEY_BYTES_MAX = 256;

const CACHE_LINE_WORDS = 16;
const NO_WORDS = new Int32Array(0);

export class KeyRun {
  readonly #keys: readonly HashedKey[];
  readonly #overlays: (Overlay | undefined)[];
  readonly #values: (Buffer | null | undefined)[];
  readonly #places: readonly RecordPlace[];
  readonly #areHits: boolean[];
  #count = 0;
  /** The sum of what was touched. The compiler would drop a load whose result goes nowhere. */
  touched = 0;

  constructor(keys_max: number) {
    this.#keys = Array.from({ length: keys_max }, () => new HashedKey(RUN_KEY_BYTES_MAX));
    this.#overlays = new Array(keys_max).fill(undefined);
    this.#values = new Array(keys_max).fill(undefined);
    this.#areHits = new Array(keys_max).fill(false);
    this.#places = this.#keys.map(() => ({ words: NO_WORDS, at: 0 }));
  }

  get count(): number {
    return this.#count;
  }

  /** The caller makes the result its key. */
  add(overlay: Overlay): HashedKey {
    this.#overlays[this.#count] = overlay;
    return this.#keys[this.#count++] as HashedKey;
  }

  lookUp(): void {
    const count = this.#count;
    const keys = this.#keys;
    const overlays = this.#overlays as Overlay[];
    let touched = 0;
    for (let at = 0; at < count; at += 1) touched ^= (overlays[at] as Overlay).touchSlots((keys[at] as HashedKey).hash);
    const places = this.#places;
    let located = 0;
    for (let at = 0; at < count; at += 1)
      if ((overlays[at] as Overlay).locate((keys[at] as HashedKey).hash, places[located] as RecordPlace)) located += 1;
    // A loop of its own: the fewer instructions lie between two misses, the more of them overlap.
    for (let index = 0; index < located; index += 1) {
      const { words, at } = places[index] as RecordPlace;
      touched ^= (words[at] as number) ^ (words[Math.min(at + CACHE_LINE_WORDS, words.length - 1)] as number);
    }
    for (let at = 0; at < count; at += 1) {
      const overlay = overlays[at] as Overlay;
      const value = overlay.getSettled(keys[at] as HashedKey);
      this.#values[at] = value;
      this.#areHits[at] = value !== undefined && overlay.askedCache;
      if (value && value.length > 0) touched ^= (value[0] as number) ^ (value[value.length - 1] as number);
    }
    this.touched = touched;
  }

  /** As `Overlay.getSettled`. It holds until anything is written, and counts as used from now on. */
  take(index: number): Buffer | null | undefined {
    if (this.#areHits[index]) this.#overlays[index]?.countCacheHit();
    return this.#values[index];
  }

  clear(): void {
    for (let at = 0; at < this.#count; at += 1) {
      this.#overlays[at] = undefined;
      this.#values[at] = undefined;
      (this.#places[at] as RecordPlace).words = NO_WORDS;
    }
    this.#count = 0;
  }
}
