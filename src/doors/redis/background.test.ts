/** Removals of very many keys and elements: what a request does itself, what it leaves to the background, and when that sleeps. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { LongWork } from '../../tablet/long-work.ts';
import { LeaderTransaction } from '../../tablet/tablet-transaction.ts';
import { startDoors, type TestDoors } from './door.test-support.ts';
import { ReclaimSweep } from './keys/reclaim.ts';
import type { Decoded, RawClient } from './raw-client.test-support.ts';

const PATIENCE = { timeout: 20_000 };
let doors: TestDoors;
let client: RawClient;
let timers: Set<object>;

beforeEach(async () => {
  const running = new Set<object>();
  timers = running;
  const { every } = TestClock.prototype;
  vi.spyOn(TestClock.prototype, 'every').mockImplementation(function (this: TestClock, interval_ms, callback) {
    const timer = every.call(this, interval_ms, callback);
    running.add(timer);
    return { cancel: () => void (running.delete(timer) && timer.cancel()) };
  });
  doors = await startDoors(2, 2, { configuration: { 'busy-reply-threshold': '0' } });
  doors.clock.standStill = true;
  client = await doors.single();
});
afterEach(async () => {
  await doors.stop();
  vi.restoreAllMocks();
});

/** Calls a command for each `i`; its key is `k`. */
async function repeat(count: number, words: string, key = '{k}'): Promise<void> {
  expect(
    await client.call('EVAL', `local k = KEYS[1] for i = 1, ${count} do redis.call(${words}) end`, 1, key),
  ).toBeNull();
}

/** The reply, and the most stored entries that one operation has read and written for it. */
async function measured(line: string): Promise<{ reply: Decoded; entries: number }> {
  const step = vi.spyOn(LongWork.prototype, 'step');
  const { end } = LongWork.prototype;
  let entries = 0;
  const spy = vi.spyOn(LongWork.prototype, 'end').mockImplementation(function (this: LongWork) {
    entries = Math.max(entries, step.mock.calls.length);
    step.mockClear();
    end.call(this);
  });
  const reply = await client.line(line);
  spy.mockRestore();
  step.mockRestore();
  return { reply, entries };
}

async function untilTidy(): Promise<void> {
  doors.clock.standStill = false;
  await expect
    .poll(() => doors.cluster.routers.map(({ scheduler }) => scheduler.plannedCount), PATIENCE)
    .toEqual([0, 0]);
}

test('a door has no timer once its keys have expired and its clients only wait', async () => {
  doors.clock.standStill = false;
  await (await doors.single(2)).line('SUBSCRIBE news');
  void (await doors.single(2)).line('BLPOP queue 0');
  await client.last('PUBLISH news x|SET k v PX 300');
  await expect.poll(() => timers.size, PATIENCE).toBe(0);
  expect(await client.line('DBSIZE')).toBe(0);
});

test('a key expires without a look at the slots of keys that live long, and under a new leader', async () => {
  await Promise.all(Array.from({ length: 2_000 }, (_, at) => client.line(`SET long${at} v EX 1000`)));
  doors.clock.standStill = false;
  const expire = async (): Promise<void> => {
    await client.last('SET a v PX 1|SET b v PX 1');
    await expect.poll(() => client.line('DBSIZE'), PATIENCE).toBe(2_000);
  };
  // The second round ends after the leaders have seen every slot once.
  await expire();
  await expire();
  const scan = vi.spyOn(LeaderTransaction.prototype, 'scan');
  await expire();
  expect(scan.mock.calls.length).toBeLessThan(100);
  doors.cluster.setLeader(1, 2);
  doors.clock.offset_ms += 1_000_000;
  await expect.poll(() => client.line('DBSIZE'), PATIENCE).toBe(0);
});

test('LTRIM visits few elements, and the size is exact again later', async () => {
  await repeat(12_000, "'RPUSH', k, string.rep('x', i > 6000 and 1 or 50) .. i");
  await client.line('COPY {k} {k}same');
  await repeat(2, "'LTRIM', k, 3000, -1", '{k}same');
  expect((await measured('LTRIM {k} 6000 -1')).entries).toBeLessThan(500);
  await client.last('RENAME {k} {k}trim|WATCH {k}trim');
  await untilTidy();
  expect(await client.last('MULTI|LLEN {k}trim|LINDEX {k}trim 1|EXEC')).toEqual([6_000, 'x6002']);
  expect(await client.line('MEMORY USAGE {k}trim')).toBe(await client.line('MEMORY USAGE {k}same'));
});

test('ZREMRANGEBYSCORE visits few members, and nobody sees those that it leaves to the background', async () => {
  await repeat(3_000, "'ZADD', k, i, 'm' .. i");
  await client.line('COPY {k} {k}same');
  await repeat(2_000, "'ZREM', k, 'm' .. (i + 100)", '{k}same');
  const { reply, entries } = await measured('ZREMRANGEBYSCORE {k} 101 2100');
  expect([reply, entries < 500]).toEqual([2_000, true]);
  await client.line('COPY {k} {k}trim');
  const same = async (line: string): Promise<void> =>
    expect(await client.line(line.replace('#', '{k}trim'))).toEqual(await client.line(line.replace('#', '{k}same')));
  for (const line of [
    'ZSCORE # m500',
    'ZREM # m501',
    'ZADD # 502 m502',
    'ZINCRBY # 1 m503',
    'ZUNION 1 #',
    'ZSCAN # 0 COUNT 5000',
  ])
    await same(line);
  await untilTidy();
  for (const line of ['ZSCAN # 0 COUNT 50', 'ZRANGE # 0 -1', 'MEMORY USAGE #']) await same(line);
});

test.each(['ACKED', 'DELREF'])('XTRIM %s visits no entry before the first that is pending', async (rule) => {
  await repeat(3_000, "'XADD', k, i, 'f', i");
  await client.last('XGROUP CREATE {k} g 2490|XREADGROUP GROUP g c COUNT 1 STREAMS {k} >|XGROUP SETID {k} g $');
  const { reply, entries } = await measured(`XTRIM {k} MINID 2501 ${rule}`);
  expect([reply, entries < 500]).toEqual([rule === 'ACKED' ? 2_499 : 2_500, true]);
});

test.each([0, 1])('SCAN and RANDOMKEY pass over few expired keys at a time in database %d', async (database) => {
  await client.call('SELECT', database);
  for (let tag = 0; tag < 40; tag += 1) await repeat(100, "'SET', k .. i, i, 'PX', 1", `{${tag}}`);
  doors.clock.offset_ms += 10;
  expect((await measured('SCAN 0')).entries).toBeLessThan(1_000);
  const { reply, entries } = await measured('RANDOMKEY');
  expect([reply, entries < 1_000]).toEqual([null, true]);
  await client.line('SET alive v');
  for (let draw = 0; draw < 5; draw += 1) expect(await client.line('RANDOMKEY')).toBe('alive');
});

test('RANDOMKEY counts the keys of slots that have expired as a whole, and does not read them', async () => {
  for (let tag = 0; tag < 40; tag += 1) await repeat(tag % 2 ? 100 : 600, "'SET', k .. i, i, 'PX', 1", `{${tag}}`);
  doors.clock.offset_ms += 10;
  const step = vi.spyOn(LongWork.prototype, 'step');
  expect(await client.line('RANDOMKEY')).toBeNull();
  expect(step.mock.calls.length).toBeLessThan(3_000);
  for (const line of ['SET {38}z v', 'SET {38}z v EX 1000']) {
    await client.line(line);
    expect(await client.line('RANDOMKEY')).toBe('{38}z');
  }
});

test('RANDOMKEY reads neither all counts nor a whole slot, and can draw any key', async () => {
  await client.last(Array.from({ length: 400 }, (_, index) => `SET k${index} v`).join('|'));
  await repeat(400, "'SET', k .. i, i");
  await client.line('DBSIZE');
  const drawn = new Set<string>();
  for (let draw = 0; draw < 100; draw += 1) {
    const { reply, entries } = await measured('RANDOMKEY');
    expect(entries).toBeLessThan(10);
    drawn.add(String(reply));
  }
  const tagged = [...drawn].filter((key) => key.startsWith('{k}')).length;
  expect(Math.min(tagged, drawn.size - tagged)).toBeGreaterThan(25);
});

test('writes that leave nothing to remove cause no scan', async () => {
  await client.line('SET first v EX 1000');
  doors.clock.standStill = false;
  const run = vi.spyOn(ReclaimSweep.prototype, 'run');
  const isAsleep = () => doors.cluster.routers.every(({ scheduler }) => scheduler.plannedCount <= 1);
  await vi.waitUntil(() => run.mock.calls.length >= 4 && isAsleep(), PATIENCE);
  run.mockClear();
  const scan = vi.spyOn(LeaderTransaction.prototype, 'scan');
  await client.line('SET first w EX 1000');
  await vi.waitUntil(() => run.mock.calls.length > 0 && isAsleep(), PATIENCE);
  expect(scan).not.toHaveBeenCalled();
});

test('XPENDING reads no more entries than it is asked for', async () => {
  await repeat(300, "'XADD', k, i, 'f', i");
  await client.last('XGROUP CREATE {k} g 0|XREADGROUP GROUP g c STREAMS {k} >');
  expect((await measured('XPENDING {k} g - + 10')).entries).toBeLessThan(20);
});

test.each([10, -10])('HRANDFIELD %d passes over expired fields once', async (count) => {
  await repeat(41, "'HSET', k, 'stays' .. i, i");
  await repeat(4_000, "'HSETEX', k, 'PX', 1, 'FIELDS', 1, i, i");
  doors.clock.offset_ms += 10;
  const { reply, entries } = await measured(`HRANDFIELD {k} ${count}`);
  expect(reply).toEqual(Array.from({ length: 10 }, () => expect.stringContaining('stays')));
  expect(entries).toBeLessThan(4_500);
});

test('expired fields are counted without a visit, and removed in pieces', async () => {
  await client.line('HSET {k} stays 1');
  await repeat(3_000, "'HSETEX', k, 'PX', 1, 'FIELDS', 1, i, i");
  doors.clock.offset_ms += 10;
  const { reply, entries } = await measured('HLEN {k}');
  expect([reply, entries < 500]).toEqual([1, true]);
  await untilTidy();
  expect(doors.cluster.entries().size).toBe(3);
});
