/** The transactions on a server that hold others up, for `folkmoot doctor`. Nothing ends them unless a limit is set. */
import type { BlockingTransaction } from '../../admin/doctor/checkup.ts';
import type { Ask } from '../../pg/group/ask-server.ts';

/** Shorter waits for a lock are everyday work. */
const WAITED_S = 5;
/** After so long a transaction that does nothing may have been forgotten. */
const IDLE_S = 300;
const NAMED_MAX = 5;

/**
 * Only the head of a queue is named, with all who wait behind it: to end one in the middle frees nobody. A failed transaction
 * keeps its pool's connection too, but PostgreSQL forgets when it began, so its age counts from the failure.
 */
export async function askBlockingTransactions(ask: Ask): Promise<BlockingTransaction[]> {
  const rows = await ask(`WITH RECURSIVE
    waits AS MATERIALIZED (SELECT pid, waitstart, unnest(pg_blocking_pids(pid)) AS holder FROM pg_locks WHERE NOT granted),
    behind AS (SELECT holder, pid FROM waits WHERE waitstart < now() - interval '${WAITED_S} s'
      UNION SELECT behind.holder, waits.pid FROM behind JOIN waits ON waits.holder = behind.pid)
    SELECT pid, usename, datname, floor(extract(epoch FROM now() - coalesce(xact_start, state_change))), state <> 'active', waiting
    FROM pg_stat_activity a, LATERAL (SELECT count(*) AS waiting FROM behind WHERE holder = a.pid) counted
    WHERE backend_type = 'client backend' AND (xact_start IS NOT NULL OR state LIKE 'idle in transaction%')
      AND pid NOT IN (SELECT pid FROM waits) AND (waiting > 0 OR state LIKE 'idle in transaction%' AND state_change < now() - interval '${IDLE_S} s')
    ORDER BY waiting DESC, 4 DESC LIMIT ${NAMED_MAX}`);
  return rows.map(([pid, user, database, age_s, isIdle, waiting]) => ({
    pid: Number(pid),
    user: user ?? '',
    database: database ?? '',
    age_s: Number(age_s),
    isIdle: isIdle === 't',
    waiting: Number(waiting),
  }));
}
