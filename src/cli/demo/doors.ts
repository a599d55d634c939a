/** How the demo writes and reads at each door. What was certainly not done is tried again until the writer is closed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient, type Endpoint, OutcomeUnknown } from '../../clients/redis/cluster-client.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { slotOfToken, tokenOf } from '../../doors/cql/types/token.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { CqlSession } from '../../testing/torture/cql-session.ts';
import { NotDone, OutcomeOpen } from '../../testing/torture/outcome.ts';
import { PostgresSession } from '../../testing/torture/postgres-session.ts';
import { type Reader, redisReader } from '../../testing/writes/read-back.ts';
import { anyOne, type Writer } from '../../testing/writes/write-load.ts';

export interface DemoDoor {
  readonly name: string;
  readonly writePort: 'redis' | 'redisSingle' | 'cql' | 'postgres';
  readonly readPort: DemoDoor['writePort'];
  slotOf(key: string): number;
  writer(seeds: readonly Endpoint[]): TableWriter;
  reader(endpoint: Endpoint): Reader;
}

export interface TableWriter extends Writer {
  makeTable?(): Promise<void>;
}

const TABLE = 'demo.writes';
const WRITE_TIMEOUT_MS = 10_000;
const READ_TIMEOUT_MS = 15_000;
const RETRY_MS = 10;

export const REDIS: DemoDoor = {
  name: 'redis',
  writePort: 'redis',
  readPort: 'redisSingle',
  slotOf: slotOfString,
  writer: (seeds) => redisWriter(new ClusterClient(seeds)),
  reader: (endpoint) => redisReader(endpoint, READ_TIMEOUT_MS),
};

export const CQL: DemoDoor = {
  name: 'cql',
  writePort: 'cql',
  readPort: 'cql',
  slotOf: (key) => slotOfToken(tokenOf(Buffer.from(key))),
  writer(seeds) {
    const session = new CqlSession({ endpoints: () => seeds, prng: anyOne, timeout_ms: WRITE_TIMEOUT_MS });
    const keyspace = "CREATE KEYSPACE demo WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
    return tableWriter(session, keyspace, (key, value) =>
      session.execute(`INSERT INTO ${TABLE} (k, v) VALUES (?, ?)`, key, value),
    );
  },
  reader(endpoint) {
    const session = new CqlSession({ endpoints: () => [endpoint], prng: anyOne, timeout_ms: READ_TIMEOUT_MS });
    const get = async (key: string): Promise<unknown> =>
      (await session.execute(`SELECT v FROM ${TABLE} WHERE k = ?`, key))[0]?.['v'] ?? null;
    return { read: (keys) => Promise.all(keys.map(get)), close: () => session.close() };
  },
};

/** Keys and values are letters, digits and signs that mean nothing in a literal. */
export const POSTGRES: DemoDoor = {
  name: 'postgresql',
  writePort: 'postgres',
  readPort: 'postgres',
  // One primary takes all writes.
  slotOf: () => 0,
  writer(seeds) {
    const session = new PostgresSession({ endpoints: () => seeds, prng: anyOne, timeout_ms: WRITE_TIMEOUT_MS });
    return tableWriter(session, 'CREATE SCHEMA demo', (key, value) =>
      session.execute(`INSERT INTO ${TABLE} VALUES ('${key}', '${value}')`),
    );
  },
  reader(endpoint) {
    const session = new PostgresSession({ endpoints: () => [endpoint], prng: anyOne, timeout_ms: READ_TIMEOUT_MS });
    const read = async (keys: readonly string[]): Promise<unknown[]> => {
      const rows = await session.execute(`SELECT k, v FROM ${TABLE} WHERE k IN ('${keys.join("', '")}')`);
      const found = new Map(rows.map(([key, value]) => [key, value]));
      return keys.map((key) => found.get(key) ?? null);
    };
    return { read, close: () => session.close() };
  },
};

/** `options` are those of SET. */
export function redisWriter(client: ClusterClient, ...options: readonly string[]): Writer {
  const write = async (key: string, value: string): Promise<void> => {
    const reply = await client.execute(key, 'SET', key, value, ...options).catch((error: Error) => {
      // The client fails in no other way than by being closed between two attempts.
      throw error instanceof OutcomeUnknown ? new OutcomeOpen(error.message) : new NotDone(error.message);
    });
    if (reply !== 'OK') throw new OutcomeOpen(reply instanceof RespError ? reply.text : String(reply));
  };
  return { write, close: () => client.close() };
}

function tableWriter(
  session: CqlSession | PostgresSession,
  createSchema: string,
  insert: Writer['write'],
): TableWriter {
  let isClosed = false;
  return {
    async makeTable() {
      await session.execute(createSchema);
      await session.execute(`CREATE TABLE ${TABLE} (k text PRIMARY KEY, v text)`);
    },
    async write(key, value) {
      for (; !isClosed; await sleep(RETRY_MS)) {
        try {
          return await insert(key, value);
        } catch (error) {
          if (!(error instanceof NotDone)) throw error;
        }
      }
      throw new NotDone('the client is closed');
    },
    close() {
      isClosed = true;
      session.close();
    },
  };
}
