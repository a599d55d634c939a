/** Flushes connections at the end of the turn, so that all replies of a connection leave in one write. */
import { type Clock, planFlush } from '../../base/clock.ts';

interface Flushable {
  flush(): void;
}

export class FlushQueue {
  readonly #clock: Clock;
  readonly #waiting: Flushable[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(connection: Flushable): void {
    if (this.#waiting.push(connection) === 1) planFlush(this.#clock, this.#flushAll);
  }

  // One function for all turns, so that none makes a closure.
  readonly #flushAll = (): void => {
    for (const connection of this.#waiting.splice(0)) connection.flush();
  };
}
