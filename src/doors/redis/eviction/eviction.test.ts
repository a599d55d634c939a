import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import type { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { Ending } from '../../common/leader-operation.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { CommandOperation } from '../execution/operation.ts';
import { encodeReplies } from '../forwarding/run-codec.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { EMPTY_BYTES, MemoryLimit } from './memory-limit.ts';
import { Segment, Usage } from './segment.ts';

const PATIENCE = { timeout: 25_000 };
const VALUE = 'v'.repeat(900);
let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(3, 6, { deadline_ms: 30_000 });
  client = await doors.single(2);
});
afterEach(() => doors.stop());

const used = async (): Promise<number> =>
  Number(/used_memory:(\d+)/.exec(String(await client.line('INFO memory')))?.[1]);
const keys = async (pattern: string) => (await client.call('KEYS', pattern)) as string[];
/** Sends the line for each number in the place of `#`. */
const repeat = (count: number, line: string) =>
  Promise.all(Array.from({ length: count }, (_, index) => client.line(line.replace('#', String(index)))));

async function trueSize(): Promise<number> {
  let sum = EMPTY_BYTES;
  for (const database of [3, 0]) {
    await client.call('SELECT', database);
    for (const size of await Promise.all((await keys('*')).map((key) => client.call('MEMORY', 'USAGE', key))))
      sum += Number(size);
  }
  return sum;
}

async function shrinkTo(bytes: number): Promise<void> {
  await client.call('CONFIG', 'SET', 'maxmemory', bytes);
  await expect.poll(trueSize, PATIENCE).toBeLessThanOrEqual(bytes);
}

test.each([
  ['allkeys-lru', 0],
  ['allkeys-lru', 3],
  ['allkeys-lfu', 0],
  ['volatile-lru', 0],
  ['volatile-lfu', 3],
  ['volatile-ttl', 0],
  ['volatile-ttl', 3],
])('%s takes cold keys, which are in database %i', async (policy, database) => {
  await client.line(`CONFIG SET maxmemory-policy ${policy} lfu-decay-time 0`);
  await repeat(100, `SET hot# ${VALUE} EX 90000`);
  await repeat(100, 'GET hot#');
  doors.clock.offset_ms += 10_000;
  await client.call('SELECT', database);
  await repeat(500, `SET cold# ${VALUE} EX 9000`);
  doors.clock.offset_ms += 10_000;
  await client.line('SELECT 0');
  if (policy.endsWith('lru')) await repeat(100, 'GET hot#');
  await shrinkTo(400_000);
  expect((await keys('hot*')).length).toBeGreaterThan(90);
  expect(await trueSize()).toBeGreaterThan(390_000);
});

test.each(['lru', 'lfu', 'random', 'ttl'])(
  'volatile-%s spares keys without a time to live, and then refuses',
  async (order) => {
    await repeat(200, `SET kept# ${VALUE}`);
    await repeat(30, `SET brief# ${VALUE} EX 9000`);
    await client.line(`CONFIG SET maxmemory-policy volatile-${order} maxmemory 100000`);
    await expect.poll(() => keys('brief*'), PATIENCE).toEqual([]);
    await expect.poll(() => client.line('SETNX kept1 v'), PATIENCE).toMatch(/^-OOM/);
    expect(await client.line('DBSIZE')).toBe(200);
  },
);

test('evictions are announced and counted, and leave no element behind', async () => {
  const listener = await doors.single(3);
  await listener.last('CONFIG SET notify-keyspace-events Eeg maxmemory-policy allkeys-random|PSUBSCRIBE *');
  await repeat(300, 'SADD large #');
  await shrinkTo(2_000);
  expect(String(await listener.next())).toMatch(/:evicted\s+\$5\s+large/);
  expect(doors.doors.reduce((sum, door) => sum + door.statistics.evictedKeys, 0)).toBe(1);
  await expect.poll(() => doors.cluster.entries().size, PATIENCE).toBe(0);
});

test('documents count with their size, and are evicted', async () => {
  await client.line('CONFIG SET maxmemory-policy allkeys-lru');
  await repeat(100, 'JSON.SET document# $ []');
  await repeat(100, `JSON.ARRAPPEND document# $ "${VALUE}"`);
  await shrinkTo(50_000);
  await expect.poll(async () => (await used()) - (await trueSize()), PATIENCE).toBe(0);
  const left = await keys('*');
  expect(left.length).toBeGreaterThan(30);
  expect(left.length).toBeLessThan(56);
  expect(await client.line(`JSON.GET ${left[0]}`)).toBe(`["${VALUE}"]`);
});

test('writers that outrun the evictor wait for it, and their new keys stay', async () => {
  await client.last('CONFIG SET maxmemory 500000 maxmemory-policy allkeys-lru|SELECT 1');
  await repeat(450, `SET old# ${VALUE}`);
  await expect.poll(used, PATIENCE).toBeGreaterThan(400_000);
  doors.clock.offset_ms += 10_000;
  // Every node has heard of the old keys.
  for (const node of [1, 3]) {
    client = await doors.single(node);
    await expect.poll(used, PATIENCE).toBeGreaterThan(400_000);
  }
  await client.line('SELECT 3');
  expect(new Set(await repeat(300, `SET new# ${VALUE}`))).toEqual(new Set(['OK']));
  await expect.poll(used, PATIENCE).toBeLessThanOrEqual(500_000);
  expect(await client.line('DBSIZE')).toBe(300);
});

test('a large excess is taken from a cold database, although that is the smaller one', async () => {
  await client.last('CONFIG SET maxmemory-policy allkeys-lru|SELECT 1|DEBUG POPULATE 1500 old 40');
  doors.clock.offset_ms += 10_000;
  await client.last('SELECT 3|DEBUG POPULATE 3000 new 40');
  const keyBytes = Number(await client.line('MEMORY USAGE new:1000'));
  await expect.poll(used, PATIENCE).toBeGreaterThan(4_450 * keyBytes);
  // The first round teaches the evictor the size of a key.
  for (const left of [4_400, 3_500]) {
    await client.call('CONFIG', 'SET', 'maxmemory', left * keyBytes);
    await expect.poll(used, PATIENCE).toBeLessThanOrEqual(left * keyBytes);
  }
  expect(await client.line('DBSIZE')).toBe(3_000);
});

test('writers make room themselves when the evictor stands still', async () => {
  doors.clock.standStill = true;
  await client.last('CONFIG SET maxmemory 100000 maxmemory-policy allkeys-lru|SELECT 3');
  expect(new Set(await repeat(1_000, `SET k# ${VALUE}`))).toEqual(new Set(['OK']));
  expect(Math.abs((await trueSize()) - 105_000)).toBeLessThan(10_000);
});

test('while others keep the cluster full, reads do not wait and a write waits only so long', async ({
  onTestFinished,
}) => {
  await client.line('CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru');
  expect(await client.last('ACL SETUSER some on nopass ~k* +@all|AUTH some any')).toBe('OK');
  const pressure = vi.spyOn(MemoryLimit.prototype, 'pressure').mockReturnValue('wait');
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  onTestFinished(() => {
    for (const spy of [pressure, submit]) spy.mockRestore();
  });
  const attempts = (name: string): number =>
    (submit.mock.contexts as CommandOperation[]).filter(
      ({ command, isForwarded }) => command.fullName === name && !isForwarded,
    ).length;
  expect(await client.last('EVAL_RO return(7) 1 k|MULTI|GET k|EXEC')).toEqual([null]);
  expect(['@asuser', '@exec'].map(attempts)).toEqual([1, 1]);
  const written = client.last('MULTI|SET k v|EXEC');
  await expect.poll(() => attempts('@exec'), PATIENCE).toBeGreaterThan(2);
  doors.clock.monotonicOffset_ms += 2_000;
  expect(await written).toEqual(['OK']);
});

test('a writer that makes room does not lose a candidate to a cold read', async ({ onTestFinished }) => {
  doors.clock.standStill = true;
  await client.last('CONFIG SET maxmemory 20000 maxmemory-policy allkeys-lru|SELECT 3');
  await repeat(100, `SET cold# ${VALUE}`);
  const disk = new ColdRig(doors.cluster);
  onTestFinished(disk.hold((key) => key.includes('cold')));
  await repeat(5, `SET new# ${VALUE}`);
  expect(disk.waits).toBe(0);
  expect(disk.stalls).toBeGreaterThan(0);
});

test('the size is exact after recounts that run beside writes and changes of leader', async () => {
  await client.last('SELECT 3|DEBUG POPULATE 6000 k|CONFIG SET maxmemory 1gb');
  const prng = new Prng(1);
  const writes = [
    'DEL #',
    `APPEND # ${VALUE}`,
    'EXPIRE # 9000',
    'RENAME # #x',
    'MOVE # 0',
    'XADD s * f #',
    `RPUSH l ${VALUE}`,
    `SET ${VALUE.repeat(3)}# v`,
  ];
  for (let count = 0; count < 600; count += 1) {
    if (count % 250 === 0) doors.cluster.setLeader(2, 1 + count / 250);
    await client.line(prng.pick(writes).replaceAll('#', `k:${prng.below(6_000)}`));
  }
  await expect.poll(used, PATIENCE).toBe(await trueSize());
  await client.line('FLUSHALL');
  await expect.poll(used, PATIENCE).toBe(EMPTY_BYTES);
}, 120_000);

test('without eviction, only what adds data is refused', async () => {
  await client.last('SELECT 3|MSET a 1 b 2|CONFIG SET maxmemory 1');
  const set = "return redis.call('set','c',1)";
  for (const line of ['SET c 1', 'BLMOVE l m LEFT LEFT 0', 'COPY a c DB 0'])
    expect(await client.line(line)).toMatch(/^-OOM/);
  for (const script of [set, '#!lua\nreturn 1']) expect(await client.call('EVAL', script, 0)).toMatch(/^-OOM/);
  expect(await client.last('MULTI|DEL a|SET c 1|EXEC')).toMatch(/^-EXECABORT.*OOM/);
  expect(await client.line('GETDEL a')).toBe('1');
  for (const start of ["redis.call('del','b') ", '#!lua flags=allow-oom\n'])
    expect(await client.call('EVAL', start + set, 0)).toBe('OK');
  expect(await client.last('SET d 1|CONFIG SET maxmemory 0|SET d 1')).toBe('OK');
});

test('OBJECT FREQ and IDLETIME count uses, and not inspections', async () => {
  await client.last('CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 60|SELECT 1');
  expect(await client.last('SET a 1|GET a|INCR a|TYPE a|TTL a|OBJECT FREQ a')).toBe(7);
  doors.clock.offset_ms += 7_201_000;
  expect(await client.last('CLIENT NO-TOUCH ON|GET a|OBJECT FREQ a')).toBe(5);
  expect(await client.line('OBJECT IDLETIME a')).toBeGreaterThan(7_199);
  expect(await client.last('TOUCH a|OBJECT IDLETIME a')).toBeLessThan(600);
  await client.call('RESTORE', 'b', 0, String(await client.line('DUMP a')), 'FREQ', 99);
  expect(await client.line('OBJECT FREQ b')).toBe(99);
});

test('a recount follows the changes on both sides of its cursor', async () => {
  await doors.stop();
  doors = await startDoors(1, 1);
  client = await doors.single();
  await client.line('DEBUG POPULATE 1000');
  const segment = new Segment({ first: 0, last: 16_383 }, new Usage());
  const keyspace = new Keyspace();
  keyspace.observer = segment;
  keyspace.bind(doors.cluster.storeOf(0).transaction());
  const names = await keys('*');
  while (segment.recount(keyspace)) {
    for (const key of names.filter((_, index) => index % 7 === 0)) keyspace.remove(slotOfString(key), key);
  }
  expect(EMPTY_BYTES + segment.bytes).toBe(await trueSize());
});

test('what a script wrote before it was ended does not count', async () => {
  doors.clock.standStill = true;
  await client.last('CONFIG SET maxmemory 1mb busy-reply-threshold 20|SELECT 3');
  expect(await client.call('EVAL', "redis.call('set','a',1) while true do end", 0)).toMatch(/^-/);
  expect(await used()).toBe(EMPTY_BYTES);
});

test('an excess is evicted once although reports of sizes fail', async () => {
  await client.last('CONFIG SET maxmemory-policy allkeys-lru|SELECT 3|DEBUG POPULATE 500 k 900');
  client = await doors.single(1);
  await expect.poll(used, PATIENCE).toBe(await trueSize());
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  let failed = 0;
  vi.spyOn(router, 'call').mockImplementation((node, service, request, onReply) => {
    if (!String(request).includes('@USAGE')) return call(node, service, request, onReply);
    failed += 1;
    const reply = Object.assign(new ReplyWriter(), { ending: Ending.unavailable });
    onReply(encodeReplies([reply], 0, { life: 0, count: 0 }), true);
  });
  await shrinkTo(400_000);
  failed = 0;
  await expect.poll(() => failed, PATIENCE).toBeGreaterThan(8);
  expect(await trueSize()).toBeGreaterThan(390_000);
});
