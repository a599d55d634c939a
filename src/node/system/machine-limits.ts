/** The memory that the machine or its control group allow this process, and what a node makes of that. */
import { getHeapStatistics } from 'node:v8';
import { type Portion, partOf, type Share, share_bytes } from '../../base/memory-shares.ts';
import type { OptionName } from '../../base/options.ts';
import { memoryBudget_bytes, usedMemory_bytes } from '../../base/process-memory.ts';
import { OVERLAY_BYTES_MAX } from '../../cluster/replicas/make-host.ts';
import type { ProcessMemory } from '../memory-budget.ts';
import type { NodeOptions } from '../node-api.ts';
import { releaseMemory } from './garbage.ts';

const MIB = 1_024 * 1_024;
/** From here on the defaults fit. */
const AMPLE_MEMORY_BYTES = 3_072 * MIB;
/** For V8 to mark and sweep while the node works. */
const BUSY_COLLECTION_MS = 100;

export function processMemory(): ProcessMemory {
  return {
    limit_bytes: memoryBudget_bytes(),
    used_bytes: usedMemory_bytes,
    collect: () => releaseMemory(BUSY_COLLECTION_MS),
  };
}

/** Half of a node's memory is outside V8's heap, in buffers. */
export function memoryLimit_bytes(): number {
  return Math.min(memoryBudget_bytes(), 2 * getHeapStatistics().heap_size_limit);
}

/** Client buffers are outside V8's heap, so its limit does not count. */
export function clientBuffer_bytes_max(options: NodeOptions): number {
  return options.clientBuffer_bytes_max || share_bytes('clients');
}

/**
 * Lowers the default sizes of buffers and caches to shares of a small memory: writers are slowed down or refused before it
 * runs out. Options that were `given` stay as they are.
 */
export function fittedToMemory(
  options: NodeOptions,
  memory_bytes: number,
  given: ReadonlySet<OptionName>,
  budget_bytes = memoryBudget_bytes(),
): NodeOptions {
  const requestWindow_bytes_min = given.has('max-inflight-bytes') ? options.inflight_bytes_max : 0;
  const isReadCacheFixed = given.has('read-cache-bytes');
  const share = (name: Share | Portion, of_bytes = memory_bytes): number =>
    Math.ceil((of_bytes * partOf(name)) / MIB) * MIB;
  // Unflushed writes lie mostly outside V8's heap, so an ample heap does not bound them.
  const unflushed_bytes_max = Math.min(OVERLAY_BYTES_MAX, share('tabletUnflushed', budget_bytes));
  const ample = { ...options, unflushed_bytes_max, requestWindow_bytes_min, isReadCacheFixed };
  if (memory_bytes >= AMPLE_MEMORY_BYTES) return ample;
  const fitted = (name: OptionName, bytes: number, of: Share | Portion): number =>
    given.has(name) ? bytes : Math.min(bytes, share(of));
  const sizes = {
    bulkLength_bytes_max: fitted('proto-max-bulk-len', options.bulkLength_bytes_max, 'argument'),
    inflight_bytes_max: fitted('max-inflight-bytes', options.inflight_bytes_max, 'inflight'),
    readCache_bytes: fitted('read-cache-bytes', options.readCache_bytes, 'readCache'),
    unflushed_bytes_max: share('tabletUnflushed'),
  };
  options.logger.info({ memory_bytes, ...sizes }, 'default limits are lowered to fit the memory');
  return { ...ample, ...sizes };
}
