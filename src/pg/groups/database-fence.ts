/**
 * A closed database can still be altered from the others: its owner, privileges, settings and comment are in catalogs that
 * they share. In a move, that would change the old copy alone. So an open transaction renames it, which takes every lock
 * that such a statement needs, however it finds the database. They wait, and fail if the database leaves.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { LEAVING } from '../../base/postgres-names.ts';
import { quotedName } from '../server/configuration.ts';
import { LastingClient } from '../server/sessions.ts';
import type { WireClient } from '../server/wire-client.ts';

const BLOCKER_LOOK_MS = 20;
/** ALTER DATABASE ... SET keeps no lock on the database, only this table's. */
const AWAIT_SETTINGS = 'SAVEPOINT locked; LOCK pg_db_role_setting IN SHARE MODE; ROLLBACK TO locked';
/** Some wait behind each other. Nobody is to join them during the commit, so it is quick; that of the DROP is durable. */
const CANCEL_WAITERS = `SET LOCAL synchronous_commit = off; DO $$BEGIN LOOP
    PERFORM pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted
      AND (pg_backend_pid() = ANY (pg_blocking_pids(pid)) OR locktype = 'tuple' AND relation = 'pg_database'::regclass);
    EXIT WHEN NOT FOUND;
    PERFORM pg_sleep(0.002);
  END LOOP; END$$`;

const WAIT_UNTIL_CLOSED = "SET LOCAL lock_timeout = 0; SET LOCAL client_connection_check_interval = '50ms'";

const rename = (name: string): string => `ALTER DATABASE ${quotedName(name)} RENAME TO ${LEAVING}`;

export class DatabaseFence {
  readonly #open: () => Promise<WireClient>;
  readonly #session: LastingClient;
  /** Has the transaction, unless it was lost. */
  #holder: WireClient | null = null;
  /** They wait for the lock, and everybody else behind them. */
  #queued: WireClient[] = [];

  constructor(open: () => Promise<WireClient>) {
    this.#open = open;
    this.#session = new LastingClient(open);
  }

  get isUp(): boolean {
    return this.#holder?.isOpen === true;
  }

  get isQueued(): boolean {
    return this.#queued.some(({ isOpen }) => isOpen);
  }

  /** Before clients wait for it. */
  async connect(): Promise<void> {
    await this.#session.get();
  }

  /** Of a database without backends. Waits for the transactions that have altered it. */
  async raise(name: string): Promise<void> {
    if (this.isUp || name === LEAVING) return;
    if (this.isQueued) throw new Error(`a transaction has locked the database "${name}"`);
    this.#holder = await this.#run(`BEGIN; ${rename(name)}; ${AWAIT_SETTINGS}`);
  }

  /**
   * On a new primary. A prepared transaction may be in the way, which nobody can end before the group serves. So it is enough
   * to have asked for the lock: no backend of the database starts then. `query`: of another session.
   */
  async resume(name: string, query: (sql: string) => Promise<readonly unknown[]>): Promise<void> {
    if (this.isUp || this.isQueued || name === LEAVING) return;
    try {
      // The first fails if it waits for the database's row and that is changed. Its lock then goes to the second.
      for (const _ of [1, 2]) if (!this.isUp) await this.#queue(name, query);
    } catch (error) {
      this.end();
      throw error;
    }
  }

  /** Allows connections before anybody else gets a lock. `query`: of another session, which ends those that have one. */
  async reopen(name: string, query: (sql: string) => Promise<unknown>): Promise<void> {
    const open = `ALTER DATABASE ${quotedName(name)} ALLOW_CONNECTIONS true`;
    if (this.isQueued) this.end();
    if (this.isUp) await this.#run(`ALTER DATABASE ${LEAVING} RENAME TO ${quotedName(name)}; ${open}; COMMIT`);
    else {
      const [[pid] = []] = await (await this.#session.get()).query('SELECT pg_backend_pid()');
      const opened = this.#run(open);
      while ((await Promise.race([opened, pause(BLOCKER_LOOK_MS, null)])) === null)
        await query(`SELECT pg_terminate_backend(unnest(pg_blocking_pids(${pid})))`);
    }
    this.end();
  }

  /** After `raise`, before the database is dropped: it loses its name. */
  async giveUp(): Promise<void> {
    if (this.isUp) await this.#run(`${CANCEL_WAITERS}; COMMIT`);
    this.end();
  }

  end(): void {
    for (const client of [this.#holder, ...this.#queued]) client?.close();
    this.#holder = null;
    this.#queued = [];
    this.#session.close();
  }

  /** Resolves when a further session has the fence or waits for it. */
  async #queue(name: string, query: (sql: string) => Promise<readonly unknown[]>): Promise<void> {
    const client = await this.#open();
    this.#queued.push(client);
    if (this.isUp) return client.close();
    const [[pid] = []] = await client.query('SELECT pg_backend_pid()');
    const sql = `BEGIN; ${WAIT_UNTIL_CLOSED}; ${rename(name)}; SET LOCAL lock_timeout TO DEFAULT`;
    const raised = this.#run(sql, client).then(() => {
      this.#holder = client;
      for (const other of this.#queued.splice(0)) if (other !== client) other.close();
      return true;
    });
    const isQueued = `SELECT FROM pg_locks WHERE pid = ${pid} AND classid = 'pg_database'::regclass
      AND mode = 'AccessExclusiveLock' AND cardinality(pg_blocking_pids(pid)) > 0`;
    while (!(await Promise.race([raised, pause(BLOCKER_LOOK_MS, false)]))) {
      if ((await query(isQueued)).length > 0) return;
    }
  }

  async #run(sql: string, on = this.isUp ? this.#holder : null): Promise<WireClient> {
    const client = on ?? (await this.#session.get());
    try {
      await client.query(sql);
      return client;
    } catch (error) {
      // The session may be another one by now.
      client.close();
      throw error;
    }
  }
}
