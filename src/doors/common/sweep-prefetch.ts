/** Has the keys of a sweep's next piece read in the background, all at once, before the piece begins. */
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Suspendable, Transaction } from '../../tablet/operation.ts';

/**
 * What a piece that may need the disk may spend. The reads of clients queue behind its own, so it takes more only to keep up with
 * writers, or after it has found all keys in memory.
 */
const BUDGET_KEYS = { min: 64, max: 512 };
/** Twice what a budget owes for a put, since the next piece may meet more of them. */
const KEYS_PER_PUT = 4;

export interface PrefetchingSweep {
  /** The scattered keys that a piece would read now, if it may spend `budgetKeys`. Any read may end this call, so it must be repeatable. */
  nextKeys?(transaction: Transaction, budgetKeys: number): ByteKey[];
}

export class SweepPrefetch implements Suspendable {
  suspensions = 0;
  readonly #retry: () => void;
  #budgetKeys = BUDGET_KEYS.min;
  /** They stay the same while the piece waits. Otherwise those that come due meanwhile could keep it waiting. */
  #keys: readonly ByteKey[] | undefined;

  constructor(retry: () => void) {
    this.#retry = retry;
  }

  /** Nothing has to be kept behind a sweep. */
  suspended(): void {}

  resume(): void {
    // A piece that has timed out may have been replaced by one that runs.
    if (this.suspensions > 0) this.#retry();
  }

  /**
   * Throws `COLD_READ` until the keys are in memory. Returns what the piece may spend within them, since the next ones may be cold.
   * `puts`: those that the piece has to keep up with.
   */
  fetch(transaction: Transaction, sweep: PrefetchingSweep, puts: number): number | undefined {
    const { disk } = transaction;
    let keysMax: number | undefined;
    if (sweep.nextKeys !== undefined && disk?.isLikely) {
      disk.suspends(this);
      this.#keys ??= sweep.nextKeys(transaction, this.#budgetKeys);
      disk.fetch(this.#keys);
      disk.blocks();
      keysMax = this.#budgetKeys;
    }
    const wanted = Math.max(KEYS_PER_PUT * puts, this.suspensions > 0 ? 0 : 2 * (keysMax ?? 0));
    this.suspensions = 0;
    this.#keys = undefined;
    this.#budgetKeys = Math.max(BUDGET_KEYS.min, Math.min(wanted, BUDGET_KEYS.max));
    return keysMax;
  }
}
