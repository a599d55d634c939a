/** A whole restore that takes the bases in as files: what the simulator has no command line, target or second door for. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { Cluster, ClusterNode } from '../../src/testing/index.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { CALM, createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { valueIn } from '../support/postgres-groups.ts';
import { runSql } from '../support/postgres-load.ts';
import { hasExtension, hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { subscribeToCounter } from '../support/subscription.ts';

const hasCron = hasExtension('pg_cron');
const PATIENT = { timeout: 240_000 };
const WAIT = { timeout: DEADLINE_MS, interval: 100 };
const KEYS = 500;
const ROWS = 20;
const KEYSPACE = "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-whole-'));
const backups = join(folder, 'backups');

const hostOf = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
const statusOf = ({ host, ports }: ClusterNode) => new AdminClient({ host, port: ports.admin }, 60_000).status();

async function newCluster(nodes: number, tablets: number, more: object = {}): Promise<[ClusterNode, Cluster]> {
  const cluster = await createCalmCluster({ nodes, tablets, options: { ...CALM, postgres: 'off', ...more } });
  onTestFinished(() => cluster.close());
  return [cluster.nodes[0] as ClusterNode, cluster];
}

async function atDoors<T>({ host, ports }: ClusterNode, use: (redis: Redis, cql: CqlServer) => Promise<T>): Promise<T> {
  const redis = new Redis({ host, port: ports.redisSingle, lazyConnect: true, protocol: 2 }).on(
    'error',
    () => undefined,
  );
  const cql = new CqlServer(`cassandra://${host}:${ports.cql}`);
  try {
    return await use(redis, cql);
  } finally {
    redis.disconnect();
    cql.close();
  }
}

function expectRestored(node: ClusterNode): Promise<void> {
  const check = async (redis: Redis, cql: CqlServer): Promise<void> => {
    expect(await redis.dbsize()).toBe(KEYS);
    expect(await redis.call('FT.SEARCH', 'numbers', '@n:[100 199]', 'LIMIT', '0', '0')).toEqual([100]);
    expect(await cql.json('k FROM shop.t WHERE v = 1')).toHaveLength(ROWS / 2);
  };
  return vi.waitFor(() => atDoors(node, check), WAIT);
}

async function restoreInto(node: ClusterNode, target = backups, ...flags: string[]): Promise<void> {
  expect(await folkmoot('restore', target, hostOf(node), ...flags)).toMatchObject({ code: 0, stderr: '' });
}

beforeAll(async () => {
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options: { ...CALM, postgres: 'off' } });
  const node = cluster.nodes[0] as ClusterNode;
  try {
    await atDoors(node, async (redis, cql) => {
      await redis.call('FT.CREATE', 'numbers', 'SCHEMA', 'n', 'NUMERIC');
      await Promise.all(Array.from({ length: KEYS }, (_, n) => redis.hset(`key:${n}`, { n })));
      for (const text of [KEYSPACE, 'CREATE TABLE shop.t (k int PRIMARY KEY, v int)', 'CREATE INDEX ON shop.t (v)'])
        await cql.change(text);
      for (let k = 0; k < ROWS; k += 1) await cql.change(`INSERT INTO shop.t (k, v) VALUES (${k}, ${k % 2})`);
    });
    // The stop writes everything into the store's files.
    await cluster.stop(node);
    await cluster.start(node);
    expect(await folkmoot('backup', backups, hostOf(node), '--max-pause-ms=1000')).toMatchObject({ code: 0 });
  } finally {
    await cluster.close();
  }
}, PATIENT.timeout);

afterAll(async () => {
  await killCommands();
  rmSync(folder, { recursive: true, force: true });
});

test('a damaged backup changes nothing, and a sound one needs no scratch folder', PATIENT, async () => {
  const [node] = await newCluster(1, 3);
  const damaged = join(folder, 'damaged');
  cpSync(backups, damaged, { recursive: true });
  const paths = readdirSync(join(damaged, 'data'), { recursive: true }).map((name) => join(damaged, 'data', `${name}`));
  const path = paths.find((each) => statSync(each).isFile()) as string;
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(bytes.readUInt8(100) ^ 1, 100, 101));
  const before = (await statusOf(node)).tablets.map(({ id }) => id);
  expect((await folkmoot('restore', damaged, hostOf(node))).stderr).toContain('is damaged');
  expect(await statusOf(node)).toMatchObject({ tablets: before.map((id) => ({ id })) });
  expect((await statusOf(node)).restoring).toBeUndefined();

  // No folder can be made below a file.
  await restoreInto(node, backups, `--scratch=${path}/below`, '--dry-run');
  await restoreInto(node, backups, `--scratch=${path}/below`);
  await expectRestored(node);
});

test(
  'a cluster that has had data and is being backed up takes a restore, and its backup has that',
  PATIENT,
  async () => {
    const [node] = await newCluster(1, 3);
    const own = join(folder, 'own');
    const backup = new RunningCommand([
      'backup',
      own,
      hostOf(node),
      '--follow',
      '--seal-every-ms=300',
      '--max-pause-ms=1000',
    ]);
    await backup.printed(/full backup/);
    await atDoors(node, async (redis, cql) => {
      await redis.call('FT.CREATE', 'other', 'SCHEMA', 'm', 'TAG');
      await redis.hset('key:1', { m: 'a' });
      await redis.del('key:1');
      for (const text of [
        KEYSPACE,
        'CREATE TABLE shop.t (a text PRIMARY KEY)',
        "INSERT INTO shop.t (a) VALUES ('a')",
        'DROP KEYSPACE shop',
      ])
        await cql.change(text);
    });
    await restoreInto(node);
    await expectRestored(node);
    // The new table gets a space of its own.
    await atDoors(node, async (_redis, cql) => {
      await cql.change('CREATE TABLE shop.later (k int PRIMARY KEY, v int)');
      expect(await cql.json('k FROM shop.later')).toEqual([]);
    });
    await backup.printed(new RegExp(`restore point ${backup.stdout.split('saved ').length + 1} of`));
    backup.signal('SIGTERM');
    await backup.ended;

    const [next] = await newCluster(1, 1);
    await restoreInto(next, own);
    await expectRestored(next);
    expect(await folkmoot('backup', 'verify', own, '--restore')).toMatchObject({ code: 0, stderr: '' });
  },
);

test('a node that is dead during a restore has the data when it is back', PATIENT, async () => {
  const [first, cluster] = await newCluster(3, 3);
  const [, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await cluster.stop(third);
  await restoreInto(first);
  await cluster.start(third);
  await expectRestored(third);
  await cluster.stop(second);
  await expectRestored(third);
});

test(
  'three nodes take the files, and then split the tablets of the backup until they have their own number',
  PATIENT,
  async () => {
    const [first, cluster] = await newCluster(3, 4, { 'balance-after-ms': 500 });
    await restoreInto(first);
    await expect.poll(async () => (await statusOf(first)).tablets.length, WAIT).toBe(4);
    await cluster.stop(first);
    await expectRestored(cluster.nodes[1] as ClusterNode);
  },
);

test.skipIf(!hasPostgres)(
  `a restored copy runs no subscription of the original${needs(hasPostgres, 'PostgreSQL')}`,
  async () => {
    const [original, cluster] = await newCluster(1, 1, { postgres: 'on' });
    const publisher = await subscribeToCounter(original);
    const target = join(folder, 'subscribed');
    expect(await folkmoot('backup', target, hostOf(original))).toMatchObject({ code: 0 });
    await cluster.stop(original);
    const calls = publisher.calls;

    const [copy] = await newCluster(1, 1, { postgres: 'on' });
    const { code, stdout } = await folkmoot('restore', target, hostOf(copy));
    expect([code, await runSql(copy, 'SELECT subenabled FROM pg_subscription'), publisher.calls]).toEqual([
      0,
      [{ subenabled: false }],
      calls,
    ]);
    await runSql(copy, /ALTER SUBSCRIPTION feed ENABLE; -- in the database postgres/.exec(stdout)?.[0] ?? stdout);
    await expect.poll(() => publisher.calls, WAIT).toBeGreaterThan(calls);
  },
);

test.skipIf(!hasCron)(
  `a restored or cloned copy runs no job of pg_cron${needs(hasCron, 'pg_cron')}`,
  PATIENT,
  async () => {
    const [original, cluster] = await newCluster(1, 1, { postgres: 'on' });
    const settings = {
      shared_preload_libraries: 'pg_cron',
      'cron.use_background_workers': 'on',
      'cron.database_name': 'shop',
    };
    const inShop = (node: ClusterNode, sql: string) => valueIn(node, 'shop', sql);
    await runSql(original, 'CREATE DATABASE shop');
    for (const setting of Object.entries(settings))
      expect(await folkmoot('pg', 'set', ...setting, hostOf(original))).toMatchObject({ code: 0 });
    await cluster.restart(original);
    await inShop(original, 'CREATE EXTENSION pg_cron; CREATE TABLE ticks (at timestamptz DEFAULT now())');
    // It runs whenever a server starts as the primary.
    await inShop(original, "SELECT cron.schedule('@reboot', 'INSERT INTO ticks DEFAULT VALUES')");
    const target = join(folder, 'scheduled');
    expect(await folkmoot('backup', target, hostOf(original))).toMatchObject({ code: 0 });
    await cluster.stop(original);
    const runsSince = `SELECT count(*) FROM ticks WHERE at > '${new Date().toISOString()}'`;
    const state = (node: ClusterNode) => inShop(node, `SELECT concat(active, ' ', (${runsSince})) FROM cron.job`);

    expect(await folkmoot('clone', 'staging', `--data=${original.dataFolder}`)).toMatchObject({ code: 0 });
    await cluster.start(original);
    expect.soft(await state(original)).toBe('f 0');

    const [copy, copies] = await newCluster(1, 1, { postgres: 'on' });
    const { stdout } = await folkmoot('restore', target, hostOf(copy));
    await copies.restart(copy);
    expect(await state(copy)).toBe('f 0');
    await inShop(copy, /SELECT cron.*in the database shop/.exec(stdout)?.[0] ?? stdout);
    expect(await state(copy)).toMatch(/^t /);
  },
);
