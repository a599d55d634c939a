import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { shrinkThresholds } from '../../base/thresholds.ts';
import { withoutStalls } from '../cold-reads.ts';
import { DamagedError, StoreDamagedError, StoreFullError } from '../errors.ts';
import { setOf } from '../lsm/key-ranges.ts';
import { bytesOf, filesOf, RECORDS_FIRST } from '../lsm/layout.ts';
import {
  after,
  type Contents,
  expectReads,
  keyOf,
  randomRange,
  randomWrite,
  SMALL,
  StoreRig,
  scanned,
  sorted,
  type Write,
} from '../lsm/store-rig.test-support.ts';
import type { MemoryDisk } from '../memory-disk.test-support.ts';
import { common, type KeyRange } from '../ordered-store.ts';
import { Overlay } from '../overlay/overlay.ts';
import { withColdReads } from '../page-cache.test-support.ts';
import { SliceSnapshotReader, SnapshotReceiver } from '../snapshot.ts';
import { decodeWriteBatch, encodeWriteBatch } from '../write-batch.ts';
import { readSlice, type SliceLimits } from './read-slice.ts';
import { decodeSlice, narrowSlice } from './slice.ts';
import { batchesOfSlice } from './slice-batches.ts';

afterEach(() => shrinkThresholds(null));

const KEYS: KeyRange = { lo: '', hi: RECORDS_FIRST };
const LIMITS: SliceLimits = { bytes: 16_000, entries: 100 };

function forSeeds(runs: number, run: (prng: Prng) => Promise<void>): Promise<void> {
  const property = fc.property(fc.noShrink(fc.integer()), (seed) => {
    shrinkThresholds(seed);
    return run(new Prng(seed));
  });
  return fc.assert(property, { numRuns: runs * Number(process.env['STORE_RUNS'] ?? 1) });
}

/** Its merges lag behind its writes. */
async function randomStore(prng: Prng): Promise<StoreRig> {
  const rig = await new StoreRig({
    blockBytes: prng.pick([16, 128, 1_024]),
    fileBytes: prng.pick([300, 2_048, 16_384]),
    runsMax: prng.pick([1, 2, 5]),
    quiet_ms: 1_000,
  }).open();
  rig.onChange = async () => {
    for (let turns = prng.pick([0, 0, 5, 200]); turns > 0; turns -= 1) await null;
  };
  for (let steps = prng.pick([0, 3, 15]); steps > 0; steps -= 1) await rig.write(randomWrite(prng));
  return rig;
}

function apply(overlay: Overlay, { ranges = [], entries = [] }: Write): void {
  const values = entries.map(([, value]) => (value === null ? null : Buffer.from(value, 'latin1')));
  const keys = entries.map(([key]) => ({ key }));
  overlay.applyEncoded(encodeWriteBatch(ranges, keys, values), overlay.appliedIndex + 1);
}

function slicesOf(overlay: Overlay, ranges: readonly KeyRange[] = [KEYS], limits = LIMITS): Buffer[] {
  const slices: Buffer[] = [];
  for (let from: string | null = ''; from !== null;) {
    const { slice, next } = readSlice(overlay, ranges, from, limits);
    slices.push(slice);
    from = next;
  }
  return slices;
}

function entriesOf(slices: readonly Buffer[]): [string, string][] {
  const entries: [string, string][] = [];
  const put = (key: string, data: Buffer, from: number, to: number) => entries.push([key, data.latin1Slice(from, to)]);
  for (const batch of slices.flatMap(batchesOfSlice))
    decodeWriteBatch(batch, { put, range: () => expect.unreachable(), delete: () => expect.unreachable() });
  return entries;
}

function randomRanges(prng: Prng): KeyRange[] {
  const ranges = prng.chance(0.3) ? [KEYS] : Array.from({ length: 1 + prng.below(6) }, () => randomRange(prng));
  return setOf(ranges.flatMap((range) => common(range, KEYS) ?? [])).toArray();
}

/** Slices of random ranges of a random state, and the write that they stand for. */
async function randomSlices(
  prng: Prng,
): Promise<{ slices: Buffer[]; write: Required<Omit<Write, 'trailer' | 'inSteps'>> }> {
  const source = await randomStore(prng);
  const overlay = new Overlay(source.store);
  let state: Contents = source.expected;
  for (let steps = prng.below(4); steps > 0; steps -= 1) {
    const write = { ...randomWrite(prng), trailer: [] };
    apply(overlay, write);
    state = after(state, write);
    if (steps === 2) overlay.beginFlush();
    // A scan notes the stretches that it finds empty.
    if (prng.chance(0.5)) overlay.scan(KEYS.lo, KEYS.hi, false, false, () => true);
  }
  let ranges = randomRanges(prng);
  const limits = { bytes: prng.pick([1, 500, 20_000, 1e6]), entries: prng.pick([1, 10, 1_000]) };
  let slices = slicesOf(overlay, ranges, limits);
  if (prng.chance(0.3)) {
    const within = randomRanges(prng);
    slices = slices.flatMap((slice) => narrowSlice(slice, within) ?? []);
    ranges = ranges.flatMap((a) => within.flatMap((b) => common(a, b) ?? []));
  }
  return { slices, write: { ranges, entries: ranges.flatMap((range) => sorted(state, range)) } };
}

test('slices have just the keys of their ranges, as a scan shows them', () =>
  forSeeds(60, async (prng) => {
    const { slices, write } = await randomSlices(prng);
    expect(entriesOf(slices)).toEqual(write.entries);
  }));

test('a store that takes them in beside its merges has those keys in place of its own', () =>
  forSeeds(40, async (prng) => {
    const rig = await randomStore(prng);
    for (let round = 0; round < 3; round += 1) {
      const { slices, write } = await randomSlices(prng);
      await rig.write(randomWrite(prng));
      while (slices.length > 0) await rig.store.ingest(slices.splice(0, prng.pick([1, 4, 1_000])), []);
      rig.expected = after(rig.expected, write);
      expectReads(rig.store, rig.expected, prng);
      expect(scanned(rig.store)).toEqual(sorted(rig.expected));
    }
    await rig.quiet();
    await rig.store.close();
    expect(rig.runFiles).toHaveLength(filesOf(rig.store.stripes).size);
    await rig.open();
    expect(rig.store.damaged).toEqual([]);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  }));

test('a power cut leaves all of an ingestion or none', () =>
  forSeeds(10, async (prng) => {
    const rig = await randomStore(prng);
    const { slices, write } = await randomSlices(prng);
    const record = `${RECORDS_FIRST}r`;
    const allowed = [rig.expected, after(rig.expected, { ...write, trailer: [[record, 'done']] })];
    const cuts: MemoryDisk[] = [];
    rig.onChange = () => cuts.push(rig.disk.clone());
    await rig.store.ingest(slices, [[record, Buffer.from('done')]]);
    for (const disk of cuts.slice(0, 30)) {
      const { store } = await new StoreRig(rig.sizes, disk).open({ freeBytes: async () => 0, checkedBytesMax: 0 });
      expect(allowed.map((contents) => sorted(contents))).toContainEqual(scanned(store));
      await store.close();
    }
  }));

const noise = (prng: Prng, length: number): string =>
  Buffer.from(Array.from({ length }, () => prng.below(256))).latin1Slice();

/** A store with one run of `count` keys in slot 1, and no merges. */
async function filled(count: number, valueBytes = 40, sizes = SMALL): Promise<StoreRig> {
  const prng = new Prng(count);
  const rig = await new StoreRig({ ...sizes, fileBytes: 1e7 }).open();
  rig.mayMerge = false;
  const keys = Array.from({ length: count }, (_, at) => keyOf(0, 1, String(at).padStart(5, '0')));
  await rig.write({ entries: keys.map((key) => [key, noise(prng, valueBytes)]) });
  return rig;
}

test('a flipped bit in any byte of a slice is refused, and the store stays as it was', async () => {
  const source = await filled(8);
  await source.write({ entries: [[keyOf(0, 2), 'v'.repeat(300)]] });
  const overlay = new Overlay(source.store);
  apply(overlay, { entries: [[keyOf(0, 3), 'young']] });
  const [slice] = slicesOf(overlay) as [Buffer];
  const rig = await filled(2);
  const files = rig.runFiles;
  for (let at = 0; at < slice.length; at += 1) {
    const wrong = Buffer.from(slice);
    wrong[at] = (wrong[at] as number) ^ (1 << (at % 8));
    await expect(rig.store.ingest([wrong], [])).rejects.toThrow(DamagedError);
    expect(() => batchesOfSlice(wrong)).toThrow(DamagedError);
  }
  expect([scanned(rig.store), rig.runFiles]).toEqual([sorted(rig.expected), files]);
  await rig.store.ingest([slice], []);
  expect(scanned(rig.store)).toHaveLength(10);
});

test('blocks travel and arrive as they are stored, and become the only run of a stripe', async () => {
  const source = await filled(400);
  const slices = slicesOf(new Overlay(source.store), [{ lo: keyOf(0, 1), hi: keyOf(0, 2) }]);
  expect(slices.map((slice) => decodeSlice(slice).changes.length)).toEqual(slices.map(() => 3));
  const rig = await new StoreRig({ ...SMALL, fileBytes: 30_000 }).open();
  await rig.write({ entries: [0, 1, 2].map((slot) => [keyOf(0, slot, 'old'), 'v']) });
  await rig.store.ingest(slices, []);
  await rig.quiet();
  await rig.quiet();
  expect(rig.store.merges).toBe(0);
  expect(rig.store.stripes.map(({ runs }) => runs.length)).toEqual([1, 1, 1]);
  const indexAtOf = ({ store }: StoreRig) =>
    Math.max(...[...filesOf(store.stripes).keys()].map(({ indexAt }) => indexAt));
  expect(indexAtOf(rig)).toBe(indexAtOf(source));
});

test.each([null, 'small'])('large values that arrive below %s give their space back', async (value) => {
  const source = await filled(40, 2_000);
  const overlay = new Overlay(source.store);
  const keys = [...source.expected.keys()];
  const write = { entries: keys.filter((_, at) => at % 2 === 0).map((key) => [key, value] as const) };
  apply(overlay, write);
  const rig = await new StoreRig({ ...SMALL, fileBytes: 100_000 }).open();
  await rig.store.ingest(slicesOf(overlay), []);
  await rig.quiet();
  expect(bytesOf([...filesOf(rig.store.stripes).keys()])).toBeLessThan(25 * 2_000);
  expect(scanned(rig.store)).toEqual(sorted(after(source.expected, write)));
});

test('damage that newer data hides does not fail a slice, and other damage does', async () => {
  const source = await filled(20, 300);
  const [path] = source.runFiles as [string];
  source.disk.flipBit(path, 10, 0);
  const first = keyOf(0, 1, '00000');
  expect(() => slicesOf(new Overlay(source.store))).toThrow(StoreDamagedError);
  const overlay = new Overlay(source.store);
  const deletion = { ranges: [{ lo: '', hi: `${first}\0` }] };
  apply(overlay, deletion);
  expect(entriesOf(slicesOf(overlay))).toEqual(sorted(after(source.expected, deletion)));
  await source.write({ entries: [[first, 'new']] });
  expect(entriesOf(slicesOf(new Overlay(source.store)))).toEqual(sorted(source.expected));
});

test('a snapshot loses no chunk where hidden damage lies below blocks that are not in memory', async () => {
  const source = await filled(20, 300);
  const [damaged] = source.runFiles as [string];
  source.disk.flipBit(damaged, 10, 0);
  await source.write({ entries: ['00000', '00001'].map((rest) => [keyOf(0, 1, rest), 'new']) });
  await source.store.close();
  const open = source.disk.openToRead.bind(source.disk);
  source.disk.openToRead = (path) =>
    path === damaged ? open(path) : withColdReads(open(path), new Prng(1), 1, () => Promise.resolve());
  const { store } = await source.open({ checkedBytesMax: 0 });
  // Scans keep their blocks, and so need the disk no more.
  for (let round = 0; round < 5; round += 1) scanned(store);
  const reader = new SliceSnapshotReader(new Overlay(store), [KEYS]);
  const { slice } = new SnapshotReceiver().accept(await withoutStalls(store.coldReads, () => reader.next()));
  expect(entriesOf([slice as Buffer])).toEqual(sorted(source.expected));
});

test('what a deleted range hides does not travel, nor do old versions of a huge value', async () => {
  const source = await filled(400);
  await source.write({ ranges: [{ lo: keyOf(0, 1, '00010'), hi: keyOf(0, 1, '00390') }] });
  const bytes = (): number => Buffer.concat(slicesOf(new Overlay(source.store))).length;
  expect(bytes()).toBeLessThan(3_000);
  for (const version of 'abc') await source.write({ entries: [[keyOf(0, 1, '00005'), version.repeat(1_200_000)]] });
  expect(bytes()).toBeLessThan(1_210_000);
  expect(entriesOf(slicesOf(new Overlay(source.store)))).toEqual(sorted(source.expected));
});

test('a slice is bounded however many runs of large values a stripe has', async () => {
  const prng = new Prng(1);
  const source = await filled(0);
  for (let run = 0; run < 25; run += 1)
    await source.write({ entries: [[keyOf(0, 1, `${prng.below(1e6)}`), noise(prng, 15_000)]] });
  const slices = slicesOf(new Overlay(source.store));
  expect(Math.max(...slices.map(({ length }) => length))).toBeLessThan(2 * LIMITS.bytes);
  expect(entriesOf(slices)).toEqual(sorted(source.expected));
});

test('slices that find no room change nothing, and never take the reserve', async () => {
  const slices = slicesOf(new Overlay((await filled(400)).store));
  const rig = await filled(50);
  await rig.merged();
  rig.fillDisk(1_000);
  const reserve = rig.reserveBytes;
  await expect(rig.store.ingest(slices, [])).rejects.toThrow(StoreFullError);
  expect([scanned(rig.store), rig.reserveBytes]).toEqual([sorted(rig.expected), reserve]);
});
