import { setTimeout as pause } from 'node:timers/promises';

/**
 * Runs `work` until it succeeds, once more after each of `pauses_ms`. `failed` sees every error first, and throws to give up: for a
 * lasting error, or with a better one when `isLast`. For commands and tools: it waits in real time, not on a `Clock`.
 */
export async function retry<Result>(
  pauses_ms: readonly number[],
  work: () => Promise<Result>,
  failed: (error: unknown, isLast: boolean) => void,
): Promise<Result> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const isLast = attempt === pauses_ms.length;
      failed(error, isLast);
      if (isLast) throw error;
      await pause(pauses_ms[attempt]);
    }
  }
}
