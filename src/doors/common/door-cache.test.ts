import { expect, test } from 'vitest';
import { CacheShare } from './cache-share.ts';
import { DoorCache } from './door-cache.ts';
import { retained_bytes } from './retained.test-support.ts';

function fill(cache: DoorCache<number, number>, count: number): void {
  for (let key = 0; key < count; key += 1) cache.set(key, key, 1_000);
}

test('a flooded cache stays within the share, and leaves a smaller one alone', () => {
  const share = new CacheShare(100_000);
  const [small, flooded] = [new DoorCache<number, number>({ share }), new DoorCache<number, number>({ share })];
  fill(small, 20);
  fill(flooded, 1_000);
  expect(share.used_bytes).toBeLessThanOrEqual(100_000);
  expect(share.used_bytes).toBeGreaterThan(90_000);
  expect([small.size, flooded.get(999), flooded.get(0)]).toEqual([20, 999, undefined]);
});

test('a lower limit shrinks all caches, and the entry that was set last is there', () => {
  const share = new CacheShare(100_000);
  const cache = new DoorCache<number, number>({ share });
  fill(cache, 50);
  share.limitTo(0);
  expect([cache.size, share.used_bytes]).toEqual([0, 0]);
  fill(cache, 3);
  expect([...cache.entries()]).toEqual([[2, 2]]);
});

test('a cache that nobody has any more gives its part back', async () => {
  const share = new CacheShare(100_000);
  fill(new DoorCache({ share }), 50);
  await retained_bytes();
  expect(share.used_bytes).toBe(0);
});
