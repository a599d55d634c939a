/** Waiting for a state, by the real clock: the caller's test may have fake timers. */
import { FolkmootError } from '../base/errors.ts';
import { realNow_ms, setRealTimeout } from '../base/real-timers.ts';

export interface WaitOptions {
  /** 15,000 when left out. */
  readonly timeout_ms?: number;
  /** What is waited for, for the error. */
  readonly what?: string;
}

const WAIT_TIMEOUT_MS = 15_000;
const POLL_MS = 20;
/** Looking costs all nodes a request: who has waited for long looks less often. */
const POLL_MS_MAX = 100;

/** An attempt that throws counts as "not yet"; its error becomes the cause when time is up. */
export async function poll(attempt: () => Promise<boolean>, options: WaitOptions): Promise<void> {
  const { timeout_ms = WAIT_TIMEOUT_MS, what = 'what was waited for' } = options;
  const begin_ms = realNow_ms();
  const end_ms = begin_ms + timeout_ms;
  let last: unknown;
  do {
    try {
      if (await attempt()) return;
      last = undefined;
    } catch (error) {
      last = error;
    }
    const pause_ms = Math.min(POLL_MS_MAX, POLL_MS + (realNow_ms() - begin_ms) / 20);
    await new Promise((resolve) => setRealTimeout(resolve, pause_ms));
  } while (realNow_ms() < end_ms);
  const reason = last instanceof Error ? `: ${last.message}` : '';
  throw new FolkmootError(
    'TIMED_OUT',
    `${what} did not come about within ${timeout_ms} ms${reason}`,
    'See logTail().',
    {
      cause: last,
    },
  );
}
