/** The stores that are compared. All use the cosine, and a vector's number is its key. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import { createCluster } from 'folkmoot/testing';
import pg from 'pg';
import { ask, connectRedis } from '../servers/ask-redis.ts';
import { PostgresServers } from '../servers/postgres.ts';
import { NEAREST } from './data.ts';

const TIMEOUT_MS = 300_000;
const WRITERS = 128;
/** Each vector is in one of so many groups, by which a search can filter. */
export const GROUPS = 100;

export interface VectorStore {
  readonly pids: readonly number[];
  load(vectors: readonly Float32Array[]): Promise<void>;
  nearest(query: Float32Array, group?: number): Promise<number[]>;
  /** Folkmoot's: a small request of another client, and the death of a node. */
  ping?(): Promise<unknown>;
  kill?(): Promise<unknown>;
  close(): Promise<void>;
}

async function writeAll(
  vectors: readonly Float32Array[],
  write: (key: number, vector: Float32Array) => Promise<unknown>,
): Promise<void> {
  const entries = vectors.entries();
  const writer = async (): Promise<void> => {
    for (const [key, vector] of entries) await write(key, vector).catch(() => write(key, vector));
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
}

async function threeNodes() {
  const cluster = await createCluster({ nodes: 3, options: { postgres: 'off' } });
  const [{ host, ports }, second] = cluster.nodes as [(typeof cluster.nodes)[number], (typeof cluster.nodes)[number]];
  const connect = () => connectRedis({ host, port: ports.redisSingle }, TIMEOUT_MS);
  const [client, other] = [connect(), connect()];
  return {
    client,
    contactPoint: `${host}:${ports.cql}`,
    pids: cluster.nodes.map(({ pid }) => pid as number),
    ping: () => ask(other, 'GET', String(Math.random())),
    kill: () => cluster.kill(second),
    async close() {
      for (const connection of [client, other]) connection.close();
      await cluster.close();
    },
  };
}

async function redis(dimensions: number, database: number, isApproximate = false): Promise<VectorStore> {
  const { client, ...nodes } = await threeNodes();
  const blobOf = (vector: Float32Array): string => Buffer.from(vector.buffer).toString('latin1');
  await ask(client, 'SELECT', String(database));
  await ask(
    client,
    ...`FT.CREATE i SCHEMA g TAG v VECTOR HNSW ${isApproximate ? '8 APPROXIMATE TRUE' : '6'} TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC COSINE`.split(
      ' ',
    ),
  );
  return {
    ...nodes,
    load: (vectors) =>
      writeAll(vectors, (key, vector) =>
        ask(client, 'HSET', String(key), 'g', String(key % GROUPS), 'v', blobOf(vector)),
      ),
    async nearest(query, group) {
      const text = `${group === undefined ? '*' : `@g:{${group}}`}=>[KNN ${NEAREST} @v $b]`;
      const reply = await ask(
        client,
        'FT.SEARCH',
        'i',
        text,
        'NOCONTENT',
        'DIALECT',
        '2',
        'PARAMS',
        '2',
        'b',
        blobOf(query),
      );
      return (reply as string[]).slice(1).map(Number);
    },
  };
}

async function cql(dimensions: number, isApproximate: boolean): Promise<VectorStore> {
  const nodes = await threeNodes();
  const client = new cassandra.Client({
    contactPoints: [nodes.contactPoint],
    localDataCenter: 'datacenter1',
    credentials: { username: 'cassandra', password: 'cassandra' },
    socketOptions: { readTimeout: TIMEOUT_MS },
  });
  // The driver's own encoding of a vector takes longer than to store it.
  const bytesOf = (vector: Float32Array): Buffer => Buffer.from(vector.slice().buffer).swap32();
  const run = (text: string, ...values: unknown[]) =>
    client.execute(text, values, { prepare: true, isIdempotent: true });
  await run("CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await run(`CREATE TABLE b.t (k int PRIMARY KEY, g int, v vector<float, ${dimensions}>)`);
  await run("CREATE INDEX ON b.t (g) USING 'sai'");
  await run(`CREATE INDEX ON b.t (v) USING 'sai' WITH OPTIONS = {'approximate': '${isApproximate}'}`);
  return {
    ...nodes,
    load: (vectors) =>
      writeAll(vectors, (key, vector) =>
        run('INSERT INTO b.t (k, g, v) VALUES (?, ?, ?)', key, key % GROUPS, bytesOf(vector)),
      ),
    async nearest(query, group) {
      const where = group === undefined ? '' : `WHERE g = ${group}`;
      const { rows } = await run(`SELECT k FROM b.t ${where} ORDER BY v ANN OF ? LIMIT ${NEAREST}`, bytesOf(query));
      return rows.map((row) => row['k'] as number);
    },
    close: () => client.shutdown().then(nodes.close),
  };
}

/** One server, and HNSW with its defaults. The graph is built after the load, which is its fastest way. */
async function pgvector(dimensions: number, folder: string): Promise<VectorStore> {
  const servers = new PostgresServers(join(folder, 'postgres'));
  await servers.startPrimary();
  const client = new pg.Client({ host: servers.socketFolders[0], user: 'postgres' });
  await client.connect();
  await client.query(`CREATE EXTENSION vector; CREATE TABLE t (k int, v vector(${dimensions}))`);
  const bytesOf = (vector: Float32Array): Buffer =>
    Buffer.concat([Buffer.of(dimensions >> 8, dimensions & 0xff, 0, 0), Buffer.from(vector.slice().buffer).swap32()]);
  return {
    pids: servers.pids,
    async load(vectors) {
      for (let first = 0; first < vectors.length; first += 500) {
        const batch = vectors.slice(first, first + 500).map(bytesOf);
        await client.query(`INSERT INTO t VALUES ${batch.map((_, at) => `(${first + at}, $${at + 1})`)}`, batch);
      }
      await client.query("SET maintenance_work_mem = '3GB'; CREATE INDEX ON t USING hnsw (v vector_cosine_ops)");
    },
    async nearest(query) {
      const { rows } = await client.query(`SELECT k FROM t ORDER BY v <=> $1 LIMIT ${NEAREST}`, [bytesOf(query)]);
      return rows.map(({ k }) => k as number);
    },
    close: () => client.end().then(() => servers.stop()),
  };
}

/** The library in this process, on one thread. NODE_PATH says where it is installed. */
async function usearch(dimensions: number, isExact: boolean): Promise<VectorStore> {
  const { Index, exactSearch } = createRequire(import.meta.url)('usearch');
  const graph = new Index({ dimensions, metric: 'cos', quantization: 'f32' });
  let all = new Float32Array(0);
  return {
    pids: [process.pid],
    async load(vectors) {
      all = new Float32Array(vectors.length * dimensions);
      for (const [at, vector] of vectors.entries()) all.set(vector, at * dimensions);
      if (!isExact) graph.add(BigUint64Array.from(vectors.keys(), BigInt), all, 1);
    },
    async nearest(query) {
      const { keys } = isExact
        ? exactSearch(all, query, dimensions, NEAREST, 'cos', 1)
        : graph.search(query, NEAREST, 1);
      return Array.from(keys, Number);
    },
    close: async () => undefined,
  };
}

export const STORES: Readonly<Record<string, (dimensions: number, folder: string) => Promise<VectorStore>>> = {
  redis: (dimensions) => redis(dimensions, 0),
  'redis-one-tablet': (dimensions) => redis(dimensions, 1),
  'redis-approximate': (dimensions) => redis(dimensions, 0, true),
  cql: (dimensions) => cql(dimensions, false),
  'cql-approximate': (dimensions) => cql(dimensions, true),
  pgvector,
  'usearch-exact': (dimensions) => usearch(dimensions, true),
  'usearch-hnsw': (dimensions) => usearch(dimensions, false),
};
