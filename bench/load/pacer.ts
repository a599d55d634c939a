/** A fixed rate of arrival. A request that is sent late keeps the time at which it was due, so a stall counts for all whom it delays. */

/** Calls `arrive` with each request's time, of `performance.now()`, until the returned function is called. */
export function pace(perSecond: number, arrive: (due_ms: number) => void): () => void {
  const step_ms = 1_000 / perSecond;
  let due_ms = performance.now() + step_ms;
  const timer = setInterval(() => {
    for (const now_ms = performance.now(); due_ms <= now_ms; due_ms += step_ms) arrive(due_ms);
  }, 1);
  return () => clearInterval(timer);
}
