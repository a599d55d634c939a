import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { shrinkThresholds } from '../../base/thresholds.ts';
import { DamagedError, StoreDamagedError, StoreFullError, StoreOpenError } from '../errors.ts';
import type { MemoryDisk } from '../memory-disk.test-support.ts';
import { commonKey, rangeOfKey } from '../ordered-store.ts';
import { isCompressed } from './block.ts';
import type { FileIndex } from './file-index.ts';
import type { StoredFile } from './layout.ts';
import { filesOf } from './layout.ts';
import { checkedIndex } from './scrub.ts';
import {
  ALL,
  after,
  type Contents,
  countIn,
  expectReads,
  failure,
  keyAtIn,
  keyOf,
  randomKey,
  randomRange,
  randomWrite,
  SMALL,
  StoreRig,
  scanned,
  sorted,
} from './store-rig.test-support.ts';

afterEach(() => shrinkThresholds(null));

/** `STORE_RUNS=100` runs a hundred times as many. */
function forSeeds(runs: number, run: (rig: StoreRig, prng: Prng) => Promise<void>): Promise<void> {
  const property = fc.property(fc.noShrink(fc.integer()), async (seed) => {
    shrinkThresholds(seed);
    const prng = new Prng(seed);
    const sizes = {
      blockBytes: prng.pick([16, 128, 1_024]),
      fileBytes: prng.pick([300, 2_048, 16_384]),
      runsMax: prng.pick([1, 2, 5]),
      quiet_ms: 1_000,
    };
    const rig = new StoreRig(sizes);
    await run(await rig.open(), prng);
  });
  return fc.assert(property, { numRuns: runs * Number(process.env['STORE_RUNS'] ?? 1) });
}

function bytesOn({ files }: MemoryDisk): number {
  return [...files.values()].reduce((sum, { visible }) => sum + visible.length, 0);
}

/** Lets writes and merges overtake each other. */
async function dawdle(prng: Prng): Promise<void> {
  for (let turns = prng.pick([0, 0, 5, 200]); turns > 0; turns -= 1) await null;
}

test('it answers as a plain map does, through merges, compactions and restarts', () =>
  forSeeds(25, async (rig, prng) => {
    rig.onChange = () => dawdle(prng);
    for (let step = 0; step < 40; step += 1) {
      await rig.write(randomWrite(prng));
      if (prng.chance(0.1)) await rig.quiet();
      if (prng.chance(0.03)) await rig.store.compact();
      if (prng.chance(0.05)) await rig.store.close().then(() => rig.open());
      expectReads(rig.store, rig.expected, prng);
    }
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
    await rig.quiet();
    expect(Math.max(...rig.store.stripes.map(({ runs }) => runs.length))).toBeLessThanOrEqual(rig.sizes.runsMax);
    await rig.store.close();
    expect(rig.runFiles).toHaveLength(filesOf(rig.store.stripes).size);
    expect([...rig.disk.files.values()].filter(({ handles }) => handles > 0)).toEqual([]);
  }));

test('a power cut at any change of the disk leaves each write whole or undone', () =>
  forSeeds(8, async (rig, prng) => {
    const cuts: { disk: MemoryDisk; allowed: Contents[] }[] = [];
    let allowed = [rig.expected];
    rig.onChange = (call, isDone, path) => {
      const disk = rig.disk.clone();
      if (call === 'writeFile' && !isDone)
        disk.files.set(path, { visible: Buffer.alloc(prng.below(500), 7), inFlight: null, handles: 0 });
      cuts.push({ disk, allowed });
      return dawdle(prng);
    };
    for (let step = 0; step < 12; step += 1) {
      const write = randomWrite(prng);
      allowed = [rig.expected, after(rig.expected, write)];
      await rig.write(write);
      allowed = [rig.expected];
    }
    await rig.quiet();
    for (const { disk, allowed } of cuts) {
      // Without room and merges, so that each start is quick.
      const started = Object.assign(new StoreRig(rig.sizes, disk), { mayMerge: false });
      const { store } = await started.open({ freeBytes: async () => 0, checkedBytesMax: 0 });
      expect(allowed.map((contents) => JSON.stringify(sorted(contents)))).toContain(JSON.stringify(scanned(store)));
      await store.close();
      expect(started.runFiles).toHaveLength(filesOf(store.stripes).size);
      expect(bytesOn(disk)).toBe(store.sizeBytes());
    }
  }));

test('a flipped bit, a short file or a missing one gives an error or the right answer, and is found at the start', () =>
  forSeeds(12, async (sound, prng) => {
    for (let step = 0; step < 10; step += 1) await sound.write(randomWrite(prng));
    await sound.store.close();
    for (let round = 0; round < 10; round += 1) {
      const rig = new StoreRig(sound.sizes, sound.disk.clone());
      const [path, contents] = prng.pick([...rig.disk.files]);
      const at = prng.below(contents.visible.length);
      if (round === 0 && rig.disk.files.size > 1) rig.disk.files.delete(path);
      else if (round === 1) contents.visible = contents.visible.subarray(0, at);
      else rig.disk.flipBit(path, at, prng.below(8));
      if (/(manifest|\.edits)$/.test(path)) {
        await expect(rig.open()).rejects.toSatisfy(
          (error) => error instanceof StoreOpenError && error.cause instanceof DamagedError,
        );
        continue;
      }
      rig.expected = sound.expected;
      const { damaged } = (await rig.open()).store;
      for (let step = 0; step < 3; step += 1) {
        expectNoWrongAnswer(rig, prng);
        await rig.write(randomWrite(prng));
        await rig.merged();
      }
      // As for a replica that is rebuilt.
      await rig.write({ ranges: damaged });
      await rig.store.compact();
      expect(scanned(rig.store)).toEqual(sorted(rig.expected));
    }
  }));

test('so does a flipped bit in any byte of a file that has every kind of block', async () => {
  const prng = new Prng(1);
  const sound = await new StoreRig({ ...SMALL, blockBytes: 256 }).open();
  sound.mayMerge = false;
  const noise = String.fromCharCode(...Array.from({ length: 40 }, () => prng.below(256)));
  // Each space begins a block.
  const entries = [
    [keyOf(0, 0), noise],
    [keyOf(1, 0), 'a'.repeat(200)],
    [keyOf(2, 0), 'b'],
    [keyOf(2, 1), null],
    [keyOf(3, 0), 'c'.repeat(200)],
    [keyOf(3, 1), null],
  ] as const;
  const keys = [...entries.map(([key]) => key), keyOf(4, 0)];
  await sound.write({ entries: keys.map((key) => [key, 'old']) });
  await sound.write({ entries, ranges: [rangeOfKey(keyOf(4, 0))] });
  await sound.store.close();
  const path = sound.runFiles.at(-1) as string;
  const bytes = Buffer.from(sound.disk.files.get(path)?.visible ?? []);
  const file = sound.store.stripes[0]?.runs[0]?.file as StoredFile;
  const index = checkedIndex(file, bytes.subarray(file.indexAt)) as FileIndex;
  const kindOf = (block: number) =>
    `${index.isOneValue(block)} ${isCompressed(bytes.subarray(0, index.positionOf(block + 1)))}`;
  expect([new Set([0, 1, 2, 3].map(kindOf)).size, index.deleted.length]).toEqual([4, 1]);
  for (const at of bytes.keys()) {
    const rig = Object.assign(new StoreRig(sound.sizes, sound.disk.clone()), { expected: sound.expected });
    rig.disk.flipBit(path, at, prng.below(8));
    const { store } = await rig.open();
    expect(store.damaged, `byte ${at}`).not.toEqual([]);
    expectNoWrongAnswer(rig, prng, keys);
    await store.close();
  }
});

function expectNoWrongAnswer({ store, expected }: StoreRig, prng: Prng, further = [randomKey(prng)]): void {
  const ranges = [ALL, ...Array.from({ length: 8 }, () => randomRange(prng))];
  const reads = [
    ...[...expected.keys(), ...further].map((key) => ({
      range: rangeOfKey(key),
      read: () => store.get(key)?.latin1Slice(),
      right: expected.get(key),
    })),
    ...ranges.flatMap((range) => {
      const within = sorted(expected, range);
      const [index, reverse] = [prng.below(within.length + 1), prng.chance(0.5)];
      return [
        { range, read: () => scanned(store, range, reverse), right: reverse ? within.toReversed() : within },
        { range, read: () => countIn(store, range.lo, range.hi), right: within.length },
        { range, read: () => keyAtIn(store, range.lo, range.hi, index), right: within[index]?.[0] },
      ];
    }),
  ];
  for (const { range, read, right } of reads) {
    let answer: unknown;
    try {
      answer = read();
    } catch (error) {
      if (!(error instanceof StoreDamagedError)) throw error;
      expect(commonKey(store.damaged, [range])).toBeDefined();
      continue;
    }
    if (answer !== right) expect(answer).toEqual(right);
  }
  for (const range of ranges) {
    const [first] = sorted(expected, range);
    if (first !== undefined) expect((store.firstKey(range.lo, range.hi) ?? ALL.hi) <= first[0]).toBe(true);
  }
}

test('a write that finds no room changes nothing, wherever the disk fills up', () =>
  forSeeds(15, async (rig, prng) => {
    rig.onChange = (call, isDone) => {
      if (call !== 'remove' && !isDone && prng.chance(0.2)) throw failure('ENOSPC');
      return dawdle(prng);
    };
    for (let step = 0; step < 20; step += 1) {
      await rig.write(randomWrite(prng)).catch((error) => expect(error).toBeInstanceOf(StoreFullError));
      expectReads(rig.store, rig.expected, prng);
    }
    await rig.store.close();
    expect(rig.runFiles).toHaveLength(filesOf(rig.store.stripes).size);
    expect(bytesOn(rig.disk)).toBe(rig.store.sizeBytes());
    expect(scanned((await rig.open()).store)).toEqual(sorted(rig.expected));
  }));

test('a lack of descriptors, before or after any change of the disk, only delays a write', () =>
  forSeeds(6, async (rig, prng) => {
    // The lack ends: a write of many files begins anew after each failure, and might never get through.
    let failures = 0;
    rig.onChange = () => {
      if (prng.chance(0.1) && failures++ < 100) throw failure(prng.pick(['EMFILE', 'ENFILE']));
    };
    for (let step = 0; step < 15; step += 1) {
      failures = 0;
      await rig.whileTimePasses(rig.write(randomWrite(prng)));
      expectReads(rig.store, rig.expected, prng);
    }
    await rig.whileTimePasses(rig.store.close());
    expect(rig.runFiles).toHaveLength(filesOf(rig.store.stripes).size);
    rig.onChange = () => undefined;
    expect(scanned((await rig.open()).store)).toEqual(sorted(rig.expected));
  }));
