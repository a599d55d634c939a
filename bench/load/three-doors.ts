/** A value under a number at each door, through the usual drivers. Values are random hexadecimal digits, so at best they compress to half. */
import { randomBytes, randomInt } from 'node:crypto';
import { Client } from 'cassandra-driver';
import type { ClusterNode } from 'folkmoot/testing';
import { Cluster as RedisCluster } from 'ioredis';
import pg from 'pg';

export const VALUE_BYTES = 512;
/** At each door. */
const CLIENTS = 16;

export type Write = (key: number, value?: string) => Promise<unknown>;
export type Writes = Record<string, Write>;

export interface Doors {
  readonly writes: Writes;
  /** In the order of `writes`. */
  readonly reads: readonly ((key: number) => Promise<unknown>)[];
  /** Adds the keys from `first` to below `end`. With 0 it makes the tables. */
  fill(first: number, end: number): Promise<void>;
  close(): Promise<unknown>;
}

const random = (): string => randomBytes(VALUE_BYTES / 2).toString('hex');

export function connectDoors({ host, ports }: ClusterNode): Doors {
  const redis = new RedisCluster([{ host, port: ports.redis }], { enableAutoPipelining: true });
  const credentials = { username: 'cassandra', password: 'cassandra' };
  const cql = new Client({ contactPoints: [host], protocolOptions: { port: ports.cql }, localDataCenter: 'datacenter1', credentials });
  const sql = new pg.Pool({ host, port: ports.postgres, user: 'postgres', password: 'postgres' });
  // The next request fails too, or gets a new connection.
  sql.on('error', () => undefined);
  const writes = {
    'Redis SET': (key, value = random()) => redis.set(`key:${key}`, value),
    'CQL INSERT': (key, value = random()) => cql.execute('INSERT INTO b.t (k, v) VALUES (?, ?)', [key, value], { prepare: true }),
    'SQL UPDATE': (key, value = random()) => sql.query('UPDATE t SET v = $2 WHERE k = $1', [key, value]),
  } satisfies Writes;
  return {
    writes,
    reads: [
      (key) => redis.get(`key:${key}`),
      async (key) => (await cql.execute('SELECT v FROM b.t WHERE k = ?', [key], { prepare: true })).first()?.['v'],
      async (key) => (await sql.query('SELECT v FROM t WHERE k = $1', [key])).rows[0]?.v,
    ],
    async fill(first, end) {
      if (first === 0) {
        await cql.execute("CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
        await cql.execute('CREATE TABLE b.t (k int PRIMARY KEY, v text)');
        await sql.query('CREATE TABLE t (k int PRIMARY KEY, v text)');
      }
      await sql.query(`INSERT INTO t SELECT k, (SELECT string_agg(md5(k || ' ' || n), '') FROM generate_series(1, ${VALUE_BYTES / 32}) n)
        FROM generate_series(${first}, ${end - 1}) k`);
      let next = first;
      await inParallel(500, async () => {
        for (let key = next++; key < end; key = next++) await Promise.all([writes['Redis SET'](key), writes['CQL INSERT'](key)]);
      });
      await sql.query('VACUUM t');
    },
    close: () => Promise.all([redis.disconnect(), cql.shutdown(), sql.end()]),
  };
}

function inParallel(length: number, work: () => Promise<void>): Promise<unknown> {
  return Promise.all(Array.from({ length }, work));
}

/** Writes random keys below `keys` until `end`, with each client waiting for its answer. */
export async function perSecond(write: Write, keys: number, end: Promise<unknown>): Promise<number> {
  const began_ms = performance.now();
  let [count, isOver] = [0, false];
  const clients = inParallel(CLIENTS, async () => {
    for (; !isOver; count += 1) await write(randomInt(keys));
  });
  await Promise.all([clients, end.finally(() => (isOver = true))]);
  return (count * 1_000) / (performance.now() - began_ms);
}
