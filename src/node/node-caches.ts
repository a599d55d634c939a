/** The caches of a real node, as cache-sizes.ts sees them. */

import { getHeapStatistics } from 'node:v8';
import type { Clock } from '../base/clock.ts';
import { share_bytes } from '../base/memory-shares.ts';
import { OPTIONS } from '../base/options.ts';
import { sharedMemoryLevels } from '../base/process-memory.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { CacheBudget } from '../doors/common/cache-budget.ts';
import { doorCacheMemory } from '../doors/common/cache-share.ts';
import { vectorMemory } from '../doors/common/vectors/vector-cache.ts';
import { searchMemory } from '../doors/redis/search/part-cache.ts';
import { CacheSizes, type SizedCache } from './cache-sizes.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { NodeOptions } from './node-api.ts';
import { processMemory } from './system/machine-limits.ts';

/** Cached values lie outside V8's heap, but the objects of their blocks take 1/128 as much within it: at most an eighth of the heap. */
const CACHED_BYTES_PER_HEAP_BYTE = 16;

export function makeMemoryBudget(clock: Clock, options: NodeOptions, cluster: Cluster): MemoryBudget {
  const memory = processMemory();
  const around = {
    budget_bytes: memory.limit_bytes,
    sharedLevels: sharedMemoryLevels,
    files_bytes: () => cluster.storage?.store.sizeBytes() ?? 0,
    collect: memory.collect,
  };
  const caches = [
    ...(options.isReadCacheFixed === false ? [readCache(options.readCache_bytes, cluster)] : []),
    sized(searchMemory, share_bytes('searches')),
    doorCaches(),
    sized(vectorMemory, share_bytes('vectors')),
  ];
  return new MemoryBudget(clock, memory, new CacheSizes(clock, around, caches));
}

function readCache(bytes: number, cluster: Cluster): SizedCache {
  const heapAllows_bytes = CACHED_BYTES_PER_HEAP_BYTE * getHeapStatistics().heap_size_limit;
  return {
    share_bytes: bytes,
    bytes_max: Math.min(OPTIONS['read-cache-bytes'].max, heapAllows_bytes),
    held_bytes: () => cluster.host?.readCache.heldBytes ?? 0,
    limitTo: (limit_bytes) => cluster.host?.readCache.limitTo(limit_bytes),
  };
}

/** Without the part that they keep under any pressure. */
export function doorCaches(): SizedCache {
  const kept_bytes = share_bytes('doorCachesKept');
  const bytes = share_bytes('doorCaches') - kept_bytes;
  return {
    share_bytes: bytes,
    bytes_max: bytes,
    held_bytes: () => Math.max(0, doorCacheMemory.used_bytes - kept_bytes),
    limitTo: (limit_bytes) => doorCacheMemory.limitTo(kept_bytes + limit_bytes),
  };
}

function sized(budget: CacheBudget, bytes: number): SizedCache {
  return {
    share_bytes: bytes,
    bytes_max: bytes,
    held_bytes: () => budget.used_bytes,
    limitTo: (limit_bytes) => budget.limitTo(limit_bytes),
  };
}
