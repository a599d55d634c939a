import { afterEach, beforeEach, expect, test } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

const PATIENCE = { timeout: 25_000 };
const VALUE = 'v'.repeat(900);
const LIMIT = 50_000;
const OOM = /^-OOM /;
let doors: TestDoors;
let admin: RawClient;
beforeEach(async () => {
  doors = await startDoors(3, 6, { deadline_ms: 30_000 });
  admin = await doors.single(1);
});
afterEach(() => doors.stop());

async function clientOf(database: number, node = 2): Promise<RawClient> {
  const client = await doors.single(node);
  await client.call('SELECT', database);
  return client;
}

/** 200 keys, which take four times the limit. */
const fill = (client: RawClient) =>
  Promise.all(Array.from({ length: 200 }, (_, index) => client.line(`SET key${index} ${VALUE}`)));
const count = async (client: RawClient) => Number(await client.line('DBSIZE'));
const reportOf = (database: number, node = 1) =>
  doors.doors[node - 1]?.databases().find((each) => each.database === database);

test.each([
  [2, 1],
  [2, 0],
  [0, 1],
])('a cache in database %i evicts only its own keys, not the older ones of database %i', async (cached, queued) => {
  const [cache, queue] = [await clientOf(cached), await clientOf(queued)];
  await fill(queue);
  await admin.line(`CONFIG SET db${cached}-maxmemory ${LIMIT} db${cached}-maxmemory-policy allkeys-lru`);
  expect(new Set(await fill(cache))).toEqual(new Set(['OK']));
  await expect.poll(() => count(cache), PATIENCE).toBeLessThan(LIMIT / 900);
  expect(await count(cache)).toBeGreaterThan(LIMIT / 1_800);
  expect(await count(queue)).toBe(200);
  const evicted = (database: number) =>
    [1, 2, 3].reduce((sum, node) => sum + (reportOf(database, node)?.evictedKeys ?? 0), 0);
  await expect.poll(async () => evicted(cached) + (await count(cache)), PATIENCE).toBe(200);
  expect(evicted(queued)).toBe(0);
});

test('a policy alone takes a database out of maxmemory, until it is emptied again', async () => {
  const [cache, queue] = [await clientOf(0), await clientOf(1)];
  await admin.line(`CONFIG SET maxmemory ${LIMIT} maxmemory-policy allkeys-lru db1-maxmemory-policy noeviction`);
  await fill(queue);
  await fill(cache);
  await expect.poll(() => count(cache), PATIENCE).toBeLessThan(LIMIT / 900);
  expect(await count(cache)).toBeGreaterThan(LIMIT / 1_800);
  expect(await count(queue)).toBe(200);
  expect(await queue.line('INFO memory')).toMatch(/\nmaxmemory:0\r.*\nmaxmemory_policy:noeviction\r/s);
  expect(await cache.line('INFO memory')).toMatch(/\nmaxmemory:50000\r.*\nmaxmemory_policy:allkeys-lru\r/s);
  await admin.call('CONFIG', 'SET', 'db1-maxmemory-policy', '');
  await expect.poll(() => count(queue), PATIENCE).toBeLessThan(LIMIT / 900);
});

test('only the writers of a full database get OOM, by whichever way they come', async () => {
  const [full, other] = [await clientOf(1), await clientOf(2)];
  await fill(full);
  await admin.line(`CONFIG SET db1-maxmemory ${LIMIT}`);
  await expect.poll(() => full.line('SET more 1'), PATIENCE).toMatch(OOM);
  expect(await other.line('SET moving 1')).toBe('OK');
  expect(await other.line('COPY moving moving DB 1')).toMatch(OOM);
  expect(await other.line('MOVE moving 1')).toMatch(OOM);
  expect(await full.call('EVAL', "return redis.call('SET', KEYS[1], 1)", 1, 'more')).toMatch(/OOM /);
  expect(await full.line('MOVE key0 2')).toBe(1);
  await expect
    .poll(() => reportOf(1), PATIENCE)
    .toMatchObject({ isFull: true, hasOwnLimit: true, policy: 'noeviction' });
  expect(reportOf(2, 2)).toMatchObject({ isFull: false, hasOwnLimit: false });
  expect(await full.line('INFO databases')).toMatch(
    /\ndatabase1:used_memory=\d+,maxmemory=50000,maxmemory_policy=noeviction,commands=2\d\d,evicted_keys=0\r/,
  );
});

test('a move within a full limit adds nothing, whatever limits other databases have', async () => {
  const client = await clientOf(1);
  await client.last('SET a 1|CONFIG SET maxmemory 1 db5-maxmemory-policy noeviction');
  expect(await client.line('SET b 1')).toMatch(OOM);
  expect(await client.line('MOVE a 2')).toBe(1);
});

test('INFO in a script tells the limit of its database', async () => {
  await admin.line(`CONFIG SET db2-maxmemory ${LIMIT} db2-maxmemory-policy allkeys-lru`);
  const info = await (await clientOf(2)).call('EVAL', "return redis.call('info', 'memory')", 0);
  expect(info).toMatch(/\nmaxmemory:50000\r.*\nmaxmemory_policy:allkeys-lru\r/s);
});

test('a limit stays with its number when databases are swapped', async () => {
  const [cache, other] = [await clientOf(2), await clientOf(3)];
  await admin.line(`CONFIG SET db2-maxmemory ${LIMIT} db2-maxmemory-policy allkeys-random`);
  await fill(other);
  await admin.line('SWAPDB 2 3');
  await expect.poll(() => count(cache), PATIENCE).toBeLessThan(LIMIT / 900);
  await fill(other);
  await expect.poll(() => reportOf(3)?.size_bytes, PATIENCE).toBeGreaterThan(200 * 900);
  expect(await count(other)).toBe(200);
});

test('beside a node of 0.6, which would evict from it, a database gets no limit', async () => {
  doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] };
  doors.cluster.version += 1;
  expect(await admin.line('CONFIG SET maxmemory 1 db1-maxmemory-policy noeviction')).toMatch(
    /db1-.*until all nodes run/,
  );
  expect(await admin.line('CONFIG GET maxmemory')).toEqual(['maxmemory', '0']);
});
