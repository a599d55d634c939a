/**
 * Repeating timers that wake the process together. A node has some twenty, and waking up costs an idle one more than their work.
 * Each is due at a multiple of the beat, so one timer of the runtime serves all. Those that divide a second also move to the
 * multiples of their interval, so that their messages to a peer leave in one write.
 */
import type { Timer } from '../../base/clock.ts';

export const BEAT_MS = 25;
/** Intervals that are multiples of this are due at its multiples, too: most are, and share every second beat. */
const BAR_MS = 2 * BEAT_MS;

interface Repeated {
  readonly interval_ms: number;
  readonly callback: () => void;
  due_ms: number;
}

export class Metronome {
  readonly #repeated = new Set<Repeated>();
  /** Those of now: a test that fakes timers later must not take over a node that runs in its process. */
  readonly #runtime = { setTimeout, clearTimeout, now_ms: performance.now.bind(performance) };
  #handle: NodeJS.Timeout | undefined;
  #wake_ms = Number.POSITIVE_INFINITY;

  /** `interval_ms` is a multiple of the beat. The first call comes no sooner; a late one is not made up for. */
  every(interval_ms: number, callback: () => void): Timer {
    const step_ms = stepOf(interval_ms);
    const repeated = {
      interval_ms,
      callback,
      due_ms: Math.ceil(this.#runtime.now_ms() / step_ms) * step_ms + interval_ms,
    };
    this.#repeated.add(repeated);
    this.#arm();
    return {
      cancel: () => {
        if (this.#repeated.delete(repeated)) this.#arm();
      },
    };
  }

  #arm(): void {
    let wake_ms = Number.POSITIVE_INFINITY;
    for (const { due_ms } of this.#repeated) wake_ms = Math.min(wake_ms, due_ms);
    if (wake_ms === this.#wake_ms) return;
    this.#wake_ms = wake_ms;
    this.#runtime.clearTimeout(this.#handle);
    if (this.#repeated.size > 0)
      this.#handle = this.#runtime.setTimeout(this.#beat, Math.max(0, Math.ceil(wake_ms - this.#runtime.now_ms())));
  }

  readonly #beat = (): void => {
    // The runtime counts whole milliseconds, and may be a little early.
    const now_ms = Math.max(this.#runtime.now_ms(), this.#wake_ms);
    this.#wake_ms = Number.NaN;
    this.#handle = undefined;
    try {
      for (const repeated of this.#repeated) {
        if (repeated.due_ms > now_ms) continue;
        repeated.due_ms = nextDue_ms(now_ms, repeated.interval_ms);
        repeated.callback();
      }
    } finally {
      this.#arm();
    }
  };
}

/** One that is out of phase gains a step with each call: it is never late for that, and never much too early. */
function nextDue_ms(now_ms: number, interval_ms: number): number {
  const step_ms = stepOf(interval_ms);
  const due_ms = Math.round(now_ms / step_ms) * step_ms + interval_ms;
  return 1_000 % interval_ms === 0 && due_ms % interval_ms !== 0 ? due_ms - step_ms : due_ms;
}

function stepOf(interval_ms: number): number {
  return interval_ms % BAR_MS === 0 ? BAR_MS : BEAT_MS;
}
