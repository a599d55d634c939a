/** Clients can take all descriptors of the process for a while. That says nothing about the disk, so the store waits for one. */
import type { Clock } from '../../base/clock.ts';

const RETRY_MS = 100;
/** After a minute it is an error like any other: the node ends, and says why. */
const ATTEMPTS_MAX = 600;

export function isOutOfDescriptors(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'EMFILE' || code === 'ENFILE';
}

/** `attempt` must be harmless to repeat, wherever it has failed. */
export type Retry = <T>(attempt: () => Promise<T>) => Promise<T>;

/** `closeOwn` gives up the descriptors that the store keeps open for reads. */
export function descriptorRetry(clock: Pick<Clock, 'after'>, closeOwn: () => void): Retry {
  return async (attempt) => {
    for (let attempts = 1; ; attempts += 1) {
      try {
        return await attempt();
      } catch (error) {
        if (!isOutOfDescriptors(error) || attempts === ATTEMPTS_MAX) throw error;
      }
      await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
      closeOwn();
    }
  };
}
