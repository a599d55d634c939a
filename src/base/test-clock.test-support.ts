import type { Clock, Timer } from './clock.ts';

/** A clock for tests: real timers, and a wall clock that the test can move. */
export class TestClock implements Clock {
  offset_ms = 0;
  monotonicOffset_ms = 0;
  /** What is to happen every so often does not, so that a test can do it itself. */
  standStill = false;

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
