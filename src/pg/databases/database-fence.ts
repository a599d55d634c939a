/**
 * A closed database can still be altered from the others: its owner, privileges, settings and comment are in catalogs that
 * they share. In a move, that would change the old copy alone. So an open transaction renames it, which takes every lock
 * that such a statement needs, however it finds the database. They wait, and fail if the database leaves.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { LEAVING } from '../../postgres-rules/names.ts';
import { quotedName } from '../server/configuration.ts';
import { LastingClient } from '../server/sessions.ts';
import type { WireClient } from '../server/wire-client.ts';

const BLOCKER_LOOK_MS = 20;
/** ALTER DATABASE ... SET keeps no lock on the database, only this table's. */
const AWAIT_SETTINGS = 'SAVEPOINT locked; LOCK pg_db_role_setting IN SHARE MODE; ROLLBACK TO locked';
/** Some wait behind each other. */
const CANCEL_WAITERS = `SELECT pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted
  AND (pg_backend_pid() = ANY (pg_blocking_pids(pid)) OR locktype = 'tuple' AND relation = 'pg_database'::regclass)`;
const WAITER_LOOK_MS = 2;

const WAIT_UNTIL_CLOSED = "SET LOCAL lock_timeout = 0; SET LOCAL client_connection_check_interval = '50ms'";

const rename = (name: string): string => `ALTER DATABASE ${quotedName(name)} RENAME TO ${LEAVING}`;
/** The weakest lock on a database. */
const pin = (name: string): string =>
  `SELECT pg_get_object_address('database', ARRAY['${name.replaceAll("'", "''")}'], '{}')`;

const locked = (name: string): Error => new Error(`a transaction has locked the database "${name}"`);

type Query = (sql: string) => Promise<readonly unknown[]>;

export class DatabaseFence {
  readonly #open: () => Promise<WireClient>;
  readonly #session: LastingClient;
  /** Has the transaction, unless it was lost. */
  #holder: WireClient | null = null;
  /** Those of `resume`, until one has the lock. */
  #queued: WireClient[] = [];
  /** The last try of the first of them. */
  #trying: { readonly pid: string; readonly done: Promise<unknown> } | null = null;

  constructor(open: () => Promise<WireClient>) {
    this.#open = open;
    this.#session = new LastingClient(open);
  }

  get isUp(): boolean {
    return this.#holder?.isOpen === true;
  }

  get isQueued(): boolean {
    return this.#queued.length > 0 && this.#queued.every(({ isOpen }) => isOpen);
  }

  /** Before clients wait for it. */
  async connect(): Promise<void> {
    await this.#session.get();
  }

  /** Of a database without backends. Waits for the transactions that have altered it. */
  async raise(name: string): Promise<void> {
    if (this.isUp || name === LEAVING) return;
    if (this.isQueued) throw locked(name);
    this.#holder = await this.#run(`BEGIN; ${rename(name)}; ${AWAIT_SETTINGS}`);
  }

  /**
   * After the fence was lost, as on a new primary. A prepared transaction may be in the way, which nobody can end before the
   * group serves, and which may open the database and make the renaming fail. So one session pins the database, and a second
   * waits for it to let go. No backend of the database starts behind that one, while the first may try as often as it needs.
   *
   * Rejects while the tries fail, rather than wait. `query`: of another session. `clear`: is called when nobody gets in any more.
   */
  async resume(name: string, query: Query, clear: () => Promise<void>): Promise<void> {
    if (this.isUp || name === LEAVING) return;
    if (!this.isQueued) await this.#queue(name, query, clear);
    if (!this.isUp && this.#trying !== null) await untilDoneOrBlocked(this.#trying.done, this.#trying.pid, query);
  }

  /** Allows connections before anybody else gets a lock. `query`: of another session, which ends those that have one. */
  async reopen(name: string, query: Query): Promise<void> {
    const open = `ALTER DATABASE ${quotedName(name)} ALLOW_CONNECTIONS true`;
    if (this.#queued.length > 0) this.end();
    if (this.isUp) await this.#run(`ALTER DATABASE ${LEAVING} RENAME TO ${quotedName(name)}; ${open}; COMMIT`);
    else {
      const pid = await pidOf(await this.#session.get());
      const opened = this.#run(open);
      while ((await Promise.race([opened, pause(BLOCKER_LOOK_MS, null)])) === null)
        await query(`SELECT pg_terminate_backend(unnest(pg_blocking_pids(${pid})))`);
    }
    this.end();
  }

  /** Before the database is dropped: it loses its name. */
  async giveUp(name: string): Promise<void> {
    const holder = this.isUp ? this.#holder : null;
    if (holder === null && name !== LEAVING) throw locked(name);
    if (holder !== null) {
      try {
        while ((await holder.query(CANCEL_WAITERS)).length > 0) await pause(WAITER_LOOK_MS);
      } catch (error) {
        holder.close();
        throw error;
      }
      // Nobody is to join them during the commit, so it is quick; that of the DROP is durable.
      await this.#run(`SET LOCAL synchronous_commit = off; ${CANCEL_WAITERS}; COMMIT`, holder);
    }
    this.end();
  }

  end(): void {
    for (const client of [this.#holder, ...this.#queued]) client?.close();
    this.#holder = null;
    this.#queued = [];
    this.#session.close();
  }

  async #queue(name: string, query: Query, clear: () => Promise<void>): Promise<void> {
    const before = this.#queued;
    const queued: WireClient[] = [];
    this.#queued = queued;
    try {
      queued.push(await this.#open());
      queued.push(await this.#open());
      const [first, second] = queued as [WireClient, WireClient];
      const [firstPid, secondPid] = [await pidOf(first), await pidOf(second)];
      const begin = `BEGIN; ${WAIT_UNTIL_CLOSED}`;
      await untilDoneOrBlocked(this.#run(`${begin}; ${pin(name)}; SAVEPOINT pinned`, first), firstPid, query);
      const barring = this.#run(`${begin}; ${rename(name)}`, second).then(() => this.#take(second));
      await untilDoneOrBlocked(barring, secondPid, query);
      for (const client of before) client.close();
      await clear();
      this.#insist(name, first, firstPid).catch(() => first.close());
    } catch (error) {
      for (const client of [...before, ...queued]) client.close();
      throw error;
    }
  }

  /** Rejects when the session is lost. */
  async #insist(name: string, client: WireClient, pid: string): Promise<void> {
    for (;;) {
      const renamed = client.query(rename(name));
      this.#trying = { pid, done: renamed.then(() => this.#take(client)) };
      if ((await this.#trying.done.catch(() => null)) !== null) return;
      await client.query('ROLLBACK TO pinned');
      await pause(BLOCKER_LOOK_MS);
    }
  }

  async #take(client: WireClient): Promise<void> {
    if (!this.#queued.includes(client)) return client.close();
    this.#holder = client;
    for (const other of this.#queued.splice(0)) if (other !== client) other.close();
    await this.#run('SET LOCAL lock_timeout TO DEFAULT', client);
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

async function pidOf(client: WireClient): Promise<string> {
  return (await client.query('SELECT pg_backend_pid()'))[0]?.[0] ?? '';
}

/** `work`: of the backend `pid`. */
async function untilDoneOrBlocked(work: Promise<unknown>, pid: string, query: Query): Promise<void> {
  const done = work.then(() => true);
  const isBlocked = `SELECT FROM pg_locks WHERE pid = ${pid} AND classid = 'pg_database'::regclass
    AND cardinality(pg_blocking_pids(pid)) > 0`;
  while (!(await Promise.race([done, pause(BLOCKER_LOOK_MS, false)]))) {
    if ((await query(isBlocked)).length > 0) return;
  }
}
