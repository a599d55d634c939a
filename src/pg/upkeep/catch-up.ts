/**
 * Runs what due-tables.ts finds, in the background of a primary that serves.
 *
 *  1. One statement runs at a time, throttled as autovacuum is, and is followed by a rest as long as itself, up to a minute.
 *  2. Like autovacuum it gives way: to whoever waits for its table or its snapshot, or wants to drop, rename or copy its database.
 *  3. What was locked, gave way or failed is tried in a few more rounds, and then left to autovacuum.
 */
import type { Logger } from '../../base/log.ts';
import { UPKEEP } from '../../postgres-rules/own-session.ts';
import { DATABASES } from '../extensions/needed-files.ts';
import { PostgresError, type WireClient } from '../server/wire-client.ts';
import { dueAnalyses, dueVacuums } from './due-tables.ts';

/** The clients that a change of the primary has held up come first. */
const START_DELAY_MS = 3_000;
const ROUNDS = 4;
/** After the first round; it grows fourfold. */
const ROUND_PAUSE_MS = 15_000;
const REST_MS_MIN = 10;
const REST_MS_MAX = 60_000;
const WATCH_MS = 200;

/** -1 stands for the value of manual vacuums. A commit that a failover loses is made up for by the next primary. */
const PREPARE = `SELECT set_config(name, current_setting('autovacuum_' || name), false)
    FROM unnest('{vacuum_cost_delay,vacuum_cost_limit}'::text[]) name WHERE current_setting('autovacuum_' || name) !~ '^-';
  SET synchronous_commit = local; SET lock_timeout = '1s'; SET jit = off; SET client_min_messages = error;
  SELECT pg_backend_pid()`;

/**
 * Whoever needs a database without sessions locks it, and then waits five seconds for them to end. CREATE INDEX CONCURRENTLY on any
 * table waits for the virtual transaction of an ANALYZE, unless that is autovacuum's.
 */
function giveWay(pid: number): string {
  return `SELECT CASE WHEN granted THEN pg_terminate_backend(own.pid) ELSE pg_cancel_backend(own.pid) END
    FROM pg_stat_activity own, pg_locks l WHERE own.pid = ${pid} AND own.application_name = '${UPKEEP}' AND CASE WHEN granted
      THEN classid = 'pg_database'::regclass AND objid = own.datid AND mode IN ('ShareLock', 'AccessExclusiveLock')
      ELSE (locktype = 'virtualxid' OR locktype = 'relation' AND database = own.datid)
        AND own.pid = ANY (pg_blocking_pids(l.pid)) END LIMIT 1`;
}

export interface CatchUpOptions {
  /** A session of the node's own. It ends with the catch-up. */
  readonly open: (database: string) => Promise<WireClient>;
  /** Rejects when the catch-up is to end. */
  readonly pause: (duration_ms: number) => Promise<void>;
  readonly now_ms: () => number;
  readonly logger: Logger;
}

/** `since`: as in due-tables.ts. Rejects when it was ended, or the server does not answer. */
export async function catchUp(options: CatchUpOptions, since: number): Promise<void> {
  const { open, pause, logger } = options;
  await pause(START_DELAY_MS);
  let unfinished: string[] | null = null;
  for (let round = 0; round < ROUNDS && unfinished?.length !== 0; round++) {
    if (round > 0) await pause(ROUND_PAUSE_MS * 4 ** (round - 1));
    const watcher = await open('postgres');
    try {
      const databases: string[] = unfinished ?? (await watcher.query(DATABASES)).map(([name]) => name ?? '');
      const left = new Set<string>();
      // Plans matter most, so no vacuum comes before the last analysis.
      for (const due of [dueAnalyses(since), dueVacuums(since)]) {
        for (const database of databases) {
          if (!(await workIn(options, database, due, watcher))) left.add(database);
          await pause(REST_MS_MIN);
        }
      }
      unfinished = [...left];
    } finally {
      watcher.terminate();
    }
  }
  if (unfinished?.length === 0) logger.info({}, 'the new PostgreSQL primary has caught up on ANALYZE and VACUUM');
  else
    logger.warn({ databases: unfinished }, 'some tables were locked or failed; run VACUUM ANALYZE in these databases');
}

/** True when nothing is due there any more. */
async function workIn(options: CatchUpOptions, database: string, due: string, watcher: WireClient): Promise<boolean> {
  const { open, pause, now_ms, logger } = options;
  let session: WireClient | undefined;
  try {
    session = await open(database);
    const pid = Number((await session.query(PREPARE))[0]?.[0]);
    const statements = await session.query(due);
    if (statements.length === 0) return true;
    void watch(options, session, pid, watcher);
    for (const [statement] of statements) {
      const start_ms = now_ms();
      await session.query(statement ?? '').catch((error: unknown) => {
        if (!(error instanceof PostgresError) || error.severity !== 'ERROR') throw error;
        logger.debug({ database, statement, error }, 'the upkeep of a table is put off');
      });
      await pause(Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, now_ms() - start_ms)));
    }
    // Tables that were made meanwhile are known to autovacuum.
    const tried = new Set(statements.map(([statement]) => statement));
    return !(await session.query(due)).some(([statement]) => tried.has(statement));
  } catch (error) {
    logger.debug({ database, error }, 'the upkeep of a database is put off');
    const isDropped = error instanceof PostgresError && error.sqlstate === '3D000';
    return isDropped;
  } finally {
    session?.close();
  }
}

/** Until the session has ended. Without a watcher it must not go on. */
async function watch({ pause }: CatchUpOptions, session: WireClient, pid: number, watcher: WireClient): Promise<void> {
  try {
    for (await pause(WATCH_MS); session.isOpen; await pause(WATCH_MS)) await watcher.query(giveWay(pid));
  } catch {
    session.close();
  }
}
