/**
 * Requests that had all arrived before the first of them was evaluated, and are evaluated without a break: those of one chunk of a
 * socket. A lease that is found to hold during the batch speaks for all of them. No other leader had committed anything when the batch
 * began, and only the batch itself changes this node's state meanwhile, so its beginning is a linearization point for each read.
 * That holds while the clock shows the same millisecond: by a later time a key may look expired that a successor has renewed.
 *
 * One for each node.
 */
export class RequestBatch {
  /** Different for each batch; NaN, which equals nothing, outside of one. */
  id = Number.NaN;
  #count = 0;

  run(work: () => void): void {
    this.#count += 1;
    this.id = this.#count;
    try {
      work();
    } finally {
      this.id = Number.NaN;
    }
  }
}
