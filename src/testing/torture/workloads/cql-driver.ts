/** Idempotent writes as a driver sends them whose retries and speculative execution are on: each has a stamp, which its repetitions keep. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CqlRequest } from '../../../clients/cql/cql-connection.ts';
import type { CqlSession } from '../cql-session.ts';
import { NotDone, OutcomeOpen, WrongReply } from '../outcome.ts';

/** An attempt without an answer is left to itself after this time, and another one begins. */
const SPECULATE_MS = 250;
const RETRY_MS = 50;
const ATTEMPTS_MAX = 1_000;
/** What a node says that is cut off while its clock is behind. */
const STAMP_REFUSED = /ahead of the cluster's clock/;

let lastStamp = 0;

/** With the time of the client, later than all requests before. */
export function stamped(request: CqlRequest): CqlRequest {
  lastStamp = Math.max(lastStamp + 1, Date.now() * 1_000);
  return { ...request, stamp: lastStamp };
}

/** One attempt. Rejects as `CqlSession` does. */
export async function sendOnce(session: CqlSession, request: CqlRequest): Promise<void> {
  try {
    await session.send(request);
  } catch (error) {
    throw error instanceof WrongReply && STAMP_REFUSED.test(error.message) ? new NotDone(error.message) : error;
  }
}

export class RetryingDriver {
  readonly #session: CqlSession;
  readonly #attempts: Promise<boolean>[] = [];
  #wrong: unknown;

  constructor(session: CqlSession) {
    this.#session = session;
  }

  /** Resolves when one attempt has succeeded. Others may still be under way then. */
  async write(request: CqlRequest): Promise<void> {
    let isDone = false;
    for (let count = 0; !isDone; count++) {
      if (this.#wrong !== undefined) throw this.#wrong;
      if (count === ATTEMPTS_MAX) throw new OutcomeOpen(`no success in ${ATTEMPTS_MAX} attempts`);
      const attempt = this.attempt(request).then((succeeded) => {
        isDone ||= succeeded;
        return isDone ? undefined : sleep(RETRY_MS);
      });
      await Promise.race([attempt, sleep(SPECULATE_MS)]);
    }
  }

  /** Resolves with whether it is known to be done. */
  attempt(request: CqlRequest): Promise<boolean> {
    const attempt = sendOnce(this.#session, request).then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof OutcomeOpen || error instanceof NotDone)) this.#wrong ??= error;
        return false;
      },
    );
    this.#attempts.push(attempt);
    return attempt;
  }

  /** Waits for the attempts that were left to themselves, whose answers have to be right too. */
  async settle(): Promise<void> {
    await Promise.all(this.#attempts);
    if (this.#wrong !== undefined) throw this.#wrong;
  }
}
