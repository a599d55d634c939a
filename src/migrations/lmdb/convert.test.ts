import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { DamagedError, StoreDamagedError, StoreFullError } from '../../storage/errors.ts';
import { RECORDS_FIRST } from '../../storage/lsm/layout.ts';
import { STORE_SIZES } from '../../storage/lsm/lsm-store.ts';
import { FOLDER, StoreRig } from '../../storage/lsm/store-rig.test-support.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { KEY_BYTES_MAX, type OrderedStore } from '../../storage/ordered-store.ts';
import { bytesToConvert, convert, needsConversion } from './convert.ts';
import { type LmdbChange, writeLmdbFolder } from './lmdb.test-support.ts';
import { END, type Progress, progressRecord } from './progress.ts';

const FILE = `${FOLDER}/data.mdb`;
const PAGE_BYTES = 4_096;
const SIZES = { ...STORE_SIZES, fileBytes: 64 * 1024 };
const STEP_BYTES = 24 * 1024;
const RECORD = `${RECORDS_FIRST}replica`;

type Contents = Map<string, string>;

const keyAt = (at: number): string => `\0\0\0${String.fromCharCode(at % 3)}key${String(at).padStart(4, '0')}`;
const noise = (prng: Prng, length: number): string =>
  String.fromCharCode(...Array.from({ length }, () => prng.uint32() & 255));

/** Three spaces with empty, small and large values, the longest key, and a record. */
function someContents(count = 400): Contents {
  const prng = new Prng(1);
  const contents = new Map<string, string>();
  for (let at = 0; at < count; at += 1) contents.set(keyAt(at), noise(prng, at % 97 === 0 ? 9_000 : at % 60));
  return contents.set('k'.repeat(KEY_BYTES_MAX), 'longest').set(RECORD, 'a record');
}

const changesOf = (contents: Contents): LmdbChange[] =>
  [...contents].map(([key, value]) => [key, Buffer.from(value, 'latin1')]);

async function lmdbImage(...transactions: LmdbChange[][]): Promise<Buffer> {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-lmdb-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await writeLmdbFolder(folder, ...transactions);
  return readFileSync(join(folder, 'data.mdb'));
}

async function diskWith(image: Buffer): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeFolder(FOLDER);
  await disk.writeFile(FILE, [image]);
  await disk.writeFile(`${FOLDER}/lock.mdb`, []);
  return disk;
}

/** Resolves with the store as the next opening finds it. `cuts` gets the disk before and after each change. */
async function converted(disk: MemoryDisk, cuts?: MemoryDisk[], beforeStep = (): void => undefined) {
  const rig = new StoreRig(SIZES, disk);
  const remove = disk.remove.bind(disk);
  const cut = () => cuts?.push(disk.clone());
  rig.onChange = cut;
  disk.remove = (path) => remove(path).then(() => void cut());
  await rig.open();
  let now_ms = 0;
  const after = (delay_ms: number, callback: () => void) => {
    now_ms += delay_ms;
    queueMicrotask(callback);
    return { cancel: () => undefined };
  };
  const files = { disk, folder: FOLDER, sorted: rig.store };
  const clock = { monotonic_ms: () => now_ms, after };
  try {
    if (await needsConversion(files))
      await convert({ ...files, clock, nextTurn: async () => undefined, beforeStep, stepBytes: STEP_BYTES });
  } finally {
    await rig.store.close();
    disk.remove = remove;
  }
  expect((await disk.list(FOLDER)).filter((name) => !/\.(run|reserve)$/.test(name))).toEqual(['manifest']);
  return (await new StoreRig(SIZES, disk).open({ isReadOnly: true })).store;
}

function contentsOf(store: OrderedStore): Contents {
  const contents: Contents = new Map();
  store.scan('', `${END}\0`, false, (key, value) => contents.set(key, value.latin1Slice()).size > 0);
  return contents;
}

/** Asserts that every key has its value or is an error, and returns the keys that are errors. */
function errorsOf(store: OrderedStore, expected: Contents): string[] {
  return [...expected].flatMap(([key, value]) => {
    try {
      if (store.get(key)?.latin1Slice() !== value) throw new Error(`the key ${JSON.stringify(key)} has a wrong value`);
      return [];
    } catch (error) {
      if (error instanceof StoreDamagedError) return [key];
      throw error;
    }
  });
}

/** Also after a second cut, during the conversion that follows the first. */
async function afterEveryCut(disk: MemoryDisk, check: (store: OrderedStore) => void): Promise<void> {
  const cuts: MemoryDisk[] = [];
  check(await converted(disk, cuts));
  expect(cuts.length).toBeGreaterThan(20);
  const prng = new Prng(2);
  for (const cut of cuts) {
    const later: MemoryDisk[] = [];
    check(await converted(cut, later));
    if (later.length > 0) check(await converted(prng.pick(later)));
  }
}

test('all entries arrive, with a power cut at every change of the disk', async () => {
  const contents = someContents();
  const before = changesOf(contents).map(([key]): LmdbChange => [key, Buffer.from('older')]);
  const gone: LmdbChange = ['gone', Buffer.alloc(20_000)];
  const image = await lmdbImage([...before, gone], [...changesOf(contents), ['gone', null]]);
  await afterEveryCut(await diskWith(image), (store) => expect(contentsOf(store)).toEqual(contents));
});

test('a file without entries, and one whose creation was cut off, become empty stores', async () => {
  for (const image of [await lmdbImage(), Buffer.alloc(0)])
    expect(contentsOf(await converted(await diskWith(image))).size).toBe(0);
});

test('a transaction that was never synced is left to the log, as lmdb-js leaves it', async () => {
  const [first, second] = ['first', 'second'].map((value): LmdbChange[] => [['key', Buffer.from(value)]]);
  const synced = await lmdbImage(first as LmdbChange[]);
  const image = await lmdbImage(first as LmdbChange[], second as LmdbChange[]);
  expect(String((await converted(await diskWith(image))).get('key'))).toBe('second');
  // The record of the last sync, as it was before the second transaction.
  synced.copy(image, PAGE_BYTES / 2, PAGE_BYTES / 2, PAGE_BYTES);
  expect(String((await converted(await diskWith(image))).get('key'))).toBe('first');
});

test.each([
  ['value', 'the value', 3],
  ['key', keyAt(201), keyAt(201).length - 1],
])('a damaged %s stays an error for its key alone, whenever the power is cut', async (_, text, at) => {
  const contents = someContents().set(keyAt(201), 'the value');
  const image = await lmdbImage(changesOf(contents));
  image[image.indexOf(text, 0, 'latin1') + at] = 0x32;
  await afterEveryCut(await diskWith(image), (store) => {
    expect(errorsOf(store, contents)).toEqual([keyAt(201)]);
    expect(store.damaged).toHaveLength(1);
  });
});

test('no flipped bit makes a key absent or gives it another value', async () => {
  const contents = someContents(150);
  const image = await lmdbImage(changesOf(contents));
  const prng = new Prng(3);
  const outcomes = new Set<string>();
  for (let round = 0; round < 1_000; round += 1) {
    const disk = await diskWith(image);
    // Behind the meta pages, and often in the head of a page.
    const page = 2 + (prng.uint32() % (image.length / PAGE_BYTES - 2));
    disk.flipBit(FILE, page * PAGE_BYTES + (prng.uint32() % (round % 2 === 0 ? 128 : PAGE_BYTES)), prng.uint32() % 8);
    try {
      outcomes.add(errorsOf(await converted(disk), contents).length > 0 ? 'keys' : 'harmless');
    } catch (error) {
      if (!(error instanceof DamagedError)) throw error;
      expect(disk.files.has(FILE)).toBe(true);
      outcomes.add('store');
    }
  }
  expect([...outcomes].sort()).toEqual(['harmless', 'keys', 'store']);
});

test.each<[string, (image: Buffer) => Buffer]>([
  [
    'a record of a replica is damaged',
    (image) => image.fill(0, image.indexOf('a record'), image.indexOf('a record') + 1),
  ],
  ['the file is too short', (image) => image.subarray(0, image.length - 3 * PAGE_BYTES)],
  ['a meta page is damaged', (image) => image.fill(0, PAGE_BYTES + 24, PAGE_BYTES + 28)],
  [
    'entries instead of',
    (image) => [0, 0.5, 1].reduce((all, page) => all.fill(9, page * PAGE_BYTES + 129, page * PAGE_BYTES + 130), image),
  ],
])('the store is lost as a whole, and the file stays: %s', async (text, change) => {
  const disk = await diskWith(change(await lmdbImage(changesOf(someContents()))));
  await expect(converted(disk)).rejects.toMatchObject({ name: 'DamagedError', message: expect.stringContaining(text) });
  expect(disk.files.has(FILE)).toBe(true);
});

test('reads that fail are waited for, and are no damage even if they last', async () => {
  const contents = someContents();
  const disk = await diskWith(await lmdbImage(changesOf(contents)));
  const openToRead = disk.openToRead.bind(disk);
  let [attempts, isFailing] = [0, false];
  vi.spyOn(disk, 'openToRead').mockImplementation((path) => {
    const file = openToRead(path);
    const readNow = (position: number, into: Buffer): number => {
      if (isFailing && position >= 2 * PAGE_BYTES) throw Object.assign(new Error('EIO: read'), { code: 'EIO' });
      return file.readNow(position, into);
    };
    return path === FILE ? { ...file, readNow } : file;
  });
  const failFrom = (first: number, last: number) => () => {
    attempts += 1;
    isFailing = first <= attempts && attempts <= last;
  };
  await expect(converted(disk, undefined, failFrom(2, 1_000))).rejects.toMatchObject({ code: 'EIO' });
  attempts = 0;
  expect(contentsOf(await converted(disk, undefined, failFrom(2, 40)))).toEqual(contents);
});

test('a copy that the disk has changed does not count', async () => {
  const contents = someContents();
  const disk = await diskWith(await lmdbImage(changesOf(contents)));
  const writeFile = disk.writeFile.bind(disk);
  let runs = 0;
  vi.spyOn(disk, 'writeFile').mockImplementation(async (path, pieces) => {
    await writeFile(path, pieces);
    if (path.endsWith('.run') && ++runs === 2) disk.flipBit(path, 10);
  });
  expect(contentsOf(await converted(disk))).toEqual(contents);
});

test('the room that is asked for is enough, also after a disk that filled up', async () => {
  const contents = someContents(2_000);
  const disk = await diskWith(await lmdbImage(changesOf(contents)));
  const rig = await new StoreRig(SIZES, disk).open({ isReadOnly: true });
  const needed = await bytesToConvert({ disk, folder: FOLDER, sorted: rig.store });
  rig.fillDisk(needed / 10);
  await expect(converted(disk)).rejects.toThrow(StoreFullError);
  disk.capacity += 0.9 * needed;
  expect(contentsOf(await converted(disk))).toEqual(contents);
});

/** As release 0.5 leaves it: copies below the cursor, one of them damaged, and later writes with their marks. */
async function halfMigrated() {
  const contents = someContents();
  const disk = await diskWith(await lmdbImage(changesOf(contents)));
  const rig = await new StoreRig(SIZES, disk).open();
  rig.mayMerge = false;
  const keys = [...contents.keys()].sort();
  const key = (at: number) => keys[at] as string;
  const progress: Progress = { cursor: key(100), passed: 100, total: keys.length, damaged: [key(50)], writes: 2 };
  const copies = keys.slice(0, 100).filter((each) => each !== key(50));
  await rig.write({ entries: copies.map((each) => [each, contents.get(each) as string]) });
  await rig.write({ entries: [[key(200), 'a newer value']] });
  await rig.write({ entries: [[`\xff\xff\xff\xfc${key(210)}`, '']] });
  await rig.write({ entries: [['\xff\xff\xff\xfd2', JSON.stringify([{ lo: key(300), hi: key(350) }])]] });
  await rig.store.write([], [], [progressRecord(progress)]);
  await rig.store.close();
  contents.set(key(200), 'a newer value');
  const deleted = [key(210), ...keys.slice(300, 350)];
  for (const each of deleted) contents.delete(each);
  return { disk, contents, deleted, key, runFiles: rig.runFiles };
}

test('a store that 0.5 left half migrated keeps its later writes, whenever the power is cut', async () => {
  const { disk, contents, deleted, key } = await halfMigrated();
  await afterEveryCut(disk, (store) => {
    expect(errorsOf(store, contents)).toEqual([key(50)]);
    expect(deleted.filter((each) => store.get(each) !== undefined)).toEqual([]);
    expect(store.firstKey('\xff\xff\xff\xfc', RECORDS_FIRST) ?? store.get(END)).toBeUndefined();
  });
});

test('damage to a later write or its mark does not bring the older value back', async () => {
  const { disk, key, runFiles } = await halfMigrated();
  const [, ofValue, ofMark, ofRanges] = runFiles as [string, string, string, string];
  const withoutRanges = disk.clone();
  for (const path of [ofValue, ofMark]) disk.flipBit(path, 0);
  const store = await converted(disk);
  for (const at of [200, 210]) expect(() => store.get(key(at))).toThrow(StoreDamagedError);
  withoutRanges.flipBit(ofRanges, 0);
  await expect(converted(withoutRanges)).rejects.toThrow('the marks of its migration are damaged');
});

test('a half migrated store is lost with its LMDB file', async () => {
  const { disk } = await halfMigrated();
  await disk.remove(FILE);
  await expect(converted(disk)).rejects.toThrow('is missing');
  await disk.writeFile(FILE, [await lmdbImage()]);
  await expect(converted(disk)).rejects.toThrow('has changed');
});
