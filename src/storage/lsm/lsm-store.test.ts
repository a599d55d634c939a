import { describe, expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { StorageVersionError, StoreFullError, StoreWriteError } from '../errors.ts';
import { commonKey, rangeOfKey } from '../ordered-store.ts';
import { saltOf, sealBlock } from './block.ts';
import { RECORDS_FIRST } from './layout.ts';
import { type Change, FOLDER, keyOf, StoreRig, scanned, sorted, type Write } from './store-rig.test-support.ts';

const SIZES = { blockBytes: 512, fileBytes: 32 * 1024, runsMax: 5, quiet_ms: 1_000 };
const VALUE_BYTES = 100;
const ENTRY_BYTES = VALUE_BYTES + 11;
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

  test.each([
    ['one by one', { entries: deletions(numbers(100, 3_000)) }],
    ['as a range', { ranges: [between(100, 3_000)] }],
  ])('keys that are deleted %s give their space back by themselves', async (_, write) => {
    const rig = await loaded(3_000);
    await rig.write(write);
    await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(150 * ENTRY_BYTES);
    expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  });

  test('so does a large value that a small one has replaced', async () => {
    const rig = await loaded(100);
    await rig.write({ entries: [[key(50), noise(300_000)]] });
    await rig.store.compact();
    await rig.write({ entries: [[key(50), 'small']] });
    await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(150 * ENTRY_BYTES);
  });

  test('on a full disk deletions are stored, and make room for the puts beside them', async () => {
    const rig = await loaded(3_000);
    rig.disk.capacity = rig.store.sizeBytes() + 2 * SIZES.fileBytes;
    const write = {
      entries: [...deletions(numbers(0, 2_000)), ...puts([5_000])],
      trailer: [[RECORDS_FIRST, 'done'] as const],
    };
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    expect(scanned(rig.store)).toHaveLength(3_000);
    await expect(rig.write({ ...write, inSteps: true })).rejects.toThrow(StoreFullError);
    expect(scanned(rig.store)).toHaveLength(1_000);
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
    expect(rig.store.sizeBytes()).toBe(bytes);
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
    const rig = await loaded(1_000);
    rig.disk.capacity = rig.store.sizeBytes() + 2 * SIZES.fileBytes;
    const write = {
      ranges: [between(5, 9)],
      entries: [...deletions([20]), ...puts(numbers(2_000, 2_300))],
      inSteps: true,
    };
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    await rig.merged();
    rig.onChange = vi.fn();
    await expect(rig.write(write)).rejects.toThrow(StoreFullError);
    expect(rig.onChange).not.toHaveBeenCalled();
  });

  test('a merge that needs more room than was estimated lets others go first', async () => {
    const rig = await loaded(3_000);
    await rig.store.close();
    await rig.open({ freeBytes: async () => 0 });
    for (let time = 0; time < 2; time += 1) await rig.write({ entries: deletions(numbers(0, 100)) });
    await rig.write({ entries: deletions(numbers(1_000, 2_900).filter((number) => number % 20 > 0)) });
    await rig.store.close();
    const before = rig.store.sizeBytes();
    rig.disk.capacity = before + 12_000;
    await rig.open();
    for (let time = 0; time < 10; time += 1) await rig.quiet();
    expect(rig.store.sizeBytes()).toBeLessThan(0.7 * before);
  });

  test('the size of a range counts no dead versions', async () => {
    const rig = await loaded(6_000);
    await rig.write({ entries: puts(numbers(0, 6_000).filter((number) => number % 2 === 0)) });
    await rig.write({ ranges: [between(1_000, 1_100)] });
    expect((await rig.store.estimateBytes([between(0, 4_100)])) / (4_000 * ENTRY_BYTES)).toBeCloseTo(1, 0.5);
    expect(await rig.store.estimateBytes([between(5_000, 5_010)])).toBe(10 * ENTRY_BYTES);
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
    expect(reads(() => absent.map((prefix) => rig.store.count(prefix, `${prefix}\xff`)))).toBeLessThan(25);
  });

  /** Without room, so that no merge takes the deletions away. */
  async function queueAfter(write: Write) {
    const rig = await loaded(250);
    await rig.store.close();
    const reads = readsOf(rig);
    const { store } = await rig.open({ indexBytesMax: Infinity, freeBytes: async () => 0 });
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

test('writers wait while merges are far behind', async () => {
  const rig = await loaded(100);
  const gate = gateOf();
  let isWriting = false;
  const write = async (): Promise<void> => {
    isWriting = true;
    await rig.write({ entries: puts([1]) });
    isWriting = false;
  };
  // Only merges remove files.
  rig.onChange = (call) => (call === 'remove' ? gate.promise : undefined);
  const writes = numbers(0, 40).reduce((last) => last.then(write), Promise.resolve());
  await rig.merged();
  expect([isWriting, rig.store.stripes[0]?.runs.length]).toEqual([true, 3 * SIZES.runsMax + 1]);
  gate.resolve();
  await writes;
});

function gateOf() {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((open) => {
    resolve = open;
  });
  return { promise, resolve };
}

test.each(['ENOSPC', 'EIO'])(
  'after %s behind the rename of a manifest, its files stay and nothing more is written',
  async (code) => {
    const rig = await loaded(10);
    rig.onChange = (call, isDone) => {
      if (call === 'replaceFile' && isDone) throw Object.assign(new Error(code), { code });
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
    Buffer.concat(sealBlock(Buffer.of(2), saltOf('manifest'), 0, false)),
  );
  await expect(rig.open()).rejects.toThrow(StorageVersionError);
  expect(rig.runFiles).toHaveLength(1);
});

test('a store that is opened for reading stays as it is, with its garbage and what a crash has left', async () => {
  const rig = await loaded(200);
  await rig.store.close();
  await rig.open({ freeBytes: async () => 0 });
  await rig.write({ entries: deletions(numbers(0, 150)) });
  await rig.store.close();
  await rig.disk.writeFile(`${FOLDER}/99-0.run`, [Buffer.alloc(9)]);
  rig.onChange = vi.fn();
  const { store } = await rig.open({ isReadOnly: true });
  await rig.quiet();
  expect(scanned(store)).toEqual(sorted(rig.expected));
  expect(rig.onChange).not.toHaveBeenCalled();
});
