/**
 * Requests that had all arrived before the first of them was evaluated, and are evaluated without a break: those of one chunk of a
 * socket. A lease that is found to hold during the batch speaks for all of them. No other leader had committed anything when the batch
 * began, and only the batch itself changes this node's state meanwhile, so its beginning is a linearization point for each read.
 * That holds while the clock shows the same millisecond: by a later time a key may look expired that a successor has renewed.
 *
 * One for each node.
 */
import type { Clock } from '../base/clock.ts';

export class RequestBatch {
  /** Different for each batch; NaN, which equals nothing, outside of one. */
  id = Number.NaN;
  #count = 0;
  #isReadRun = false;
  #runAt_ms = Number.NaN;

  run(work: () => void): void {
    this.#count += 1;
    this.id = this.#count;
    try {
      work();
    } finally {
      this.id = Number.NaN;
    }
  }

  /** A batch of reads alone, which may be part of another. They all run at one time, which is read before any lease is looked up. */
  runReads(work: () => void): void {
    const outer = this.id;
    this.#isReadRun = true;
    try {
      this.run(work);
    } finally {
      this.#isReadRun = false;
      this.#runAt_ms = Number.NaN;
      this.id = outer;
    }
  }

  /** For a read that begins now. */
  wall_ms(clock: Pick<Clock, 'wall_ms'>): number {
    if (!this.#isReadRun) return clock.wall_ms();
    if (Number.isNaN(this.#runAt_ms)) this.#runAt_ms = clock.wall_ms();
    return this.#runAt_ms;
  }
}
