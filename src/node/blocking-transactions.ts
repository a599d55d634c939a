/** The transactions on a server that hold others up, for `folkmoot doctor`. Nothing ends them unless a limit is set. */
import type { BlockingTransaction } from '../admin/doctor/checkup.ts';
import type { Ask } from '../pg/group/ask-server.ts';

/** Shorter waits for a lock are everyday work. */
const WAITED_S = 5;
/** After so long a transaction that does nothing may have been forgotten. */
const IDLE_S = 300;
const NAMED_MAX = 5;

/** Only the head of a queue is named, with all who wait behind it: to end one in the middle frees nobody. */
export async function askBlockingTransactions(ask: Ask): Promise<BlockingTransaction[]> {
  const rows = await ask(`WITH RECURSIVE
    waits AS MATERIALIZED (SELECT pid, waitstart, unnest(pg_blocking_pids(pid)) AS holder FROM pg_locks WHERE NOT granted),
    behind AS (SELECT holder, pid FROM waits WHERE waitstart < now() - interval '${WAITED_S} s'
      UNION SELECT behind.holder, waits.pid FROM behind JOIN waits ON waits.holder = behind.pid)
    SELECT pid, usename, datname, floor(extract(epoch FROM now() - xact_start)), state <> 'active', waiting
    FROM pg_stat_activity a, LATERAL (SELECT count(*) AS waiting FROM behind WHERE holder = a.pid) counted
    WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid NOT IN (SELECT pid FROM waits)
      AND (waiting > 0 OR state = 'idle in transaction' AND state_change < now() - interval '${IDLE_S} s')
    ORDER BY waiting DESC, xact_start LIMIT ${NAMED_MAX}`);
  return rows.map(([pid, user, database, age_s, isIdle, waiting]) => ({
    pid: Number(pid),
    user: user ?? '',
    database: database ?? '',
    age_s: Number(age_s),
    isIdle: isIdle === 't',
    waiting: Number(waiting),
  }));
}
