/** A data folder that an earlier release wrote, partly in its store and partly only in its log, opens with this build. */

import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import type { NodePorts } from '../../src/cluster/view.ts';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';

const HOST = '127.0.0.1';
const WAIT_MS = 120_000;
const KEY_BYTES_MAX = 1850;
const YEAR_2100_MS = Date.UTC(2100, 0);
/** Collections: packed into one record, and with a record for each element. */
const SIZES = [3, 600];

interface Clients {
  readonly redis: Redis;
  readonly cql: cassandra.Client;
  /** Absent where PostgreSQL is not installed. */
  readonly sql: pg.Pool | undefined;
}

test.skipIf(!hasRelease).each(['0.1', '0.2'] as const)(
  `data and users of release %s are read and changed${hasPostgres ? '' : ' (no SQL: PostgreSQL is missing)'}${needsRelease}`,
  async (version) => {
    const folder = await mkdtemp(join(tmpdir(), 'folkmoot-release-'));
    onTestFinished(async () => {
      await killCommands();
      await rm(folder, { recursive: true, force: true, maxRetries: 10 });
    });
    // PostgreSQL may run under another account.
    await chmod(folder, 0o755);
    const release = await buildRelease(version);
    const ports = await freePorts();

    let node = await start(folder, ports, release);
    await withClients(ports, 'admin', async (clients) => {
      await createSchemaAndUser(clients);
      await createPrices(clients, version === '0.2');
      await write(clients, 'stored');
      await writePrices(clients, '1.5');
    });
    node.signal('SIGTERM');
    await node.ended;
    node = await start(folder, ports, release);
    await withClients(ports, 'admin', async (clients) => {
      await write(clients, 'logged');
      await writePrices(clients, '1.50');
    });
    node.killGroup();
    await node.ended;

    node = await start(folder, ports);
    await withClients(ports, 'anna', async (clients) => {
      await write(clients, 'new');
      for (const name of ['stored', 'logged', 'new']) {
        await readAndChangeKeys(clients.redis, name);
        await readAndChangeRows(clients, name);
      }
      await readPricesByValue(clients, version === '0.2');
      await expect(clients.redis.auth('anna', 'wrong')).rejects.toThrow('WRONGPASS');
      await clients.cql.execute("ALTER ROLE admin WITH PASSWORD = 'changed'");
      expect(await clients.redis.auth('admin', 'changed')).toBe('OK');
    });
    node.signal('SIGTERM');
    await node.ended;
  },
  4 * WAIT_MS,
);

async function start(folder: string, ports: NodePorts, script?: string): Promise<RunningCommand> {
  const flags = [
    `--data=${join(folder, 'data')}`,
    `--postgres=${hasPostgres ? 'on' : 'off'}`,
    '--tablets=2',
    '--superuser=admin',
    '--flush-interval-ms=60000',
    `--request-timeout-ms=${WAIT_MS}`,
    ...portFlags(ports),
  ];
  const node = new RunningCommand(
    ['start', ...flags],
    { FOLKMOOT_SUPERUSER_PASSWORD: 'admin-secret' },
    undefined,
    script,
  );
  await node.ready(WAIT_MS);
  return node;
}

async function withClients(
  ports: NodePorts,
  username: string,
  use: (clients: Clients) => Promise<void>,
): Promise<void> {
  const password = `${username}-secret`;
  const redis = new Redis({ host: HOST, port: ports.redisSingle, username, password, lazyConnect: true });
  const cql = new cassandra.Client({
    contactPoints: [`${HOST}:${ports.cql}`],
    credentials: { username, password },
    policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
    socketOptions: { connectTimeout: WAIT_MS, readTimeout: WAIT_MS },
  });
  const sql = hasPostgres
    ? new pg.Pool({ host: HOST, port: ports.postgres, user: username, password, database: 'postgres' })
    : undefined;
  try {
    if (sql !== undefined) {
      sql.on('error', () => undefined);
      await expect.poll(() => sql.query('SELECT txid_current()'), { timeout: WAIT_MS, interval: 250 }).toBeDefined();
    }
    await use({ redis, cql, sql });
  } finally {
    redis.disconnect();
    await Promise.all([cql.shutdown(), sql?.end()]);
  }
}

async function createSchemaAndUser({ cql, sql }: Clients): Promise<void> {
  await cql.execute("CREATE ROLE anna WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'anna-secret'");
  await cql.execute("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await cql.execute('CREATE TABLE shop.items (name text, n int, label text, tags list<text>, PRIMARY KEY (name, n))');
  await cql.execute('CREATE INDEX ON shop.items (label)');
  await sql?.query('CREATE TABLE items (name text PRIMARY KEY, n int)');
}

/** In ascending order. */
function elements(size: number): string[] {
  return Array.from({ length: size }, (_, n) => `element-${1000 + n}`);
}

function longKey(...parts: readonly (string | number)[]): string {
  return parts.join(':').padEnd(KEY_BYTES_MAX, '.');
}

async function write({ redis, cql, sql }: Clients, name: string): Promise<void> {
  await redis.set(name, 'small', 'PXAT', YEAR_2100_MS);
  await redis.set(longKey(name), name.repeat(50_000));
  await redis.pfadd(`${name}:visitors`, 'a', 'b');
  for (const size of SIZES) {
    const all = elements(size);
    await redis.rpush(longKey(name, 'list', size), ...all);
    await redis.sadd(longKey(name, 'set', size), ...all);
    await redis.hset(longKey(name, 'hash', size), ...all.flatMap((field) => [field, name]));
    await redis.zadd(longKey(name, 'zset', size), ...all.flatMap((member, score) => [score, member]));
  }
  for (const n of [1, 2]) {
    await cql.execute(`INSERT INTO shop.items (name, n, label, tags) VALUES ('${name}', ${n}, '${name}', ['a'])`);
  }
  await sql?.query('INSERT INTO items VALUES ($1, 1)', [name]);
}

async function readAndChangeKeys(redis: Redis, name: string): Promise<void> {
  expect([await redis.get(name), await redis.pexpiretime(name)]).toEqual(['small', YEAR_2100_MS]);
  await redis.append(longKey(name), '!');
  expect(await redis.get(longKey(name))).toBe(`${name.repeat(50_000)}!`);
  await redis.pfadd(`${name}:visitors`, 'c');
  expect(await redis.pfcount(`${name}:visitors`)).toBe(3);
  for (const size of SIZES) {
    const key = (type: string): string => longKey(name, type, size);
    const all = [...elements(size), 'last'];
    await redis.rpush(key('list'), 'last');
    expect(await redis.lrange(key('list'), 0, -1)).toEqual(all);
    await redis.sadd(key('set'), 'last');
    expect((await redis.smembers(key('set'))).sort()).toEqual(all);
    await redis.hset(key('hash'), 'last', name);
    expect(await redis.hgetall(key('hash'))).toEqual(Object.fromEntries(all.map((field) => [field, name])));
    await redis.zadd(key('zset'), size, 'last');
    expect(await redis.zrangebyscore(key('zset'), 0, size)).toEqual(all);
  }
  expect(await redis.keys(`${name}*`)).toHaveLength(3 + 4 * SIZES.length);
}

async function readAndChangeRows({ cql, sql }: Clients, name: string): Promise<void> {
  const labelled = async (label: string): Promise<unknown[]> => {
    const { rows } = await cql.execute(`SELECT n, tags FROM shop.items WHERE label = '${label}'`);
    return rows.map((row) => row.values());
  };
  await cql.execute(`UPDATE shop.items SET label = '${name}!', tags = tags + ['b'] WHERE name = '${name}' AND n = 2`);
  // The index may still have been building when the release ended.
  await expect.poll(() => labelled(name), { timeout: WAIT_MS }).toEqual([[1, ['a']]]);
  expect(await labelled(`${name}!`)).toEqual([[2, ['a', 'b']]]);
  if (sql === undefined) return;
  expect((await sql.query('UPDATE items SET n = n + 1 WHERE name = $1 RETURNING n', [name])).rows).toEqual([{ n: 2 }]);
}

async function createPrices({ cql }: Clients, hasViews: boolean): Promise<void> {
  await cql.execute(
    'CREATE TABLE shop.prices (k int, price decimal, n int, tax decimal, notes set<text>, PRIMARY KEY (k, price, n))',
  );
  await cql.execute('CREATE INDEX ON shop.prices (tax)');
  if (!hasViews) return;
  await cql.execute(`CREATE MATERIALIZED VIEW shop.by_tax AS SELECT * FROM shop.prices
    WHERE k IS NOT NULL AND price IS NOT NULL AND n IS NOT NULL AND tax IS NOT NULL PRIMARY KEY (k, tax, price, n)`);
}

/** Row 0 is written in each spelling; one more row only in this one. */
async function writePrices({ cql }: Clients, spelling: string): Promise<void> {
  for (const n of [0, spelling.length]) {
    await cql.execute(
      `INSERT INTO shop.prices (k, price, n, tax, notes) VALUES (1, ${spelling}, ${n}, ${spelling}, {'${spelling}'})`,
    );
  }
}

async function readPricesByValue({ cql }: Clients, hasViews: boolean): Promise<void> {
  const merged = ['1.50 0 1.50 1.5,1.50', '1.5 3 1.5 1.5', '1.50 4 1.50 1.50'];
  const sources = ['prices WHERE k = 1 AND price = 1.500', 'prices WHERE tax = 1.500'];
  if (hasViews) sources.push('by_tax WHERE k = 1 AND tax = 1.500 AND price = 1.500');
  for (const source of sources) {
    const read = async (): Promise<string[]> => {
      const { rows } = await cql.execute(`SELECT price, n, tax, notes FROM shop.${source}`);
      return rows.map((row) => row.values().join(' '));
    };
    await expect.poll(read, { timeout: WAIT_MS, message: source }).toEqual(merged);
  }
}
