import { expect, test } from 'vitest';
import { saltOf, sealBlock } from './block.ts';
import { type BlockCache, stage } from './block-cache.ts';
import { IndexMemory } from './index-memory.ts';

const GIB = 1024 ** 3;
/** Of a file of 16 MB with keys of 200 bytes. */
const FILE = { rootBytes: 23_000, pagesBytes: 600_000 };
const TERABYTE_FILES = 65_000;

/** A node gives an eighth of its memory to indexes. */
function withTerabyte(memory_gib: number) {
  const memory = new IndexMemory((memory_gib * GIB) / 8);
  const caches = new Set<BlockCache>();
  for (let file = 0; file < TERABYTE_FILES; file += 1) {
    const cache = memory.emptiestCache;
    memory.count({ ...FILE, cache }, 1);
    caches.add(cache);
  }
  return {
    hasAllRoots: !memory.hasTooManyRoots,
    pages_gib: [...caches].reduce((sum, each) => sum + each.bytesMax, 0) / GIB,
  };
}

test('the roots of a terabyte stay in a node of 16 GiB, and a larger node has more pages', () => {
  expect(withTerabyte(16)).toEqual({ hasAllRoots: true, pages_gib: expect.closeTo(0.6, 1) });
  expect(withTerabyte(128)).toEqual({ hasAllRoots: true, pages_gib: 8 });
  expect(withTerabyte(8)).toEqual({ hasAllRoots: false, pages_gib: 1 / 8 });
});

test('pages give back the memory that the roots need, and are then read again', () => {
  const memory = new IndexMemory(64 * 1024);
  const cache = memory.emptiestCache;
  const stored = Buffer.concat(sealBlock(Buffer.alloc(1_000, 7), saltOf('file'), 0, false));
  const addPages = () =>
    Array.from({ length: 100 }, () => cache.add(stage(stored.length).fill(stored), saltOf('file'), 0)).at(-1) as number;
  memory.count({ rootBytes: 20_000, pagesBytes: 1e6, cache }, 1);
  const before = addPages();
  expect([cache.bytes.length, cache.has(before)]).toEqual([32 * 1024, true]);
  memory.count({ rootBytes: 20_000, pagesBytes: 1e6, cache }, 1);
  expect(cache.has(before)).toBe(false);
  const after = addPages();
  expect([cache.bytes.length, cache.has(before), cache.has(after)]).toEqual([16 * 1024, false, true]);
  expect([cache.lengthOf(after), cache.bytes[cache.startOf(after)]]).toEqual([1_000, 7]);
});
