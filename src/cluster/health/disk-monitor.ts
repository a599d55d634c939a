/** A sync is timed on the event loop, so it seems slow on a node that is only busy. This takes the loop's share out. */
import type { Clock } from '../../base/clock.ts';
import { SLOW_SYNC_MS } from './diagnosis.ts';

/** The rest of the turn that starts a sync, and one each until the write and the sync are seen to be done. */
const TURNS_PER_SYNC = 3;
/** As long as a sync counts as recent. */
const WINDOW_MS = 5_000;

export class DiskMonitor {
  readonly #clock: Clock;
  #turns: { readonly at_ms: number; readonly took_ms: number }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How much of `sync_ms` the disk has taken at least. Turns are timed only while syncs seem slow. */
  look(sync_ms: number, now_ms: number): number {
    if (sync_ms < SLOW_SYNC_MS) return sync_ms;
    this.#clock.after(1, () => {
      const at_ms = this.#clock.monotonic_ms();
      this.#turns.push({ at_ms, took_ms: at_ms - now_ms });
    });
    this.#turns = this.#turns.filter(({ at_ms }) => now_ms - at_ms < WINDOW_MS);
    return Math.max(0, sync_ms - TURNS_PER_SYNC * Math.max(0, ...this.#turns.map(({ took_ms }) => took_ms)));
  }
}
