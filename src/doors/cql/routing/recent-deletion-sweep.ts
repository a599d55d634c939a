/** Removes the records of deletions (rows/recent-deletions.ts) that no late part needs any more. */

import type { Clock } from '../../../base/clock.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep } from '../../common/background.ts';
import { forgetOldDeletions } from '../rows/recent-deletions.ts';

const PERIOD_MS = 60_000;

export class RecentDeletionSweep implements Sweep {
  readonly afterWrite_ms = PERIOD_MS;
  due_ms: number | undefined;
  readonly #clock: Clock;
  readonly #slotFirst: number;
  readonly #notBefore_ms: number;

  constructor(clock: Clock, slotFirst: number) {
    this.#clock = clock;
    this.#slotFirst = slotFirst;
    // After an outage of any length, the batches that it interrupted come first.
    this.#notBefore_ms = clock.monotonic_ms() + PERIOD_MS;
  }

  run(transaction: Transaction): void {
    const mayHaveMore =
      this.#clock.monotonic_ms() < this.#notBefore_ms || forgetOldDeletions(transaction, this.#slotFirst);
    this.due_ms = mayHaveMore ? transaction.now_ms + PERIOD_MS : undefined;
  }

  settle(): boolean {
    return false;
  }
}
