import fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Prng } from '../../base/prng.ts';
import { shrinkThresholds } from '../../base/thresholds.ts';
import { DamagedError, StoreDamagedError, StoreFullError } from '../errors.ts';
import { FileBuilder } from '../lsm/file-builder.ts';
import { RECORDS_FIRST } from '../lsm/layout.ts';
import {
  ALL,
  after,
  type Change,
  type Contents,
  expectReads,
  FOLDER,
  keyOf,
  randomWrite,
  SMALL,
  StoreRig,
  scanned,
  sorted,
  type Write,
} from '../lsm/store-rig.test-support.ts';
import { MemoryDisk } from '../memory-disk.test-support.ts';
import { MemoryStore } from '../memory-store.test-support.ts';
import { type ByteKey, KEY_BYTES_MAX, rangeOfKey, type ScrubbedPart, storeChange } from '../ordered-store.ts';
import { MigratingStore } from './migrating-store.ts';
import type { OldStore } from './old-store.ts';
import { END } from './progress.ts';
import { VersionedStore } from './versioned-store.ts';

afterEach(() => {
  shrinkThresholds(null);
  vi.restoreAllMocks();
});

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class OldFile extends MemoryStore implements OldStore {
  readonly isUnchecked = true;
  keysPerStep = 12;
  /** Steps that may be taken. */
  steps = Number.POSITIVE_INFINITY;
  hiddenEntries = 0;
  suspectDamage = vi.fn();

  get entryCount(): number {
    return this.entries.size + this.hiddenEntries;
  }

  get usedBytes(): number {
    return this.sizeBytes();
  }

  async check(from: ByteKey): Promise<ScrubbedPart> {
    await turn();
    if (this.steps < 1) throw new Error('the test holds it');
    this.steps -= 1;
    const next = this.keyAt(from, END, this.keysPerStep) ?? null;
    const damaged = [...this.rotten].filter((key) => from <= key && key < (next ?? END)).sort();
    return { next, bytes: 0, damaged: damaged.map(rangeOfKey) };
  }

  async stopCompacting(): Promise<void> {}
}

class Rig {
  readonly files: StoreRig;
  old: OldFile | null;
  store!: VersionedStore;
  expected: Contents = new Map();
  readonly failures: Error[] = [];
  nextTurn = (): Promise<void> => Promise.resolve();
  checkedBytesMax = Number.POSITIVE_INFINITY;
  readonly rests_ms: number[] = [];

  constructor(old: OldFile | null = new OldFile(), disk = new MemoryDisk()) {
    this.old = old;
    this.files = new StoreRig(SMALL, disk);
  }

  async open(): Promise<this> {
    const { files } = this;
    const after = (delay_ms: number, callback: () => void) => {
      this.rests_ms.push(delay_ms);
      const immediate = setImmediate(callback);
      return { cancel: () => clearImmediate(immediate) };
    };
    this.store = await VersionedStore.open({
      folder: {
        path: FOLDER,
        look: async () => ({ hasOld: this.old !== null, hasSorted: files.disk.files.size > 0 }),
        openOld: async () => this.old as OldFile,
        removeOld: async () => {
          await files.onChange('remove', false, 'old');
          this.old = null;
          await files.onChange('remove', true, 'old');
        },
        openSorted: async () => (await files.open({ checkedBytesMax: this.checkedBytesMax })).store,
      },
      clock: { monotonic_ms: () => files.now_ms, after },
      nextTurn: () => this.nextTurn(),
      logger: silentLogger,
      failed: (error) => this.failures.push(error),
    });
    return this;
  }

  async restart(): Promise<void> {
    await this.store.close();
    await (await this.open()).store.useFormat(true);
  }

  async write(write: Write): Promise<void> {
    const { ranges = [], entries = [], trailer = [], inSteps } = write;
    const bytesOf = (value: string | null) => (value === null ? null : Buffer.from(value, 'latin1'));
    const changes = entries.map(([key, value]) => storeChange(key, bytesOf(value)));
    const last = trailer.map(([key, value]) => [key, bytesOf(value)] as const);
    await this.store.write(ranges, changes, last, inSteps);
    this.expected = after(this.expected, write);
  }

  async until(isSo: () => boolean): Promise<void> {
    for (let turns = 0; !isSo(); turns += 1) {
      if (turns > 20_000) throw new Error(`it does not get on: ${JSON.stringify(this.store.migration)}`);
      await turn();
    }
  }

  /** From here on, writes go to the sorted files. */
  async begin(steps = Number.POSITIVE_INFINITY): Promise<void> {
    (this.old as OldFile).steps = steps;
    await this.store.useFormat(true);
    await this.until(() => this.store.deletesRanges);
  }

  /** Nothing but the node's keys is left, and they are in the sorted files. */
  async expectMigrated(): Promise<void> {
    await this.until(() => this.old === null && this.files.store.get(END) === undefined);
    expect([scanned(this.files.store), this.failures]).toEqual([sorted(this.expected), []]);
    await this.store.close();
  }
}

/** `STORE_RUNS=100` runs a hundred times as many. */
function forSeeds(runs: number, run: (rig: Rig, prng: Prng) => Promise<void>): Promise<void> {
  const property = fc.asyncProperty(fc.noShrink(fc.integer()), async (seed) => {
    shrinkThresholds(seed);
    const prng = new Prng(seed);
    const rig = await new Rig().open();
    (rig.old as OldFile).keysPerStep = prng.pick([4, 12, 40]);
    rig.nextTurn = async () => (prng.chance(0.3) ? turn() : undefined);
    while (rig.expected.size < 100) await rig.write({ ...randomWrite(prng), ranges: [] });
    await run(rig, prng);
  });
  return fc.assert(property, { numRuns: runs * Number(process.env['STORE_RUNS'] ?? 1) });
}

const textOf = (contents: Contents): string => JSON.stringify(sorted(contents));

test('it answers as a plain map does while writes, steps and restarts overtake each other', () =>
  forSeeds(8, async (rig, prng) => {
    rig.files.onChange = () => rig.nextTurn();
    await rig.store.useFormat(true);
    for (let step = 0; step < 15; step += 1) {
      const write = randomWrite(prng);
      const allowed = [rig.expected, after(rig.expected, write)].map(textOf);
      let isWriting = true;
      const writing = rig.write(write).finally(() => {
        isWriting = false;
      });
      for (; isWriting; await turn()) expect(allowed).toContain(JSON.stringify(scanned(rig.store)));
      await writing;
      if (prng.chance(0.15)) await rig.restart();
      expectReads(rig.store, rig.expected, prng);
    }
    await rig.expectMigrated();
  }));

test('a power cut at any change of the disk leaves each write whole or undone, and the migration goes on', () =>
  forSeeds(2, async (rig, prng) => {
    const cuts: { rig: Rig; allowed: Contents[] }[] = [];
    let allowed = [rig.expected];
    rig.files.onChange = () => {
      const old = rig.old && new OldFile();
      old?.apply([], rig.old?.entries ?? []);
      cuts.push({ rig: new Rig(old, rig.files.disk.clone()), allowed });
      return rig.nextTurn();
    };
    await rig.store.useFormat(true);
    for (let step = 0; step < 6; step += 1) {
      const write = randomWrite(prng);
      allowed = [rig.expected, after(rig.expected, write)];
      await rig.write(write);
      allowed = [rig.expected];
      await turn();
    }
    await rig.expectMigrated();
    for (const cut of cuts) {
      if (cut.rig.old !== null) cut.rig.old.keysPerStep = 100;
      const { store } = await cut.rig.open();
      cut.rig.expected = new Map(scanned(store));
      expect(cut.allowed.map(textOf)).toContain(textOf(cut.rig.expected));
      await store.useFormat(true);
      await cut.rig.expectMigrated();
    }
  }));

test('a disk that fills up at any call loses nothing', () =>
  forSeeds(8, async (rig, prng) => {
    rig.files.onChange = (call, isDone) => {
      if (call !== 'remove' && !isDone && prng.chance(0.15))
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
      return rig.nextTurn();
    };
    await rig.store.useFormat(true);
    for (let step = 0; step < 12; step += 1) {
      await rig.write(randomWrite(prng)).catch((error) => expect(error).toBeInstanceOf(StoreFullError));
      expectReads(rig.store, rig.expected, prng);
      await turn();
    }
    await rig.expectMigrated();
  }));

test('a damaged value is an error until it is written or deleted, and does not keep the old file', () =>
  forSeeds(8, async (rig, prng) => {
    const { rotten } = rig.old as OldFile;
    for (let count = 0; count < 8; count += 1) rotten.add(prng.pick([...rig.expected.keys()]));
    let damaged: Contents = new Map([...rotten].map((key) => [key, 'damaged']));
    const expectErrors = (): void => {
      const answerTo = (key: ByteKey): string | undefined => {
        try {
          return rig.store.get(key)?.latin1Slice();
        } catch (error) {
          return error instanceof StoreDamagedError ? 'damaged' : String(error);
        }
      };
      const keys = [...rig.expected.keys(), ...rotten];
      expect(keys.map(answerTo)).toEqual(keys.map((key) => damaged.get(key) ?? rig.expected.get(key)));
      for (const key of damaged.keys()) expect(rig.store.firstKey(key, END)).toBe(key);
      let lo = '';
      for (const hi of [...[...damaged.keys()].sort(), ALL.hi]) {
        expect(scanned(rig.store, { lo, hi }, true).reverse()).toEqual(sorted(rig.expected, { lo, hi }));
        if (hi !== ALL.hi)
          expect(() => scanned(rig.store, { lo, hi: ALL.hi }, prng.chance(0.5))).toThrow(StoreDamagedError);
        lo = `${hi}\0`;
      }
    };
    await rig.begin();
    for (let step = 0; step < 4; step += 1) {
      const write = randomWrite(prng);
      await rig.write(write);
      const left = after(damaged, write);
      damaged = new Map([...damaged].filter(([key]) => left.get(key) === 'damaged'));
      expectErrors();
      await turn();
    }
    await rig.until(() => rig.old === null);
    await rig.restart();
    expectErrors();
    expect(rig.store.damaged).toEqual([...damaged.keys()].sort().map(rangeOfKey));
    await rig.write({ ranges: rig.store.damaged });
    await rig.expectMigrated();
  }));

const element = (at: number): ByteKey => keyOf(0, 1, `${at}`.padStart(4, '0'));
const elements = (count: number, value: string | null): Change[] =>
  Array.from({ length: count }, (_, at) => [element(at), value]);

async function rigWith(entries: readonly Change[]): Promise<Rig> {
  const rig = await new Rig().open();
  await rig.write({ entries });
  return rig;
}

test('the head of a queue in the old file stays cheap to read', async () => {
  const rig = await rigWith(elements(300, 'job'));
  const old = rig.old as OldFile;
  await rig.begin(0);
  for (let at = 0; at < 299; at += 1) {
    await rig.write({ entries: [[element(at), null]] });
    old.scanned = 0;
    expect(scanned(rig.store, ALL, false, 1)).toEqual([[element(at + 1), 'job']]);
    expect(old.scanned).toBeLessThan(40);
  }
  await rig.store.close();
});

test('the longest key stays deleted', async () => {
  const key = element(0).padEnd(KEY_BYTES_MAX, 'x');
  const rig = await rigWith([[key, 'long']]);
  await rig.begin(0);
  await rig.write({ entries: [[key, null]] });
  await rig.restart();
  expect(rig.store.get(key)).toBeUndefined();
  await rig.store.close();
});

test('without room it waits and says so, deletions go on, and so does it once there is room', async () => {
  const rig = await rigWith(elements(100, 'x'.repeat(100)));
  const old = rig.old as OldFile;
  await rig.begin(2);
  await rig.until(() => rig.store.migration?.percent === 24);
  const freeBytes = vi.spyOn(rig.files.store, 'freeBytes').mockResolvedValue(0);
  old.steps = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.store.migration?.problem === 'the disk has no room for it');
  await expect(rig.store.compact()).rejects.toThrow('the disk has no room');
  rig.files.disk.capacity = 0;
  rig.files.disk.capacity = 5_000 - rig.files.disk.freeBytes;
  const large = Array.from({ length: 50_000 }, () => String.fromCharCode(Math.random() * 256)).join('');
  const write = rig.write({ entries: [[element(200), large], ...elements(50, null)], inSteps: true });
  await expect(write).rejects.toThrow(StoreFullError);
  rig.expected = after(rig.expected, { entries: elements(50, null) });
  expect(scanned(rig.store)).toEqual(sorted(rig.expected));
  rig.files.disk.capacity = Number.POSITIVE_INFINITY;
  freeBytes.mockRestore();
  await rig.expectMigrated();
});

test('it does not begin without room to end, and ends without room once nearly all is deleted', async () => {
  const rig = await rigWith(elements(100, 'x'.repeat(100)));
  const old = Object.assign(rig.old as OldFile, { sizeBytes: () => 1e9, steps: 0 });
  const freeBytes = vi.spyOn(old, 'freeBytes').mockResolvedValue(5e8);
  await rig.store.useFormat(true);
  await rig.until(() => rig.store.migration?.problem !== undefined);
  expect(rig.store.deletesRanges).toBe(false);
  freeBytes.mockRestore();
  await rig.begin(0);
  vi.spyOn(rig.files.store, 'freeBytes').mockResolvedValue(0);
  await rig.write({ ranges: [{ lo: element(0), hi: element(98) }] });
  const left = vi.spyOn(old, 'estimateBytes').mockResolvedValue(9e6);
  old.steps = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.store.migration?.problem === 'the disk has no room for it' && left.mock.calls.length > 0);
  left.mockRestore();
  await rig.expectMigrated();
});

test('deletions on a full disk are looked up in short turns', async () => {
  const rig = await rigWith(elements(10, 'value'));
  await rig.begin(0);
  const lookups = vi.spyOn(MigratingStore.prototype, 'firstKey');
  let most = 0;
  rig.nextTurn = async () => {
    most = Math.max(most, lookups.mock.calls.length);
    lookups.mockClear();
  };
  vi.spyOn(rig.files.store, 'write').mockRejectedValueOnce(new StoreFullError(FOLDER, 1));
  await expect(rig.write({ entries: elements(1_000, null), inSteps: true })).rejects.toThrow(StoreFullError);
  await rig.nextTurn();
  expect([most <= 200, scanned(rig.store)]).toEqual([true, []]);
  await rig.store.close();
});

test('no mark stays when the node stops between the last step and the removal of the old file', async () => {
  const rig = await rigWith(elements(10, 'value'));
  await rig.begin(0);
  await rig.write({ entries: [[element(3), null]] });
  const giveUp = vi.spyOn(MigratingStore.prototype, 'giveUpFile').mockRejectedValue(new Error('the test holds it'));
  (rig.old as OldFile).steps = 1;
  await rig.until(() => giveUp.mock.calls.length > 0);
  await rig.write({ entries: [[element(4), 'new']] });
  await rig.restart();
  await rig.expectMigrated();
});

test('a step does not rest for the time that it has waited for a flush', async () => {
  const rig = await rigWith(elements(30, 'value'));
  await rig.begin(0);
  rig.files.onChange = async () => {
    rig.files.onChange = () => undefined;
    (rig.old as OldFile).steps = 1;
    await rig.until(() => rig.old?.steps === 0);
    await turn();
    rig.files.now_ms += 30_000;
    rig.rests_ms.length = 0;
    void rig.write({ entries: [[element(2), 'next']] });
  };
  await rig.write({ entries: [[element(1), 'slow']] });
  await rig.until(() => rig.rests_ms.length > 0);
  expect(rig.rests_ms[0]).toBeLessThan(30_000);
  await rig.store.close();
});

test('a stream with old, copied and new entries is counted without reading the old ones', async () => {
  const rig = await rigWith(elements(300, 'entry'));
  const old = rig.old as OldFile;
  await rig.begin(2);
  await rig.until(() => rig.store.migration?.percent === 8);
  await rig.write({ ranges: [{ lo: element(0), hi: element(100) }], entries: [[element(300), 'new']] });
  old.scanned = 0;
  const answers = [rig.store.count(element(0), element(999)), rig.store.keyAt(element(0), element(999), 200)];
  expect([...answers, old.scanned]).toEqual([201, element(300), 0]);
  await rig.store.close();
});

test('a damaged value that was passed does not keep a large store from opening as sound', async () => {
  const rig = await rigWith(elements(10, 'value'));
  rig.old?.rotten.add(element(1));
  await rig.begin();
  await rig.until(() => rig.old === null);
  rig.checkedBytesMax = 0;
  await rig.restart();
  const told = vi.fn();
  rig.store.watchDamage(told);
  expect([rig.store.damaged, told.mock.calls]).toEqual([[], [[rangeOfKey(element(1))]]]);
  await rig.store.close();
});

async function withDamagedMarks(keys: readonly ByteKey[], isLost = false): Promise<Rig> {
  const rig = await rigWith([...elements(100, 'value'), ...keys.map((key): Change => [key, 'value'])]);
  await rig.begin(0);
  await rig.write({ entries: keys.map((key) => [key, null]) });
  const marks = rig.files.runFiles.at(-1) as string;
  if (!isLost) rig.files.disk.flipBit(marks, 3);
  else {
    rig.files.disk.files.delete(marks);
    await rig.restart();
  }
  return rig;
}

test('a store is damaged when the mark of a record is', async () => {
  const rig = await withDamagedMarks([`${RECORDS_FIRST}1`]);
  await rig.store.close();
  await expect(rig.open()).rejects.toMatchObject({ cause: expect.any(DamagedError) });
});

test.each([false, true])(
  'damaged marks are no damage once all that they may hide is deleted; lost: %s',
  async (isLost) => {
    const rig = await withDamagedMarks([element(10), keyOf(1, 1, 'z')], isLost);
    await rig.write({ ranges: [{ lo: keyOf(0, 1), hi: keyOf(0, 2) }] });
    await rig.write({ ranges: [{ lo: keyOf(1, 1), hi: keyOf(1, 2) }] });
    const damaged = [];
    for (let from: ByteKey | null = ''; from !== null; ) {
      const part: ScrubbedPart = await rig.store.scrub(from, 1e6);
      damaged.push(...part.damaged);
      from = part.next;
    }
    expect([damaged, rig.store.get(keyOf(0, 5, 'absent'))]).toEqual([[], undefined]);
    await rig.store.close();
  },
);

/** The files that are written from now on have a wrong value for this key, with right checksums. */
function miswrite(key: ByteKey) {
  const { add } = FileBuilder.prototype;
  return vi.spyOn(FileBuilder.prototype, 'add').mockImplementation(function (this: FileBuilder, each, value) {
    add.call(this, each, each === key && value !== null ? Buffer.from('wrong') : value);
  });
}

test('a copy that differs from the old file never counts, wherever the power is cut', async () => {
  const rig = await rigWith(elements(30, 'right'));
  const old = rig.old as OldFile;
  await rig.begin(0);
  const faulty = miswrite(element(15));
  const disks: MemoryDisk[] = [];
  rig.files.onChange = () => disks.push(rig.files.disk.clone());
  old.steps = 2;
  await rig.until(() => rig.store.migration?.problem?.includes('differs') === true);
  expect([scanned(rig.store), rig.store.migration?.percent]).toEqual([sorted(rig.expected), 40]);
  faulty.mockRestore();
  rig.files.onChange = () => undefined;
  old.steps = Number.POSITIVE_INFINITY;
  await rig.expectMigrated();
  for (const disk of disks) {
    const cut = await new Rig(old, disk).open();
    cut.expected = rig.expected;
    await cut.store.useFormat(true);
    await cut.expectMigrated();
  }
});

test('a flush does not rest while a step waits for it', async () => {
  const rig = await rigWith(elements(30, 'value'));
  const old = rig.old as OldFile;
  await rig.begin(0);
  const answers: unknown[] = [];
  vi.spyOn(rig.files.store, 'write').mockImplementationOnce(async (_ranges, _entries, _trailer, _inSteps, mayRest) => {
    answers.push(mayRest?.(0));
    old.steps = 1;
    await rig.until(() => old.steps === 0);
    await turn();
    answers.push(mayRest?.(0));
  });
  await rig.store.write([], [], [], false, () => true);
  expect(answers).toEqual([true, false]);
  await rig.store.close();
});

test('a step passes no entry of the old file beyond the part that was checked', async () => {
  const rig = await rigWith(elements(30, 'value'));
  const old = rig.old as OldFile;
  const keyAt = vi.spyOn(old, 'keyAt');
  await rig.begin();
  await rig.until(() => rig.old === null);
  // LMDB passes `index` entries whatever the end of the range is.
  expect(keyAt.mock.calls.filter(([, , index]) => index > old.keysPerStep)).toEqual([]);
  await rig.store.close();
});

test.each(['a damaged page', 'entries that no scan finds'])(
  'the old file stays, and the node ends, for %s',
  async (why) => {
    const rig = await rigWith(elements(30, 'value'));
    const old = rig.old as OldFile;
    if (why === 'a damaged page') vi.spyOn(old, 'check').mockRejectedValue(new DamagedError('a page is out of bounds'));
    else old.hiddenEntries = 1;
    await rig.begin();
    await rig.until(() => rig.failures.length > 0);
    expect([rig.failures, rig.old, old.suspectDamage.mock.calls]).toMatchObject([
      [{ code: 'DATA_DAMAGED' }],
      old,
      [[]],
    ]);
    await rig.store.close();
  },
);

test.each(['is missing', 'has changed'])('a store is damaged when its old file %s in the middle', async (why) => {
  const rig = await rigWith(elements(30, 'value'));
  await rig.begin(1);
  await rig.store.close();
  rig.old = why === 'is missing' ? null : new OldFile();
  await expect(rig.open()).rejects.toMatchObject({
    cause: expect.any(DamagedError),
    message: expect.stringContaining(why),
  });
});
