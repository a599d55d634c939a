/** Ends a demo that stands still. Its writers retry until a door answers, so that they measure the whole gap, and would do so for ever. */
import { FolkmootError } from '../../base/errors.ts';

export class Watchdog {
  readonly #timeout_ms: number;
  #timer: NodeJS.Timeout | undefined;

  constructor(timeout_ms: number) {
    this.#timeout_ms = timeout_ms;
  }

  watch<T>(work: Promise<T>): Promise<T> {
    const stall = new Promise<never>((_, reject) => {
      const cause = `the cluster has not finished the next step within ${this.#timeout_ms / 1_000} s`;
      const cure = 'Check that the machine has free processor time, memory and disk, and run the demo again.';
      this.#timer = setTimeout(() => reject(new FolkmootError('UNAVAILABLE', cause, cure)), this.#timeout_ms);
    });
    return Promise.race([work, stall]).finally(() => clearTimeout(this.#timer));
  }

  progressed(): void {
    this.#timer?.refresh();
  }
}
