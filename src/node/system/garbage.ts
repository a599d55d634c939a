/**
 * How much garbage V8 lets lie before it marks its heap, which costs the event loop 5 to 25 ms. It goes by a multiple of what is alive, about
 * 20 MB in a node, so values of 10 MB, whose memory counts, made it mark for every 25 MB of them. Here that is ALLOWED_BYTES, which is also
 * the most that V8 allows for buffers. Only for a process that is a node's alone: V8 has one rule for all.
 *
 * Rejected: SharedArrayBuffer, which V8 does not count (shorter pauses, half as much memory again); `--single-threaded-gc`
 * (small commands cost 5 to 25 % more CPU); other sizes of semi-spaces or of V8's thread pool (no effect).
 */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { mallocTrim } from './malloc-trim.ts';

const ALLOWED_BYTES = 64 * 1024 * 1024;
/** A larger multiple than V8's own. */
const PERCENT_MAX = 400;
/** With more alive, V8's rule allows as much by itself. */
const PERCENT_MIN = 50;
const INTERVAL_MS = 5_000;

/** Of the event loop, in an interval. */
const QUIET_UTILIZATION = 0.05;
/** Less growth is not worth a collection. */
const GROWN_BYTES_MIN = 32 * 1024 * 1024;
/** After so many quiet intervals: flushes, the log and the store thread let go of their memory one after the other. */
const RELEASES = [2, 4, 8];
/** For V8 to mark and sweep. */
const COLLECTION_MS = 2_000;

export function allowGarbage(): void {
  const releases = new Releases();
  let load = performance.eventLoopUtilization();
  let set = 0;
  const adapt = (): void => {
    const { used_heap_size, total_heap_size, external_memory } = getHeapStatistics();
    const isQuiet = performance.eventLoopUtilization(load).utilization < QUIET_UTILIZATION;
    load = performance.eventLoopUtilization();
    if (releases.isDue(total_heap_size + external_memory, isQuiet)) releaseMemory(COLLECTION_MS);
    const percent = growthPercent(used_heap_size);
    if (percent === set) return;
    set = percent;
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
  adapt();
  setInterval(adapt, INTERVAL_MS).unref();
}

/** V8 collects when something is allocated, so a node that has become quiet would keep its garbage. */
export function releaseMemory(collection_ms: number): void {
  try {
    // Never touched, so it takes no memory. It makes V8 mark in steps, where `gc()` would stop the event loop.
    Buffer.allocUnsafeSlow(2 * ALLOWED_BYTES);
  } catch {
    // Under a limit of address space. V8 has collected before it refused.
  }
  setTimeout(() => void mallocTrim(), collection_ms).unref();
}

/** When memory is given back: a few times after a node has grown and become quiet, and never while it rests or works. */
export class Releases {
  /** What a new node has is left alone. */
  #settled_bytes = 2 * ALLOWED_BYTES;
  #hasGrown = false;
  #quietIntervals = 0;

  /** To be asked once in each interval. */
  isDue(bytes: number, isQuiet: boolean): boolean {
    this.#hasGrown ||= bytes >= this.#settled_bytes + GROWN_BYTES_MIN;
    this.#quietIntervals = this.#hasGrown && isQuiet ? this.#quietIntervals + 1 : 0;
    if (this.#quietIntervals <= Math.max(...RELEASES)) return RELEASES.includes(this.#quietIntervals);
    this.#settled_bytes = bytes;
    this.#hasGrown = false;
    this.#quietIntervals = 0;
    return false;
  }
}

/** 0 leaves it to V8. In steps of ten. */
export function growthPercent(used_bytes: number): number {
  const percent = Math.min(PERCENT_MAX, Math.round((ALLOWED_BYTES * 10) / used_bytes) * 10);
  return percent < PERCENT_MIN ? 0 : percent;
}
