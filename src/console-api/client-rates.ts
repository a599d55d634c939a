/** How many requests each connection has sent lately, from the counts at two moments at which the console asked. */
import type { Clock } from '../base/clock.ts';
import type { DoorClient } from '../doors/common/door-activity.ts';

/** Several consoles may ask at nearly the same time. */
const INTERVAL_MS_MIN = 1_000;
/** Beyond this nobody has been looking, and a rate would be about the past. */
const INTERVAL_MS_MAX = 60_000;

export class ClientRates {
  readonly #clock: Clock;
  readonly #readings = new WeakMap<object, { readonly requests: number; readonly requests_per_s: number }>();
  #read_ms = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  read(clients: readonly DoorClient[]): void {
    const now_ms = this.#clock.monotonic_ms();
    const interval_ms = now_ms - this.#read_ms;
    if (interval_ms < INTERVAL_MS_MIN) return;
    this.#read_ms = now_ms;
    for (const { connection, requests } of clients) {
      const sent = interval_ms > INTERVAL_MS_MAX ? 0 : requests - (this.#readings.get(connection)?.requests ?? 0);
      this.#readings.set(connection, { requests, requests_per_s: (1_000 * sent) / interval_ms });
    }
  }

  /** 0 until there are two readings. */
  of({ connection }: DoorClient): number {
    return this.#readings.get(connection)?.requests_per_s ?? 0;
  }
}
