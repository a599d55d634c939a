import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { MayRest } from '../ordered-store.ts';

/** Beside clients that keep the serving thread at least half busy, work is followed by a rest of so many times its length. */
const REST_FACTOR = 10;
const REST_MS_MAX = 200;
/** Without rests, the tables are copied for so long in a turn of the event loop. */
const HURRIED_TURN_MS = 2;

/** The pauses of one write. They leave processors and disk to clients, so a node without clients makes next to none. */
export class Rests {
  readonly #mayRest: MayRest | undefined;
  #written = 0;
  #since_ms = performance.now();
  #load = performance.eventLoopUtilization();

  constructor(mayRest: MayRest | undefined) {
    this.#mayRest = mayRest;
  }

  async afterCopying(): Promise<void> {
    const took_ms = performance.now() - this.#since_ms;
    if (this.#mayRest?.(0)) await sleep(Math.min(took_ms, HURRIED_TURN_MS) * REST_FACTOR);
    else if (took_ms >= HURRIED_TURN_MS) await nextTurn();
    else return;
    this.#resume();
  }

  /** Resolves with whether it was allowed to rest. */
  async afterWriting(changes: number): Promise<boolean> {
    this.#written += changes;
    const busy = Math.min(1, 2 * performance.eventLoopUtilization(this.#load).utilization);
    const rest_ms = Math.min(REST_MS_MAX, (performance.now() - this.#since_ms) * REST_FACTOR * busy);
    const mayRest = this.#mayRest?.(this.#written) === true;
    if (mayRest && rest_ms >= 1) await sleep(rest_ms);
    this.#resume();
    return mayRest;
  }

  #resume(): void {
    this.#since_ms = performance.now();
    this.#load = performance.eventLoopUtilization();
  }
}
