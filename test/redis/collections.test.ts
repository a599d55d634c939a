/** Large collections with their ranks, bitmaps, HyperLogLogs and positions on real nodes: they survive the death of their leader and of all nodes. */
import type { Cluster } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { createCluster as createRedisCluster } from 'redis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';

const SIZE = 3_000;

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
});

afterAll(() => cluster.close());

function connect(node = 0): Redis {
  const { host, ports } = cluster.nodes[node] as Cluster['nodes'][number];
  const redis = new Redis({ host, port: ports.redisSingle, retryStrategy: () => 100, maxRetriesPerRequest: 50 });
  redis.on('error', () => undefined);
  return redis;
}

const member = (index: number): string => `member:${index}`;

async function fill(redis: Redis): Promise<void> {
  for (let from = 0; from < SIZE; from += 500) {
    const indexes = Array.from({ length: 500 }, (_, index) => from + index);
    await Promise.all([
      redis.sadd('{c}set', ...indexes.map(member)),
      redis.zadd('{c}sorted', ...indexes.flatMap((index) => [String(index), member(index)])),
      redis.rpush('{c}list', ...indexes.map(member)),
      redis.hset('{c}hash', ...indexes.flatMap((index) => [member(index), String(index)])),
    ]);
  }
}

/** Each reads through the index, so a counter that is not true would show. */
async function check(redis: Redis): Promise<void> {
  expect(await redis.scard('{c}set')).toBe(SIZE);
  expect(await redis.zcard('{c}sorted')).toBe(SIZE);
  for (const index of [0, 1, 777, 1_500, SIZE - 1]) {
    expect(await redis.zrank('{c}sorted', member(index))).toBe(index);
    expect(await redis.zrange('{c}sorted', String(index), String(index))).toEqual([member(index)]);
    expect(await redis.lindex('{c}list', index)).toBe(member(index));
    expect(await redis.hget('{c}hash', member(index))).toBe(String(index));
  }
  expect((await redis.smembers('{c}set')).sort()).toEqual(
    Array.from({ length: SIZE }, (_, index) => member(index)).sort(),
  );
  expect(await redis.zrange('{c}sorted', '0', '-1')).toEqual(Array.from({ length: SIZE }, (_, index) => member(index)));
  expect(new Set(await redis.srandmember('{c}set', SIZE)).size).toBe(SIZE);
}

/** With node-redis Cluster. Resolves with what reads them again once their leader is dead. */
async function writeBitsAndPositions(): Promise<() => Promise<void>> {
  const redis = createRedisCluster({
    rootNodes: cluster.nodes.map(({ host, ports }) => ({ url: `redis://${host}:${ports.redis}` })),
    topologyRefreshOnReconnectionAttemptStrategy: 250,
  });
  redis.on('error', () => undefined);
  await redis.connect();

  for (const day of [1, 3, 5]) expect(await redis.setBit('{c}:days', day, 1)).toBe(0);
  await redis.setBit('{c}:other', 3, 1);
  await redis.bitOp('AND', '{c}:both', ['{c}:days', '{c}:other']);
  const counters = await redis.bitField('{c}:counters', [
    { operation: 'OVERFLOW', behavior: 'SAT' },
    { operation: 'INCRBY', encoding: 'u8', offset: '#1', increment: 300 },
    { operation: 'GET', encoding: 'u4', offset: 8 },
  ]);
  expect(counters).toEqual([255, 15]);
  const visitors = Array.from({ length: 1_000 }, (_, number) => `visitor ${number}`);
  expect(await redis.pfAdd('{c}:monday', visitors.slice(0, 700))).toBe(1);
  expect(await redis.pfAdd('{c}:tuesday', visitors.slice(300))).toBe(1);
  await redis.pfMerge('{c}:week', ['{c}:monday', '{c}:tuesday']);
  await redis.geoAdd('{c}:towns', [
    { member: 'Palermo', longitude: 13.361389, latitude: 38.115556 },
    { member: 'Catania', longitude: 15.087269, latitude: 37.502669 },
  ]);

  const seen = async (): Promise<unknown[]> => [
    await redis.bitCount('{c}:days'),
    await redis.bitPos('{c}:both', 1),
    await redis.pfCount('{c}:week'),
    await redis.pfCount(['{c}:monday', '{c}:tuesday']),
    await redis.geoDist('{c}:towns', 'Palermo', 'Catania', 'km'),
    await redis.geoHash('{c}:towns', 'Palermo'),
    await redis.geoSearchWith('{c}:towns', { longitude: 15, latitude: 37 }, { radius: 200, unit: 'km' }, ['WITHDIST'], {
      SORT: 'ASC',
    }),
  ];
  const before = await seen();
  expect(before.slice(0, 2)).toEqual([3, 3]);
  expect(Math.abs((before[2] as number) - 1_000)).toBeLessThan(30);
  expect(before[3]).toBe(before[2]);
  expect(before.slice(4)).toEqual([
    166.2742,
    ['sqc8b49rny0'],
    [
      { member: 'Catania', distance: 56.4413 },
      { member: 'Palermo', distance: 190.4424 },
    ],
  ]);

  return async () => {
    // node-redis rejects what waits while it looks for the new leader (docs/retries.md): a program repeats its reads.
    await expect.poll(seen).toEqual(before);
    await redis.close();
  };
}

test('survive the death of their leader and of all nodes, and what replaced one sees nothing old', async () => {
  const redis = connect();
  await fill(redis);
  await check(redis);
  const checkBitsAndPositions = await writeBitsAndPositions();

  // Their elements are being removed while the leader dies.
  await redis.sunionstore('{c}gone', '{c}set');
  await redis.del('{c}gone');
  const leader = await cluster.leaderOf('{c}set');
  await cluster.kill(leader);
  const other = connect(cluster.nodes.findIndex((node) => node.id !== leader.id));
  await expect.poll(() => other.scard('{c}set').catch(() => 0)).toBe(SIZE);
  await other.sadd('{c}gone', 'new');
  await check(other);
  expect(await other.smembers('{c}gone')).toEqual(['new']);
  await checkBitsAndPositions();
  await cluster.start(leader);
  await cluster.waitFor((status) => status.nodes.every((node) => node.alive));

  for (const node of cluster.nodes) await cluster.kill(node);
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  await cluster.waitFor((status) => status.nodes.every((node) => node.alive));
  await expect.poll(() => other.scard('{c}gone').catch(() => 0)).toBe(1);
  await check(other);
  redis.disconnect();
  other.disconnect();
});

test('ioredis on the single-endpoint port of a node that does not lead reads the same bits and positions', async () => {
  const leader = await cluster.leaderOf('{c}:towns');
  const other = cluster.nodes.find((node) => node.running && node.id !== leader.id);
  const redis = new Redis({ host: other?.host ?? '', port: other?.ports.redisSingle ?? 0 });
  expect(await redis.bitcount('{c}:days')).toBe(3);
  const fields = ['GET', 'u8', '#1', 'INCRBY', 'i5', '100', '1'];
  expect(await redis.call('BITFIELD', '{c}:counters', ...fields)).toEqual([255, 1]);
  expect(await redis.call('BITFIELD_RO', '{c}:counters', 'GET', 'i5', '100')).toEqual([1]);
  expect(await redis.pfcount('{c}:monday')).toBeGreaterThan(680);
  expect(await redis.geopos('{c}:towns', 'Palermo', 'Rome')).toEqual([
    ['13.36138933897018433', '38.11555639549629859'],
    null,
  ]);
  expect(await redis.geosearchstore('{c}:near', '{c}:towns', 'FROMLONLAT', 15, 37, 'BYBOX', 200, 200, 'km')).toBe(1);
  redis.disconnect();
});
