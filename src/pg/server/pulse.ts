/**
 * Tells a server that makes progress, however slowly, from one that stands still. Users must not be able to make it look
 * stalled: every answer counts, also an error, and nothing here waits for a lock.
 */

import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { isSuspended } from './processes.ts';
import type { Sessions } from './sessions.ts';

/** How far the log is, and whether somebody waits to write it. The checkpointer prepares segments that nobody needs yet. */
const LOG_STATE = `SELECT
  CASE WHEN pg_is_in_recovery() THEN concat(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
    ELSE pg_current_wal_flush_lsn()::text END,
  EXISTS (SELECT FROM pg_stat_get_activity(NULL)
    WHERE backend_type <> 'checkpointer' AND lower(wait_event) IN ('walwrite', 'walsync', 'walinitwrite', 'walinitsync'))`;

/** A new backend answers this before it reads any catalog. */
const SSL_REQUEST = Buffer.from([0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f]);

const SUSPENDED_POLL_MS = 100;

export class Pulse {
  readonly #socketPath: string;
  readonly #postmasterPid: number;
  readonly #sessions: Sessions;
  #position: string | null | undefined;

  constructor(socketPath: string, postmasterPid: number, sessions: Sessions) {
    this.#socketPath = socketPath;
    this.#postmasterPid = postmasterPid;
    this.#sessions = sessions;
  }

  /** As `LocalServer.makesProgress`. */
  async beats(takesSessions: boolean): Promise<boolean> {
    // Backends that run may still answer, but no client gets a new one.
    while (isSuspended(this.#postmasterPid)) await sleep(SUSPENDED_POLL_MS, undefined, { ref: false });
    // The same when a cleaner of temporary folders has taken the socket, which only a start makes.
    if (takesSessions && !existsSync(this.#socketPath)) return false;
    const session = takesSessions ? this.#sessions.probing() : null;
    if (session === null) return this.#knock();
    const [[position, isWriting] = []] = await session.query(LOG_STATE).catch(() => []);
    const hasMoved = position !== this.#position;
    this.#position = position;
    return hasMoved || isWriting !== 't';
  }

  #knock(): Promise<boolean> {
    return new Promise((resolve) => {
      const socket = connect(this.#socketPath);
      socket.on('error', () => undefined);
      socket.once('data', () => socket.destroy());
      socket.once('close', () => resolve(true));
      socket.write(SSL_REQUEST);
    });
  }
}
