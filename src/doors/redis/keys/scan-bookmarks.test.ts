import { expect, test } from 'vitest';
import { ScanBookmarks } from './scan-bookmarks.ts';

test('numbers are given only in terms that fit into a cursor', () => {
  const bookmarks = new ScanBookmarks();
  expect([0, 1, 16_383, 16_384].map((term) => bookmarks.hasNumber(7, term))).toEqual([false, true, true, false]);
  expect(bookmarks.add(7, 16_383, { from: 'a', previous: undefined })).toBeLessThan(2 ** 38);
});

test('a fast scan does not push out the bookmark of a slow one, and its parts grow', () => {
  const bookmarks = new ScanBookmarks();
  const slow = bookmarks.add(7, 1, { from: 'slow', previous: undefined });
  let previous: number | undefined;
  for (let step = 0; step < 40_000; step += 1) {
    previous = bookmarks.add(7, 1, { from: 'fast', previous });
    bookmarks.use(7, previous);
  }
  expect([bookmarks.use(7, slow), bookmarks.use(8, slow)]).toEqual(['slow', undefined]);
  expect([bookmarks.partKeys_min(7, 1), bookmarks.partKeys_min(7, 2)]).toEqual([2, 0]);
});
