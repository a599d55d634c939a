/**
 * The time between two rounds of a timer of 10 ms, as Node's `monitorEventLoopDelay` gives it. That would wake an idle node a hundred
 * times a second, so while the loop has little to do, the timer is a slower one that runs anyway, and only its lateness counts.
 */
import { createHistogram, type Histogram } from 'node:perf_hooks';
import type { Clock, Timer } from '../../base/clock.ts';

const FINE_MS = 10;
const COARSE_MS = 50;
/** The share of a window in which the loop works, from which it counts as busy. */
const BUSY_SHARE = 0.1;
const WINDOW_MS = 200;

export class LoopDelay {
  readonly #clock: Pick<Clock, 'every' | 'monotonic_ms'>;
  readonly #worked_ms: () => number;
  #delays_ns = createHistogram();
  #timer: Timer | undefined;
  #interval_ms = 0;
  #last_ms = 0;
  #window = { begun_ms: 0, worked_ms: 0 };

  constructor(clock: Pick<Clock, 'every' | 'monotonic_ms'>, worked_ms: () => number) {
    this.#clock = clock;
    this.#worked_ms = worked_ms;
  }

  start(): void {
    this.#last_ms = this.#clock.monotonic_ms();
    this.#window = { begun_ms: this.#last_ms, worked_ms: this.#worked_ms() };
    this.#pace(FINE_MS);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** In nanoseconds, since the last call. */
  take(): Histogram {
    const taken = this.#delays_ns;
    if (taken.count === 0) taken.record(FINE_MS * 1e6);
    this.#delays_ns = createHistogram();
    return taken;
  }

  #pace(interval_ms: number): void {
    if (interval_ms === this.#interval_ms) return;
    this.#interval_ms = interval_ms;
    this.#timer?.cancel();
    this.#timer = this.#clock.every(interval_ms, () => this.#look());
    // A coarse timer waits for the beat of the others, which is no delay.
    if (interval_ms === COARSE_MS) this.#last_ms += COARSE_MS;
  }

  #look(): void {
    const now_ms = this.#clock.monotonic_ms();
    const late_ms = Math.max(0, now_ms - this.#last_ms - this.#interval_ms);
    this.#delays_ns.record(Math.round((FINE_MS + late_ms) * 1e6));
    this.#last_ms = now_ms;
    const window_ms = now_ms - this.#window.begun_ms;
    if (window_ms < WINDOW_MS) return;
    const worked_ms = this.#worked_ms();
    const isBusy = worked_ms - this.#window.worked_ms > BUSY_SHARE * window_ms;
    this.#window = { begun_ms: now_ms, worked_ms };
    this.#pace(isBusy ? FINE_MS : COARSE_MS);
  }
}
