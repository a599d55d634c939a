/** Removes the records of deletions (rows/recent-deletions.ts) that no late part needs any more. */

import type { Clock } from '../../../base/clock.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep } from '../../common/background.ts';
import { forgetOldDeletions } from '../rows/recent-deletions.ts';

const PERIOD_MS = 60_000;

export class RecentDeletionSweep implements Sweep {
  readonly #clock: Clock;
  readonly #slotFirst: number;
  #due_ms: number;

  constructor(clock: Clock, slotFirst: number) {
    this.#clock = clock;
    this.#slotFirst = slotFirst;
    // After an outage of any length, the batches that it interrupted come first.
    this.#due_ms = clock.monotonic_ms() + PERIOD_MS;
  }

  run(transaction: Transaction): void {
    const now_ms = this.#clock.monotonic_ms();
    if (now_ms < this.#due_ms) return;
    this.#due_ms = now_ms + PERIOD_MS;
    forgetOldDeletions(transaction, this.#slotFirst);
  }

  settle(): boolean {
    return false;
  }
}
