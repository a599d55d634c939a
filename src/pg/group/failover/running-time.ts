/** A longer time between two looks was a pause of this node, or of its whole machine. */
const STEP_MS_MAX = 500;

/** A stopwatch that counts only the time in which this node's event loop ran: nobody else is blamed for its pauses. */
export class RunningTime {
  #last_ms: number | null = null;
  #elapsed_ms = 0;

  /** The time since `reset`. To be called several times a second. */
  advance(now_ms: number): number {
    this.#elapsed_ms += Math.min(now_ms - (this.#last_ms ?? now_ms), STEP_MS_MAX);
    this.#last_ms = now_ms;
    return this.#elapsed_ms;
  }

  reset(): void {
    this.#elapsed_ms = 0;
  }
}
