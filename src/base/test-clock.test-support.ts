import type { Clock, Timer } from './clock.ts';

/** A clock for tests: real timers, and a wall clock that the test can move. */
export class TestClock implements Clock {
  monotonicOffset_ms = 0;
  /** What is to happen every so often does not, so that a test can do it itself. */
  standStill = false;
  #offset_ms = 0;
  readonly #jumpWatchers: (() => void)[] = [];

  get offset_ms(): number {
    return this.#offset_ms;
  }

  set offset_ms(offset_ms: number) {
    this.#offset_ms = offset_ms;
    for (const callback of this.#jumpWatchers) callback();
  }

  watchJumps(callback: () => void): void {
    this.#jumpWatchers.push(callback);
  }

  monotonic_ms(): number {
    return performance.now() + this.monotonicOffset_ms;
  }

  wall_ms(): number {
    return Date.now() + this.offset_ms;
  }

  after(delay_ms: number, callback: () => void): Timer {
    const timer = setTimeout(callback, delay_ms);
    return { cancel: () => clearTimeout(timer) };
  }

  every(interval_ms: number, callback: () => void): Timer {
    const timer = setInterval(() => {
      if (!this.standStill) callback();
    }, interval_ms);
    return { cancel: () => clearInterval(timer) };
  }

  endOfTurn(callback: () => void): void {
    setImmediate(callback);
  }
}
