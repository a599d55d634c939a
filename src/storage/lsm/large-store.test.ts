/** A store of many tiny files, whose manifest is much larger than any of them. */
import { describe, expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { DamagedError, StoreFullError, StoreOpenError } from '../errors.ts';
import { MemoryDisk } from '../memory-disk.test-support.ts';
import { storeChange } from '../ordered-store.ts';
import { FileIndex } from './file-index.ts';
import { RECORDS_FIRST } from './layout.ts';
import { type Change, FOLDER, failure, keyOf, StoreRig, scanned, sorted } from './store-rig.test-support.ts';

const SIZES = { blockBytes: 256, fileBytes: 2_048, runsMax: 5, quiet_ms: 1_000 };
const KEYS = 6_000;
const MANIFEST = `${FOLDER}/manifest`;
const prng = new Prng(1);

const key = (number: number): string => keyOf(0, number >> 4, `${number}`.padStart(5, '0'));
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const noise = (): string => Buffer.from(numbers(100).map(() => prng.below(256))).latin1Slice();
const puts = (keys: number[]): Change[] => keys.map((number) => [key(number), noise()]);
const scattered = (count: number): number[] => numbers(count).map(() => prng.below(KEYS));
const sizeOf = ({ disk }: StoreRig, path: string): number => disk.files.get(path)?.visible.length ?? 0;
const versionOf = ({ disk }: StoreRig): number | undefined => disk.files.get(MANIFEST)?.visible[0];
const manifestBytesOf = (rig: StoreRig): number =>
  [MANIFEST, ...rig.partFiles].reduce((sum, path) => sum + sizeOf(rig, path), 0);

async function large(hasEdits = true): Promise<StoreRig> {
  const rig = new StoreRig(SIZES, new MemoryDisk());
  await rig.open({
    indexBytesMax: Infinity,
    checkedBytesMax: 0,
    ...(!hasEdits && { sizes: { ...SIZES, manifestBytes: Infinity } }),
  });
  await rig.write({ entries: puts(numbers(KEYS)) });
  await rig.merged();
  expect(rig.store.stripes.length).toBeGreaterThan(300);
  return rig;
}

async function expectReopened(rig: StoreRig): Promise<void> {
  await rig.store.close();
  expect(scanned((await rig.open({ checkedBytesMax: 0 })).store)).toEqual(sorted(rig.expected));
}

describe('the manifest', () => {
  test('that is whole and large, as release 0.5 left it, gets edits', async () => {
    const rig = await large(false);
    await rig.write({ entries: puts([1]) }).then(() => rig.merged());
    expect([versionOf(rig), rig.partFiles]).toEqual([2, []]);
    const wholeBytes = sizeOf(rig, MANIFEST);
    await expectReopened(rig);
    await rig.write({ entries: puts([2]) }).then(() => rig.merged());
    await rig.write({ entries: puts([3, KEYS - 1]), trailer: [[RECORDS_FIRST, 'record']] });
    expect(versionOf(rig)).toBe(3);
    expect(sizeOf(rig, MANIFEST)).toBeLessThan(wholeBytes / 100);
    await expectReopened(rig);
  });

  test('gets a new list when its edits have outgrown the old one, also beside writes', async () => {
    const rig = await large();
    const [first] = rig.partFiles;
    const listBytes = manifestBytesOf(rig);
    let writesBeside = 0;
    rig.onChange = async (call, isDone, path) => {
      if (call !== 'writeFile' || !isDone || !path.endsWith('-0.edits')) return;
      await rig.merged();
      await rig.write({ entries: puts(scattered(3)) });
      writesBeside += 1;
    };
    for (let write = 0; write < 400 && writesBeside === 0; write += 1) {
      await rig.write({ trailer: [[RECORDS_FIRST, noise().repeat(5)]] });
      await rig.merged().then(() => rig.merged());
      expect(manifestBytesOf(rig)).toBeLessThan(4 * listBytes);
    }
    expect(writesBeside).toBe(1);
    expect(rig.partFiles).not.toContain(first);
    await expectReopened(rig);
  });

  test.each<[string, (disk: MemoryDisk, path: string, other: Buffer) => unknown]>([
    ['lost', (disk, path) => disk.remove(path)],
    ['cut short', async (disk, path) => disk.replaceFile(path, (await disk.readFile(path)).subarray(0, -600))],
    ['that of a commit which has failed', (disk, path, other) => disk.replaceFile(path, other)],
  ])('is damaged when its last part is %s, and no file is removed then', async (_, spoil) => {
    const rig = await large();
    const write = (letter: string) => rig.write({ trailer: [[RECORDS_FIRST, letter.repeat(20_000)]] });
    let other: Buffer = Buffer.alloc(0);
    rig.onChange = async (call) => {
      if (call !== 'replaceFile') return;
      other = await rig.disk.readFile(rig.partFiles.at(-1) as string);
      throw failure('ENOSPC');
    };
    await expect(write('a')).rejects.toThrow(StoreFullError);
    rig.onChange = () => undefined;
    await write('b');
    await rig.store.close();
    await spoil(rig.disk, rig.partFiles.at(-1) as string, other);
    const files = await rig.disk.list(FOLDER);
    await expect(rig.open()).rejects.toSatisfy(
      (error) => error instanceof StoreOpenError && error.cause instanceof DamagedError,
    );
    expect(await rig.disk.list(FOLDER)).toEqual(files);
  });

  test('is mended when the scrub finds one of its parts damaged', async () => {
    const rig = await large();
    rig.disk.flipBit(rig.partFiles[0] as string, 100);
    await rig.store.scrub('', 1).then(() => rig.merged());
    await expectReopened(rig);
  });

  test('is written anew when a part is damaged only on the device, below the cache', async () => {
    const rig = await large();
    await rig.store.close();
    const device = rig.disk.clone();
    const [part] = rig.partFiles as [string];
    device.flipBit(part, 100);
    const readDirect = async (path: string, position: number, length: number): Promise<Buffer> =>
      (await device.readFile(path)).subarray(position, position + length);
    await rig.open({ disk: Object.assign(rig.disk, { readDirect }), checkedBytesMax: 0 });
    await rig.store.scrub('', 1).then(() => rig.merged());
    expect(rig.partFiles).not.toContain(part);
    await expectReopened(rig);
  });

  test.each([false, true])('leaves a full disk the room to delete scattered keys (edits: %s)', async (hasEdits) => {
    const rig = await large(hasEdits);
    rig.fillDisk(100 * SIZES.fileBytes);
    await rig.store.freeBytes().then(() => rig.merged());
    rig.fillDisk();
    // One key of each stripe comes first, so that the deletions take less than their runs do in the manifest.
    for (const step of [16, 2]) {
      const doomed = numbers(KEYS).filter((number) => number % step === 0);
      const write = { entries: doomed.map((number): Change => [key(number), null]), inSteps: true };
      for (
        let attempts = 0;
        (await rig.write(write).catch((error) => error)) instanceof StoreFullError;
        attempts += 1
      ) {
        expect(attempts).toBeLessThan(200);
        await rig.quiet();
      }
    }
    await rig.quiet();
    expect(await rig.store.freeBytes()).toBeGreaterThan(KEYS * 30);
    await expectReopened(rig);
  });
});

test('a flush and the planning after it look only into the stripes near its keys', async () => {
  const rig = await large();
  await rig.write({ entries: puts([1]) }).then(() => rig.quiet());
  const looked = new Set<unknown>();
  for (const stripe of rig.store.stripes) {
    const { runs } = stripe;
    Object.defineProperty(stripe, 'runs', { get: () => looked.add(stripe) && runs });
  }
  const seeks = vi.spyOn(FileIndex.prototype, 'blockFrom');
  const changes = [0, KEYS - 1].map((number) => storeChange(key(number), Buffer.from('new')));
  await rig.store.write([], changes, []);
  await rig.quiet();
  rig.store.garbageBytes();
  expect(looked.size).toBeLessThan(10);
  expect(seeks.mock.calls.length).toBeLessThan(50);
  seeks.mockRestore();
});

test('a flush beside large values asks the disk for the indexes of many stripes at once', async () => {
  const rig = Object.assign(await new StoreRig(SIZES).open(), { mayMerge: false });
  const value = numbers(25).map(noise).join('');
  await rig.write({ entries: numbers(100).map((number): Change => [key(number), value]) }).then(() => rig.merged());
  await rig.store.close();
  const old = rig.runFiles;
  const open = rig.disk.openToRead.bind(rig.disk);
  const [asked, cached] = [new Set<string>(), new Set<string>()];
  let waits = 0;
  rig.disk.openToRead = (path) => {
    const file = open(path);
    if (!old.includes(path)) return file;
    return {
      ...file,
      readCached: (position, into) => cached.has(path) && file.readNow(position, into) === into.length,
      willNeed: () => asked.add(path),
      async read(position, length) {
        waits += 1;
        await rig.merged();
        for (const each of asked) cached.add(each);
        return file.read(position, length);
      },
    };
  };
  const { store } = await rig.open({ indexBytesMax: Infinity, descriptorsMax: 256, checkedBytesMax: 0 });
  waits = 0;
  await rig.write({ entries: puts(numbers(100)) });
  expect(store.garbageBytes()).toBeGreaterThan(90 * value.length);
  expect([cached.size, store.coldReads.stalls]).toEqual([100, 0]);
  expect(waits).toBeLessThan(10);
});

test('writes go on while the files of a deleted range are removed, with few syncs of the folder', async () => {
  const rig = await large();
  const remove = vi.spyOn(rig.disk, 'remove');
  const files = rig.runFiles;
  let goOn = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  rig.onChange = (call, _, path) => (call === 'remove' && path === files[100] ? held : undefined);
  await rig.write({ ranges: [{ lo: '', hi: RECORDS_FIRST }] });
  await rig.write({ entries: puts([1]) });
  expect(rig.runFiles.length).toBeGreaterThan(100);
  goOn();
  await rig.store.close();
  expect([rig.runFiles.length, rig.partFiles]).toEqual([1, []]);
  const calls = remove.mock.calls as [string, boolean?][];
  expect(calls.filter(([path, isDurable]) => path.endsWith('.run') && isDurable !== false).length).toBeLessThan(3);
});
