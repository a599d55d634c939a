/**
 * Keys that are looked up together, in the memory of their overlays. A lookup is a chain of three cache misses: the slot of a hash
 * table, the record, and the value. A run takes each step for all its keys before the next, so that the processor waits for many at once.
 */
import { HashedKey } from './hashed-key.ts';
import type { Overlay } from './overlay.ts';

/** Longer keys are looked up one by one. */
export const RUN_KEY_BYTES_MAX = 256;

export class KeyRun {
  readonly #keys: readonly HashedKey[];
  readonly #overlays: (Overlay | undefined)[];
  readonly #values: (Buffer | null | undefined)[];
  #count = 0;
  /** The sum of what was touched. The compiler would drop a load whose result goes nowhere. */
  touched = 0;

  constructor(keys_max: number) {
    this.#keys = Array.from({ length: keys_max }, () => new HashedKey(RUN_KEY_BYTES_MAX));
    this.#overlays = new Array(keys_max).fill(undefined);
    this.#values = new Array(keys_max).fill(undefined);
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
    for (let at = 0; at < count; at += 1)
      touched ^= (overlays[at] as Overlay).touchRecords((keys[at] as HashedKey).hash);
    for (let at = 0; at < count; at += 1) {
      const value = (overlays[at] as Overlay).getSettled(keys[at] as HashedKey);
      this.#values[at] = value;
      if (value && value.length > 0) touched ^= (value[0] as number) ^ (value[value.length - 1] as number);
    }
    this.touched = touched;
  }

  /** As `Overlay.getSettled`. It holds until anything is written. */
  valueAt(index: number): Buffer | null | undefined {
    return this.#values[index];
  }

  clear(): void {
    for (let at = 0; at < this.#count; at += 1) {
      this.#overlays[at] = undefined;
      this.#values[at] = undefined;
    }
    this.#count = 0;
  }
}
