import type { RoomWaits } from '../room/room-waits.ts';

/** Gives the store's writers (flushes, snapshot installs, removals) their turn one after the other. No job waits for room in its turn. */
export class StoreQueue {
  /** Jobs that wait for their turn. */
  waiting = 0;
  #tail: Promise<void> = Promise.resolve();
  readonly #waits: RoomWaits;

  constructor(waits: RoomWaits) {
    this.#waits = waits;
  }

  /** Runs `job` when all earlier ones have ended, however they ended. */
  run<T>(job: () => Promise<T>): Promise<T> {
    this.waiting += 1;
    const result = this.#tail.then(() => {
      this.waiting -= 1;
      return job();
    });
    this.#tail = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }

  /** As `run`, but a job that finds no room gives up its turn, and is run anew later. */
  runWhenRoom<T>(job: () => Promise<T>): Promise<T> {
    return this.#waits.retry(() => this.run(job));
  }

  /** Resolves when everything queued so far has ended. */
  idle(): Promise<void> {
    return this.#tail;
  }
}
