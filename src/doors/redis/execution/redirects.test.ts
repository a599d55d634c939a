import { Cluster } from 'ioredis';
import { createCluster } from 'redis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { slotOfString } from '../protocol/slot.ts';

const KEYS = Array.from({ length: 30 }, (_, index) => `k${index}`);
let doors: TestDoors;
let address: { host: string; port: number };
beforeAll(async () => {
  doors = await startDoors(3, 3, { deadline_ms: 30_000, configuration: { 'cluster-announce-replicas': 'yes' } });
  address = { host: '127.0.0.1', port: doors.doors[0]?.clusterPort as number };
  const client = await doors.single();
  await Promise.all(KEYS.map((key) => client.call('SET', key, key)));
});
afterAll(() => doors.stop());

test('ioredis reads with scaleReads', async ({ onTestFinished }) => {
  const client = new Cluster([address], { scaleReads: 'slave', slotsRefreshTimeout: 30_000 });
  onTestFinished(() => client.disconnect());
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS);
});

test('node-redis reads with useReplicas', async ({ onTestFinished }) => {
  const client = createCluster({ rootNodes: [{ socket: address }], useReplicas: true, maxCommandRedirections: 0 });
  await client.connect();
  onTestFinished(() => client.destroy());
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS);
});

test('a read does not overtake a write that was redirected', async () => {
  const client = await doors.clustered((doors.cluster.tabletOf(slotOfString('k0')).leader % 3) + 1);
  const moved = expect.stringMatching(/^-MOVED/);
  const replies = await Promise.all(['GET k0', 'SET k0 new', 'GET k0'].map((line) => client.line(line)));
  expect(replies).toEqual(['k0', moved, moved]);
  doors.clock.monotonicOffset_ms += 1_000;
  expect(await client.line('GET k0')).toBe('k0');
});

test('each redirected slot is forgotten in its own time', async () => {
  const leaderOf = (key: string): number => doors.cluster.tabletOf(slotOfString(key)).leader;
  const [first, second] = KEYS.filter((key) => leaderOf(key) !== 1);
  const client = await doors.clustered(1);
  for (const key of [first, second]) {
    await client.line(`SET ${key} new`);
    doors.clock.monotonicOffset_ms += 500;
  }
  expect(await client.line(`GET ${first}`)).toBe(first);
});

test.each([
  ['EVAL_RO return(7) 1 k0', 7],
  ['MULTI|GET k0|EVAL_RO return(7) 1 k0|EXEC', ['k0', 7]],
  ['EVAL return(7) 1 k0', expect.stringMatching(/^-MOVED/)],
  ['MULTI|GET k0|SET k0 new', expect.stringMatching(/^-MOVED/)],
  ['SET k0 new|MULTI|GET k0|EXEC', expect.stringMatching(/^-MOVED/)],
])('a replica forwards only the reads of a restricted user: %s', async (lines, reply) => {
  const client = await doors.clustered((doors.cluster.tabletOf(slotOfString('k0')).leader % 3) + 1);
  expect(await client.last('ACL SETUSER some on nopass ~k* +@all|AUTH some any')).toBe('OK');
  expect(await client.last(lines)).toEqual(reply);
});
