/** The databases of one primary, as moves read and change them. */
import { setTimeout as pause } from 'node:timers/promises';
import { blockersAmong } from '../../base/obstacles.ts';
import type { NodeId } from '../../cluster/view.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import type { Ask } from '../group/ask-server.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { findObstacles } from '../planned/obstacle-list.ts';
import { quotedName } from '../server/configuration.ts';
import type { Row } from '../server/local-server.ts';
import { LastingClient } from '../server/sessions.ts';
import { WireClient } from '../server/wire-client.ts';
import { DatabaseFence } from './database-fence.ts';
import { type Move, STANDARD_DATABASES } from './directory.ts';

/** What a copy of the group's server takes, without its log. */
export const GROUP_BYTES = 'SELECT sum(pg_database_size(oid)) FROM pg_database';

export interface FoundDatabase {
  readonly oid: string;
  readonly name: string;
  readonly isOpen: boolean;
}

/** A user's lock must not keep a move from turning back. */
const LOCK_TIMEOUT = '2s';
const BACKEND_LOOK_MS = 2;
const FRESH = 'folkmoot_fresh_postgres';
const FORMER = 'folkmoot_former_postgres';

/** In a copy of a group. Their workers would take changes away from the group that has them. */
const FORGET_SUBSCRIPTIONS = `DELETE FROM pg_subscription;
  DELETE FROM pg_shdepend WHERE classid = 'pg_subscription'::regclass`;

const COMMIT_AT_ONCE = "SELECT set_config('synchronous_commit', 'off', true)";

const allowConnections = ({ name }: FoundDatabase, isOpen: boolean): string =>
  `ALTER DATABASE ${quotedName(name)} ALLOW_CONNECTIONS ${isOpen}`;

/** Loads what the statements of a move look into. */
export const WARM_UP = `SELECT FROM pg_database, pg_subscription; SELECT FROM pg_locks; SELECT FROM pg_stat_activity`;

export function openSession(
  group: PostgresGroup,
  node: NodeId,
  version: number,
  database: string,
): Promise<WireClient> {
  return WireClient.open(group.connect(node), { ...ownParameters(version), lock_timeout: LOCK_TIMEOUT, database });
}

export class DatabaseSql {
  readonly fence = new DatabaseFence(() => this.#open('postgres'));
  readonly #open: (database: string) => Promise<WireClient>;
  readonly #session: LastingClient;

  /** `spare`: a session in `postgres` that is open already. */
  constructor(group: PostgresGroup, primary: NodeId, spare?: () => WireClient | undefined) {
    const version = group.record?.version ?? 0;
    this.#open = async (database) =>
      (database === 'postgres' ? spare?.() : undefined) ?? openSession(group, primary, version, database);
    this.#session = new LastingClient(() => this.#open('postgres'));
  }

  /** The fence stays until the server ends: a deposed primary can commit for a moment longer. */
  end(): void {
    this.#session.close();
  }

  /** Without the standard ones. One that is half dropped has the limit -2, and can be neither entered nor altered. */
  async list(): Promise<FoundDatabase[]> {
    const rows = await this.#query('SELECT oid, datname, datallowconn AND datconnlimit <> -2 FROM pg_database');
    return rows
      .map(([oid, name, isOpen]) => ({ oid: oid ?? '', name: name ?? '', isOpen: isOpen === 't' }))
      .filter(({ name }) => !STANDARD_DATABASES.includes(name));
  }

  async ownOid(): Promise<string> {
    return (await this.#query("SELECT oid FROM pg_database WHERE datname = 'postgres'"))[0]?.[0] ?? '';
  }

  /** Of all databases but that one and the standard templates. */
  async otherOids(oid: string): Promise<string[]> {
    const rows = await this.#query(
      `SELECT oid FROM pg_database WHERE oid <> ${oid} AND datname NOT IN ('template0', 'template1')`,
    );
    return rows.map(([other]) => other ?? '');
  }

  /** A database is listed only when it is complete. */
  async isCreating(): Promise<boolean> {
    const sql = "SELECT FROM pg_stat_activity WHERE state = 'active' AND query ~* '(create|alter)\\s+database'";
    return (await this.#query(sql)).length > 0;
  }

  /** Of all databases. */
  async bytes(): Promise<number> {
    return Number((await this.#query(GROUP_BYTES))[0]?.[0]);
  }

  /** Why a move that has begun cannot go on; empty when it can. */
  async obstacle({ oid, database, isForced }: Move): Promise<string> {
    const found = (await this.list()).find((each) => each.oid === oid && each.name === database);
    if (found === undefined) return 'it was dropped or renamed';
    const obstacles = await findObstacles({ operation: 'move', oid, database, isOpen: found.isOpen }, this.ask);
    return blockersAmong(obstacles, { force: isForced === true })
      .map(({ problem }) => problem)
      .join('; ');
  }

  readonly ask: Ask = async (sql, database = 'postgres') => {
    if (database === 'postgres') return this.#query(sql);
    const client = await this.#open(database);
    return client.query(sql).finally(() => client.close());
  };

  /** Resolves with where it ends in the log, when a quorum has it. */
  async mark(): Promise<bigint> {
    const [[lsn] = []] = await this.#query("SELECT pg_logical_emit_message(true, 'folkmoot', 'move') - '0/0'");
    return BigInt(lsn ?? 0);
  }

  async switchLog(): Promise<void> {
    await this.#query('SELECT pg_switch_wal()');
  }

  /** In one commit, since clients wait. `isCopy`: of another group. `isDurable`: not only with the next commit. */
  async close(databases: readonly FoundDatabase[], { isCopy = false, isDurable = true } = {}): Promise<void> {
    // A user's transaction may have the row of one that needs no change.
    const closings = databases.filter(({ isOpen }) => isOpen).map((database) => allowConnections(database, false));
    const hurry = isDurable ? [] : [COMMIT_AT_ONCE];
    await this.#query([...hurry, ...(isCopy ? [FORGET_SUBSCRIPTIONS] : []), ...closings].join('; '));
  }

  /** Before the log is handed over. A transaction may have opened the database again. */
  async raiseFence(database: FoundDatabase): Promise<void> {
    if (!this.fence.isUp) {
      if (database.isOpen) await this.close([database]);
      await this.endBackends([database]);
    }
    await this.fence.raise(database.name);
  }

  /** Afterwards: the fence of an earlier primary, or one whose session was lost. */
  async resumeFence(oid: string): Promise<void> {
    if (this.fence.isUp) return;
    const found = (await this.list()).find((each) => each.oid === oid);
    if (found === undefined) return;
    const clear = async (): Promise<void> => {
      await this.endBackends([found]);
      // A transaction may have its row. The fence keeps clients out all the same.
      if (found.isOpen) await this.close([found]).catch(() => undefined);
    };
    await this.fence.resume(found.name, (sql) => this.#query(sql), clear);
  }

  /** Durable with the next commit. */
  async open(oid: string): Promise<void> {
    await this.#query(
      `${COMMIT_AT_ONCE}; UPDATE pg_database SET datallowconn = true WHERE oid = ${oid} AND NOT datallowconn`,
    );
  }

  async reopen({ name, isOpen }: FoundDatabase): Promise<void> {
    if (isOpen) this.fence.end();
    else await this.fence.reopen(name, (sql) => this.#query(sql));
  }

  /** Of closed databases. A backend that starts has a lock on its database before it has a row in pg_stat_activity. */
  async endBackends(databases: readonly FoundDatabase[]): Promise<void> {
    if (databases.length === 0) return;
    const oids = `ANY ('{${databases.map(({ oid }) => oid)}}')`;
    const starting = `SELECT pid FROM pg_locks WHERE classid = 'pg_database'::regclass AND objid = ${oids}
      AND mode = 'RowExclusiveLock'`;
    const running = `SELECT pid FROM pg_stat_activity WHERE datid = ${oids}`;
    for (const backends of [starting, running]) {
      const end = `SELECT pg_terminate_backend(pid) FROM (${backends}) backends`;
      while ((await this.#query(end)).length > 0) await pause(BACKEND_LOOK_MS);
    }
  }

  /** Of a copy that is to be dropped. They may have locked other databases too. */
  async rollBackPrepared(database: FoundDatabase): Promise<void> {
    const rollbacks = await this.#query(`SELECT format('ROLLBACK PREPARED %L', gid)
      FROM pg_prepared_xacts x JOIN pg_database d ON d.datname = x.database WHERE d.oid = ${database.oid}`);
    if (rollbacks.length > 0) {
      if (!database.isOpen) await this.#query(allowConnections(database, true));
      const client = await this.#open(database.name);
      try {
        for (const [sql] of rollbacks) await client.query(sql ?? '');
      } finally {
        client.close();
      }
    }
  }

  async drop(database: FoundDatabase): Promise<void> {
    const name = quotedName(database.name);
    await this.rollBackPrepared(database);
    await this.#query(`UPDATE pg_database SET datistemplate = false WHERE oid = ${database.oid} AND datistemplate`);
    await this.#query(`DROP DATABASE ${name} WITH (FORCE)`);
  }

  /** Gives copies names of their own, so that they can be looked at and dropped without being taken for the real ones. */
  async setAside(oids: readonly string[], group: number): Promise<void> {
    const prefix = `'kept_${group}_' || oid || '_'`;
    await this.#query(`UPDATE pg_database SET datname = ${prefix} || datname
      WHERE oid = ANY ('{${oids}}') AND datname <> 'postgres' AND NOT starts_with(datname, ${prefix})`);
  }

  /** The nodes need a database of that name at every moment, and RENAME would wait for their sessions. */
  async emptyOwnDatabase(): Promise<void> {
    await this.#query(`DROP DATABASE IF EXISTS ${FRESH}`);
    await this.#query(`CREATE DATABASE ${FRESH} TEMPLATE template0`);
    await this.#query(`UPDATE pg_database SET datname = '${FORMER}', datallowconn = false WHERE datname = 'postgres';
      UPDATE pg_database SET datname = 'postgres' WHERE datname = '${FRESH}'`);
    this.end();
    for (const found of await this.list()) if (found.name === FORMER) await this.drop(found);
  }

  async #query(sql: string): Promise<readonly Row[]> {
    return (await this.#session.get()).query(sql);
  }
}
