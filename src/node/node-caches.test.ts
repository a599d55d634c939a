import { expect, onTestFinished, test } from 'vitest';
import { share_bytes } from '../base/memory-shares.ts';
import { doorCacheMemory } from '../doors/common/cache-share.ts';
import { DoorCache } from '../doors/common/door-cache.ts';
import { doorCaches } from './node-caches.ts';

test("under any pressure the doors' caches keep a part, which does not count as still to be given up", () => {
  const sized = doorCaches();
  const cache = new DoorCache<number, null>({});
  onTestFinished(() => {
    cache.clear();
    sized.limitTo(sized.share_bytes);
  });
  for (let key = 0; key < 100; key += 1) cache.set(key, null, share_bytes('doorCaches') / 100);
  expect(sized.held_bytes()).toBeGreaterThan(sized.share_bytes / 2);
  sized.limitTo(0);
  expect(sized.held_bytes()).toBe(0);
  expect(doorCacheMemory.used_bytes).toBeGreaterThan(share_bytes('doorCachesKept') / 2);
});
