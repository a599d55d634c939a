import { expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { withoutStalls } from '../cold-reads.ts';
import { withColdReads } from '../page-cache.test-support.ts';
import { OpenFiles } from './open-files.ts';
import {
  type Change,
  countIn,
  keyOf,
  randomKey,
  randomRange,
  randomWrite,
  SMALL,
  StoreRig,
  scanned,
  sorted,
} from './store-rig.test-support.ts';

function coldRig(prng: Prng, share: number, delay: () => Promise<unknown>, sizes = SMALL): Promise<StoreRig> {
  const rig = new StoreRig(sizes);
  const open = rig.disk.openToRead.bind(rig.disk);
  rig.disk.openToRead = (path) => withColdReads(open(path), prng, share, delay);
  return rig.open();
}

test('reads that are interrupted anywhere give the right answers, also when their files are merged away meanwhile', async () => {
  const prng = new Prng(1);
  const rig: StoreRig = await coldRig(prng, 0.1, () => (prng.chance(0.2) ? rig.quiet() : Promise.resolve()));
  const { store } = rig;
  for (let step = 0; step < 60; step += 1) {
    await rig.write(randomWrite(prng));
    const reads = Array.from({ length: 5 }, async () => {
      const [range, key, reverse] = [randomRange(prng), randomKey(prng), prng.chance(0.5)];
      const within = sorted(rig.expected, range);
      store.coldReads.prefetch(key);
      const read = () => [
        scanned(store, range, reverse),
        countIn(store, range.lo, range.hi),
        store.get(key)?.latin1Slice(),
      ];
      expect(await withoutStalls(store.coldReads, read)).toEqual([
        reverse ? within.toReversed() : within,
        within.length,
        rig.expected.get(key),
      ]);
    });
    await Promise.all(reads);
  }
  expect(store.coldReads.waits).toBeGreaterThan(100);
});

test('those who wait for a disk that hangs try again, and only one thread of the pool hangs', async () => {
  const hang = vi.fn(() => new Promise(() => undefined));
  const rig = await coldRig(new Prng(1), 1, hang);
  await rig.write({ entries: [[keyOf(0, 0, 'k'), 'value']] });
  const read = vi.fn(() => rig.store.get(keyOf(0, 0, 'k')));
  for (let reader = 0; reader < 3; reader += 1) void withoutStalls(rig.store.coldReads, read);
  await rig.quiet();
  expect([read.mock.calls.length, hang.mock.calls.length]).toEqual([6, 1]);
});

test('a read needs only a few pages of an index that does not fit into memory', async () => {
  const rig = await new StoreRig({ ...SMALL, fileBytes: 128 * 1024 }).open({ indexBytesMax: 16 * 1024 });
  const key = (number: number) => keyOf(0, 0, `${number}`.padStart(5, '0'));
  await rig.write({ entries: Array.from({ length: 20_000 }, (_, number): Change => [key(number), `value ${number}`]) });
  await rig.merged();
  const reads = vi.spyOn(OpenFiles.prototype, 'read');
  for (let at = 0; at < 100; at += 1) expect(rig.store.get(key((at * 7_919) % 20_000))).toBeDefined();
  expect(reads.mock.calls.reduce((sum, [, , into]) => sum + into.length, 0) / 100).toBeLessThan(6_000);
  reads.mockRestore();
});

test('a write of many deleted ranges does not wait for the pages of the indexes below', async () => {
  const rig = await coldRig(new Prng(1), 1, () => Promise.resolve(), { ...SMALL, fileBytes: 2 ** 20 });
  const key = (number: number) => keyOf(0, 0, `${number}`.padStart(5, '0'));
  await rig.write({ entries: Array.from({ length: 20_000 }, (_, number): Change => [key(number), `value ${number}`]) });
  rig.mayMerge = false;
  await rig.write({ ranges: Array.from({ length: 100 }, (_, at) => ({ lo: key(200 * at), hi: key(200 * at + 100) })) });
  const [above, below] = rig.store.stripes[0]?.runs ?? [];
  expect(rig.store.coldReads.stalls).toBeLessThan(10);
  expect(Math.abs(Number(above?.hiddenBytes) / Number(below?.bytes) - 0.5)).toBeLessThan(0.15);
});

test('one prefetch brings the pages of all runs and then the block', async () => {
  const rig = new StoreRig({ ...SMALL, fileBytes: 2 ** 20 });
  const open = rig.disk.openToRead.bind(rig.disk);
  const asked = new Set<string>();
  rig.disk.openToRead = (path) => {
    const file = open(path);
    const readCached = (position: number, into: Buffer) =>
      asked.size === asked.add(`${path} ${position}`).size && file.readNow(position, into) > 0;
    return Object.assign(file, { readCached });
  };
  await rig.open();
  rig.mayMerge = false;
  const key = (number: number) => keyOf(0, 0, `${number}`.padStart(5, '0'));
  for (const run of [0, 1, 2])
    await rig.write({ entries: Array.from({ length: 3_000 }, (_, at): Change => [key(3 * at + run), 'value']) });
  const { coldReads } = rig.store;
  const { stalls, misses } = coldReads;
  expect(coldReads.prefetch(key(4_500))).toBe(false);
  await expect.poll(() => coldReads.misses - misses).toBe(5);
  expect([rig.store.get(key(4_500))?.toString(), coldReads.stalls]).toEqual(['value', stalls]);
});

test.each([false, true])('a long scan over many cold files begins again seldom; descending: %s', async (reverse) => {
  const rig = new StoreRig({ ...SMALL, blockBytes: 1_024, fileBytes: 256 * 1024 });
  const prng = new Prng(1);
  const key = (number: number) => keyOf(0, 0, `${number}`.padStart(5, '0'));
  const value = () => Array.from({ length: 40 }, () => prng.uint32().toString(36)).join('');
  const entries = Array.from({ length: 16_000 }, (_, number): Change => [key(number), value()]);
  const open = rig.disk.openToRead.bind(rig.disk);
  const cached = new Set<string>();
  let isCold = false;
  rig.disk.openToRead = (path) => {
    const file = open(path);
    const read = file.read.bind(file);
    const pagesOf = (from: number, bytes: number) =>
      Array.from({ length: ((from + bytes - 1) >> 9) - (from >> 9) + 1 }, (_, at) => `${path} ${(from >> 9) + at}`);
    const willNeed = (from: number, bytes: number) => {
      if (isCold) for (const page of pagesOf(from, bytes)) cached.add(page);
    };
    return Object.assign(file, {
      willNeed,
      read: (from: number, bytes: number) => read(from, bytes).finally(() => willNeed(from, bytes)),
      readCached: (from: number, into: Buffer) =>
        (!isCold || pagesOf(from, into.length).every((page) => cached.has(page))) && file.readNow(from, into) > 0,
    });
  };
  await rig.open({ descriptorsMax: 100 });
  await rig.write({ entries });
  await rig.merged();
  isCold = true;
  let visits = 0;
  await withoutStalls(rig.store.coldReads, () => {
    rig.store.scan(key(0), key(entries.length), reverse, () => ++visits > 0);
    return true;
  });
  expect(rig.store.coldReads.stalls).toBe(0);
  expect(visits / entries.length).toBeLessThan(2);
});
