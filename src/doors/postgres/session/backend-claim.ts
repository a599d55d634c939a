/**
 * Any statement may leave something in its backend, and only PostgreSQL knows whether it did. So a backend that goes back to its pool
 * stays claimed by its session until it has been asked, which the pool puts off for as long as it can (pool/hand-over.ts).
 *
 * Invariants:
 * 1. A claimed backend serves no other session, and its session uses no other backend.
 * 2. What a statement or the survey of functions suggests was asked for before (after-transaction.ts), so a session outlives its claimed backend.
 * 3. The exception is a backend with `Mark.unreadSettings`. Its settings are read before it changes hands, and if it is lost before
 *    that, the session ends, since it would go on with older ones.
 */
import { connectionEnded, type Failure } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { Pool } from '../pool/pool.ts';
import type { Claim, ServerConnection } from '../pool/server-connection.ts';
import { channelOf } from '../protocol/messages.ts';
import { Leaves } from '../sql/session-state.ts';
import type { PinReason } from '../sql/statement-effects.ts';
import type { SessionContext } from './session-context.ts';
import { readCommitted, restQuery } from './settings.ts';
import type { SettingsReader } from './settings-reader.ts';

/** The backends that hold advisory locks, each between spaces. PostgreSQL walks through all locks anyway, so one answer serves many. */
export const LOCK_HOLDERS = `SELECT concat(' ', string_agg(DISTINCT pid::text, ' '), ' ') FROM pg_locks WHERE locktype = 'advisory'`;

export interface ClaimingSession {
  readonly pool: Pool;
  readonly isClosed: boolean;
  readonly channels: ReadonlySet<string>;
  notify(bytes: Buffer): void;
  fail(failure: Failure): void;
  /** The backend has something that cannot move, and is the session's own from now on. */
  pinTo(connection: ServerConnection, reason: PinReason): void;
}

export class BackendClaim implements Claim {
  connection: ServerConnection | null = null;
  answeredAt_ms = 0;
  pause_ms = 0;
  since_ms = 0;
  transactions = 0;
  readonly #session: ClaimingSession;
  readonly #host: SessionContext;
  readonly #reader: SettingsReader;

  constructor(session: ClaimingSession, host: SessionContext, reader: SettingsReader) {
    this.#session = session;
    this.#host = host;
    this.#reader = reader;
  }

  /** Before the backend goes back to the pool. */
  begin(connection: ServerConnection): void {
    if (this.transactions === 0) this.since_ms = this.answeredAt_ms;
    this.transactions += 1;
    this.connection = connection;
    connection.claim = this;
    if (connection.isClosed) this.lost();
  }

  /** The session uses the backend again, unasked, or has ended. */
  suspend(): void {
    if (this.connection !== null) this.connection.claim = null;
    this.connection = null;
  }

  notified(bytes: Buffer): void {
    if (!this.#session.channels.has(channelOf(bytes))) this.#session.notify(bytes);
  }

  lost(): void {
    const hasLostSettings = this.connection?.has(Mark.unreadSettings);
    this.#end();
    if (hasLostSettings)
      this.#session.fail(
        connectionEnded('The connection to PostgreSQL was lost, with what a function or view may have set there.'),
      );
    this.#host.transactionEnded();
  }

  ask(connection: ServerConnection, isThorough: boolean): void {
    this.#host.lockHolders.ask(connection.node, (holders) => {
      if (connection.isClosed) return;
      const holdsLocks = holders?.includes(` ${connection.processId} `);
      if (holdsLocks === false) connection.marks |= Mark.noLocks;
      if (holdsLocks) this.#answered(connection, 'advisory');
      else if (connection.has(Mark.unreadSettings)) this.#askBackend(connection, true);
      else if (holders === null || isThorough) this.#askBackend(connection, isThorough);
      else this.#answered(connection, null);
    });
  }

  #askBackend(connection: ServerConnection, withSettings: boolean): void {
    const sql = restQuery(connection.user, connection.roleOid, withSettings, null);
    connection.work(readCommitted(sql), (error, rows) => {
      if (connection.isClosed) return;
      // A role that may not read the catalogs is not pinned for that alone.
      if (error === null && rows[0]?.[0] !== 'f') this.#answered(connection, 'function');
      else if (this.#session.isClosed) this.#answered(connection, null);
      else if (connection.has(Mark.unreadSettings) || (withSettings && error === null)) this.#readSettings(connection);
      else this.#answered(connection, null);
    });
  }

  #readSettings(connection: ServerConnection): void {
    this.#reader.read(connection, Leaves.settings, (isRead) => {
      if (!isRead) return connection.destroy();
      connection.marks &= ~Mark.unreadSettings;
      this.#answered(connection, this.#reader.hasUnkept ? 'setting' : null);
    });
  }

  #answered(connection: ServerConnection, pin: PinReason | null): void {
    const { pool, isClosed } = this.#session;
    this.#end();
    pool.handOver.forget(connection);
    if (pin !== null && isClosed) connection.close();
    else if (pin !== null) this.#session.pinTo(connection, pin);
    else if (isClosed) pool.makeClean(connection);
    else pool.giveBack(connection, connection.idleSince_ms);
    if (pin !== null) pool.serve();
    else if (pool.waitingCount === 0) this.#host.room.offer(connection.node);
    this.#host.transactionEnded();
  }

  #end(): void {
    this.suspend();
    this.transactions = 0;
  }
}
