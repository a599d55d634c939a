/** The memory that the machine or its control group allow this process, and what a node makes of that. */
import { getHeapStatistics } from 'node:v8';
import type { OptionName } from '../base/options.ts';
import { PROCESS_MEMORY_BYTES, usedMemory_bytes } from '../base/process-memory.ts';
import { releaseMemory } from './garbage.ts';
import type { ProcessMemory } from './memory-budget.ts';
import type { NodeOptions } from './node-api.ts';

const MIB = 1_024 * 1_024;
/** From here on the defaults fit. */
const AMPLE_MEMORY_BYTES = 3_072 * MIB;
/** For V8 to mark and sweep while the node works. */
const BUSY_COLLECTION_MS = 100;

export const processMemory: ProcessMemory = {
  limit_bytes: PROCESS_MEMORY_BYTES,
  used_bytes: usedMemory_bytes,
  collect: () => releaseMemory(BUSY_COLLECTION_MS),
};

/** Half of a node's memory is outside V8's heap, in buffers. */
export function memoryLimit_bytes(): number {
  return Math.min(PROCESS_MEMORY_BYTES, 2 * getHeapStatistics().heap_size_limit);
}

/** Client buffers are outside V8's heap, so its limit does not count. */
export function clientBuffer_bytes_max(options: NodeOptions): number {
  return options.clientBuffer_bytes_max || Math.floor(PROCESS_MEMORY_BYTES / 4);
}

/**
 * Lowers the default sizes of buffers and caches to shares of a small memory: writers are slowed down or refused before it
 * runs out. Options that were `given` stay as they are.
 */
export function fittedToMemory(
  options: NodeOptions,
  memory_bytes: number,
  given: ReadonlySet<OptionName>,
): NodeOptions {
  const requestWindow_bytes_min = given.has('max-inflight-bytes') ? options.inflight_bytes_max : 0;
  if (memory_bytes >= AMPLE_MEMORY_BYTES) return { ...options, requestWindow_bytes_min };
  const share = (parts: number): number => Math.ceil(memory_bytes / parts / MIB) * MIB;
  const fitted = (name: OptionName, bytes: number, parts: number): number =>
    given.has(name) ? bytes : Math.min(bytes, share(parts));
  const sizes = {
    bulkLength_bytes_max: fitted('proto-max-bulk-len', options.bulkLength_bytes_max, 16),
    inflight_bytes_max: fitted('max-inflight-bytes', options.inflight_bytes_max, 32),
    readCache_bytes: fitted('read-cache-bytes', options.readCache_bytes, 32),
    unflushed_bytes_max: share(32),
  };
  options.logger.info({ memory_bytes, ...sizes }, 'default limits are lowered to fit the memory');
  return { ...options, ...sizes, requestWindow_bytes_min };
}
