/** The keys that are used most, from a sample of the commands, and only while somebody keeps asking. */
import type { Clock } from '../../base/clock.ts';
import type { DoorActivity } from './door-activity.ts';
import { HeavyKeys } from './heavy-keys.ts';
import { SAMPLE_EVERY } from './request-monitor.ts';

const KEYS_MAX = 512;
const SHOWN_MAX = 20;
const WINDOW_MS = 10_000;

export class HotKeys {
  readonly #clock: Clock;
  #counts = new HeavyKeys(KEYS_MAX);
  #since_ms = 0;
  #until_ms = Number.NEGATIVE_INFINITY;
  /** Of the last whole window; null during the first. */
  #last: DoorActivity['hotKeys'] | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isWatched(): boolean {
    return this.#clock.monotonic_ms() < this.#until_ms;
  }

  count(bytes: Buffer): void {
    this.#counts.add(bytes, 1);
  }

  /** The first call begins the counting, and has nothing to say. */
  top(): DoorActivity['hotKeys'] {
    const now_ms = this.#clock.monotonic_ms();
    if (!this.isWatched) this.#begin(now_ms, null);
    this.#until_ms = now_ms + WINDOW_MS;
    const seconds = Math.max(1, (now_ms - this.#since_ms) / 1_000);
    const current = this.#counts
      .top(SHOWN_MAX)
      // Any key may be drawn once.
      .filter(([, count]) => count > 1)
      .map(([key, count]) => ({ key, requests_per_s: (count * SAMPLE_EVERY) / seconds }));
    if (now_ms - this.#since_ms >= WINDOW_MS) this.#begin(now_ms, current);
    return this.#last ?? current;
  }

  #begin(now_ms: number, last: DoorActivity['hotKeys'] | null): void {
    this.#counts = new HeavyKeys(KEYS_MAX);
    this.#since_ms = now_ms;
    this.#last = last;
  }
}
