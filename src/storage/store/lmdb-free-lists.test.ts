import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { write } from '../write-changes.test-support.ts';
import { freeListsOf, overwriteFreeLists } from './free-lists.test-support.ts';
import type { FreeList } from './lmdb-free-lists.ts';
import { Pages, readNow } from './lmdb-pages.ts';
import { LmdbStore } from './lmdb-store.ts';
import { checkStoreFile } from './lmdb-store-check.ts';
import { NodeStore } from './node-store.ts';

const key = (i: number) => `key-${String(i).padStart(6, '0')}`;
const ENTRIES = Array.from({ length: 900 }, (_, i): [string, Buffer] => [key(i), Buffer.alloc(3_000, `v${i}`)]);

let path = '';
let file = '';

beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'folkmoot-free-lists-'));
  file = join(path, 'data.mdb');
});

afterEach(() => rmSync(path, { recursive: true, force: true }));

describe.each([
  { where: 'in a leaf', isLarge: false },
  { where: 'on pages of its own', isLarge: true },
])('a list of free pages $where is emptied, and no data is lost, when it', ({ isLarge }) => {
  it.each<[string, (pages: Pages, free: number) => number[]]>([
    ['names a page in use', ({ data }) => [1, data?.root as number]],
    ['has a run that covers pages in use', ({ lastPage }) => [2, -(lastPage - 1), 2]],
    ['names a meta page', () => [1, 1]],
    ['names a page beyond the last', ({ lastPage }) => [2, 0, lastPage + 1]],
    ['has a run that ends beyond the last page', ({ lastPage }) => [2, -(2 ** 60), lastPage]],
    ['names a free page twice', (_, free) => [2, free, free]],
    ['ends in the length of a run', () => [1, -2]],
    ['counts more entries than it has', () => [1_000_000]],
  ])('%s', async (_, wordsOf) => {
    let store = LmdbStore.open({ path });
    await write(store, [], ENTRIES, []);
    await write(store, [{ lo: key(0), hi: key(800) }], [], []);
    await write(store, [], ENTRIES.slice(0, 5), []);
    await store.close();
    const list = freeListsOf(file).find(({ bytes }) => bytes.length > 2_048 === isLarge) as FreeList;
    const entries = Array.from({ length: list.bytes.length / 8 }, (_, i) => Number(list.bytes.readBigInt64LE(8 * i)));
    const free = entries.slice(1).find((entry) => entry > 0) as number;
    overwriteFreeLists(file, [list], wordsOf(readNow(file, Pages.read()), free));

    let emptied = 0;
    store = LmdbStore.open({ path, emptiedFreeLists: (count) => (emptied = count) });
    expect(emptied).toBeGreaterThan(0);
    expect(checkStoreFile(file).wrongFreeLists).toEqual([]);
    // It takes all pages that are still listed.
    await write(store, [], ENTRIES.slice(0, 850), []);
    for (const [name, value] of ENTRIES) expect(store.get(name)?.equals(value), name).toBe(true);
    await store.close();
    expect(checkStoreFile(file)).toMatchObject({ entries: ENTRIES.length, damagedKeys: [], wrongFreeLists: [] });
  });
});

it('a compaction gives back the pages of emptied lists', async () => {
  let store = new NodeStore({ path });
  await write(store, [], ENTRIES, []);
  await write(store, [{ lo: key(0), hi: key(800) }], [], []);
  await store.close();
  overwriteFreeLists(file, freeListsOf(file), [1, 1]);
  let emptied = 0;
  store = new NodeStore({ path, emptiedFreeLists: (count) => (emptied = count) });
  expect(emptied).toBeGreaterThan(0);
  expect(readNow(file, Pages.read()).lastPage).toBeGreaterThan(900);
  await store.compact();
  await store.close();
  expect(readNow(file, Pages.read()).lastPage).toBeLessThan(200);
  expect(checkStoreFile(file)).toMatchObject({ entries: 100, damagedKeys: [], wrongFreeLists: [] });
});

it('finds nothing wrong with the lists that LMDB writes while values of all sizes come and go', async () => {
  const prng = new Prng(61);
  const store = LmdbStore.open({ path });
  for (let round = 0; round < 60; round++) {
    const step = 1 + prng.below(4);
    const changes = ENTRIES.filter((_, i) => i % step === 0 && prng.below(3) > 0).map(
      ([name]): [string, Buffer | null] => [name, prng.below(2) === 0 ? null : Buffer.alloc(prng.below(14_000))],
    );
    await write(store, [], changes, []);
    expect(checkStoreFile(file).wrongFreeLists, `round ${round}`).toEqual([]);
  }
  await store.close();
  expect(freeListsOf(file).length).toBeGreaterThan(1);
});
