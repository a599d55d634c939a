/**
 * A repeating timer that is due at the multiples of its interval in the time of day. Nodes whose clocks agree then send their
 * heartbeats together, and each wakes for one exchange in place of one for every peer. A wrong clock only loses that.
 */
import type { Timer } from '../../base/clock.ts';

/** The runtime counts whole milliseconds, and may call a little early. */
const EARLY_MS_MAX = 2;

export function everyAligned(interval_ms: number, callback: () => void): Timer {
  const arm = (): NodeJS.Timeout =>
    setTimeout(fire, interval_ms + EARLY_MS_MAX - ((Date.now() + EARLY_MS_MAX) % interval_ms));
  const fire = (): void => {
    handle = arm();
    callback();
  };
  let handle = arm();
  return { cancel: () => clearTimeout(handle) };
}
