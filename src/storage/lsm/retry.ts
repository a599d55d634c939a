/** Clients can take all descriptors of the process for a while, and reads can fail for a while. The store's writes wait for that to pass. */
import type { Clock } from '../../base/clock.ts';
import { StoreReadError } from '../errors.ts';

const RETRY_MS = 100;
/** After a minute it is an error like any other: the node ends, and says why. */
const ATTEMPTS_MAX = 600;

function isOutOfDescriptors(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'EMFILE' || code === 'ENFILE';
}

/** Unlike a write that has failed, these leave no doubt about what the disk has. */
export function mayPass(error: unknown): boolean {
  return error instanceof StoreReadError || isOutOfDescriptors(error);
}

/** `attempt` must be harmless to repeat, wherever it has failed. */
export type Retry = <T>(attempt: () => Promise<T>) => Promise<T>;

/** `closeOwn` gives up the descriptors that the store keeps open for reads. */
export function retryWith(clock: Pick<Clock, 'after'>, closeOwn: () => void): Retry {
  return async (attempt) => {
    for (let attempts = 1; ; attempts += 1) {
      try {
        return await attempt();
      } catch (error) {
        if (!mayPass(error) || attempts === ATTEMPTS_MAX) throw error;
      }
      await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
      closeOwn();
    }
  };
}
