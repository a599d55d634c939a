/**
 * How many changes go into one transaction of the store. Each transaction waits for its own sync, so on a slow disk they grow, and a
 * flush takes fewer syncs. On a fast one they stay small: large ones cost longer turns, more reserved room and a longer free list.
 */
import { STORE_TRANSACTION_CHANGES_MAX } from '../ordered-store.ts';

/** For each so many milliseconds of a sync, a transaction takes the usual number of changes once. */
const STEP_MS = 10;
const FACTOR_MAX = 4;
/** The quickest of so many counts: one commit may be slow because the machine is busy. */
const COMMITS_KEPT = 3;
/** Up to this the time of a commit is that of its sync. Every large flush begins with such a one. */
const SMALL_CHANGES = 64;
/** Below this the room that a large transaction reserves may be missed by the log. */
const FREE_BYTES_MIN = 1024 ** 3;

export class TransactionSize {
  readonly #commits_ms: number[] = new Array<number>(COMMITS_KEPT).fill(0);

  committed(changes: number, took_ms: number): void {
    if (changes > SMALL_CHANGES) return;
    this.#commits_ms.shift();
    this.#commits_ms.push(took_ms);
  }

  async changes(freeBytes: () => Promise<number>): Promise<number> {
    const factor = Math.min(FACTOR_MAX, Math.floor(Math.min(...this.#commits_ms) / STEP_MS));
    return STORE_TRANSACTION_CHANGES_MAX * (factor > 1 && (await freeBytes()) >= FREE_BYTES_MIN ? factor : 1);
  }
}
