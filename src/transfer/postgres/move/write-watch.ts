/**
 * Whether the source's writes have stopped. The position of its log cannot tell, since other databases and autovacuum advance it.
 * What can is the last transaction that the target has applied, each time that it has caught up.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { FolkmootError } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import { NO_LSN, parseLsn } from '../../../postgres-rules/lsn.ts';
import type { Move, MoveRecord } from './move.ts';
import { progressLine, readProgress } from './progress.ts';
import { APPLICATION, literal } from './side.ts';
import { readSlot } from './slots.ts';

const POLL_MS = 100;
const REPORT_MS = 5_000;
const STALLED_MS = 60_000;

/** Autovacuum has no user. The type of another user's session may be hidden. */
const SESSIONS = `SELECT concat_ws(' ', usename, nullif(application_name, ''), 'at ' || host(client_addr), '(pid ' || pid || ')') AS name,
    backend_xid IS NOT NULL AS "isWriting"
  FROM pg_stat_activity WHERE datname = current_database() AND usesysid IS NOT NULL AND application_name <> ${literal(APPLICATION)}
    AND pid <> pg_backend_pid() AND coalesce(backend_type, 'client backend') IN ('client backend', 'logical replication worker', 'logical replication apply worker')
    AND pid NOT IN (SELECT pid FROM pg_stat_replication)
  UNION ALL SELECT 'the prepared transaction ' || gid, true FROM pg_prepared_xacts WHERE database = current_database()`;

export function unfinished(text: string, cure: string): FolkmootError {
  return new FolkmootError('CONFLICT', `${text}; the move is not finished, and goes on`, `${cure} Then use --cutover.`);
}

export function stillWritten(sign: string): FolkmootError {
  return unfinished(`the source is still written to: ${sign}`, 'Stop its clients.');
}

/** A client that is silent now may write a minute after the cutover, and nothing would copy that. */
export async function refuseWriters({ source, allowsClients }: Move): Promise<void> {
  const sessions = await source.rows<{ name: string; isWriting: boolean }>(SESSIONS);
  const writers = sessions.filter(({ isWriting }) => isWriting).map(({ name }) => name);
  if (writers.length > 0) throw stillWritten(`${listed(writers)} has not committed`);
  if (sessions.length === 0 || allowsClients) return;
  throw unfinished(
    `the source still has clients: ${listed(sessions.map(({ name }) => name))}`,
    'Stop them, or add --allow-clients if they only read.',
  );
}

/** Waits until the target has all that the source has committed by now. Resolves with the last transaction that changed something. */
export async function caughtUp(move: Move, record: MoveRecord): Promise<string | null> {
  const lsnOf = (text: string): bigint => parseLsn(text) ?? NO_LSN;
  let slot = await readSlot(move.source, record);
  const goal = lsnOf(slot.sourceLsn);
  let advancedAt_ms = performance.now();
  let reportedAt_ms = advancedAt_ms;
  while (lsnOf(slot.confirmedLsn) < goal) {
    await sleep(POLL_MS);
    const before = slot.confirmedLsn;
    slot = await readSlot(move.source, record);
    const now_ms = performance.now();
    if (slot.confirmedLsn !== before) advancedAt_ms = now_ms;
    if (now_ms - advancedAt_ms > STALLED_MS) {
      throw unfinished('the target does not catch up', "Look for the cause in the log of the SQL primary's node.");
    }
    if (now_ms - reportedAt_ms < REPORT_MS) continue;
    reportedAt_ms = now_ms;
    move.print(progressLine(await readProgress(move, record)));
  }
  return (await readProgress(move, record)).appliedLsn;
}
