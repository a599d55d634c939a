/** A store of sorted files on a disk in memory, beside a plain map that says what it should hold. */
import { expect } from 'vitest';
import type { Disk } from '../../base/disk.ts';
import type { Prng } from '../../base/prng.ts';
import { MemoryDisk } from '../memory-disk.test-support.ts';
import { type KeyRange, type OrderedStore, storeChange } from '../ordered-store.ts';
import { Overlay } from '../overlay/overlay.ts';
import { RECORDS_FIRST } from './layout.ts';
import { LocalRunner } from './local-runner.ts';
import { LsmStore, type LsmStoreOptions } from './lsm-store.ts';
import type { StoreSizes } from './merger.ts';

export const FOLDER = '/store';
export const ALL = { lo: '', hi: `${RECORDS_FIRST}\xff` };
export const SMALL: StoreSizes = { blockBytes: 128, fileBytes: 2_048, runsMax: 2, quiet_ms: 1_000 };

export type Contents = Map<string, string>;
export type Change = readonly [key: string, value: string | null];

export interface Write {
  readonly ranges?: readonly KeyRange[];
  readonly entries?: readonly Change[];
  readonly trailer?: readonly Change[];
  readonly inSteps?: boolean;
}

export class StoreRig {
  readonly disk: MemoryDisk;
  readonly sizes: StoreSizes;
  expected: Contents = new Map();
  store!: LsmStore;
  now_ms = 0;
  /** Without it every merge fails, and is tried again later. */
  mayMerge = true;
  /** Called around each call that changes the disk. It may wait, or throw. */
  onChange: (call: string, isDone: boolean, path: string) => unknown = () => undefined;
  #timers = new Set<() => void>();

  constructor(sizes = SMALL, disk = new MemoryDisk()) {
    this.sizes = sizes;
    this.disk = disk;
  }

  async open(more: Partial<LsmStoreOptions> = {}): Promise<this> {
    const disk = this.#watchedDisk();
    const after = (delay_ms: number, callback: () => void) => {
      if (delay_ms === 0) queueMicrotask(callback);
      else this.#timers.add(callback);
      return { cancel: () => void this.#timers.delete(callback) };
    };
    const runner = new LocalRunner(disk, () => Promise.resolve());
    const merge = runner.merge.bind(runner);
    runner.merge = (job, mayRest) => (this.mayMerge ? merge(job, mayRest) : Promise.reject(failure('EMFILE')));
    this.store = await LsmStore.open({
      disk,
      folder: FOLDER,
      clock: { monotonic_ms: () => this.now_ms, after },
      runner,
      sizes: this.sizes,
      freeBytes: async () => Math.max(0, this.disk.freeBytes),
      indexBytesMax: this.sizes.fileBytes,
      descriptorsMax: 3,
      checkedBytesMax: Number.POSITIVE_INFINITY,
      ...more,
    });
    return this;
  }

  async write(write: Write): Promise<void> {
    const { ranges = [], entries = [], trailer = [], inSteps } = write;
    const bytesOf = (value: string | null) => (value === null ? null : Buffer.from(value, 'latin1'));
    await this.store.write(
      ranges,
      entries.map(([key, value]) => storeChange(key, bytesOf(value))),
      trailer.map(([key, value]) => [key, bytesOf(value)]),
      inSteps,
    );
    this.expected = after(this.expected, write);
  }

  /** Merges take no time here: they have ended once the event loop turns. */
  merged(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve));
  }

  async quiet(): Promise<void> {
    await this.merged();
    this.now_ms += this.sizes.quiet_ms;
    for (const callback of [...this.#timers]) if (this.#timers.delete(callback)) callback();
    await this.merged();
  }

  async whileTimePasses(work: Promise<void>): Promise<void> {
    const ended = work.then(() => true);
    while (!(await Promise.race([ended, this.quiet()])));
  }

  /** Another program takes all but `leftBytes` of the disk. */
  fillDisk(leftBytes = 0): void {
    this.disk.capacity = [...this.disk.files.values()].reduce((sum, { visible }) => sum + visible.length, leftBytes);
  }

  get reserveBytes(): number {
    const pieces = [...this.disk.files].filter(([path]) => path.endsWith('.reserve'));
    return pieces.reduce((sum, [, { visible }]) => sum + visible.length, 0);
  }

  get runFiles(): string[] {
    return [...this.disk.files.keys()].filter((path) => path.endsWith('.run'));
  }

  get partFiles(): string[] {
    return [...this.disk.files.keys()].filter((path) => path.endsWith('.edits'));
  }

  #watchedDisk(): Disk {
    const changes = new Set<unknown>(['writeFile', 'replaceFile', 'remove']);
    return new Proxy(this.disk, {
      get: (disk, name: keyof Disk) => {
        if (name === 'readDirect') return undefined;
        const call = (disk[name] as (...all: unknown[]) => unknown).bind(disk);
        if (!changes.has(name)) return call;
        return async (path: string, ...rest: unknown[]) => {
          await this.onChange(name, false, path);
          if (name === 'replaceFile' && (rest[0] as Uint8Array).length > disk.freeBytes) throw failure('ENOSPC');
          await call(path, ...rest);
          await this.onChange(name, true, path);
        };
      },
    });
  }
}

export function failure(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export function after(before: Contents, { ranges = [], entries = [], trailer = [] }: Write): Contents {
  const contents = new Map([...before].filter(([key]) => !ranges.some(({ lo, hi }) => lo <= key && key < hi)));
  for (const [key, value] of [...entries, ...trailer]) {
    if (value === null) contents.delete(key);
    else contents.set(key, value);
  }
  return contents;
}

export function scanned(
  store: OrderedStore,
  { lo, hi }: KeyRange = ALL,
  reverse = false,
  limit = Infinity,
): [string, string][] {
  const found: [string, string][] = [];
  store.scan(lo, hi, reverse, (key, value) => {
    found.push([key, value.latin1Slice()]);
    // It belongs to the visitor.
    value.fill(0);
    return found.length < limit;
  });
  return found;
}

export function sorted(contents: Contents, { lo, hi }: KeyRange = ALL): [string, string][] {
  return [...contents].filter(([key]) => lo <= key && key < hi).sort(([a], [b]) => (a < b ? -1 : 1));
}

export function keyOf(space: number, slot: number, rest = ''): string {
  return String.fromCharCode(0, 0, 0, space, slot >> 8, slot & 0xff) + rest;
}

/** Few enough to meet again: short ones, the elements of collections, long ones, and those that begin another. */
export function randomKey(prng: Prng): string {
  const rest = prng.pick([
    '',
    'm',
    'e-collection',
    `e-collection${prng.below(40)}`,
    `e-others....${prng.below(9)}`,
    `m${prng.below(12)}`,
  ]);
  return keyOf(
    prng.pick([0, 0, 0, 1, 7]),
    prng.below(6),
    rest + prng.pick(['', '', '', '\0', '\xff', 'x'.repeat(200)]),
  );
}

export function randomRange(prng: Prng): KeyRange {
  const key = randomKey(prng);
  if (prng.chance(0.6))
    return { lo: key.slice(0, prng.pick([6, 14, 18])), hi: `${key.slice(0, 18)}${prng.pick(['3', '\xff'])}` };
  const [lo = '', hi = ''] = [key, randomKey(prng)].sort();
  return prng.chance(0.1) ? { lo: prng.pick(['', lo]), hi: prng.pick([hi, ALL.hi]) } : { lo, hi };
}

export function randomWrite(prng: Prng): Write {
  const deletions = prng.pick([0, 0.2, 0.9]);
  const value = (): string => {
    const length = prng.pick([0, 3, 20, 20, 60, 300]);
    return prng.chance(0.5)
      ? `${prng.below(1e6)}`.padEnd(length, 'ab').slice(0, length)
      : Array.from({ length }, () => String.fromCharCode(prng.below(256))).join('');
  };
  const change = (key: string): Change => [key, prng.chance(deletions) ? null : value()];
  const several = <T>(counts: number[], make: () => T): T[] => Array.from({ length: prng.pick(counts) }, make);
  return {
    ranges: several([0, 0, 0, 0, 1, 3], () => randomRange(prng)),
    entries: several([0, 1, 5, 30, 120], () => change(randomKey(prng))),
    trailer: several([0, 1, 2], () => change(prng.chance(0.8) ? `${RECORDS_FIRST}${prng.below(4)}` : randomKey(prng))),
  };
}

/** A tablet counts the store's keys, and finds them by their rank, through its overlay. */
export function countIn(store: OrderedStore, lo: string, hi: string): number {
  return new Overlay(store).count(lo, hi, false);
}

export function keyAtIn(store: OrderedStore, lo: string, hi: string, index: number): string | undefined {
  return new Overlay(store).keyAt(lo, hi, index, false);
}

/** Every kind of read, at random places. */
export function expectReads(store: OrderedStore, expected: Contents, prng: Prng): void {
  for (let round = 0; round < 4; round += 1) {
    const range = randomRange(prng);
    const { lo, hi } = range;
    const within = sorted(expected, range);
    const keys = Array.from({ length: 8 }, () => randomKey(prng));
    const [limit, index] = [prng.pick([1, 3, 1_000]), prng.below(within.length + 1)];
    expect([
      keys.map((key) => store.get(key)?.latin1Slice()),
      scanned(store, range, false, limit),
      scanned(store, range, true, limit),
      [countIn(store, lo, hi), store.firstKey(lo, hi), keyAtIn(store, lo, hi, index)],
    ]).toEqual([
      keys.map((key) => expected.get(key)),
      within.slice(0, limit),
      within.toReversed().slice(0, limit),
      [within.length, within[0]?.[0], within[index]?.[0]],
    ]);
  }
}
