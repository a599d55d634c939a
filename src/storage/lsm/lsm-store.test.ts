import { describe, expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { StorageVersionError, StoreFullError, StoreWriteError } from '../errors.ts';
import { commonKey, rangeOfKey, storeChange } from '../ordered-store.ts';
import { saltOf, sealBlock } from './block.ts';
import { FileBuilder } from './file-builder.ts';
import { RECORDS_FIRST, withJoined } from './layout.ts';
import { LocalRunner } from './local-runner.ts';
import { planMerge } from './merge-policy.ts';
import { giveUpReserve } from './reserve.ts';
import {
  type Change,
  countIn,
  FOLDER,
  failure,
  keyOf,
  StoreRig,
  scanned,
  sorted,
  type Write,
} from './store-rig.test-support.ts';

const SIZES = { blockBytes: 512, fileBytes: 32 * 1024, runsMax: 5, quiet_ms: 1_000 };
const VALUE_BYTES = 100;
const ENTRY_BYTES = VALUE_BYTES + 11;
const SMALLEST_RESERVE_BYTES = 4 * 1024;
const prng = new Prng(1);

const key = (number: number): string => keyOf(0, number >> 4, `${number}`.padStart(5, '0'));
/** It does not compress. */
const noise = (length = VALUE_BYTES): string =>
  Buffer.from(Array.from({ length }, () => prng.below(256))).latin1Slice();
const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const puts = (keys: number[]): Change[] => keys.map((number) => [key(number), noise()]);
const deletions = (keys: number[]): Change[] => keys.map((number) => [key(number), null]);
const between = (from: number, to: number) => ({ lo: key(from), hi: key(to) });

async function loaded(count: number): Promise<StoreRig> {
  const rig = await new StoreRig(SIZES).open({ indexBytesMax: Infinity });
  await rig.write({ entries: puts(numbers(0, count)) });
  await rig.store.compact();
  return rig;
}

/** Another program has filled the disk, step by step. */
async function filled(count: number): Promise<StoreRig> {
  const rig = await loaded(count);
  rig.fillDisk(10 * SIZES.fileBytes);
  await rig.store.freeBytes();
  await rig.merged();
  rig.fillDisk();
  return rig;
}

/** As the flusher does. */
async function writeWhenRoom(rig: StoreRig, write: Write): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    try {
      return await rig.write({ ...write, inSteps: true });
    } catch (error) {
      if (!(error instanceof StoreFullError)) throw error;
    }
    await rig.merged();
  }
  throw new Error('the write never finds room');
}

/** As a quota does, which the free space does not show. */
function refuseLargeFiles({ disk }: StoreRig, entries = 100): { failures: number } {
  const quota = { failures: 0 };
  const writeFile = disk.writeFile.bind(disk);
  vi.spyOn(disk, 'writeFile').mockImplementation((path, pieces) => {
    if (!path.endsWith('.run') || Buffer.concat(pieces).length < entries * ENTRY_BYTES) return writeFile(path, pieces);
    quota.failures += 1;
    return Promise.reject(failure('ENOSPC'));
  });
  return quota;
}

/** How often `read` goes to the disk. */
function readsOf({ disk }: StoreRig): (read: () => unknown) => number {
  let count = 0;
  const open = disk.openToRead.bind(disk);
  vi.spyOn(disk, 'openToRead').mockImplementation((path) => {
    const file = open(path);
    return {
      ...file,
      readNow(position, into) {
        count += 1;
        return file.readNow(position, into);
      },
    };
  });
  return (read) => {
    count = 0;
    read();
    return count;
  };
}

describe('disk space', () => {
  test('lasting overwrites keep the files within a bound, and write each byte a few times', async () => {
    const rig = await loaded(3_000);
    let [written, largest] = [0, 0];
    rig.onChange = (call, isDone, path) => {
      if (call === 'writeFile' && isDone) written += rig.disk.files.get(path)?.visible.length ?? 0;
    };
    for (let flush = 0; flush < 40; flush += 1) {
      await rig.write({ entries: puts(numbers(0, 300).map(() => prng.below(3_000))) });
      await rig.merged();
      largest = Math.max(largest, rig.store.sizeBytes());
    }
    expect(largest / (3_000 * ENTRY_BYTES)).toBeLessThan(2.2);
    expect(written / (40 * 300 * ENTRY_BYTES)).toBeLessThan(5);
  });

  test('thousands of tiny flushes into a large stripe do not take square time', async () => {
    const rig = await new StoreRig({ ...SIZES, fileBytes: 1024 * 1024 }).open();
    await rig.write({ entries: puts(numbers(0, 5_000)) });
    let written = 0;
    rig.onChange = (call, isDone, path) => {
      if (call === 'writeFile' && isDone) written += rig.disk.files.get(path)?.visible.length ?? 0;
    };
    for (const number of numbers(0, 3_000)) {
      await rig.store.write([], [storeChange(key((number * 7) % 5_000), Buffer.from(noise(), 'latin1'))], []);
      await rig.merged();
    }
    expect(written / (3_000 * ENTRY_BYTES)).toBeLessThan(20);
  });

  test('a large store keeps more runs, and so rewrites small flushes less often', async () => {
    const writtenWith = async (largeStoreBytes: number) => {
      const rig = await new StoreRig({ ...SIZES, fileBytes: 1024 * 1024, largeStoreBytes }).open();
      await rig.write({ entries: puts(numbers(0, 5_000)) });
      let written = 0;
      rig.onChange = (call, isDone, path) => {
        if (call === 'writeFile' && isDone) written += rig.disk.files.get(path)?.visible.length ?? 0;
      };
      for (const flush of numbers(0, 250)) {
        const changes = numbers(0, 10).map((at) => storeChange(key(at * 500 + flush), Buffer.from(noise(), 'latin1')));
        await rig.store.write([], changes, []);
        await rig.merged();
        expect(rig.runFiles.length).toBeLessThanOrEqual(2 * SIZES.runsMax);
      }
      return written;
    };
    expect(await writtenWith(32 * 1024)).toBeLessThan(0.7 * (await writtenWith(2 ** 30)));
  });

  test('a merge copies the blocks that it does not change, and many merges leave few small ones', async () => {
    const rig = await new StoreRig({ ...SIZES, fileBytes: 1024 * 1024 }).open();
    await rig.write({ entries: puts(numbers(0, 2_000).map((number) => 2 * number)) });
    const entryBytes = () =>
      rig.store.stripes.flatMap(({ runs }) => runs).map((run) => run.bytes / run.entries)[0] ?? 0;
    const before = entryBytes();
    const add = vi.spyOn(FileBuilder.prototype, 'add');
    for (const round of numbers(0, 40)) {
      await rig.write({ entries: puts(numbers(0, 10).map((at) => 400 * at + 2 * ((round * 37) % 200) + 1)) });
      await rig.store.compact();
    }
    expect(add.mock.calls.length).toBeLessThan((40 * 2_000) / 4);
    expect(entryBytes()).toBeLessThan(1.05 * before);
    expect(numbers(0, 4_000).filter((number) => rig.store.get(key(number)) !== undefined)).toHaveLength(2_400);
    add.mockRestore();
  });

  test('where their deeper merges find no room, the small ones go on', async () => {
    const rig = await new StoreRig({ ...SIZES, fileBytes: 1024 * 1024 }).open();
    for (const count of [4_000, 1_000, 300, 100]) await rig.write({ entries: puts(numbers(0, count)) });
    const quota = refuseLargeFiles(rig);
    for (const number of numbers(0, 40)) await rig.write({ entries: puts([100 + number]) }).then(() => rig.merged());
    expect(quota.failures).toBeGreaterThan(0);
    expect(quota.failures).toBeLessThan(10);
  });

  test('they go on below a quota that refuses the merge of all runs, which follows once it is raised', async () => {
    const rig = await loaded(250);
    const quota = refuseLargeFiles(rig);
    await rig.write({ entries: deletions(numbers(0, 100)) });
    rig.store.wantRoom(true);
    for (const number of numbers(0, 20)) await rig.write({ entries: puts([200 + number]) }).then(() => rig.quiet());
    expect(quota.failures).toBeGreaterThan(0);
    expect(rig.runFiles.length).toBeLessThanOrEqual(SIZES.runsMax + 1);
    vi.restoreAllMocks();
    for (let second = 0; second < 61; second += 1) await rig.quiet();
    expect(rig.runFiles).toHaveLength(1);
  });

  test('a stripe that has once found no room shares its merges with others again', async () => {
    const rig = await loaded(500);
    const mergesOfAWrite = async (): Promise<number> => {
      const before = rig.store.merges;
      await rig.write({ entries: puts([0, 499]) }).then(() => rig.merged());
      return rig.store.merges - before;
    };
    const quota = refuseLargeFiles(rig, 6);
    for (let write = 1; quota.failures === 0; write += 1)
      await rig.write({ entries: puts([write, 499 - write]) }).then(() => rig.merged());
    vi.restoreAllMocks();
    const merges = [];
    for (let write = 0; write < 12; write += 1) merges.push(await mergesOfAWrite());
    expect([...new Set(merges.filter((count) => count > 0))]).toEqual([2, 1]);
  });

  test.each([
    ['one by one', { entries: deletions(numbers(100, 3_000)) }],
    ['as a range', { ranges: [between(100, 3_000)] }],
  ])('keys that are deleted %s give their space back by themselves', async (_, write) => {
    const rig = await loaded(3_000);
    await rig.write(write);
    await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(150 * ENTRY_BYTES + SMALLEST_RESERVE_BYTES);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('so does a large value that a small one has replaced', async () => {
    const rig = await loaded(100);
    await rig.write({ entries: [[key(50), noise(300_000)]] });
    await rig.store.compact();
    await rig.write({ entries: [[key(50), 'small']] });
    await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(150 * ENTRY_BYTES + SMALLEST_RESERVE_BYTES);
  });

  test('keys whose next changes wait for their write are not quiet, and are not rewritten for a few', async () => {
    const rig = await loaded(3_000);
    const files = rig.runFiles;
    await rig.write({ entries: puts(numbers(0, 150).map((number) => 20 * number)) });
    rig.store.setWriteLag(2 * SIZES.quiet_ms);
    await rig.quiet();
    await rig.quiet();
    expect(rig.runFiles).toEqual(expect.arrayContaining(files));
    await rig.quiet();
    expect(rig.runFiles.filter((file) => files.includes(file))).toEqual([]);
  });

  test('on a full disk deletions are stored, and make room for the puts beside them', async () => {
    const rig = await filled(3_000);
    const write = {
      entries: [...deletions(numbers(0, 500)), ...puts([5_000])],
      trailer: [[RECORDS_FIRST, 'done'] as const],
    };
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    expect(scanned(rig.store)).toHaveLength(3_000);
    await expect(rig.write({ ...write, inSteps: true })).rejects.toThrow(StoreFullError);
    expect(scanned(rig.store)).toHaveLength(2_500);
    await rig.merged();
    await rig.write(write);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('so do medium values among many small ones, and ranges that delete nothing', async () => {
    const rig = await new StoreRig({ ...SIZES, fileBytes: 1024 * 1024 }).open();
    const medium = numbers(0, 50).map((number) => 60 * number);
    const sized = (keys: number[], length: number): Change[] => keys.map((number) => [key(number), noise(length)]);
    await rig.write({ entries: [...sized(numbers(0, 3_000), 10), ...sized(medium, 4_000)] });
    await rig.write({ entries: sized(medium, 10) });
    await rig.quiet();
    const bytes = rig.store.sizeBytes();
    expect(bytes).toBeLessThan(3_000 * 25);
    await rig.write({ ranges: numbers(0, 1_000).map((number) => ({ lo: `${key(number)}a`, hi: `${key(number)}b` })) });
    await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThanOrEqual(bytes);
  });

  test('overwrites of large values, a few in each write, are written about three times', async () => {
    const rig = await new StoreRig({ ...SIZES, fileBytes: 8 * 1024 * 1024 }).open({ indexBytesMax: Infinity });
    const value = Buffer.from(noise(40_000), 'latin1');
    const put = (keys: number[]) =>
      rig.store.write(
        [],
        keys.map((number) => storeChange(key(number), value)),
        [],
      );
    await put(numbers(0, 160));
    let written = 0;
    rig.onChange = (call, isDone, path) => {
      if (call === 'writeFile' && isDone) written += rig.disk.files.get(path)?.visible.length ?? 0;
    };
    for (let write = 0; write < 115; write += 1) await put([prng.below(160)]).then(() => rig.merged());
    expect(written / (115 * value.length)).toBeLessThan(3.5);
  });

  describe('large values among small ones', () => {
    const sizes = { ...SIZES, fileBytes: 1024 * 1024 };
    const large = numbers(0, 12).map((number) => 100 * number + 50);
    const value = noise(130_000);

    async function mixed(): Promise<StoreRig> {
      const rig = await new StoreRig(sizes).open({ indexBytesMax: Infinity });
      await rig.write({ entries: [...puts(numbers(0, 1_200)), ...large.map((at): Change => [key(at), value])] });
      await rig.store.compact();
      return rig;
    }

    test.each([puts, deletions])('are not rewritten for a few small changes (%#)', async (changes) => {
      const rig = await mixed();
      const files = rig.runFiles;
      for (const number of numbers(0, 10)) await rig.write({ entries: changes([120 * number + 1, 120 * number + 2]) });
      await rig.quiet();
      await rig.quiet();
      expect(rig.runFiles).toEqual(expect.arrayContaining(files));
    });

    test.each([puts, deletions])('give their space back while writes go on (%#)', async (changes) => {
      const rig = await mixed();
      await rig.write({ entries: changes(large) }).then(() => rig.merged());
      expect(rig.store.sizeBytes()).toBeLessThan(2 * 1_200 * ENTRY_BYTES);
      expect(scanned(rig.store)).toEqual(sorted(rig.expected));
    });

    test('count as garbage once, however often their keys are written afterwards', async () => {
      const rig = await mixed();
      for (const changes of [deletions, puts, deletions]) await rig.write({ entries: changes([250]) });
      expect(rig.store.garbageBytes() / value.length).toBeCloseTo(1, 1);
    });

    test('are found without a stall when their index is not in memory', async () => {
      const rig = await mixed();
      await rig.store.close();
      const open = rig.disk.openToRead.bind(rig.disk);
      const old = rig.runFiles;
      vi.spyOn(rig.disk, 'openToRead').mockImplementation((path) => {
        const file = open(path);
        if (!old.includes(path)) return file;
        const read: typeof file.read = (position, length) => {
          cached.push({ path, from: position, to: position + length });
          return file.read(position, length);
        };
        const readCached: typeof file.readCached = (position, into) =>
          cached.some((part) => part.path === path && part.from <= position && position + into.length <= part.to) &&
          file.readNow(position, into) === into.length;
        return { ...file, read, readCached };
      });
      const cached: { path: string; from: number; to: number }[] = [];
      rig.mayMerge = false;
      const { store } = await rig.open({ indexBytesMax: Infinity, checkedBytesMax: 0 });
      await rig.whileTimePasses(rig.write({ entries: deletions(large) }));
      expect([store.coldReads.misses > 0, store.coldReads.stalls]).toEqual([true, 0]);
      expect(store.garbageBytes()).toBeGreaterThan(large.length * value.length);
    });
  });

  test('changes beside a large value do not rewrite it', async () => {
    const rig = await loaded(100);
    await rig.write({ entries: [[key(50), 'x'.repeat(2_000_000)]] });
    await rig.store.compact();
    const large = rig.store.stripes.find(({ lo }) => lo === key(50));
    await rig.write({ entries: puts([49, 51]) });
    await rig.quiet();
    expect(rig.store.stripes).toContain(large);
  });

  test.each([
    ['values that compress very well', (number: number): Change => [key(number), 'x'.repeat(20_000)]],
    ['long keys', (number: number): Change => [keyOf(0, 0, 'k'.repeat(1_800) + number), '']],
  ])('files and stripes are cut also with %s', async (_, entry) => {
    const rig = await new StoreRig(SIZES).open();
    await rig.write({ entries: numbers(0, 100).map(entry) });
    await rig.quiet();
    expect(rig.store.stripes.length).toBeGreaterThan(2);
  });

  test('a write that is tried again on a full disk stores its deletions once', async () => {
    const rig = await filled(1_000);
    const write = {
      ranges: [between(5, 9)],
      entries: [...deletions([20]), ...puts(numbers(2_000, 2_300))],
      inSteps: true,
    };
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    await rig.merged();
    const changed: string[] = [];
    rig.onChange = (_, __, path) => changed.push(path);
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    expect(changed.filter((path) => !path.endsWith('.reserve'))).toEqual([]);
  });

  test('a merge that needs more room than was estimated lets others go first', async () => {
    const rig = await loaded(3_000);
    rig.mayMerge = false;
    for (let time = 0; time < 2; time += 1) await rig.write({ entries: deletions(numbers(0, 100)) });
    await rig.write({ entries: deletions(numbers(1_000, 2_900).filter((number) => number % 20 > 0)) });
    await rig.store.close();
    const before = rig.store.sizeBytes();
    rig.onChange = (call, isDone, path) => {
      const bytes = rig.disk.files.get(path)?.visible.length ?? 0;
      if (call === 'writeFile' && isDone && bytes > 12_000) throw failure('ENOSPC');
    };
    rig.mayMerge = true;
    await rig.open();
    for (let time = 0; time < 10; time += 1) await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(0.7 * before);
  });

  test('a merge that keeps finding no room is tried ever more seldom', async () => {
    const rig = await loaded(100);
    rig.mayMerge = false;
    await rig.write({ entries: puts(numbers(0, 100)) });
    await rig.merged();
    rig.mayMerge = true;
    let attempts = 0;
    rig.onChange = (call, _, path) => {
      if (call !== 'writeFile' || !path.endsWith('.run')) return;
      attempts += 1;
      throw failure('EDQUOT');
    };
    for (let second = 0; second < 60; second += 1) await rig.quiet();
    expect(attempts).toBeLessThan(10);
    rig.onChange = () => undefined;
    for (let second = 0; second < 61; second += 1) await rig.quiet();
    expect(rig.runFiles).toHaveLength(1);
  });

  test('while the node wants room, a few deletions in each stripe give theirs back', async () => {
    const rig = await loaded(3_000);
    await rig.write({ entries: deletions(numbers(0, 150).map((number) => 20 * number)) });
    await rig.merged();
    const before = rig.store.sizeBytes();
    rig.store.wantRoom(true);
    await rig.merged();
    expect(before - rig.store.sizeBytes()).toBeGreaterThan(120 * ENTRY_BYTES);
  });

  test('so does one that was not worth a merge before, in a stripe that has not changed since', async () => {
    const rig = await loaded(3_000);
    await rig.write({ entries: deletions([20]) }).then(() => rig.quiet());
    const before = rig.store.merges;
    rig.store.wantRoom(true);
    await rig.merged();
    expect([rig.store.merges - before, rig.store.garbageBytes()]).toEqual([1, 0]);
  });

  test('a stripe that alone still uses a shared file lets go of it, although it has not changed', async () => {
    const rig = await loaded(3_000);
    const old = rig.runFiles;
    await rig.write({ entries: puts([5, ...numbers(2_850, 3_000)]) });
    const shared = rig.runFiles.filter((file) => !old.includes(file));
    for (let time = 0; time < 3; time += 1) await rig.quiet();
    expect(rig.runFiles.filter((file) => shared.includes(file))).toEqual([]);
  });

  test('keys that come in order get their stripes without being written again', async () => {
    const rig = await new StoreRig(SIZES).open();
    for (const write of numbers(0, 5)) await rig.write({ entries: puts(numbers(550 * write, 550 * (write + 1))) });
    await rig.quiet();
    expect([rig.store.merges, rig.store.stripes.length]).toEqual([0, 10]);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('so do those of four snapshots that take turns, and compress to a third of a file', async () => {
    const rig = await new StoreRig(SIZES).open();
    for (const write of numbers(0, 12)) {
      const first = 1_000 * (write % 4) + 100 * Math.floor(write / 4);
      await rig.write({ entries: puts(numbers(first, first + 100)) });
    }
    await rig.quiet();
    expect([rig.store.merges, rig.store.stripes.length]).toEqual([0, 12]);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('a compaction that only has to cut a stripe ends well', async () => {
    const rig = await loaded(10);
    let compacted: Promise<void> | undefined;
    const { merge } = LocalRunner.prototype;
    vi.spyOn(LocalRunner.prototype, 'merge').mockImplementationOnce(async function (this: LocalRunner, ...job) {
      await rig.merged();
      await rig.write({ entries: puts(numbers(1_000, 1_200)) });
      compacted = rig.store.compact();
      return merge.apply(this, job);
    });
    await rig.store.close();
    await rig.open();
    vi.restoreAllMocks();
    await rig.write({ entries: puts(numbers(0, 200)) });
    await expect.poll(() => compacted !== undefined).toBe(true);
    await compacted;
    expect(rig.store.stripes).toHaveLength(2);
  });

  test('a compaction takes the runs that a merge under way has cut', async () => {
    const rig = await loaded(100);
    await rig.write({ entries: puts(numbers(0, 1_000).filter((number) => number % 4 === 0)) });
    await rig.write({ entries: puts(numbers(0, 1_000).filter((number) => number % 4 === 1)) });
    let second: Promise<void> | undefined;
    rig.onChange = async (call, _isDone, path) => {
      if (call !== 'writeFile' || !path.endsWith('.run')) return;
      rig.onChange = () => undefined;
      await rig.write({ entries: puts([0, 999]) });
      second = rig.store.compact();
    };
    await rig.store.compact();
    await second;
    expect(rig.store.stripes.map(({ runs }) => runs.length)).toEqual([1, 1]);
  });

  test('a compaction ends although writes go on', async () => {
    const rig = await loaded(100);
    await rig.write({ entries: puts([0]) });
    await rig.merged();
    let writes = 0;
    let isWriting = false;
    // One comes during each merge.
    rig.onChange = async (call, isDone, path) => {
      if (call !== 'writeFile' || isDone || !path.endsWith('.run') || isWriting || writes === 50) return;
      isWriting = true;
      await rig.write({ entries: puts([++writes]) });
      isWriting = false;
    };
    await rig.store.compact();
    expect(writes).toBe(1);
  });

  test('runs are merged among themselves where all of their stripe does not fit', async () => {
    const rig = await loaded(250);
    rig.mayMerge = false;
    await rig.write({ entries: puts(numbers(0, 250)) });
    await rig.write({ entries: puts(numbers(0, 250)) });
    await rig.write({ entries: puts(numbers(0, 250)) });
    for (const number of numbers(0, 6)) await rig.write({ entries: puts([number]) });
    await rig.store.close();
    rig.mayMerge = true;
    await rig.open({ freeBytes: async () => 30_000 });
    await rig.quiet();
    expect(rig.store.stripes[0]?.runs.length).toBeLessThanOrEqual(SIZES.runsMax);
  });

  test('the size of a range counts no dead versions', async () => {
    const rig = await loaded(6_000);
    await rig.write({ entries: puts(numbers(0, 6_000).filter((number) => number % 2 === 0)) });
    await rig.write({ ranges: [between(1_000, 1_100)] });
    expect((await rig.store.estimateBytes([between(0, 4_100)])) / (4_000 * ENTRY_BYTES)).toBeCloseTo(1, 0.5);
    expect(await rig.store.estimateBytes([between(5_000, 5_010)])).toBe(10 * ENTRY_BYTES);
  });
});

describe('a disk without a free byte', () => {
  const randomHalf = (count: number): number[] => numbers(0, count).filter(() => prng.chance(0.5));

  test.each([
    [200, 1],
    [20_000, 1],
    [20_000, 40],
  ])('half of %i keys, deleted at random in %i writes, come back as free space', async (count, writes) => {
    const rig = await filled(count);
    const half = randomHalf(count);
    for (const write of numbers(0, writes))
      await writeWhenRoom(rig, { entries: deletions(half.filter((_, at) => at % writes === write)) });
    await rig.merged();
    expect(await rig.store.freeBytes()).toBeGreaterThan(0.4 * count * ENTRY_BYTES);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('a store of a few keys has the reserve to delete some', async () => {
    const rig = await loaded(20);
    await rig.merged();
    rig.fillDisk();
    await rig.write({ ranges: [between(5, 10)] });
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('a deleted range comes back at once, also from a store that has had no warning and no reserve to speak of', async () => {
    const rig = await loaded(3_000);
    await rig.merged();
    expect(rig.store.sizeBytes()).toBeLessThan(1.15 * 3_000 * ENTRY_BYTES);
    await rig.store.close();
    rig.fillDisk();
    await rig.open();
    await rig.write({ ranges: [between(10, 3_000)], trailer: [[RECORDS_FIRST, 'done']] });
    await rig.merged();
    expect(rig.disk.freeBytes).toBeGreaterThan(2_900 * ENTRY_BYTES);
  });

  test('a deleted value that is larger than the reserve comes back, although it shares its run', async () => {
    const rig = await new StoreRig(SIZES).open();
    await rig.write({ entries: [...puts([1]), [key(2), noise(300_000)]] });
    rig.fillDisk(10 * SIZES.fileBytes);
    await rig.store.freeBytes();
    await rig.merged();
    rig.fillDisk();
    await writeWhenRoom(rig, { entries: deletions([2]) });
    await rig.quiet();
    expect(rig.disk.freeBytes).toBeGreaterThan(250_000);
  });

  test('a start gets as much of the reserve as it lacks', async () => {
    const rig = await filled(3_000);
    await rig.store.close();
    await giveUpReserve(rig.disk, FOLDER, 5_000);
    const { reserveBytes } = rig;
    expect([rig.disk.freeBytes >= 5_000, reserveBytes > SIZES.fileBytes]).toEqual([true, true]);
    await giveUpReserve(rig.disk, FOLDER, 5_000);
    expect(rig.reserveBytes).toBe(reserveBytes);
  });

  test('puts do not take the reserve, and it is whole again after a removal', async () => {
    const rig = await filled(3_000);
    await expect(rig.write({ entries: puts([1]), inSteps: true })).rejects.toThrow(StoreFullError);
    await rig.write({ entries: deletions([1]) });
    await rig.merged();
    expect(rig.reserveBytes).toBeGreaterThan(1.9 * SIZES.fileBytes);
  });

  test('merges that give nothing back leave the reserve alone', async () => {
    const rig = await loaded(6_000);
    rig.mayMerge = false;
    for (const write of numbers(0, 4))
      await rig.write({ entries: numbers(0, 280).map((at) => [`${key(21 * at)}${write}`, noise()]) });
    rig.fillDisk(2 * SIZES.fileBytes);
    await rig.store.freeBytes();
    await rig.merged();
    rig.fillDisk();
    rig.mayMerge = true;
    for (let time = 0; time < 3; time += 1) await rig.quiet();
    expect(rig.reserveBytes).toBeGreaterThan(1.7 * SIZES.fileBytes);
  });
});

describe('reads', () => {
  test('filters spare the disk for absent keys and absent collections', async () => {
    const rig = await new StoreRig(SIZES).open({ indexBytesMax: Infinity });
    const reads = readsOf(rig);
    const collection = (number: number): string => keyOf(0, 1, `${number}`.padStart(8, '0'));
    await rig.write({ entries: numbers(0, 500).map((number) => [`${collection(2 * number)}element`, noise()]) });
    const absent = numbers(0, 500).map((number) => collection(2 * number + 1));
    expect(reads(() => absent.map((prefix) => rig.store.get(`${prefix}element`)))).toBeLessThan(25);
    expect(reads(() => absent.map((prefix) => countIn(rig.store, prefix, `${prefix}\xff`)))).toBeLessThan(25);
  });

  /** No merge takes the deletions away. */
  async function queueAfter(write: Write) {
    const rig = await loaded(250);
    await rig.store.close();
    const reads = readsOf(rig);
    rig.mayMerge = false;
    const { store } = await rig.open({ indexBytesMax: Infinity });
    await rig.write(write);
    return { rig, store, reads };
  }

  test.each([
    ['keys', { entries: deletions(numbers(0, 100)) }],
    ['ranges', { ranges: numbers(0, 100).map((number) => rangeOfKey(key(number))) }],
  ])("the deleted %s at a queue's head are passed once", async (_, write) => {
    const { store, reads } = await queueAfter(write);
    const head = () => expect(store.firstKey(key(0), key(250))).toBe(key(100));
    expect(reads(head)).toBeGreaterThan(15);
    expect(reads(head)).toBeLessThan(3);
  });

  test('a read within a scan does not bring deleted keys back', async () => {
    const deleted = { entries: deletions([...numbers(0, 40), ...numbers(150, 200)]), ranges: [between(100, 101)] };
    const { rig, store } = await queueAfter(deleted);
    await rig.write({ ranges: [between(120, 121)] });
    const found: string[] = [];
    for (const range of [between(0, 41), between(0, 250)]) {
      found.length = 0;
      store.scan(range.lo, range.hi, false, (each) => {
        if (each === key(130)) store.firstKey(key(150), key(250));
        return found.push(each) > 0;
      });
    }
    expect(found).toEqual(sorted(rig.expected).map(([each]) => each));
  });
});

describe('damage', () => {
  const tablet = (first: number) => [0, 1].map((space) => ({ lo: keyOf(space, first), hi: keyOf(space, first + 10) }));
  const entriesOf = (first: number): Change[] => tablet(first).map(({ lo }) => [`${lo}key`, noise()]);

  test('a lost file concerns its own tablet, although the keys of another lie between its spaces', async () => {
    const rig = await new StoreRig(SIZES).open();
    await rig.write({ entries: entriesOf(0) });
    await rig.write({ entries: entriesOf(10) });
    await rig.store.close();
    rig.disk.files.delete(rig.runFiles[1] as string);
    const { store } = await rig.open();
    expect([0, 10].map((first) => commonKey(store.damaged, tablet(first)))).toEqual([undefined, keyOf(0, 10, 'key')]);
    expect(tablet(0).flatMap((range) => scanned(store, range))).toHaveLength(2);
  });

  test('reads that fail are no damage: not at the start, not to the scrub, and not to a reader', async () => {
    const rig = await loaded(200);
    await rig.store.close();
    rig.disk.failReads = '.run';
    const { store } = await rig.open();
    const all = { lo: '', hi: RECORDS_FIRST };
    expect([store.damaged, store.isUnchecked]).toEqual([[], true]);
    expect(await store.scrub('', 1e9)).toMatchObject({ damaged: [], unread: [expect.anything()] });
    expect(() => scanned(store, all)).toThrow(expect.objectContaining({ code: 'STORE_READ_FAILED' }));
    rig.disk.failReads = null;
    expect(scanned(store, all)).toHaveLength(200);
  });

  test('a run that a merge could not read once is tried again', async () => {
    const rig = await loaded(200);
    rig.disk.failReads = rig.runFiles[0] as string;
    await rig.write({ entries: puts(numbers(0, 200)) });
    await rig.merged();
    expect(rig.runFiles).toHaveLength(2);
    rig.disk.failReads = null;
    for (let time = 0; time < 5; time += 1) await rig.quiet();
    expect(rig.runFiles).toHaveLength(1);
  });

  test('what a merge could not read is told, also to a listener that comes late', async () => {
    const rig = await loaded(200);
    const [early, late] = [vi.fn(), vi.fn()];
    rig.store.watchDamage(early);
    rig.disk.flipBit(rig.runFiles[0] as string, 3);
    await rig.write({ entries: puts(numbers(20, 200)) });
    await rig.merged();
    rig.store.watchDamage(late);
    const told = [[{ lo: '', hi: RECORDS_FIRST }]];
    expect([early.mock.calls, late.mock.calls]).toEqual([told, told]);
  });

  test('a file that a deleted range removes under a merge is no damage', async () => {
    const rig = await loaded(200);
    const told = vi.fn();
    const { merge } = LocalRunner.prototype;
    vi.spyOn(LocalRunner.prototype, 'merge').mockImplementationOnce(async function (this: LocalRunner, ...job) {
      await rig.merged();
      await rig.write({ ranges: [between(0, 200)] });
      return merge.apply(this, job);
    });
    await rig.store.close();
    (await rig.open()).store.watchDamage(told);
    vi.restoreAllMocks();
    await rig.write({ entries: puts(numbers(0, 200)) });
    await rig.quiet();
    expect([scanned(rig.store), told.mock.calls]).toEqual([[], []]);
  });

  test('writes and merges go on above a damaged run, which is kept', async () => {
    const rig = await loaded(100);
    const [damaged = ''] = rig.runFiles;
    rig.disk.flipBit(damaged, 3);
    for (let flush = 0; flush < 40; flush += 1) await rig.write({ entries: puts(numbers(50, 100)) });
    await rig.quiet();
    expect(rig.runFiles).toContain(damaged);
    expect(rig.runFiles.length).toBeLessThanOrEqual(SIZES.runsMax + 1);
    await expect(rig.store.compact()).rejects.toMatchObject({ code: 'DATA_DAMAGED' });
    expect(scanned(rig.store, between(20, 100))).toEqual(sorted(rig.expected, between(20, 100)));
  });
});

test('the further merges are behind, the more of them a writer waits for', async () => {
  const rig = await loaded(6_000);
  rig.mayMerge = false;
  const everywhere = (step: number) => ({ entries: puts(numbers(0, 6_000).filter((number) => number % step === 0)) });
  // Each stripe is then a merge of its own.
  await rig.write(everywhere(1));
  const waits: number[] = [];
  for (let time = 0; time < 3 * SIZES.runsMax; time += 1) {
    const copy = await new StoreRig(SIZES, rig.disk.clone()).open();
    // Merges go on beside the flush, so they are counted when it begins.
    const flush = vi.spyOn(LocalRunner.prototype, 'flush');
    flush.mockImplementationOnce(function (this: LocalRunner, ...job) {
      waits.push(copy.store.merges);
      flush.mockRestore();
      return this.flush(...job);
    });
    await copy.write({ entries: puts([1]) });
    await copy.store.close();
    await rig.write(everywhere(100));
  }
  expect([...new Set(waits)]).toEqual([0, 1, 2, 4, 8, 16, rig.store.stripes.length]);
});

test.each([
  [2, 10_000, 100],
  [6, 0, 1_000],
])(
  'after a merge of six runs has found no room, %i are tried with %i bytes to spare',
  (count, spareBytes, oldestBytes) => {
    const range = between(0, 100);
    const runs = numbers(0, 6).map((number) => {
      const bytes = number === 5 ? oldestBytes : 100;
      const file = { name: `${number}-0.run`, bytes, indexAt: bytes, rootAt: bytes, largestBytes: 1, extents: [range] };
      return { ...range, file, bytes, rawBytes: bytes, entries: 1, hiddenBytes: 50 };
    });
    const none = { has: () => false, get: () => 0 };
    const facts = { ...SIZES, resting: none, damaged: none, wanted: none, rewritten: none, failures: { get: () => 1 } };
    const room = { usableBytes: 10_000, spareBytes, isShort: true, quietBefore_ms: 0, slackBytes: 0 };
    const used = new Map(runs.map(({ file, bytes }) => [file, bytes]));
    expect(planMerge([{ ...range, written_ms: 0, runs }], { ...facts, ...room, used })[0]?.runs).toHaveLength(count);
  },
);

test('stripes that have become small are not joined into one of many runs', () => {
  const file = { name: '1-0.run', bytes: 2, indexAt: 1, rootAt: 1, largestBytes: 1, extents: [between(0, 100)] };
  const stripes = numbers(0, 100).map((number) => {
    const range = between(number, number + 1);
    return { ...range, written_ms: 0, runs: [{ ...range, file, bytes: 1, rawBytes: 1, entries: 1, hiddenBytes: 0 }] };
  });
  expect(withJoined(stripes, 1_000, 10)).toHaveLength(10);
});

test.each(['ENOSPC', 'EIO'])(
  'after %s behind the rename of a manifest, its files stay and nothing more is written',
  async (code) => {
    const rig = await loaded(10);
    rig.onChange = (call, isDone) => {
      if (call === 'replaceFile' && isDone) throw failure(code);
    };
    await expect(rig.write({ entries: [[key(1), 'new']] })).rejects.toThrow(StoreWriteError);
    rig.onChange = () => undefined;
    await expect(rig.write({ entries: [[key(2), 'new']] })).rejects.toThrow(StoreWriteError);
    await rig.store.close();
    const { store } = await rig.open();
    expect([store.damaged, store.get(key(1))?.toString()]).toEqual([[], 'new']);
  },
);

test('the store of a later version is left alone', async () => {
  const rig = await loaded(10);
  await rig.store.close();
  await rig.disk.replaceFile(
    `${FOLDER}/manifest`,
    Buffer.concat(sealBlock(Buffer.of(4), saltOf('manifest'), 0, false)),
  );
  await expect(rig.open()).rejects.toThrow(StorageVersionError);
  expect(rig.runFiles).toHaveLength(1);
});

test('a store that is opened for reading stays as it is, with its garbage and what a crash has left', async () => {
  const rig = await loaded(200);
  rig.mayMerge = false;
  await rig.write({ entries: deletions(numbers(0, 150)) });
  await rig.store.close();
  rig.mayMerge = true;
  await rig.disk.writeFile(`${FOLDER}/99-0.run`, [Buffer.alloc(9)]);
  rig.onChange = vi.fn();
  const { store } = await rig.open({ isReadOnly: true });
  await rig.quiet();
  expect(scanned(store)).toEqual(sorted(rig.expected));
  expect(rig.onChange).not.toHaveBeenCalled();
});

test('a store can be read until the merge that delays its closing has ended', async () => {
  const rig = await loaded(100);
  let goOn = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  rig.onChange = (call) => (call === 'remove' ? held : undefined);
  await rig.write({ entries: puts(numbers(0, 100)) });
  await rig.merged();
  const closed = rig.store.close();
  await rig.merged();
  expect(scanned(rig.store)).toHaveLength(100);
  goOn();
  await closed;
});

test('a merge does not bring back the keys of an input that a deleted range has taken away meanwhile', async () => {
  const rig = await loaded(40);
  await rig.write({ entries: puts([50]) });
  const deletion = vi.fn(() => rig.write({ ranges: [between(0, 45)] }));
  rig.onChange = (call, isDone) => call === 'writeFile' && isDone && deletion.mock.calls.length === 0 && deletion();
  await rig.store.compact();
  expect(deletion).toHaveResolved();
  expect(scanned(rig.store).map(([name]) => name)).toEqual([key(50)]);
});
