/**
 * Releases 0.1 and 0.2 are below the version floor. Their nodes do not run beside this build, but it opens a whole cluster
 * of theirs, whose data is partly in the stores and partly only in the logs, and does so while one member is dead.
 */
import { chmod } from 'node:fs/promises';
import { dirname } from 'node:path';
import type cassandra from 'cassandra-driver';
import type { Redis } from 'ioredis';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { readIdentity } from '../../src/cluster/membership/identity.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { RealDisk } from '../../src/node/real-disk.ts';
import { adminOf, command } from '../support/asking.ts';
import type { RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasPostgres } from '../support/probes.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { isConverted } from '../support/store-files.ts';
import { withDoors } from '../support/with-doors.ts';

/** How 0.1 and 0.2 refuse a folder. */
const CLOSED = /not the identity of a node of this version|newer Folkmoot/;
const POLL = { timeout: DEADLINE_MS, interval: 200 };
const THIS_BUILD = undefined;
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

describe.skipIf(!hasRelease).each([1, 2] as const)(`a cluster of release 0.%i${needsRelease}`, (version) => {
  const refusal = new RegExp(`Folkmoot 0\\.${version} cannot run beside .*: upgrade the nodes one release at a time`);
  /** It has views and streams, too. */
  const isSecond = version === 2;
  let nodes: StartedNodes;
  let members: [NodeAddress, NodeAddress, NodeAddress];
  let release: string;

  function start(node: number, script: string | undefined): RunningCommand {
    nodes.script = script;
    return nodes.start(node, members[node] as NodeAddress, members);
  }
  const serve = (script: string | undefined, ...some: number[]) =>
    Promise.all(some.map((node) => start(node, script).ready(DEADLINE_MS)));

  beforeAll(async () => {
    release = await buildRelease(`0.${version}`);
    nodes = await StartedNodes.make(
      `--postgres=${hasPostgres ? 'on' : 'off'}`,
      '--tablets=2',
      '--auth=on',
      '--superuser=admin',
      '--superuser-password=admin-secret',
      '--flush-interval-ms=60000',
      `--request-timeout-ms=${DEADLINE_MS}`,
    );
    // PostgreSQL may run under another account.
    await chmod(dirname(nodes.dataOf(0)), 0o755);
    members = (await freeAddresses(3)).slice(0, 3) as typeof members;
    await serve(release, 0, 1, 2);
    await withClients(members[0], 'admin', async (clients) => {
      await createSchemaAndUser(clients);
      await createPrices(clients, isSecond);
      await write(clients, 'stored');
      await writePrices(clients, '1.5');
      if (isSecond) await writeStream(clients.redis);
    });
  });

  afterAll(() => nodes.close());

  test('is checked by the doctor of this build, as far as that release tells', async () => {
    const advice = expect.stringMatching(/ADVICE: the release on .* is too old/);
    const login = ['--user=admin', '--password=admin-secret'];
    await expect.poll(() => command(members[0], 'doctor', ...login), POLL).toMatchObject({ code: 0, stdout: advice });
  });

  test('refuses a node of this build, whose folder can go back', async () => {
    // A node that stops writes its store.
    await nodes.stop(0, 1, 2);
    const [first, second, early] = [start(0, release), start(1, release), start(2, THIS_BUILD)];
    await Promise.all([early.printed(refusal), first.printed(refusal)]);
    expect(await adminOf(members[2]).clusterProblems()).not.toEqual([]);
    await nodes.stop(2);
    const { clusterVersion = 1 } = await readIdentity(new RealDisk(), nodes.dataOf(2));
    expect(clusterVersion).toBe(version);
    expect((await start(2, release).ended).stderr).toMatch(CLOSED);
    await nodes.downgrade(2);
    await Promise.all([first.ready(DEADLINE_MS), second.ready(DEADLINE_MS), serve(release, 2)]);
    await withClients(members[2], 'admin', async (clients) => {
      await write(clients, 'logged');
      await writePrices(clients, '1.50');
    });
  });

  test('is opened by this build without one member, and serves at version 3', async () => {
    await nodes.kill(0, 1, 2);
    await serve(THIS_BUILD, 0, 1);
    await withClients(members[0], 'anna', async (clients) => {
      await write(clients, 'new');
      for (const name of ['stored', 'logged', 'new']) {
        await readAndChangeKeys(clients.redis, name);
        await readAndChangeRows(clients, name);
      }
      await readPricesByValue(clients, isSecond);
      if (isSecond) await readAndChangeStream(clients.redis);
      await switchWriteOrder(clients.cql);
      await expect(clients.redis.call('JSON.SET', 'j', '$', '1')).rejects.toThrow('upgrade, start or remove node-3');
      await expect(clients.redis.auth('anna', 'wrong')).rejects.toThrow('WRONGPASS');
      await clients.cql.execute("CREATE ROLE ben WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'ben-secret'");
      await clients.cql.execute("ALTER ROLE admin WITH PASSWORD = 'changed'");
      expect(await clients.redis.auth('admin', 'changed')).toBe('OK');
    });
    const waiting = { clusterVersion: 3, upgradeWaitsFor: ['node-3'], replicationFactor: 3 };
    expect(await adminOf(members[1]).status()).toMatchObject(waiting);
  });

  test('takes the member back with this build only, and then has the newest version', async () => {
    await start(2, release).printed(refusal);
    await nodes.kill(2);
    await serve(THIS_BUILD, 2);
    await expect.poll(() => adminOf(members[2]).status(), POLL).toMatchObject({ clusterVersion: NEWEST_VERSION });
    for (const node of [0, 1, 2]) expect(isConverted(nodes.dataOf(node))).toBe(true);
    await nodes.stop(0);
    await withClients(members[2], 'ben', async (clients) => {
      expect(await clients.redis.call('JSON.SET', 'j', '$', '1')).toBe('OK');
      expect(await clients.redis.get(longKey('logged'))).toBe(`${'logged'.repeat(50_000)}!`);
      await readPricesByValue(clients, isSecond);
      if (clients.sql) expect((await clients.sql.query('SELECT * FROM items WHERE n = 2')).rowCount).toBe(3);
    });
    expect((await start(0, release).ended).stderr).toMatch(CLOSED);
  });
});

function withClients(at: NodeAddress, user: string, use: (clients: Clients) => Promise<void>): Promise<void> {
  return withDoors(at, user, async (redis, cql, sql) => {
    if (sql) await vi.waitFor(() => sql.query('SELECT txid_current()'), POLL);
    await use({ redis, cql, sql });
  });
}

async function createSchemaAndUser({ cql, sql }: Clients): Promise<void> {
  await cql.execute("CREATE ROLE anna WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'anna-secret'");
  await cql.execute("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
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
  await expect.poll(() => labelled(name), { timeout: DEADLINE_MS }).toEqual([[1, ['a']]]);
  expect(await labelled(`${name}!`)).toEqual([[2, ['a', 'b']]]);
  if (sql === undefined) return;
  expect((await sql.query('UPDATE items SET n = n + 1 WHERE name = $1 RETURNING n', [name])).rows).toEqual([{ n: 2 }]);
}

async function writeStream(redis: Redis): Promise<void> {
  for (const id of ['1-1', '1-2']) await redis.xadd('events', id, 'field', 'value');
  await redis.xgroup('CREATE', 'events', 'workers', 0);
  await redis.xreadgroup('GROUP', 'workers', 'one', 'STREAMS', 'events', '>');
}

/** Release 0.2 did not count the records of groups. Their first change makes up for that. */
async function readAndChangeStream(redis: Redis): Promise<void> {
  const uncounted = await redis.memory('USAGE', 'events');
  expect(await redis.xack('events', 'workers', '1-1')).toBe(1);
  expect(await redis.xpending('events', 'workers')).toEqual([1, '1-2', '1-2', [['one', '1']]]);
  expect(await redis.memory('USAGE', 'events')).toBeGreaterThan(uncounted as number);
}

async function switchWriteOrder(cql: cassandra.Client): Promise<void> {
  const { rows } = await cql.execute("SELECT value FROM system_views.settings WHERE name = 'write_order'");
  expect(rows[0]?.['value']).toBe('arrival');
  await cql.execute("UPDATE system_views.settings SET value = 'timestamp' WHERE name = 'write_order'");
  await cql.execute("DELETE FROM shop.items WHERE name = 'stored'");
  await cql.execute("INSERT INTO shop.items (name, n) VALUES ('stored', 9) USING TIMESTAMP 1");
  expect((await cql.execute("SELECT * FROM shop.items WHERE name = 'stored'")).rows).toEqual([]);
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
    await expect.poll(read, { timeout: DEADLINE_MS, message: source }).toEqual(merged);
  }
}
