/** Clients of the demo, one kind for each door: they write one key, and say whether that is done or unknown. */

import { ClusterClient, type Endpoint, OutcomeUnknown } from '../../clients/redis/cluster-client.ts';
import { slotOfToken, tokenOf } from '../../doors/cql/types/token.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { CqlSession } from '../../testing/torture/cql-session.ts';
import { NotDone, OutcomeOpen } from '../../testing/torture/outcome.ts';
import { PostgresSession } from '../../testing/torture/postgres-session.ts';

export interface WriteClient {
  /** True: done; false: nobody knows. What was certainly not done is tried again until the client is closed, which rejects. */
  write(key: string, value: string): Promise<boolean>;
  close(): void;
}

/** The user of local clusters. */
export const CQL_USER = { user: 'cassandra', password: 'cassandra' };
export const POSTGRES_USER = { user: 'postgres', password: 'postgres', database: 'postgres' };
const TABLE = 'demo.writes';
export const SELECT = `SELECT v FROM ${TABLE} WHERE k = ?`;
const INSERT = `INSERT INTO ${TABLE} (k, v) VALUES (?, ?)`;
const TIMEOUT_MS = 10_000;
const RETRY_MS = 10;

export function redisSlot(key: string): number {
  return slotOfString(key);
}

export function cqlSlot(key: string): number {
  return slotOfToken(tokenOf(Buffer.from(key)));
}

export class RedisWriteClient implements WriteClient {
  readonly #client: ClusterClient;

  constructor(seeds: readonly Endpoint[]) {
    this.#client = new ClusterClient(seeds);
  }

  async write(key: string, value: string): Promise<boolean> {
    try {
      return (await this.#client.execute(key, 'SET', key, value)) === 'OK';
    } catch (error) {
      if (error instanceof OutcomeUnknown) return false;
      throw error;
    }
  }

  close(): void {
    this.#client.close();
  }
}

export class CqlWriteClient implements WriteClient {
  readonly #session: CqlSession;
  #closed = false;

  constructor(seeds: readonly Endpoint[]) {
    this.#session = new CqlSession({ endpoints: () => seeds, prng: anyOne, timeout_ms: TIMEOUT_MS });
  }

  async makeTable(): Promise<void> {
    const replication = "{'class': 'SimpleStrategy', 'replication_factor': 3}";
    await this.#session.execute(`CREATE KEYSPACE demo WITH replication = ${replication}`);
    await this.#session.execute(`CREATE TABLE ${TABLE} (k text PRIMARY KEY, v text)`);
  }

  write(key: string, value: string): Promise<boolean> {
    return untilTold(
      () => this.#session.execute(INSERT, key, value),
      () => this.#closed,
    );
  }

  close(): void {
    this.#closed = true;
    this.#session.close();
  }
}

/** Each lane of a writer needs a connection of its own: PostgreSQL's protocol does one statement after the other. */
export class PostgresWriteClient implements WriteClient {
  readonly #seeds: readonly Endpoint[];
  readonly #idle: PostgresSession[] = [];
  readonly #all = new Set<PostgresSession>();
  #closed = false;

  constructor(seeds: readonly Endpoint[]) {
    this.#seeds = seeds;
  }

  async makeTable(): Promise<void> {
    await this.#borrow((session) =>
      session.execute(`CREATE SCHEMA demo; CREATE TABLE ${TABLE} (k text PRIMARY KEY, v text)`),
    );
  }

  write(key: string, value: string): Promise<boolean> {
    // Both are letters, digits and signs that mean nothing in a literal.
    const insert = `INSERT INTO ${TABLE} VALUES ('${key}', '${value}')`;
    return untilTold(
      () => this.#borrow((session) => session.execute(insert)),
      () => this.#closed,
    );
  }

  close(): void {
    this.#closed = true;
    for (const session of this.#all) session.close();
  }

  async #borrow<T>(work: (session: PostgresSession) => Promise<T>): Promise<T> {
    const session = this.#idle.pop() ?? this.#open();
    try {
      return await work(session);
    } finally {
      this.#idle.push(session);
    }
  }

  #open(): PostgresSession {
    const session = new PostgresSession({ endpoints: () => this.#seeds, prng: anyOne, timeout_ms: TIMEOUT_MS });
    this.#all.add(session);
    return session;
  }
}

const anyOne = { pick: <T>(list: readonly T[]): T => list[Math.floor(Math.random() * list.length)] as T };

/** Tries again what was certainly not done. */
async function untilTold(write: () => Promise<unknown>, isClosed: () => boolean): Promise<boolean> {
  for (;;) {
    try {
      await write();
      return true;
    } catch (error) {
      if (error instanceof OutcomeOpen) return false;
      if (!(error instanceof NotDone) || isClosed()) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
