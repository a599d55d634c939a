/**
 * How much a door does in one turn of the event loop. A node whose loop stands still for a second counts as dead, so a
 * long pipeline must be cut into slices. Large replies count too: a value of 10 MB takes about 12 ms to send. When the
 * budget is spent, connections and forwarded commands wait for the next turn, in the order in which they came.
 */
import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A reply below this is not counted. */
const LARGE_BYTES = threshold('redis.largeReplyBytes', 64 * 1024);
const TURN_BYTES = threshold('redis.turnBytes', 4 * 1024 * 1024, 16);
/** Summed over turns until it is spent: one needless pause in so long costs less than a callback in every turn. */
const TURN_MS = 20;

export interface Waiter {
  nextTurn(): void;
}

export class TurnBudget {
  isSpent = false;
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  #left = TURN_BYTES.value;
  #left_ms = TURN_MS;
  #isRunning = false;
  #waiting: Waiter[] = [];

  constructor(clock: Pick<Clock, 'endOfTurn'>) {
    this.#clock = clock;
  }

  /** A command was evaluated, with a reply of `bytes`. */
  spend(bytes: number, took_ms: number): void {
    this.#left_ms -= took_ms;
    if (bytes < LARGE_BYTES.value && this.#left_ms > 0) return;
    this.#left -= bytes;
    this.isSpent = this.#left <= 0 || this.#left_ms <= 0;
    this.#planRenewal();
  }

  #planRenewal(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#clock.endOfTurn(this.#renew);
  }

  /** Calls `waiter` once, in a later turn that has budget left. */
  wait(waiter: Waiter): void {
    this.#waiting.push(waiter);
    this.#planRenewal();
  }

  readonly #renew = (): void => {
    this.#left = TURN_BYTES.value;
    this.#left_ms = TURN_MS;
    this.isSpent = false;
    this.#isRunning = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    let next = 0;
    for (; next < waiting.length && !this.isSpent; next++) (waiting[next] as Waiter).nextTurn();
    // Before those who found it spent meanwhile.
    this.#waiting = [...waiting.slice(next), ...this.#waiting];
  };
}
