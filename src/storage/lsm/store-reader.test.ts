import { afterEach, expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { Overlay } from '../overlay/overlay.ts';
import { RangeSet } from '../overlay/range-set.ts';
import { FileIndex } from './file-index.ts';
import { SortedFile } from './sorted-file.ts';
import {
  ALL,
  after,
  type Change,
  countIn,
  keyAtIn,
  keyOf,
  StoreRig,
  scanned,
  sorted,
} from './store-rig.test-support.ts';

const key = (number: number): string => keyOf(0, 0, `${number}`.padStart(5, '0'));
const puts = (keys: number[]): Change[] => keys.map((number) => [key(number), 'value']);

afterEach(() => vi.restoreAllMocks());

async function filled(count: number): Promise<StoreRig> {
  const rig = await new StoreRig({ blockBytes: 512, fileBytes: 2 ** 20, runsMax: 5, quiet_ms: 1_000 }).open();
  await rig.write({ entries: puts(Array.from({ length: count }, (_, number) => number)) });
  return rig;
}

test.each([false, true])('seeks beside a sparse run and deleted ranges stay cheap; reverse: %s', async (reverse) => {
  const rig = await filled(4_000);
  await rig.write({ entries: puts([0, 3_999]) });
  await rig.write({ ranges: [5, 10, 3_980, 3_990].map((from) => ({ lo: key(from), hi: key(from + 2) })) });
  const prng = new Prng(1);
  const opened = vi.spyOn(SortedFile.prototype, 'entriesOf');
  for (let seek = 0; seek < 300; seek += 1) {
    opened.mockClear();
    const from = `${key(20 + prng.below(3_900))}.`;
    const range = reverse ? { lo: '', hi: from } : { lo: from, hi: ALL.hi };
    expect(scanned(rig.store, range, reverse, 1)).toEqual([sorted(rig.expected, range).at(reverse ? -1 : 0)]);
    expect(opened.mock.calls.length).toBeLessThan(12);
  }
});

test('count and keyAt read only the blocks at the ends, and around newer entries', async () => {
  const rig = await filled(10_000);
  await rig.write({ entries: [[key(5_000), null]] });
  const opened = vi.spyOn(SortedFile.prototype, 'entriesOf');
  expect([countIn(rig.store, key(7), key(9_000)), keyAtIn(rig.store, key(7), ALL.hi, 8_000)]).toEqual([
    8_992,
    key(8_008),
  ]);
  expect(new Set(opened.mock.calls.map(([block]) => block)).size).toBeLessThan(8);
});

test('the first key is found without counting those before a change in the overlay', async () => {
  const { store } = await filled(1_000);
  const overlay = new Overlay(store);
  overlay.openBatch(1).put(key(999), Buffer.from('new'));
  const opened = vi.spyOn(SortedFile.prototype, 'entriesOf');
  expect(overlay.keyAt(key(1), ALL.hi, 0, true)).toBe(key(1));
  expect(new Set(opened.mock.calls.map(([block]) => block)).size).toBe(1);
});

test('ranks among many changes in the overlay do not seek for each of them', async () => {
  const overlay = new Overlay((await filled(10_000)).store);
  const batch = overlay.openBatch(1);
  for (let number = 100; number < 600; number += 1) batch.delete(key(number));
  const sought = vi.spyOn(FileIndex.prototype, 'blockFrom');
  const opened = vi.spyOn(SortedFile.prototype, 'entriesOf');
  expect([overlay.count('', key(9_000), true), overlay.keyAt('', ALL.hi, 8_000, true)]).toEqual([8_500, key(8_500)]);
  expect(sought.mock.calls.length).toBeLessThan(10);
  expect(new Set(opened.mock.calls.map(([block]) => block)).size).toBeLessThan(20);
});

test('ranks agree with a plain map, through runs, cells and deleted ranges of each layer', async () => {
  for (let seed = 0; seed < 40; seed += 1) {
    const prng = new Prng(seed);
    const rangeOf = (length: number, from = prng.below(420)) => ({
      lo: key(from),
      hi: key(from + 1 + prng.below(length)),
    });
    const draw = () => ({
      ranges: Array.from({ length: prng.below(3) }, () => rangeOf(40)),
      entries: Array.from(
        { length: prng.pick([1, 10, 200]) },
        (): Change => [key(prng.below(420)), prng.pick([null, null, 'v', 'v'.repeat(600)])],
      ),
    });
    const rig = await filled(400);
    for (let runs = prng.below(3); runs > 0; runs -= 1) await rig.write(draw());
    const overlay = new Overlay(rig.store);
    let { expected } = rig;
    for (const sequence of [1, 2, 3]) {
      const [write, batch] = [draw(), overlay.openBatch(sequence)];
      for (const { lo, hi } of write.ranges) batch.deleteRange(lo, hi);
      for (const [key, value] of write.entries) {
        if (value === null) batch.delete(key);
        else batch.put(key, Buffer.from(value));
      }
      expected = after(expected, write);
      for (let look = 0; look < 20; look += 1) {
        const { lo, hi } = rangeOf(400);
        const keys = sorted(expected, { lo, hi }).map(([key]) => key);
        const index = prng.below(keys.length + 2);
        const found = [overlay.count(lo, hi, true), overlay.keyAt(lo, hi, index, true)];
        expect(found, `seed ${seed}`).toEqual([keys.length, keys[index]]);
      }
      batch.seal();
      overlay.commit(batch, sequence);
      if (sequence === 1) overlay.beginFlush();
    }
  }
});

const evens = Array.from({ length: 500 }, (_, at) => 2 * at);
const rangesAt = (numbers: number[]) => numbers.map((number) => ({ lo: key(number), hi: `${key(number)}.` }));

test.each([false, true])(
  'a seek passes no deleted range beyond the key that it finds; reverse: %s',
  async (reverse) => {
    const rig = await filled(0);
    await rig.write({ entries: puts(evens) });
    await rig.write({ ranges: rangesAt(evens), entries: puts(evens.map((even) => even + 1)) });
    const sought = vi.spyOn(FileIndex.prototype, 'blockFrom');
    expect(scanned(rig.store, ALL, reverse, 1)).toEqual([[key(reverse ? 999 : 1), 'value']]);
    expect(sought.mock.calls.length).toBeLessThan(10);
  },
);

test('a seek passes no deleted range for a run that has keys only in other spaces', async () => {
  const rig = await filled(0);
  const inSpace = (number: number) => keyOf(1, 0, key(number));
  await rig.write({ entries: [0, 2].map((space) => [keyOf(space, 0, 'k'), 'value']) });
  await rig.write({ entries: [0, 2_000].map((number) => [inSpace(number), 'value']) });
  await rig.write({ ranges: evens.map((even) => ({ lo: inSpace(even + 1), hi: inSpace(even + 2) })) });
  const asked = vi.spyOn(RangeSet.prototype, 'firstGap');
  expect(rig.store.firstKey(inSpace(0), inSpace(3_000))).toBe(inSpace(0));
  expect(asked.mock.calls.length).toBeLessThan(10);
});

test('a write of many small ranges searches the runs below once for each block', async () => {
  const rig = await filled(1_000);
  const searched = vi.spyOn(FileIndex.prototype, 'blocksOf');
  await rig.write({ ranges: rangesAt(evens) });
  expect(searched.mock.calls.length).toBeLessThan(60);
});

test('a merge gathers the ranges of its runs in order, so that none is moved for another', async () => {
  const rig = await filled(1_000);
  await rig.write({ ranges: rangesAt(evens) });
  await rig.write({ ranges: rangesAt(evens.map((even) => even + 1)) });
  const added = vi.spyOn(RangeSet.prototype, 'add');
  await rig.store.compact();
  const { calls, contexts } = added.mock;
  expect(calls.length).toBeGreaterThan(1_000);
  expect(calls.filter(([lo], at) => contexts[at] === contexts[at - 1] && lo < (calls[at - 1]?.[0] ?? ''))).toEqual([]);
});

test('the search for a first key passes many deletions in pieces', async () => {
  const rig = await filled(20_000);
  await rig.write({ entries: Array.from({ length: 3_000 }, (_, number): Change => [key(number), null]) });
  expect([0, 1, 2].map(() => rig.store.firstKey('', ALL.hi))).toEqual([key(1_024), expect.any(String), key(3_000)]);
  expect(scanned(rig.store, ALL, false, 1)).toEqual([[key(3_000), 'value']]);
});
