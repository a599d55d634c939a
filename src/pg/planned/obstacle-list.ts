/**
 * What a switchover, a move, an upgrade and the changes between two clusters look for, and what each does about it. Two obstacles depend on the
 * server that takes over: copies of slots (group/successor.ts) and files of extensions (file-obstacles.ts).
 */

import { listed } from '../../base/listed.ts';
import type { Obstacle } from '../../base/obstacles.ts';
import type { RegionOperation } from '../../cluster/standby/survey.ts';
import { LEAVING } from '../../postgres-rules/names.ts';
import { changesRoles } from '../../postgres-rules/role-changes.ts';
import type { Ask } from '../group/ask-server.ts';
import { filledUnloggedTables, WITH_UNLOGGED } from '../group/unlogged.ts';
import { IS_INVALID } from '../server/slots.ts';
import { transactionsOlderThan } from './old-transactions.ts';

export type Plan =
  | { readonly operation: 'switchover' | 'upgrade' | 'removal' | RegionOperation }
  /** `isOpen`: false while clients wait. Only the shared catalogs are read then, in one query. */
  | { readonly operation: 'move'; readonly oid: string; readonly database: string; readonly isOpen: boolean };

/** `refuse` yields to force. `forbid` does not, since the result would be wrong rather than incomplete. */
type Verdict = 'warn' | 'refuse' | 'forbid';

interface Check {
  readonly verdicts: Partial<Record<Plan['operation'], Verdict>>;
  /** Gives the names of what is in the way. A query may read `affected`: the rows of pg_database that the plan is about. */
  readonly find: string | ((ask: Ask, moving: string) => Promise<string[]>);
  readonly problem: (names: string) => string;
  readonly cure: string;
}

const LOGICAL_SLOTS = 'SELECT slot_name FROM pg_replication_slots JOIN affected ON oid = datoid';
const VALID_SLOTS = `SELECT slot_name FROM pg_replication_slots s
  WHERE slot_type = 'logical' AND NOT temporary AND (${IS_INVALID}) IS NOT TRUE`;
/** The column is there from PostgreSQL 17 on. */
const IS_COPIED = `to_jsonb(s) @> '{"failover": true}'`;
const PREPARED = 'SELECT gid FROM pg_prepared_xacts JOIN affected ON datname = database';
const END_PREPARED = 'End them with COMMIT PREPARED or ROLLBACK PREPARED.';
/** The setting may be there without the library. */
const CRON_DATABASE = `current_setting('cron.database_name', true)
  AND current_setting('shared_preload_libraries') ~ 'pg_cron'`;

const CHECKS: readonly Check[] = [
  {
    // A move waits for them (old-transactions.ts).
    verdicts: { switchover: 'warn', upgrade: 'warn', switch: 'warn' },
    find: transactionsOlderThan(5_000),
    problem: (names) => `long transactions are ended unless they finish within five seconds: ${names}`,
    cure: 'Let them finish.',
  },
  {
    verdicts: { switchover: 'refuse', upgrade: 'refuse', removal: 'refuse' },
    find: filledUnloggedTables,
    problem: (names) => `a change of the primary empties unlogged tables that have contents: ${names}`,
    cure: 'Keep them with ALTER TABLE ... SET LOGGED, or empty them with TRUNCATE.',
  },
  {
    // A switchover waits for the copies of the others (group/successor.ts).
    verdicts: { switchover: 'refuse', upgrade: 'refuse', removal: 'refuse' },
    find: `${VALID_SLOTS} AND NOT ${IS_COPIED}`,
    problem: (names) => `a change of the primary loses replication slots that are never copied to standbys: ${names}`,
    cure: 'Let their consumers catch up, drop the slots, and make them anew afterwards.',
  },
  {
    verdicts: {
      switchover: 'warn',
      move: 'refuse',
      upgrade: 'warn',
      switch: 'refuse',
      promotion: 'warn',
      rehearsal: 'warn',
    },
    find: WITH_UNLOGGED,
    problem: (names) => `the contents of unlogged tables and sequences do not reach another server, in ${names}`,
    cure: 'Keep them with ALTER TABLE ... SET LOGGED.',
  },
  {
    verdicts: { move: 'refuse' },
    find: LOGICAL_SLOTS,
    problem: (names) => `the move loses replication slots: ${names}`,
    cure: 'Drop the slots, and make them anew after the move.',
  },
  {
    verdicts: { switch: 'refuse' },
    find: `${LOGICAL_SLOTS} WHERE NOT temporary`,
    problem: (names) => `replication slots do not reach the other cluster: ${names}`,
    cure: 'Let their consumers catch up, drop the slots, and make them anew after the switch.',
  },
  {
    verdicts: { switch: 'forbid', follow: 'forbid', rehearsal: 'forbid' },
    find: 'SELECT subname FROM pg_subscription WHERE subenabled',
    problem: (names) =>
      `an SQL subscription is enabled, and would take rows from its publisher that the other cluster never gets: ${names}`,
    cure: 'Run ALTER SUBSCRIPTION ... DISABLE on the primary first, and enable it afterwards in one cluster alone.',
  },
  {
    verdicts: { upgrade: 'warn' },
    find: `${VALID_SLOTS} AND ${IS_COPIED}`,
    problem: (names) => `replication slots may have to be made anew after the upgrade: ${names}`,
    cure: 'Let their consumers catch up first.',
  },
  {
    verdicts: { move: 'forbid' },
    find: PREPARED,
    problem: (names) => `the database has prepared transactions: ${names}`,
    cure: END_PREPARED,
  },
  {
    // A younger one is probably about to be committed.
    verdicts: { upgrade: 'refuse' },
    find: `${PREPARED} WHERE prepared < now() - interval '1 s'`,
    problem: (names) => `pg_upgrade takes no prepared transactions: ${names}`,
    cure: END_PREPARED,
  },
  {
    verdicts: { move: 'forbid' },
    find: 'SELECT subname FROM pg_subscription',
    problem: (names) => `subscriptions would run in both groups: ${names}`,
    cure: 'Drop the subscriptions first.',
  },
  {
    verdicts: { upgrade: 'warn' },
    find: "SELECT subname FROM pg_subscription WHERE current_setting('server_version_num')::int < 170000",
    problem: (names) => `subscriptions have to be enabled and refreshed after the upgrade: ${names}`,
    cure: 'Use ALTER SUBSCRIPTION.',
  },
  {
    verdicts: { move: 'forbid' },
    find: 'SELECT spcname FROM pg_tablespace WHERE oid >= 16384',
    problem: (names) => `the group has tablespaces: ${names}`,
    cure: 'Empty and drop the tablespaces.',
  },
  {
    verdicts: { move: 'forbid' },
    find: `SELECT datname FROM pg_database WHERE datname = '${LEAVING}'`,
    problem: (name) => `the group has a database ${name}, a name that moves need`,
    cure: 'Rename that database.',
  },
  {
    verdicts: { move: 'forbid' },
    find: functionsThatChangeRoles,
    problem: (names) => `functions change roles, which works only in the first group: ${names}`,
    cure: 'Keep those functions in another database.',
  },
  {
    verdicts: { move: 'refuse' },
    find: jobsPartedFromTheirDatabase,
    problem: (names) =>
      `jobs of pg_cron stop, as their database will be in another group than their schedule: ${names}`,
    cure: "Unschedule the jobs, and schedule them in their database's group after the move (docs/operations/postgres.md).",
  },
  {
    verdicts: { move: 'warn' },
    find: `SELECT datname FROM affected WHERE datname = ${CRON_DATABASE}`,
    problem: (name) => `pg_cron moves with ${name}, so the old group needs another cron.database_name`,
    cure: 'Use folkmoot pg set.',
  },
  {
    verdicts: { move: 'warn' },
    find: 'SELECT datname FROM affected',
    problem: (name) => `pg_dumpall of the old group will leave ${name} out; use pg_dump for it, or folkmoot backup`,
    cure: 'Change the scripts that dump it.',
  },
];

/** Rejects when the primary does not answer. */
export async function findObstacles(plan: Plan, ask: Ask): Promise<Obstacle[]> {
  const checks = CHECKS.filter(({ verdicts }) => plan.operation in verdicts);
  const queries = checks.flatMap(({ find }, at) =>
    typeof find === 'string' ? [`SELECT ${at}, name::text FROM (${find}) found (name)`] : [],
  );
  const move = plan.operation === 'move' ? plan : null;
  const affected = `SELECT oid, datname FROM pg_database WHERE ${move === null ? 'true' : `oid = ${move.oid}`}`;
  // The planner takes each folder to have a thousand files, and would compile the query.
  const sql = `SET LOCAL jit = off; WITH affected AS (${affected}) ${queries.join(' UNION ALL ')} ORDER BY 2`;
  const rows = queries.length === 0 ? [] : await ask(sql);
  const obstacles: Obstacle[] = [];
  for (const [at, { verdicts, find, problem, cure }] of checks.entries()) {
    const names =
      typeof find !== 'string' && move?.isOpen !== false
        ? await find(ask, move?.database ?? '')
        : rows.filter(([check]) => Number(check) === at).map(([, name]) => name ?? '');
    if (names.length === 0) continue;
    const verdict = verdicts[plan.operation];
    obstacles.push({
      problem: problem(listed(names)),
      cure,
      isBlocking: verdict !== 'warn',
      resistsForce: verdict === 'forbid',
    });
  }
  return obstacles;
}

async function functionsThatChangeRoles(ask: Ask, moving: string): Promise<string[]> {
  const candidates = `SELECT proname, prosrc FROM pg_proc
    WHERE oid >= 16384 AND prosrc ~* 'grant|revoke|(create|alter|drop)[[:space:]]+(role|user|group)'`;
  return (await ask(candidates, moving)).filter(([, body]) => changesRoles(body ?? '')).map(([name]) => name ?? '');
}

/** pg_cron has the jobs for all databases in one of them. A job that connects over TCP comes through a gateway, which finds its database. */
async function jobsPartedFromTheirDatabase(ask: Ask, moving: string): Promise<string[]> {
  const home = (await ask(`SELECT datname FROM pg_database WHERE datallowconn AND datname = ${CRON_DATABASE}`))[0]?.[0];
  if (!home || (await ask("SELECT FROM pg_extension WHERE extname = 'pg_cron'", home)).length === 0) return [];
  const jobs = await ask(
    `SELECT coalesce(jobname::text, jobid::text), database FROM cron.job JOIN pg_database ON datname = database
      WHERE active AND (current_setting('cron.use_background_workers')::bool OR nodename ~ '^(/|$)') ORDER BY jobid`,
    home,
  );
  return jobs.filter(([, database]) => (database === moving) !== (home === moving)).map(([name]) => name ?? '');
}
