/** A periodic timer that runs only while there is something to watch. */
import type { Clock, Timer } from './clock.ts';

export class Repeater {
  readonly #clock: Pick<Clock, 'every'>;
  readonly #interval_ms: number;
  readonly #tick: () => boolean;
  #timer: Timer | undefined;
  #isWoken = false;
  #isStopped = false;

  /** `tick` returns whether it is needed again. */
  constructor(clock: Pick<Clock, 'every'>, interval_ms: number, tick: () => boolean) {
    this.#clock = clock;
    this.#interval_ms = interval_ms;
    this.#tick = tick;
  }

  /** At least one more tick follows. */
  wake(): void {
    this.#isWoken = true;
    if (!this.#isStopped) this.#timer ??= this.#clock.every(this.#interval_ms, this.#fire);
  }

  /** For good. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #fire = (): void => {
    this.#isWoken = false;
    if (this.#tick() || this.#isWoken) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  };
}
