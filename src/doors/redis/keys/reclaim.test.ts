import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Budget } from '../../common/budget.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { reclaimRangeEnd, reclaimRangeStart } from './key-layout.ts';
import { ReclaimSweep } from './reclaim.ts';

let doors: TestDoors;
let client: RawClient;

/** The background stands still: tests run its sweep themselves. */
beforeEach(async () => {
  doors = await startDoors(1, 1, { configuration: { 'packed-max-entries': '4' } });
  doors.clock.standStill = true;
  client = await doors.single();
});
afterEach(() => doors.stop());

async function fill(name: string, key: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 1_000) {
    const words: string[] = [];
    for (let index = from; index < Math.min(count, from + 1_000); index += 1) {
      words.push(
        ...(name === 'ZADD' ? [String(index), `m${index}`] : name === 'HSET' ? [`m${index}`, 'v'] : [`m${index}`]),
      );
    }
    await client.call(name, key, ...words);
  }
}

function stored(): { elements: number; reclaim: number; all: number } {
  const keys = [...doors.cluster.entries().keys()];
  return {
    elements: keys.filter((key) => key.charCodeAt(3) === 0 && key[6] === 'e').length,
    reclaim: keys.filter((key) => key >= reclaimRangeStart(0) && key < reclaimRangeEnd(16_383)).length,
    all: keys.length,
  };
}

/** Under a clock that stands still. */
const budget = (): Budget => new Budget({ monotonic_ms: () => 0 });

/** Runs pieces until nothing is left; returns how many there were. */
function sweep(reclaim = new ReclaimSweep({ slotFirst: 0, slotLast: 16_383 })): number {
  for (let pieces = 1; ; pieces += 1) {
    reclaim.run(doors.cluster.storeOf(0).transaction(), budget());
    if (!reclaim.settle(true)) return pieces;
  }
}

describe('a large collection that is gone', () => {
  test.each(['SADD', 'HSET', 'ZADD', 'RPUSH'])(
    'leaves one entry, and its elements go in one piece: %s',
    async (name) => {
      await fill(name, 'k', 3_000);
      // A page holds a few dozen elements.
      expect(stored().elements).toBeGreaterThan(3_000 / 64);
      const before = stored().all;
      expect(await client.line('DEL k')).toBe(1);
      // Metadata and count are gone, the reclaim entry is new: nothing else was touched.
      expect(before - stored().all).toBe(1);
      expect(await client.line('EXISTS k')).toBe(0);
      expect(await client.line('DBSIZE')).toBe(0);
      expect(await client.line('SCAN 0')).toEqual(['0', []]);
      expect(sweep()).toBe(1);
      expect(stored().all).toBe(0);
    },
  );

  test('is not seen by the key that is made again meanwhile', async () => {
    await fill('SADD', 'k', 1_000);
    await client.line('DEL k');
    await client.line('SADD k a b c d e f');
    expect(await client.line('SCARD k')).toBe(6);
    expect(await client.line('SISMEMBER k m1')).toBe(0);
    sweep();
    expect(((await client.line('SMEMBERS k')) as string[]).sort()).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
    expect(await client.line('SRANDMEMBER k -3')).toHaveLength(3);
  });

  test.each([
    ['SET {k} x', 0],
    ['EXPIRE {k} -1', 0],
    ['SUNIONSTORE {k} {k}none', 0],
    ['SPOP {k} 900', 100],
    ['RENAME {k}other {k}', 0],
  ])('goes likewise after %s', async (line, left) => {
    await client.line('SET {k}other x');
    await fill('SADD', '{k}', 1_000);
    await client.line(line);
    expect(stored().reclaim).toBe(1);
    sweep();
    const { elements, reclaim } = stored();
    expect(reclaim).toBe(0);
    expect([Math.sign(elements), elements <= left / 10]).toEqual([Math.sign(left), true]);
  });

  test('keeps its elements when it is renamed, and has its own when it is copied', async () => {
    await fill('ZADD', '{k}1', 1_000);
    await client.line('RENAME {k}1 {k}2');
    expect(stored().reclaim).toBe(0);
    await client.line('COPY {k}2 {k}3');
    await client.line('ZREMRANGEBYRANK {k}2 0 9');
    await client.line('DEL {k}2');
    sweep();
    expect(await client.line('ZCARD {k}3')).toBe(1_000);
    expect(await client.line('ZRANK {k}3 m500')).toBe(500);
    expect(await client.line('ZRANGE {k}3 500 501')).toEqual(['m500', 'm501']);
  });

  test('goes at once with FLUSHALL, the reclaim queue included', async () => {
    await fill('SADD', 'k', 500);
    await fill('SADD', 'j', 500);
    await client.line('DEL j');
    await client.line('FLUSHALL');
    expect(doors.cluster.entries().size).toBe(0);
  });

  test('shares a piece with many others, and is found again when that piece was lost', async () => {
    await client.call(
      'EVAL',
      "for i = 1, 1000 do redis.call('SADD', KEYS[1], 1, 2, 3, 4, 5) redis.call('DEL', KEYS[1]) end",
      '1',
      'k',
    );
    const reclaim = new ReclaimSweep({ slotFirst: 0, slotLast: 16_383 });
    reclaim.run({ ...silent(), scan: doors.cluster.storeOf(0).transaction().scan }, budget());
    expect(reclaim.settle(false)).toBe(false);
    expect(sweep(reclaim)).toBe(2);
    expect(doors.cluster.entries().size).toBe(0);
  });
});

/** A transaction whose writes are lost. */
function silent(): Parameters<ReclaimSweep['run']>[0] {
  return {
    now_ms: 0,
    term: 1,
    sequence: 1,
    get: () => undefined,
    put: () => undefined,
    delete: () => undefined,
    deleteRange: () => undefined,
    scan: () => undefined,
    count: () => 0,
    keyAt: () => undefined,
  };
}

test('the background removes the elements of what is gone, and fields and keys that have expired', async () => {
  const others = await startDoors(1, 1, { configuration: { 'packed-max-entries': '4' } });
  const connection = await others.single();
  const members = Array.from({ length: 1_200 }, (_, index) => `m${index}`);
  await connection.call('SADD', 'set', ...members);
  await connection.call('HSET', 'hash', ...members.flatMap((member) => [member, 'v']));
  await connection.call('HPEXPIRE', 'hash', '1000', 'FIELDS', '1200', ...members);
  await connection.call('HSET', 'small', 'stays', '1', 'goes', '2');
  await connection.call('HPEXPIRE', 'small', '1000', 'FIELDS', '1', 'goes');
  await connection.line('DEL set');
  expect(await connection.line('HLEN hash')).toBe(1_200);
  others.clock.offset_ms += 2_000;
  // Exact at once, whatever the background has done.
  expect(await connection.line('EXISTS hash')).toBe(0);
  expect(await connection.line('HLEN small')).toBe(1);
  expect(await connection.line('HGETALL small')).toEqual(['stays', '1']);
  // metadata and count of `small`.
  await expect.poll(() => others.cluster.entries().size, { timeout: 10_000 }).toBe(2);
  expect(await connection.line('DBSIZE')).toBe(1);
  await others.stop();
});
