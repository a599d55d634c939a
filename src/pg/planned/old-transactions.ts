/**
 * A move holds new transactions until the running ones have ended, and ends those that take too long. So it first waits,
 * holding nobody, for a moment at which none is old. Where long transactions always overlap there is no such moment: after a
 * minute it waits only for those that had begun by then.
 */
import type { Clock } from '../../base/clock.ts';
import { listed } from '../../base/listed.ts';
import { UPKEEP } from '../../postgres-rules/own-session.ts';
import type { Ask } from '../group/ask-server.ts';

const OLD_MS = 1_000;
const QUIET_MOMENT_MS = 60_000;
const LOOK_MS = 500;

/** How its part of the primary's note begins. */
export const MOVE_WAITS = 'the move waits for old transactions';

/** A query for those of users, in words. More conditions on pg_stat_activity may be appended. */
export function transactionsOlderThan(age_ms: number): string {
  return `SELECT format('backend %s', pid) FROM pg_stat_activity
    WHERE backend_type IN ('client backend', 'pg_cron') AND application_name <> '${UPKEEP}'
    AND xact_start < now() - interval '${Math.round(age_ms)} ms'`;
}

export class OldTransactionWait {
  readonly #clock: Pick<Clock, 'monotonic_ms'>;
  #since_ms: number | undefined;
  #lookAt_ms = 0;
  #found: readonly string[] = [];

  constructor(clock: Pick<Clock, 'monotonic_ms'>) {
    this.#clock = clock;
  }

  /** Empty while it does not wait. */
  get remark(): string {
    return this.#found.length === 0 ? '' : `${MOVE_WAITS}: ${listed(this.#found)}`;
  }

  /** To be asked until it is true. `oid`: of the database. A server that does not answer holds nothing up. */
  async isOver(oid: string, servers: readonly { readonly name: string; readonly ask: Ask }[]): Promise<boolean> {
    const now_ms = this.#clock.monotonic_ms();
    if (this.#found.length > 0 && now_ms < this.#lookAt_ms) return false;
    this.#since_ms ??= now_ms;
    this.#lookAt_ms = now_ms + LOOK_MS;
    const age_ms = Math.max(OLD_MS, now_ms - this.#since_ms - QUIET_MOMENT_MS);
    const sql = `${transactionsOlderThan(age_ms)} AND datid = ${oid} ORDER BY xact_start`;
    const answers = servers.map(async ({ name, ask }) =>
      (await ask(sql).catch(() => [])).map(([backend]) => `${backend} on ${name}`),
    );
    this.#found = (await Promise.all(answers)).flat();
    return this.#found.length === 0;
  }
}
