/**
 * A copy of a server has the original's subscriptions, with the same slots at their publishers. If it ran them, it would confirm rows
 * that the original then never gets. So a copy disables them while `NO_WORKERS` keeps them from running.
 */
import type { Row } from './local-server.ts';

export const NO_WORKERS = 'max_logical_replication_workers=0';
export const ANY_ENABLED = 'SELECT FROM pg_subscription WHERE subenabled LIMIT 1';

/** ALTER SUBSCRIPTION would need a connection to each database, and would fire users' event triggers. No standby follows yet. */
const DISABLE_ALL = `SET TRANSACTION READ WRITE; SET LOCAL synchronous_commit = local;
  UPDATE pg_subscription SET subenabled = false FROM pg_database d WHERE subenabled AND d.oid = subdbid
    RETURNING format('ALTER SUBSCRIPTION %I ENABLE; -- in the database %s', subname, regexp_replace(datname, '[[:cntrl:]]', ' ', 'g'))`;

export const WHY_DISABLED =
  'SQL subscriptions are disabled here, since they would take rows that the original cluster then never gets. Enable them only if the original is gone. Before you drop one, run ALTER SUBSCRIPTION ... SET (slot_name = NONE), or the original loses its slot';

/** Resolves with the statements that enable them again. */
export async function disableSubscriptions(query: (sql: string) => Promise<readonly Row[]>): Promise<string[]> {
  return (await query(DISABLE_ALL)).map(([statement]) => statement ?? '').sort();
}
