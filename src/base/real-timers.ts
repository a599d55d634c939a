/**
 * For code that runs inside users' tests, which may replace the global timers and those of `node:timers` by fake ones. These are taken
 * when the package is loaded.
 */
import timers from 'node:timers';

export const { setTimeout: setRealTimeout, clearTimeout: clearRealTimeout } = timers;

/** Fake timers stop `performance.now()` and `process.hrtime()`, but leave this clock alone. */
export function realNow_ms(): number {
  return process.uptime() * 1_000;
}

/** In place of `queueMicrotask`, which Jest fakes. */
export function afterThisTask(work: () => void): void {
  void Promise.resolve().then(work);
}
