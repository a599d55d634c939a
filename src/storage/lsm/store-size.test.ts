import { expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import type { KeyFinder, KeyRange } from '../ordered-store.ts';
import { StoreReader } from './store-reader.ts';
import { type Change, keyOf, randomWrite, StoreRig, sorted } from './store-rig.test-support.ts';

const SIZES = { blockBytes: 2_048, fileBytes: 16 * 1024 * 1024, runsMax: 5, quiet_ms: 1_000 };
const TABLES = 250;
const ROWS = 200;
const ROW_BYTES = 6 + 40;

/** The first half of the slots in each space that has keys, found as a tablet does. */
function halves(content: KeyFinder): KeyRange[] {
  const ranges: KeyRange[] = [];
  for (let space = 0; ; space += 1) {
    const key = content.firstKey(keyOf(space, 0), keyOf(255, 0));
    if (key === undefined) return ranges;
    space = key.charCodeAt(3);
    ranges.push({ lo: keyOf(space, 0), hi: keyOf(space, ROWS / 2) });
  }
}

async function withTables() {
  /** For each turn of the event loop, the walks through the store that it had. */
  const turns = [0];
  const after = (delay_ms: number, callback: () => void) => {
    if (delay_ms === 0) setImmediate(() => void (turns.push(0) && callback()));
    return { cancel: () => undefined };
  };
  const rig = await new StoreRig(SIZES).open({ clock: { monotonic_ms: () => 0, after } });
  const rowsOf = (table: number) =>
    Array.from({ length: ROWS }, (_, slot): Change => [keyOf(table, slot), 'v'.repeat(40)]);
  await rig.write({ entries: Array.from({ length: TABLES }, (_, table) => rowsOf(table)).flat() });
  const { walk } = StoreReader.prototype;
  const spy = vi.spyOn(StoreReader.prototype, 'walk').mockImplementation(function (this: StoreReader, ...all) {
    turns.push((turns.pop() as number) + 1);
    walk.apply(this, all);
  });
  const estimate = async () => rig.store.estimateBytes((await rig.store.findRanges(halves)) ?? []);
  return { rig, turns, spy, estimate };
}

test('many small tables are read a few at a stretch, and again only when they have changed', async (context) => {
  const { rig, turns, spy, estimate } = await withTables();
  context.onTestFinished(() => spy.mockRestore());
  const bytes = (TABLES * ROWS * ROW_BYTES) / 2;
  expect(await Promise.all([estimate(), estimate()])).toEqual([bytes, bytes]);
  expect(Math.max(...turns)).toBeLessThan(30);
  await rig.write({ entries: [[keyOf(7, 1, 'new'), 'v']], ranges: [{ lo: keyOf(9, 0), hi: keyOf(9, 10) }] });
  spy.mockClear();
  expect(await estimate()).toBe(bytes + 10 - 10 * ROW_BYTES);
  expect(spy.mock.calls.map(([lo]) => lo)).toEqual([keyOf(7, 0), keyOf(9, 0)]);
});

test('an estimate goes on through a merge, and ends when the store is closed', async (context) => {
  const { rig, spy, estimate } = await withTables();
  context.onTestFinished(() => spy.mockRestore());
  await rig.write({ entries: [[keyOf(7, 1), 'w'.repeat(40)]] });
  expect(await Promise.all([estimate(), rig.store.compact()])).toEqual([(TABLES * ROWS * ROW_BYTES) / 2, undefined]);
  await rig.write({ ranges: [{ lo: keyOf(0, 1), hi: keyOf(TABLES - 1, 1) }] });
  await Promise.all([estimate(), rig.store.close()]);
  expect(await rig.store.findRanges(halves)).toBeNull();
});

test.each([1, 2, 3])('what is remembered follows writes, deleted ranges and merges: seed %i', async (seed) => {
  const prng = new Prng(seed);
  const rig = await new StoreRig().open();
  for (let round = 0; round < 100; round += 1) {
    await rig.write(randomWrite(prng));
    await (prng.chance(0.2) ? rig.quiet() : rig.merged());
    const entries = sorted(rig.expected, { lo: keyOf(0, 0), hi: keyOf(255, 0) });
    const ranges = (await rig.store.findRanges(halves)) ?? [];
    expect(await rig.store.estimateBytes(ranges)).toBe(entries.flat().join('').length);
  }
});
