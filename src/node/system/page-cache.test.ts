/** On the real disk, whose files are dropped from the kernel's cache. */
import { execFileSync } from 'node:child_process';
import { closeSync, fstatSync, mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Prng } from '../../base/prng.ts';
import { withoutStalls } from '../../storage/cold-reads.ts';
import type { LsmStore } from '../../storage/lsm/lsm-store.ts';
import { type ScrubbedPart, storeChange } from '../../storage/ordered-store.ts';
import { BlockingReads } from '../blocking-reads.ts';
import { openLsmStore } from '../open-lsm-store.ts';
import { isMiss } from './page-cache.ts';
import { RealDisk } from './real-disk.ts';

const KEYS = 20_000;
const key = (number: number) => `\0\0\0\0\0\0${String(number).padStart(6, '0')}`;
const prng = new Prng(1);
const values = Array.from({ length: KEYS }, () =>
  Buffer.from(Uint32Array.from({ length: 50 }, () => prng.below(2 ** 31)).buffer),
);
let folder: string;
let store: LsmStore;
/** Other systems, and file systems in memory, cannot tell what is cached. The answers are the same there. */
let isCold: boolean;

function dropCache(): string[] {
  const paths = readdirSync(folder).flatMap((name) => (name.endsWith('.run') ? `${folder}/${name}` : []));
  if (process.platform === 'linux')
    for (const path of paths) execFileSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none']);
  return paths;
}

beforeAll(async () => {
  mkdirSync('node_modules/.cache', { recursive: true });
  folder = mkdtempSync('node_modules/.cache/cold-reads-');
  store = await openLsmStore(folder);
  await store.write(
    [],
    values.map((value, number) => storeChange(key(number), value)),
    [],
  );
  // Dropping the cache is only advice to the kernel, so one hit proves nothing.
  isCold = Array.from({ length: 20 }).some(() => {
    const file = new RealDisk().openToRead(dropCache()[0] as string);
    const isMissed = file.readCached?.(0, Buffer.alloc(1_000_000)) === false;
    file.readNow(0, Buffer.alloc(1_000_000));
    file.close();
    return isMissed;
  });
});
beforeEach(async () => {
  await store.close();
  store = await openLsmStore(folder, { checkedBytesMax: 0 });
  dropCache();
});
afterAll(async () => {
  await store.close();
  rmSync(folder, { recursive: true });
});

test('many keys are read without a stall', async () => {
  const { coldReads } = store;
  const numbers = Array.from({ length: 200 }, () => prng.below(KEYS));
  const found = await Promise.all(
    numbers.map((number) => withoutStalls(coldReads, () => store.get(key(number)) ?? null)),
  );
  expect(found).toEqual(numbers.map((number) => values[number]));
  expect([coldReads.stalls, coldReads.waits > 0, coldReads.areLikely]).toEqual([0, isCold, isCold]);
});

test.each([false, true])('a long scan begins anew only a few times; reverse: %s', async (reverse) => {
  const count = await withoutStalls(store.coldReads, () => {
    let right = 0;
    store.scan(
      key(0),
      key(KEYS),
      reverse,
      (at, value) => value.equals(values[Number(at.slice(6))] as Buffer) && ++right > 0,
    );
    return right;
  });
  expect([count, store.coldReads.stalls]).toEqual([KEYS, 0]);
  expect(store.coldReads.waits).toBeLessThan(20);
});

test('a read that may not be interrupted is counted', () => {
  for (let number = 0; number < KEYS; number += 100) expect(store.get(key(number))).toEqual(values[number]);
  expect(store.coldReads.stalls > 0).toBe(isCold);
});

test('no bytes from within a file are a miss, as Linux 5.9 and 5.10 report one', () => {
  const descriptor = openSync(dropCache()[0] as string, 'r');
  const { size } = fstatSync(descriptor);
  const { EAGAIN, EOPNOTSUPP } = constants.errno;
  const asked = [isMiss(0, descriptor, size - 1), isMiss(0, descriptor, size)];
  expect([...asked, isMiss(EAGAIN, descriptor, 0), isMiss(EOPNOTSUPP, descriptor, 0)]).toEqual([
    true,
    false,
    true,
    false,
  ]);
  closeSync(descriptor);
});

test.each([
  [true, '10.0.0.1', []],
  [undefined, '10.0.0.1', ['warn']],
  [undefined, '127.0.0.1', ['info']],
])('where a file answers %s to what is cached, a node at %s logs %j', (answer, host, expected) => {
  const levels: string[] = [];
  const logger = { ...silentLogger, info: () => levels.push('info'), warn: () => levels.push('warn') };
  const reads = new BlockingReads({ logger, host });
  const openToRead = (path: string) => Object.assign(new RealDisk().openToRead(path), { readCached: () => answer });
  reads.check({ openToRead }, folder);
  expect([reads.areUnavoidable, levels]).toEqual([answer === undefined, expected]);
});

test('the scrub reads the device under files that are cached, and caches none that are not', async () => {
  const deviceBytes = (): number => Number(/^read_bytes: (\d+)/m.exec(readFileSync('/proc/self/io', 'latin1'))?.[1]);
  const pass = async (): Promise<void> => {
    for (let from: string | null = ''; from !== null;) {
      const part: ScrubbedPart = await store.scrub(from, 1_500_000);
      expect([part.damaged, part.unread]).toEqual([[], undefined]);
      from = part.next;
    }
  };
  const [path = ''] = dropCache();
  await pass();
  if (!isCold) return;
  const file = new RealDisk().openToRead(path);
  expect(file.readCached?.(1_000_000, Buffer.alloc(1_000))).toBe(false);
  file.close();
  const { length } = readFileSync(path);
  const before = deviceBytes();
  await pass();
  expect(deviceBytes() - before).toBeGreaterThanOrEqual(length);
});

test('a direct read gives the bytes of a plain one, wherever it begins and ends', async () => {
  const [path = ''] = dropCache();
  const whole = readFileSync(path);
  const places = [0, 1, 4_096, 5_000, 2 ** 20 + 7, whole.length - 1, whole.length, whole.length + 9_000];
  for (const from of places) {
    for (const to of places.filter((place) => place >= from)) {
      const direct = await new RealDisk().readDirect(path, from, to - from);
      expect(direct?.equals(whole.subarray(from, to)) ?? !isCold).toBe(true);
    }
  }
});
