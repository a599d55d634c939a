/** What the machine, its control group or `ulimit` allow this process, and what a node makes of that. */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { NodeOptions } from './node-api.ts';

const MIB = 1_024 * 1_024;
/** From here on the defaults fit. */
const AMPLE_MEMORY_BYTES = 3_072 * MIB;
/** For log, store, peers, the admin port and connections to PostgreSQL; half of the limit where that is less. */
const OWN_FILES = 512;

/** Half of a node's memory is outside V8's heap, in buffers. */
export function memoryLimit_bytes(): number {
  return Math.min(
    totalmem(),
    process.constrainedMemory() || Number.POSITIVE_INFINITY,
    2 * getHeapStatistics().heap_size_limit,
  );
}

/** Lowers the sizes of buffers and caches to shares of a small memory: writers are slowed down or refused before it runs out. */
export function fittedToMemory(options: NodeOptions, memory_bytes: number): NodeOptions {
  if (memory_bytes >= AMPLE_MEMORY_BYTES) return options;
  const share = (parts: number, most_bytes = Number.POSITIVE_INFINITY): number =>
    Math.min(most_bytes, Math.ceil(memory_bytes / parts / MIB) * MIB);
  const sizes = {
    bulkLength_bytes_max: share(16, options.bulkLength_bytes_max),
    inflight_bytes_max: share(32, options.inflight_bytes_max),
    readCache_bytes: share(32, options.readCache_bytes),
    unflushed_bytes_max: share(32, options.unflushed_bytes_max),
  };
  options.logger.info({ memory_bytes, ...sizes }, 'limits are lowered to fit the memory');
  return { ...options, ...sizes };
}

/** Connections of clients that the limit of open files has room for. Node.js has raised the soft limit to the hard one. */
export function clientFiles_max(): number {
  try {
    const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]);
    return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : Math.max(limit - OWN_FILES, Math.floor(limit / 2));
  } catch {
    // Only Linux tells.
    return Number.POSITIVE_INFINITY;
  }
}
