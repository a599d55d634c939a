import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { LongWork } from '../../../tablet/long-work.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { scanHash } from '../keys/scan-hash.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { formatCursor, parseCursor, WHOLE_SLOT_KEYS_MAX } from './scan.ts';

let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(3, 6);
  client = await doors.single();
});
afterEach(() => {
  vi.restoreAllMocks();
  return doors.stop();
});

/** A whole iteration; `between` runs after each call. */
async function scanAll(
  args: readonly string[] = [],
  between = async (): Promise<void> => undefined,
  from = client,
): Promise<string[]> {
  const found: string[] = [];
  let cursor = '0';
  let calls = 0;
  do {
    const [next, keys] = (await from.call('SCAN', cursor, ...args)) as [string, string[]];
    found.push(...keys);
    cursor = next;
    expect(Number.isSafeInteger(Number(cursor))).toBe(true);
    calls += 1;
    expect(calls).toBeLessThan(10_000);
    await between();
  } while (cursor !== '0');
  return found;
}

describe('SCAN', () => {
  test('returns every key once when nothing is written meanwhile', async () => {
    const keys = Array.from({ length: 700 }, (_, index) => `key:${index}`);
    await Promise.all(keys.map((key) => client.call('SET', key, '1')));
    expect((await scanAll()).sort()).toEqual([...keys].sort());
    expect((await scanAll(['COUNT', '1000'])).sort()).toEqual([...keys].sort());
    expect((await scanAll(['COUNT', '1'])).sort()).toEqual([...keys].sort());
    expect((await scanAll(['MATCH', 'key:1?'])).sort()).toEqual(keys.slice(10, 20).sort());
    expect(await scanAll(['TYPE', 'hash'])).toEqual([]);
    expect((await scanAll(['TYPE', 'STRING', 'COUNT', '100'])).length).toBe(700);
  });

  test('returns the keys of a large slot in parts', async () => {
    const keys = Array.from({ length: WHOLE_SLOT_KEYS_MAX.value * 2 }, (_, index) => `{tag}${index}`);
    await Promise.all(keys.map((key) => client.call('SET', key, '1')));
    const [cursor, first] = (await client.line('SCAN 0 COUNT 100')) as [string, string[]];
    expect(cursor).not.toBe('0');
    expect(first.length).toBeLessThan(150);
    expect((await scanAll(['COUNT', '100'])).sort()).toEqual([...keys].sort());
  });

  describe('in a large slot', () => {
    const keys = Array.from({ length: 3_000 }, (_, index) => `{tag}${index}`).sort();
    const step = (cursor: string) => client.line(`SCAN ${cursor} COUNT 100`) as Promise<[string, string[]]>;
    const moveLeaders = (): void => {
      for (const { id, leader } of doors.cluster.tablets) doors.cluster.setLeader(id, ((leader ?? 0) % 3) + 1);
    };
    beforeEach(() => client.call('MSET', ...keys.flatMap((key) => [key, '1'])));

    test('reads each key about once, also for two scans in step', async () => {
      const reads = vi.spyOn(LongWork.prototype, 'step');
      const [first, second] = await Promise.all([scanAll(), scanAll([], undefined, await doors.single())]);
      expect([first, second, reads.mock.calls.length < 3 * keys.length]).toEqual([keys, keys, true]);
    });

    test('goes on from a cursor that is used twice, and ends although leaders move all the time', async () => {
      const [cursor] = await step('0');
      expect((await step(cursor))[1]).toEqual((await step(cursor))[1]);
      expect(new Set(await scanAll(['COUNT', '400'], async () => moveLeaders()))).toEqual(new Set(keys));
    });

    test('goes on behind a key that was deleted', async () => {
      const [cursor] = await step('0');
      await client.call('DEL', keys[100] as string);
      expect((await step(cursor))[1]).toEqual(keys.slice(101, 201));
    });

    test.each(['the next key is deleted', 'another scan stops'])('skips no key at a new leader: %s', async (event) => {
      const [early, late] = ['{tag}10di554', '{tag}dv8cm8'];
      expect(scanHash(early)).toBe(scanHash(late));
      await client.call('MSET', early, '1', late, '1');
      const all = [...keys, early, late].sort();
      const scanTo = (key: string) => client.line(`SCAN 0 COUNT ${all.indexOf(key)}`) as Promise<[string, string[]]>;
      let [cursor, found] = await scanTo(early);
      moveLeaders();
      if (event === 'another scan stops') await scanTo(late);
      else await client.call('DEL', early);
      while (cursor !== '0') {
        const [next, more] = await step(cursor);
        [cursor, found] = [next, [...found, ...more]];
      }
      const seen = new Set(found);
      expect(keys.filter((key) => !seen.has(key)).length).toBe(0);
    });
  });

  test('returns each key that is there throughout, whatever is written in between', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 700 }),
        fc.boolean(),
        fc.integer({ min: 1, max: 50 }),
        fc.iterator(fc.integer({ min: 0, max: 1_000_000 }), { minLength: Number.POSITIVE_INFINITY }),
        async (count, oneSlot, step, numbers) => {
          await client.line('FLUSHALL');
          const name = (index: number): string => (oneSlot ? `{s}${index}` : `k${index}`);
          const staying = Array.from({ length: count }, (_, index) => name(index));
          await Promise.all(staying.map((key) => client.call('SET', key, '1')));
          const draw = (): number => numbers.next().value as number;
          const found = await scanAll(['COUNT', String(step * 5)], async () => {
            await Promise.all(
              Array.from({ length: 8 }, () => {
                const passing = name(1_000 + (draw() % 300));
                return client.call(...(draw() % 2 === 0 ? ['SET', passing, '1'] : ['DEL', passing]));
              }),
            );
          });
          const seen = new Set(found);
          expect(staying.filter((key) => !seen.has(key))).toEqual([]);
        },
      ),
      { numRuns: 15 },
    );
  });

  test('finds every key once, master after master, while leaders move', async () => {
    const keys = Array.from({ length: 300 }, (_, index) => `key:${index}`);
    await Promise.all(keys.map((key) => client.call('SET', key, '1')));
    const found: string[] = [];
    let size = 0;
    for (const node of [1, 2, 3]) {
      const master = await doors.clustered(node);
      found.push(...(await scanAll([], async () => undefined, master)));
      size += (await master.line('DBSIZE')) as number;
      // From a node that is asked later to one that was asked before.
      doors.cluster.setLeader(3, node);
    }
    expect(found.sort()).toEqual([...keys].sort());
    expect(size).toBe(keys.length);
  });

  test.each(['comes back', 'is drained'])('finds every key, master after master, while a node %s', async (event) => {
    const keys = Array.from({ length: 300 }, (_, index) => `key:${index}`);
    await Promise.all(keys.map((key) => client.call('SET', key, '1')));
    const { cluster } = doors;
    const moving = cluster.tablets.filter(({ leader }) => leader === 3);
    const [before, after, masters] = event === 'comes back' ? [1, 3, [2, 1]] : [3, 1, [1, 2, 3]];
    for (const { id } of moving) cluster.setLeader(id, before);
    const found = new Set<string>();
    for (const node of masters) {
      for (const key of await scanAll([], async () => undefined, await doors.clustered(node))) found.add(key);
      for (const { id } of moving) cluster.setLeader(id, after);
    }
    expect(found).toEqual(new Set(keys));
  });

  test.each(['is dead', 'was removed'])('the share of a master that %s is with the others', async (state) => {
    const keys = Array.from({ length: 300 }, (_, index) => `k${index}`);
    const client = await doors.single();
    await Promise.all(keys.map((key) => client.call('SET', key, '1')));
    const { cluster } = doors;
    for (const { id, leader } of cluster.tablets) if (leader === 3) cluster.setLeader(id, (id % 2) + 1);
    cluster.setAlive(3, false);
    if (state === 'was removed') {
      cluster.nodes = cluster.nodes.filter(({ id }) => id !== 3);
      cluster.tablets = cluster.tablets.map((tablet) => ({
        ...tablet,
        replicas: tablet.replicas.filter((id) => id !== 3),
      }));
      cluster.version += 1;
    }
    const found: string[] = [];
    for (const node of [1, 2]) found.push(...(await scanAll([], async () => undefined, await doors.clustered(node))));
    expect(found.sort()).toEqual([...keys].sort());
  });

  test('cursors are decimal numbers that read back', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 16_383 }), fc.integer({ min: 0, max: 2 ** 39 - 1 }), (slot, position) => {
        expect(parseCursor(formatCursor({ slot, position }))).toEqual({ slot, position });
      }),
    );
    expect(parseCursor('abc')).toBeUndefined();
    expect(parseCursor('18446744073709551615')).toEqual({ slot: 16_384, position: 0 });
  });
});
