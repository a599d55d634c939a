import { afterEach, expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { Overlay } from '../overlay/overlay.ts';
import { SortedFile } from './sorted-file.ts';
import { ALL, type Change, keyOf, StoreRig, scanned, sorted } from './store-rig.test-support.ts';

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
  expect([rig.store.count(key(7), key(9_000)), rig.store.keyAt(key(7), ALL.hi, 8_000)]).toEqual([8_992, key(8_008)]);
  expect(new Set(opened.mock.calls.map(([block]) => block)).size).toBeLessThan(8);
});

test('the first key is found without counting those before a change in the overlay', async () => {
  const { store } = await filled(1_000);
  const overlay = new Overlay(store);
  overlay.openBatch(1).put(key(999), Buffer.from('new'));
  const counted = vi.spyOn(store, 'count');
  expect(overlay.keyAt(key(1), ALL.hi, 0, true)).toBe(key(1));
  expect(counted).not.toHaveBeenCalled();
});
