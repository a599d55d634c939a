/** Requests that are sent again while leaders change or tablets split. Each failure is counted. */
import { pause } from '../load/run.ts';

const ATTEMPTS = 20;
const RETRY_MS = 500;

export interface Failures {
  failed(error: unknown): void;
}

export interface LoadProgress extends Failures {
  loaded(count: number): void;
}

export async function withRetries<T>(failures: Failures, attempt: (isRetry: boolean) => Promise<T>): Promise<T> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await attempt(attempts > 1);
    } catch (error) {
      failures.failed(error);
      if (attempts === ATTEMPTS) throw error;
      await pause(RETRY_MS);
    }
  }
}
