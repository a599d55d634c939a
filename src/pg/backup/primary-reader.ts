/** What a backup asks of the primary besides a base: restore points, how far its log is committed, and that log. */
import { randomUUID } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { formatLsn, SAFE_LSN } from '../../postgres-rules/lsn.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import { LOG_AT } from '../server/log-stream.ts';
import { LastingClient } from '../server/sessions.ts';
import { PostgresError, WireClient } from '../server/wire-client.ts';
import type { PrimaryState, SqlMark } from './calls.ts';
import { within } from './patience.ts';

/** No primary waits for this name, and the stream is too short-lived to need signs of life. */
export const REPLICATION = {
  ...ownParameters(0),
  replication: 'true',
  application_name: 'folkmoot backup',
  wal_sender_timeout: '0',
};

const PATIENCE_MS = 20_000;
const FLUSH_LOOK_MS = 20;
const UNDEFINED_FILE = '58P01';
const REIGN = 'extract(epoch FROM pg_postmaster_start_time())::text';
const DATABASES = '(SELECT json_agg(datname) FROM pg_database WHERE datallowconn)';

/** A transactional message makes it a transaction that has written, so it is answered when a quorum has all log before it. */
const stateQuery = (commits: boolean): string => `SELECT json_build_object(
  'committed', (pg_logical_emit_message(${commits}, 'folkmoot', 'backup') - '0/0')::text,
  'reign', ${REIGN},
  'server', json_build_object(
    'systemIdentifier', (pg_control_system()).system_identifier::text,
    'version', current_setting('server_version_num')::int / 10000,
    'segmentBytes', pg_size_bytes(current_setting('wal_segment_size')),
    'timeline', ('x' || timeline)::bit(32)::int,
    'history', CASE timeline WHEN '00000001' THEN '' ELSE pg_read_file('pg_wal/' || timeline || '.history') END,
    'recoverySettings', (SELECT json_object_agg(name, current_setting(name)) FROM unnest(ARRAY[
      'max_connections', 'max_prepared_transactions', 'max_locks_per_transaction', 'track_commit_timestamp']) name),
    'databases', ${DATABASES},
    'tablespaces', (SELECT json_agg(oid::text) FROM pg_tablespace)))
  FROM substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) timeline`;

export class PrimaryReader {
  readonly #connect: () => Duplex;
  /** One of its own: clients wait while a restore point is made, so that must not queue behind a commit. */
  readonly #marking: LastingClient;
  readonly #asking: LastingClient;

  constructor(connect: () => Duplex, majorVersion: () => number) {
    this.#connect = connect;
    const open = () => WireClient.open(connect(), { ...ownParameters(majorVersion()), database: 'postgres' });
    this.#marking = new LastingClient(open);
    this.#asking = new LastingClient(open);
  }

  /** Makes the next `mark` quick. */
  async prepare(): Promise<void> {
    await askJson(this.#marking, markQuery('pg_current_wal_lsn()'));
  }

  async mark(): Promise<SqlMark> {
    const restorePoint = `folkmoot-${randomUUID()}`;
    const sql = markQuery(`pg_create_restore_point('${restorePoint}')`);
    return { ...(await askJson<Omit<SqlMark, 'restorePoint'>>(this.#marking, sql)), restorePoint };
  }

  state(): Promise<PrimaryState> {
    return this.json(stateQuery(true));
  }

  /** Slower, but without a commit, which the gateways of a demoted cluster could not tell from a client's (commit-guard.ts). */
  async stateWithoutCommit(): Promise<PrimaryState> {
    const state = await this.json<PrimaryState>(stateQuery(false));
    const isSafe = `SELECT to_json(${REIGN} = '${state.reign}' AND ${SAFE_LSN} >= '${formatLsn(BigInt(state.committed))}')`;
    for (
      const end_ms = performance.now() + PATIENCE_MS;
      !(await this.json<boolean>(isSafe));
      await pause(FLUSH_LOOK_MS)
    ) {
      if (performance.now() > end_ms)
        throw new FolkmootError('UNAVAILABLE', 'no standby follows the PostgreSQL primary', 'See folkmoot pg status.');
    }
    return state;
  }

  /** The one value of a query, which is JSON. */
  json<Value>(sql: string): Promise<Value> {
    return askJson(this.#asking, sql);
  }

  /** Null when the primary has removed it. No slot keeps it: a backup that is stuck must not fill the cluster's disks. */
  async log(timeline: number, from: bigint, bytes: number): Promise<Buffer | null> {
    const stream = this.#connect();
    const timer = setTimeout(() => stream.destroy(), PATIENCE_MS);
    const log = Buffer.alloc(bytes);
    let filled = 0;
    try {
      const client = await WireClient.open(stream, REPLICATION);
      await client.copyOut(
        `START_REPLICATION PHYSICAL ${formatLsn(from)} TIMELINE ${timeline}`,
        () => undefined,
        async (piece) => {
          if (filled === bytes || piece.toString('latin1', 0, 1) !== 'w') return;
          timer.refresh();
          filled += piece.copy(log, filled, LOG_AT);
          if (filled === bytes) client.terminate();
        },
      );
      throw new FolkmootError('UNAVAILABLE', 'the PostgreSQL primary ended its log early', 'Try again.');
    } catch (error) {
      if (filled === bytes) return log;
      if (error instanceof PostgresError && error.sqlstate === UNDEFINED_FILE) return null;
      throw error;
    } finally {
      clearTimeout(timer);
      stream.destroy();
    }
  }

  /** Connections are made again when they are needed. */
  disconnect(): void {
    this.#marking.close();
    this.#asking.close();
  }
}

function markQuery(call: string): string {
  return `SELECT json_build_object('reign', ${REIGN}, 'databases', ${DATABASES}, 'lsn', (${call} - '0/0')::text)`;
}

async function askJson<Value>(session: LastingClient, sql: string): Promise<Value> {
  try {
    const rows = await within(
      PATIENCE_MS,
      session.get().then((client) => client.query(sql)),
    );
    if (rows !== null) return JSON.parse(rows[0]?.[0] ?? 'null') as Value;
    throw new FolkmootError('UNAVAILABLE', 'the PostgreSQL primary does not answer', 'See folkmoot pg status.');
  } catch (error) {
    session.close();
    throw error;
  }
}
