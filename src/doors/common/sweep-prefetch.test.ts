import { expect, test } from 'vitest';
import type { Transaction } from '../../tablet/operation.ts';
import { SweepPrefetch } from './sweep-prefetch.ts';

test('a piece stays within the keys that were read ahead, also when they were in memory, and then looks further', () => {
  const nothing = () => undefined;
  const disk = { isLikely: true, suspends: nothing, fetch: nothing, blocks: nothing };
  const prefetch = new SweepPrefetch(nothing);
  const piece = () => prefetch.fetch({ disk } as unknown as Transaction, { nextKeys: () => [] }, 0);
  expect([piece(), piece(), piece(), piece(), piece()]).toEqual([64, 128, 256, 512, 512]);
  prefetch.suspensions = 1;
  expect([piece(), piece()]).toEqual([512, 64]);
  disk.isLikely = false;
  expect(piece()).toBeUndefined();
});
