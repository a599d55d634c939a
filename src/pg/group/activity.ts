/**
 * Lets the timers of a group sleep while nothing happens in it.
 *
 *  1. The group falls asleep when it has been settled for a second without a `wake`.
 *  2. Whoever sees a change calls `wake`. All timers then run at once, so none is later than if it had not slept.
 *  3. Support ends without an event. So `isSettled` is still asked, and has to turn false more than a look before that.
 *  4. PostgreSQL does not tell of all its changes, so sleeping timers still run together once a second.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import { type Logger, silentLogger } from '../../base/log.ts';

export const LOOK_MS = 100;
const LOOKS_PER_SECOND = 1_000 / LOOK_MS;

type Timers = Pick<Clock, 'every' | 'endOfTurn'>;

interface Repeated {
  readonly interval_ms: number;
  readonly callback: () => void;
  timer?: Timer;
}

export class Activity {
  readonly #clock: Timers;
  readonly #log: Logger;
  readonly #repeated = new Set<Repeated>();
  #settledLooks = 0;

  constructor(clock: Timers, logger: Logger = silentLogger) {
    this.#log = logger;
    this.#clock = clock;
  }

  get isAsleep(): boolean {
    return this.#settledLooks >= LOOKS_PER_SECOND;
  }

  start(isSettled: () => boolean): Timer {
    const looks = this.#clock.every(LOOK_MS, () => (isSettled() ? this.#rest() : this.wake()));
    const rounds = this.#clock.every(1_000, () => {
      if (this.#settledLooks > LOOKS_PER_SECOND) this.#runAll();
    });
    return {
      cancel: () => {
        looks.cancel();
        rounds.cancel();
      },
    };
  }

  /** As `Clock.every`, while the group is awake. */
  every(interval_ms: number, callback: () => void): Timer {
    const repeated: Repeated = { interval_ms, callback };
    this.#repeated.add(repeated);
    if (!this.isAsleep) this.#arm(repeated);
    return {
      cancel: () => {
        this.#repeated.delete(repeated);
        repeated.timer?.cancel();
      },
    };
  }

  wake(): void {
    const wasAsleep = this.isAsleep;
    this.#settledLooks = 0;
    if (!wasAsleep) return;
    this.#log.debug({}, 'the PostgreSQL group wakes');
    for (const repeated of this.#repeated) this.#arm(repeated);
    this.#clock.endOfTurn(() => this.#runAll());
  }

  #rest(): void {
    this.#settledLooks += 1;
    if (this.#settledLooks !== LOOKS_PER_SECOND) return;
    this.#log.debug({}, 'the PostgreSQL group sleeps');
    for (const { timer } of this.#repeated) timer?.cancel();
  }

  #arm(repeated: Repeated): void {
    repeated.timer = this.#clock.every(repeated.interval_ms, repeated.callback);
  }

  #runAll(): void {
    for (const { callback } of this.#repeated) callback();
  }
}
