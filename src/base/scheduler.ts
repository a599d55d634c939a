/**
 * Runs a node's background work between its clients' requests (docs/internals/background.md). Jobs that are due take turns, first
 * come first served. Nothing repeats by itself: without a planned job there is no timer.
 */
import type { Clock, Timer } from './clock.ts';
import type { Metrics, Sample } from './metrics.ts';

/** After so long, no further job begins in this turn of the event loop. */
const TURN_MS = 1;
/** Timers overflow at 24 days. */
const DELAY_MS_MAX = 7 * 24 * 60 * 60 * 1_000;

export interface Job {
  /** Its label in metrics, which jobs of one kind share. */
  readonly name: string;
  /** Does a short piece of work. `backlog_ms`: for how long it has been behind. */
  run(backlog_ms: number): void;
}

type SchedulerClock = Pick<Clock, 'monotonic_ms' | 'after' | 'endOfTurn'>;

export class Scheduler {
  readonly #clock: SchedulerClock;
  readonly #due = new Set<Job>();
  readonly #later = new Map<Job, { readonly at_ms: number; readonly timer: Timer }>();
  readonly #behindSince_ms = new Map<Job, number>();
  readonly #spent_ms = new Map<string, number>();
  #hasTurn = false;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  /** Runs the job once, after `delay_ms` or when it was planned already, whichever is sooner. Infinity plans nothing. */
  plan(job: Job, delay_ms = 0): void {
    if (delay_ms === Number.POSITIVE_INFINITY || this.#due.has(job)) return;
    if (delay_ms <= 0) {
      this.cancel(job);
      this.#due.add(job);
      this.#planTurn();
      return;
    }
    const at_ms = this.#clock.monotonic_ms() + delay_ms;
    const planned = this.#later.get(job);
    if (planned !== undefined && planned.at_ms <= at_ms) return;
    planned?.timer.cancel();
    this.#later.set(job, { at_ms, timer: this.#clock.after(Math.min(delay_ms, DELAY_MS_MAX), () => this.plan(job)) });
  }

  cancel(job: Job): void {
    this.#due.delete(job);
    this.#later.get(job)?.timer.cancel();
    this.#later.delete(job);
  }

  /** A job is behind from the first piece that leaves work undone until one leaves none. */
  setBehind(job: Job, isBehind: boolean): void {
    if (!isBehind) this.#behindSince_ms.delete(job);
    else if (!this.#behindSince_ms.has(job)) this.#behindSince_ms.set(job, this.#clock.monotonic_ms());
  }

  get plannedCount(): number {
    return this.#due.size + this.#later.size;
  }

  registerMetrics(metrics: Metrics): void {
    metrics.gauges(
      'folkmoot_background_backlog_seconds',
      'For how long a kind of background work has not caught up, on the tablet where that is longest',
      ['job'],
      () => inSeconds(this.#backlogs_ms()),
    );
    metrics.counters('folkmoot_background_seconds_total', 'Time that background work has taken', ['job'], () =>
      inSeconds(this.#spent_ms),
    );
  }

  #backlogs_ms(): Map<string, number> {
    const now_ms = this.#clock.monotonic_ms();
    const longest = new Map([...this.#spent_ms.keys()].map((name) => [name, 0]));
    for (const [{ name }, since_ms] of this.#behindSince_ms) {
      longest.set(name, Math.max(longest.get(name) ?? 0, now_ms - since_ms));
    }
    return longest;
  }

  #planTurn(): void {
    if (this.#hasTurn || this.#due.size === 0) return;
    this.#hasTurn = true;
    this.#clock.endOfTurn(this.#turn);
  }

  readonly #turn = (): void => {
    let now_ms = this.#clock.monotonic_ms();
    const end_ms = now_ms + TURN_MS;
    // A job that plans itself again waits for the next turn, which so comes even when the clock stands still.
    let left = this.#due.size;
    for (const job of this.#due) {
      const start_ms = now_ms;
      this.#due.delete(job);
      job.run(now_ms - (this.#behindSince_ms.get(job) ?? now_ms));
      now_ms = this.#clock.monotonic_ms();
      this.#spent_ms.set(job.name, (this.#spent_ms.get(job.name) ?? 0) + now_ms - start_ms);
      left -= 1;
      if (left === 0 || now_ms >= end_ms) break;
    }
    this.#hasTurn = false;
    this.#planTurn();
  };
}

function inSeconds(byJob_ms: ReadonlyMap<string, number>): Sample[] {
  return [...byJob_ms].map(([job, value_ms]) => ({ labels: { job }, value: value_ms / 1_000 }));
}
