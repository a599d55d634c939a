/**
 * Unmodified clients that use all that lives in a tablet, without a pause and without retries of their own, and a check of what they
 * were told. Any error fails it.
 */
import { Client, types } from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { expect, vi } from 'vitest';
import { DEADLINE_MS } from './deadline.ts';

const LONG = 'x'.repeat(2_500);
const GROUPS = 5;
const WAIT = { timeout: DEADLINE_MS, interval: 200 };
const SCHEMA = [
  "CREATE KEYSPACE grow WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  'CREATE TABLE grow.rows (k int PRIMARY KEY, v int)',
  'CREATE INDEX ON grow.rows (v)',
  'CREATE MATERIALIZED VIEW grow.by_v AS SELECT * FROM grow.rows WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)',
  'CREATE TABLE grow.long (k int, c text, v int, PRIMARY KEY (k, c))',
  'CREATE INDEX ON grow.long (v)',
  'CREATE TABLE grow.brief (k int PRIMARY KEY, v int)',
  'CREATE TABLE grow.deleted (k int PRIMARY KEY, v int)',
];

export function cqlClient({ host, ports }: ClusterNode): Client {
  return new Client({
    contactPoints: [host],
    localDataCenter: 'datacenter1',
    credentials: { username: 'cassandra', password: 'cassandra' },
    protocolOptions: { port: ports.cql },
    socketOptions: { readTimeout: 60_000 },
    queryOptions: { prepare: true, consistency: types.consistencies.quorum },
  });
}

export class ReshapeLoad {
  readonly errors: unknown[] = [];
  /** What was acknowledged. */
  readonly #rows = new Map<number, number>();
  readonly #counts = { keys: 0, pushed: 0, watched: 0, long: 0, deleted: 0 };
  readonly #popped: number[] = [];
  readonly #heard: number[] = [];
  readonly #connections: Redis[] = [];
  readonly #node: ClusterNode;
  readonly #cql: Client;
  readonly #pace_ms: number;
  #running: Promise<unknown>[] = [];
  #isStopped = false;

  private constructor(node: ClusterNode, pace_ms: number) {
    this.#pace_ms = pace_ms;
    this.#node = node;
    this.#cql = cqlClient(node);
  }

  /** Through the first node, which has to stay. */
  static async start(cluster: Cluster, pace_ms = 50): Promise<ReshapeLoad> {
    const load = new ReshapeLoad(cluster.nodes[0] as ClusterNode, pace_ms);
    for (const text of SCHEMA) await load.#cql.execute(text, [], { prepare: false });
    await load.#startRedis();
    load.#startCql();
    return load;
  }

  /** Resolves when every kind of client has got on. */
  async progress(): Promise<void> {
    const before = { ...this.#counts };
    const hasGotOn = () => Object.entries(this.#counts).every(([name, count]) => count > before[name as 'keys']);
    await vi.waitUntil(() => this.errors.length > 0 || hasGotOn(), { timeout: 60_000, interval: 10 });
    expect(this.errors).toEqual([]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    expect(this.errors).toEqual([]);
    const pushed = upTo(this.#counts.pushed);
    await vi.waitFor(() => expect([this.#popped, this.#heard]).toEqual([pushed, pushed]), WAIT);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    for (const connection of this.#connections) connection.disconnect();
    await this.#cql.shutdown();
  }

  /** That `node`, of this cluster or of one that was restored, has all that was acknowledged. */
  async check(node: ClusterNode): Promise<void> {
    const redis = this.#redis(node);
    const cql = cqlClient(node);
    const { keys, pushed, watched, long, deleted } = this.#counts;
    const column = async (text: string, ...values: unknown[]) => {
      const rows: unknown[] = [];
      for await (const row of await cql.execute(text, values, { fetchSize: 100 })) rows.push(row.values()[0]);
      return rows.sort((a, b) => Number(a) - Number(b));
    };
    try {
      expect(await redis.mget(upTo(keys).map((i) => `key:${i}`))).toEqual(upTo(keys).map(String));
      expect([await redis.get('watched'), await redis.xlen('{jobs}:log')]).toEqual([String(watched), pushed]);
      // Those with a time to live are removed by the background.
      await vi.waitFor(async () => expect(await redis.dbsize()).toBe(keys + 2), WAIT);
      expect(await scanAll(redis)).toHaveProperty('size', keys + 2);
      for (let v = 0; v < GROUPS; v += 1) {
        const wanted = [...this.#rows].flatMap(([k, value]) => (value === v ? [k] : [])).sort((a, b) => a - b);
        expect(await column('SELECT k FROM grow.rows WHERE v = ?', v)).toEqual(wanted);
        await vi.waitFor(
          async () => expect(await column('SELECT k FROM grow.by_v WHERE v = ?', v)).toEqual(wanted),
          WAIT,
        );
      }
      expect(await column('SELECT k FROM grow.long')).toEqual(upTo(long));
      expect(await column('SELECT k FROM grow.long WHERE v = 1')).toEqual(upTo(long));
      // Their tombstones have come along.
      await Promise.all(
        upTo(deleted).map((k) => cql.execute('INSERT INTO grow.deleted (k, v) VALUES (?, 1) USING TIMESTAMP 5', [k])),
      );
      expect(await column('SELECT k FROM grow.deleted')).toEqual([]);
    } finally {
      await cql.shutdown();
    }
  }

  #redis({ host, ports } = this.#node): Redis {
    const connection = new Redis({ host, port: ports.redisSingle, retryStrategy: null, maxRetriesPerRequest: 0 });
    this.#connections.push(connection);
    return connection;
  }

  async #startRedis(): Promise<void> {
    const counts = this.#counts;
    const [writer, watcher, popper, subscriber] = [this.#redis(), this.#redis(), this.#redis(), this.#redis()];
    subscriber.on('message', (_channel, message) => this.#heard.push(Number(message)));
    subscriber.on('close', () => this.#isStopped || this.errors.push(new Error('the subscriber was disconnected')));
    await subscriber.subscribe('jobs');
    this.#repeat(async (i) => {
      await Promise.all([writer.set(`key:${i}`, i), writer.set(`brief:${i}`, i, 'PX', 200)]);
      counts.keys += 1;
      const recent = upTo(Math.min(20, i + 1)).map((back) => i - back);
      expect(await writer.mget(recent.map((each) => `key:${each}`))).toEqual(recent.map(String));
      expect(await writer.dbsize()).toBeGreaterThan(i);
    });
    const push =
      "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('XADD', KEYS[2], '*', 'n', ARGV[1]) redis.call('PUBLISH', 'jobs', ARGV[1])";
    this.#repeat(async (i) => {
      await writer.eval(push, 2, '{jobs}', '{jobs}:log', i);
      counts.pushed += 1;
    });
    this.#repeat(async (i) => {
      await watcher.watch('watched');
      expect(Number(await watcher.get('watched'))).toBe(i);
      expect(await watcher.multi().incr('watched').exec()).toEqual([[null, i + 1]]);
      counts.watched += 1;
    });
    const pop = async (): Promise<never> => {
      for (;;) this.#popped.push(Number((await popper.blpop('{jobs}', 0))?.[1]));
    };
    pop().catch((error) => this.#isStopped || this.errors.push(error));
  }

  #startCql(): void {
    const cql = this.#cql;
    const counts = this.#counts;
    // The same rows again and again, so that the changes of a view's row have to keep their order.
    this.#repeat(async (i) => {
      const changes = upTo(4).map((n) => [(4 * i + n) % 60, (i + n) % GROUPS] as const);
      const queries = changes.map(([k, v]) => ({ query: 'UPDATE grow.rows SET v = ? WHERE k = ?', params: [v, k] }));
      await cql.batch(queries, { logged: i % 2 === 0 });
      for (const [k, v] of changes) this.#rows.set(k, v);
    });
    this.#repeat(async (i) => {
      await cql.execute('INSERT INTO grow.long (k, c, v) VALUES (?, ?, 1)', [i, LONG + i]);
      await cql.execute('INSERT INTO grow.brief (k, v) VALUES (?, 1) USING TTL 1', [i]);
      counts.long += 1;
      if (i % 10 !== 0) return;
      const { rows } = await cql.execute('SELECT COUNT(*) FROM grow.long WHERE v = 1');
      expect(Number(rows[0]?.values()[0])).toBe(i + 1);
    });
    this.#repeat(async (i) => {
      await cql.execute('DELETE FROM grow.deleted USING TIMESTAMP 10 WHERE k = ?', [i]);
      counts.deleted += 1;
    });
  }

  #repeat(step: (i: number) => Promise<void>): void {
    const run = async (): Promise<void> => {
      for (let i = 0; !this.#isStopped; i += 1) {
        await step(i);
        await new Promise((resolve) => setTimeout(resolve, this.#pace_ms));
      }
    };
    this.#running.push(run().catch((error) => this.errors.push(error)));
  }
}

async function scanAll(redis: Redis): Promise<Set<string>> {
  const keys = new Set<string>();
  for await (const some of redis.scanStream({ count: 500 })) for (const key of some) keys.add(key);
  return keys;
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}
