/**
 * What a server does in the world by itself, and a copy of it must not. The copy has the original's subscriptions, with the same slots at
 * their publishers, and would confirm rows that the original then never gets. It also has the jobs of pg_cron, which may connect to the
 * original. So a copy disables both while `NO_OUTSIDE_WORK` keeps them from running.
 */
import type { Row } from './local-server.ts';

type Query = (sql: string, database?: string) => Promise<readonly Row[]>;

/** The scheduler of pg_cron cannot enter template0. It would take `cron.max_running_jobs=0` for 1. */
export const NO_OUTSIDE_WORK = ['max_logical_replication_workers=0', 'cron.database_name=template0'];
export const MAY_HAVE_OUTSIDE_WORK = `SELECT WHERE EXISTS (SELECT FROM pg_subscription WHERE subenabled)
  OR current_setting('shared_preload_libraries') ~ 'pg_cron'`;

/** No standby follows yet. */
const WRITE_ALONE = 'SET TRANSACTION READ WRITE; SET LOCAL synchronous_commit = local';
const printable = (name: string): string => `regexp_replace(${name}, '[[:cntrl:]]', ' ', 'g')`;

/** ALTER SUBSCRIPTION would need a connection to each database, and would fire users' event triggers. */
export const DISABLE_SUBSCRIPTIONS = `UPDATE pg_subscription SET subenabled = false FROM pg_database d WHERE subenabled AND d.oid = subdbid
    RETURNING format('ALTER SUBSCRIPTION %I ENABLE; -- in the database %s', subname, ${printable('datname')})`;

/** A recovery runs without `cron.database_name`, which says where the jobs are. */
const OPEN_DATABASES = 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2';
const HAS_CRON = "SELECT FROM pg_extension WHERE extname = 'pg_cron'";
/** The table's trigger needs the library, which a recovery does not load. */
const DISABLE_JOBS = `${WRITE_ALONE}; SET LOCAL session_replication_role = replica;
  UPDATE cron.job SET active = false WHERE active
    RETURNING format('SELECT cron.alter_job(%s, active := true); -- in the database %s', jobid, ${printable('current_database()')})`;

export const WHY_DISABLED =
  'SQL subscriptions and jobs of pg_cron are disabled here, since they could take rows from the original cluster, or do its work twice. Enable them only if the original is gone. Before you drop a subscription, run ALTER SUBSCRIPTION ... SET (slot_name = NONE), or the original loses its slot';

/** Resolves with the statements that enable them again. */
export async function disableOutsideWork(query: Query): Promise<string[]> {
  const rows = [...(await query(`${WRITE_ALONE}; ${DISABLE_SUBSCRIPTIONS}`))];
  for (const [name] of await query(OPEN_DATABASES)) {
    const database = name ?? '';
    // No job runs from a database that takes no session, as when it preloads a library that is not there.
    const found = await query(HAS_CRON, database).catch(() => []);
    if (found.length > 0) rows.push(...(await query(DISABLE_JOBS, database)));
  }
  return rows.map(([statement]) => statement ?? '').sort();
}
