/**
 * Copies a store that is in use into a new file without free pages, in key order and in steps. Writes come between the steps, and
 * are repeated in the copy for the keys that it has passed. So nothing is held back or pinned, however long it takes.
 *
 * Invariant, between steps and writes: below `#next` the copy equals the original; from there on it is empty.
 */

import { type ByteKey, KEY_BYTES_MAX, type KeyRange, type StoreChange, storeChange } from '../ordered-store.ts';
import type { LmdbStore } from './lmdb-store.ts';

/** Above every key. */
const END: ByteKey = '\xff'.repeat(KEY_BYTES_MAX + 1);
/** About 3 ms of the main thread. */
const SCAN_ENTRIES = 2_000;
const STEP_ENTRIES = 16_000;
const STEP_BYTES = 8 * 1024 * 1024;

export class StoreCopy {
  readonly target: LmdbStore;
  /** Why the copy is worthless; null while it is not. */
  error: unknown = null;
  readonly #source: LmdbStore;
  readonly #nextTurn: () => Promise<void>;
  #next: ByteKey = '';

  constructor(source: LmdbStore, target: LmdbStore, nextTurn: () => Promise<void>) {
    this.#source = source;
    this.target = target;
    this.#nextTurn = nextTurn;
  }

  get isComplete(): boolean {
    return this.#next === END;
  }

  async step(): Promise<void> {
    const changes: StoreChange[] = [];
    let bytes = 0;
    while (!this.isComplete && changes.length < STEP_ENTRIES && bytes < STEP_BYTES) {
      const from = this.#next;
      const count_max = changes.length + SCAN_ENTRIES;
      this.#next = END;
      this.#source.scan(from, END, false, (key, value) => {
        if (changes.length === count_max || bytes >= STEP_BYTES) {
          this.#next = key;
          return false;
        }
        changes.push(storeChange(key, value));
        bytes += value.length;
        return true;
      });
      await this.#nextTurn();
    }
    await this.target.write([], changes, []);
  }

  /** The original has been given this. Never rejects. */
  async repeat(ranges: readonly KeyRange[], changes: readonly StoreChange[]): Promise<void> {
    if (this.error !== null) return;
    try {
      await this.target.write(
        ranges,
        changes.filter(({ key }) => key < this.#next),
        [],
      );
    } catch (error) {
      this.error = error;
    }
  }
}
