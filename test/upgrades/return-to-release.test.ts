/** What this build stores under a hold, the release of that version reads alike and goes on with; and the other way round. */
import { dirname, join } from 'node:path';
import type cassandra from 'cassandra-driver';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { adminOf } from '../support/asking.ts';
import { RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { withDoors } from '../support/with-doors.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };
/** Packed, just unpacked, and so large that version 4 leaves a trim to the background. */
const SIZES = [5, 300, 12_000];
const ROWS = 6_000;

let nodes: StartedNodes;
let address: NodeAddress;
let spare: NodeAddress;
let rounds = 0;

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const atDoors = <T>(use: (redis: Redis, cql: cassandra.Client) => Promise<T>) => withDoors(address, 'admin', use);

const read = (at = address) =>
  withDoors(at, 'admin', async (redis, cql) => [await readKeys(redis), await readRows(cql)]);
const command = (script: string | undefined, { host, ports }: NodeAddress, ...args: string[]) =>
  new RunningCommand([...args, `--host=${host}:${ports.admin}`], {}, undefined, script).ended;
const backUpBy = async (release: '0.3' | '0.4' | '0.5') =>
  command(await buildRelease(release), address, 'backup', join(dirname(nodes.dataOf(0)), release));
const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** A release, or this build with the cluster version that it holds. */
type Build = '0.3' | '0.4' | '0.5' | 3 | 4 | 5;

async function start(build: Build, node = 0, at = address): Promise<void> {
  const isThis = typeof build === 'number';
  nodes.script = isThis ? undefined : await buildRelease(build);
  await nodes.start(node, at, [at], ...(isThis ? [`--hold-cluster-version=${build}`] : [])).ready(DEADLINE_MS);
}

/** The build that runs writes one more round, and `reader` takes its place. */
async function writeAndHandTo(reader: Build): Promise<void> {
  const round = ++rounds;
  await atDoors((redis, cql) => Promise.all([writeKeys(redis, round), writeRows(cql, round)]));
  const written = await read();
  await nodes.stop(0);
  if (reader === '0.3' || reader === '0.4') await nodes.downgrade(0);
  await start(reader);
  // It loses to the tombstone that the expired row has left.
  await atDoors((_redis, cql) => cql.execute(`INSERT INTO k.t (p, c, v) VALUES (${round}, 8, 0) USING TIMESTAMP 1`));
  const [keys, rows] = await read();
  expect(rows).toEqual(written[1]);
  expect(keys).toEqual(written[0]);
}

async function writeKeys(redis: Redis, round: number): Promise<void> {
  for (const size of SIZES) {
    const names = upTo(size).map((at) => `${round}:${at}`);
    const [from, to] = [Math.floor(size / 10), Math.floor(size * 0.8)];
    await redis.rpush(`list:${size}`, ...names, 'x'.repeat(3_000), '');
    await redis.ltrim(`list:${size}`, to, -2);
    await redis.linsert(`list:${size}`, 'BEFORE', names.at(-1) as string, 'inserted');
    await redis.zadd(`zset:${size}`, ...names.flatMap((name, at) => [(at - 3) / 4, name]), '-inf', 'x'.repeat(3_000));
    await redis.zremrangebyrank(`zset:${size}`, from, to);
    await redis.zpopmax(`zset:${size}`);
    await redis.sadd(`set:${size}`, ...names);
    await redis.srem(`set:${size}`, ...names.slice(from, to));
    await redis.sadd(`numbers:${size}`, ...upTo(size).map((at) => round - at));
    await redis.hset(`hash:${size}`, ...names.flatMap((name) => [name, name]));
    await redis.call('HPEXPIREAT', `hash:${size}`, 4e12, 'FIELDS', 1, `${round}:1`);
    await redis.hincrby(`hash:${size}`, 'count', 1);
    await redis.hdel(`hash:${size}`, ...names.slice(to));
    await redis.copy(`zset:${size}`, `{zset:${size}}copy`, 'REPLACE');
  }
  await Promise.all(upTo(1_500).map((at) => redis.xadd('stream', `${round}-${at}`, 'at', at)));
  await redis.xgroup('CREATE', 'stream', `group${round}`, '0');
  await redis.xreadgroup('GROUP', `group${round}`, 'reader', 'COUNT', 200, 'STREAMS', 'stream', '>');
  await redis.xtrim('stream', 'MAXLEN', 300);
  await redis.pfadd('visitors', ...upTo(round * 50));
  await redis.append('k'.repeat(3_000), 'v'.repeat(200_000));
}

async function readKeys(redis: Redis): Promise<unknown[]> {
  const replies: unknown[] = [];
  for (const key of (await redis.keys('*')).sort()) {
    const reads: Record<string, () => Promise<unknown>[]> = {
      list: () => [redis.lrange(key, 0, -1), redis.llen(key)],
      zset: () => [
        redis.zrange(key, 0, '-1', 'WITHSCORES'),
        redis.zscan(key, 0, 'COUNT', 1e5),
        redis.zcount(key, 0, 1e3),
      ],
      set: () => [redis.smembers(key), redis.scard(key)],
      hash: () => [redis.hgetall(key), redis.hlen(key), redis.call('HPEXPIRETIME', key, 'FIELDS', 2, '1:1', '2:1')],
      stream: () => [redis.xrange(key, '-', '+'), redis.xinfo('GROUPS', key), redis.xpending(key, 'group1')],
      'ReJSON-RL': () => [redis.call('JSON.GET', key)],
      string: () => [redis.getBuffer(key).then((value) => value?.toString('latin1'))],
    };
    replies.push([key, await redis.object('ENCODING', key), await Promise.all(reads[await redis.type(key)]?.() ?? [])]);
  }
  return [await redis.dbsize(), ...replies];
}

async function writeRows(cql: cassandra.Client, round: number): Promise<void> {
  await cql.execute(`INSERT INTO k.t (p, c, v) VALUES (${round}, 8, 8) USING TTL 1`);
  const insert = (at: number) => `INSERT INTO k.wide (p, c, v) VALUES (${round}, ${at}, ${at})`;
  for (const part of upTo(ROWS / 100))
    await cql.batch(
      upTo(100).map((at) => insert(part * 100 + at)),
      { logged: false },
    );
  await cql.execute(`DELETE FROM k.wide WHERE p = ${round} AND c > 10 AND c < ${ROWS - 10}`);
  const rows = `p = ${round} AND c IN (1.50, 2.5)`;
  await cql.execute(`UPDATE k.t SET v = ${round}, l = [1, 2], m = {'a': 1}, s = {'x'} WHERE ${rows}`);
  await cql.execute(`UPDATE k.t SET l = [0] + l, m['b'] = 2, s = s - {'x'} WHERE ${rows}`);
  // After a write with a TTL, 0.3 reads the key 1.50 as 1.5, also if it has made that write itself.
  const row = `p = ${round} AND c = 2.5`;
  await cql.execute(`UPDATE k.t USING TTL 1 SET m['gone'] = 3 WHERE ${row}`);
  await cql.execute(`UPDATE k.t USING TTL 1 SET l = l + [9] WHERE ${row}`);
  await cql.batch([0, 9].map((p) => `INSERT INTO k.t (p, c, v) VALUES (${p}, ${round}.0, 7)`));
  // The last that expires, for which this waits.
  await cql.execute(`INSERT INTO k.t (p, c, v) VALUES (${round}, 9, 8) USING TTL 1`);
  await cql.execute('UPDATE k.counts SET n = n + 1 WHERE p = 0');
  await expect.poll(async () => (await cql.execute('SELECT * FROM k.by_v WHERE v = 8')).rowLength, POLL).toBe(0);
}

async function readRows(cql: cassandra.Client): Promise<string[]> {
  const queries = ['k.wide', 'k.t', 'k.t WHERE v = 7', 'k.by_v', 'k.counts'];
  const results = await Promise.all(queries.map((from) => cql.execute(`SELECT JSON * FROM ${from}`)));
  return results.flatMap(({ rows }) => rows.map((row) => row.values().join()));
}

describe.skipIf(!hasRelease)(`one data folder${needsRelease}`, () => {
  beforeAll(async () => {
    const access = ['--auth=on', '--superuser=admin', '--superuser-password=admin-secret'];
    nodes = await StartedNodes.make('--postgres=off', '--tablets=3', ...access);
    [address, spare] = (await freeAddresses(2)) as [NodeAddress, NodeAddress];
    await start(3);
    await atDoors(async (_redis, cql) => {
      await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
      await cql.execute('CREATE TABLE k.wide (p int, c int, v int, PRIMARY KEY (p, c))');
      await cql.execute('CREATE TABLE k.counts (p int PRIMARY KEY, n counter)');
      await cql.execute(
        'CREATE TABLE k.t (p int, c decimal, v int, l list<int>, m map<text, int>, s set<text>, PRIMARY KEY (p, c))',
      );
      await cql.execute('CREATE INDEX ON k.t (v)');
      await cql.execute(
        'CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.t WHERE v IS NOT NULL AND p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, p, c)',
      );
    });
  });

  afterAll(() => nodes.close());

  test('goes from this build at version 3 to release 0.3, and back', async () => {
    await writeAndHandTo('0.3');
    const finish = await command(undefined, address, 'upgrade', 'finish');
    expect(finish).toMatchObject(refusal(/cannot be finished: .* runs an older release/));
    await writeAndHandTo(3);
  });

  test('gives a backup at version 3 that 0.3 restores, and 0.2 refuses', async () => {
    const target = join(dirname(nodes.dataOf(0)), 'backups');
    const [backup] = await Promise.all([command(undefined, address, 'backup', target), start('0.3', 1, spare)]);
    expect(backup).toMatchObject({ code: 0 });
    expect(await command(await buildRelease('0.2'), spare, 'restore', target)).toMatchObject(refusal(/newer version/));
    expect(await command(await buildRelease('0.3'), spare, 'restore', target)).toMatchObject({ code: 0 });
    expect(await read(spare)).toEqual(await read());
    await nodes.kill(1);
  });

  test('gets the features of version 4 when the hold moves there', async () => {
    const preferNone = () => command(undefined, address, 'prefer-zone', 'none');
    const setDocument = () => atDoors((redis) => redis.call('JSON.SET', 'document', '$', '{"a":[1.5,"b"]}'));
    expect(await preferNone()).toMatchObject(refusal(/held at 3: "folkmoot upgrade finish"/));
    await expect(setDocument()).rejects.toThrow(/JSON documents.*held at 3/);
    await nodes.stop(0);
    await start(4);
    expect(await adminOf(address).status()).toMatchObject({ clusterVersion: 4, clusterVersionHeld: true });
    expect(await preferNone()).toMatchObject({ code: 0 });
    expect(await setDocument()).toBe('OK');
    await atDoors((redis) => redis.call('FT.CREATE', 'counts', 'PREFIX', 1, 'hash:', 'SCHEMA', 'count', 'NUMERIC'));
    expect(await backUpBy('0.3')).toMatchObject(refusal(/command is older than the cluster/));
  });

  test('goes from this build at version 4 to release 0.4, and back', async () => {
    const found = () => atDoors((redis) => redis.call('FT.SEARCH', 'counts', `@count:[${rounds} inf]`, 'LIMIT', 0, 0));
    for (const reader of ['0.4', 4] as const) {
      await writeAndHandTo(reader);
      await expect.poll(found, POLL).toEqual(expect.arrayContaining(['total_results', SIZES.length]));
    }
  });

  test('keeps all its data when the hold moves to 5', async () => {
    const before = await read();
    await nodes.stop(0);
    await start(5);
    expect(await adminOf(address).status()).toMatchObject({ clusterVersion: 5, clusterVersionHeld: true });
    expect(await read()).toEqual(before);
    expect(await backUpBy('0.4')).toMatchObject(refusal(/command is older than the cluster/));
  });

  test('goes from this build at version 5 to release 0.5, and back', async () => {
    for (const reader of ['0.5', 5] as const) await writeAndHandTo(reader);
    expect(await backUpBy('0.5')).toMatchObject({ code: 0 });
    await expect(nodes.downgrade(0)).rejects.toThrow('is in use by process');
    await nodes.stop(0);
    await expect(nodes.downgrade(0)).rejects.toThrow(/version 5, which never falls.*0\.5 opens the folder as it is/s);
    await start(5);
  });

  test('ignores the hold at 3 that is left in its options, and is then not backed up by 0.5', async () => {
    const before = await read();
    await nodes.stop(0);
    await start(3);
    expect(await adminOf(address).status()).toMatchObject({ clusterVersion: 7 });
    expect(await read()).toEqual(before);
    expect(await backUpBy('0.5')).toMatchObject(refusal(/command is older than the cluster/));
  });
});
