/**
 * Time as the classes below `node/` see it. The real clock is `node/system/real-clock.ts`, the simulated one lives in `sim/`.
 * Correctness rests on `monotonic_ms` only; `wall_ms` is for what users see (expiry times, TIME, logs).
 */
export interface Clock {
  /** How much later than `wall_ms` it may be, for a clock that knows that it is unsure. */
  readonly doubt_ms?: number;
  /** How far the machine's time of day is ahead of `wall_ms`, for a clock that corrects it. */
  readonly machineAhead_ms?: number;
  /** Milliseconds, with fractions, since an arbitrary start; never goes back. */
  monotonic_ms(): number;
  /** Milliseconds since 1970-01-01 UTC. May jump both ways. */
  wall_ms(): number;
  /** Grows by the time for which the machine is suspended, where the system tells. Coarse, and slow to read. */
  slept_ms?(): number;
  /** Calls `callback` soon after each jump of `wall_ms`, for those who sleep until a time of day. */
  watchJumps?(callback: () => void): void;
  /** Calls `callback` once, at least `delay_ms` from now. */
  after(delay_ms: number, callback: () => void): Timer;
  /** Calls `callback` every `interval_ms`; a late call is not made up for. */
  every(interval_ms: number, callback: () => void): Timer;
  /** Calls `callback` when all input that has already arrived in this turn of the event loop has been taken. */
  endOfTurn(callback: () => void): void;
  /** Use `planFlush`. */
  endOfThisTurn?(callback: () => void): void;
}

export interface Timer {
  cancel(): void;
}

/** As `endOfTurn`, for output: what the end of a turn has produced leaves before the next input is read, where the clock can do that. */
export function planFlush(clock: Pick<Clock, 'endOfTurn' | 'endOfThisTurn'>, flush: () => void): void {
  if (clock.endOfThisTurn === undefined) clock.endOfTurn(flush);
  else clock.endOfThisTurn(flush);
}
