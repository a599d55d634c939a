/**
 * The one budget of memory of a node. What is used of it is measured, not added up: copies, garbage, other threads and what the allocator
 * keeps come to more than all buffers that could be counted.
 *
 * As it rises through the steps of `PRESSURE`, garbage is collected, caches shrink (cache-sizes.ts), large requests wait longer
 * (doors/common/request-window.ts), and at last the clients that buffer the most are closed (doors/common/client-memory.ts).
 */
import type { Clock, Timer } from '../base/clock.ts';
import { PRESSURE } from '../base/memory-shares.ts';
import type { MemoryPressure } from '../doors/common/client-memory.ts';
import type { CacheSizes } from './cache-sizes.ts';

/** Less growth since the last collection is not worth another. */
const GROWN_PART = 1 / 16;
/** A node that is short of memory collects so often in any case: what it holds may have become garbage. */
const SHORT_COLLECTION_MS = 5_000;
/** A collection runs beside the work, and takes about so long to show. */
const COLLECTION_MS = 300;
/** The next look comes before the memory could be exhausted at this rate. */
const GROWTH_BYTES_PER_MS = 1_024 * 1_024;
/** The longest wait also bounds how late the caches notice that another program needs the machine's memory. */
const LOOK_MS = { min: 20, max: 1_000 };

export interface ProcessMemory {
  readonly limit_bytes: number;
  used_bytes(): number;
  collect(): void;
}

export class MemoryBudget implements MemoryPressure {
  isShort = false;
  excess_bytes = 0;
  readonly #clock: Clock;
  readonly #memory: ProcessMemory;
  readonly #caches: CacheSizes | undefined;
  #timer: Timer | undefined;
  #used_bytes = 0;
  /** The least that was used since the last collection. */
  #least_bytes = 0;
  #collectedAt_ms = 0;

  constructor(clock: Clock, memory: ProcessMemory, caches?: CacheSizes) {
    this.#clock = clock;
    this.#memory = memory;
    this.#caches = caches;
  }

  /** Looks now, and from now on. */
  start(): void {
    this.look();
    const room_bytes = this.#memory.limit_bytes * PRESSURE.exhausted - this.#used_bytes;
    const wait_ms = Math.min(LOOK_MS.max, Math.max(LOOK_MS.min, room_bytes / GROWTH_BYTES_PER_MS));
    this.#timer = this.#clock.after(Math.ceil(wait_ms), () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#caches?.stop();
  }

  look(): void {
    const { limit_bytes } = this.#memory;
    const used_bytes = this.#memory.used_bytes();
    const exhausted_bytes = limit_bytes * PRESSURE.exhausted;
    const since_ms = this.#clock.monotonic_ms() - this.#collectedAt_ms;
    const isCollected = since_ms >= COLLECTION_MS;
    this.#used_bytes = used_bytes;
    this.#least_bytes = Math.min(this.#least_bytes, used_bytes);
    this.isShort = used_bytes >= limit_bytes * PRESSURE.short;
    const collected_bytes = isCollected ? this.#least_bytes : 0;
    // Once clients are slowed, the caches do not wait for a collection.
    if (this.#caches?.adjust(used_bytes, this.isShort ? used_bytes : collected_bytes)) {
      this.#awaitCollection();
      return;
    }
    this.excess_bytes = Math.max(0, collected_bytes - exhausted_bytes);
    if (used_bytes < limit_bytes * PRESSURE.collecting) return;
    const isOverdue = this.isShort && since_ms >= SHORT_COLLECTION_MS;
    const isNewlyExhausted = isCollected && used_bytes > exhausted_bytes && collected_bytes <= exhausted_bytes;
    if (isOverdue || isNewlyExhausted || used_bytes - this.#least_bytes >= limit_bytes * GROWN_PART) this.collect();
  }

  collect(): void {
    this.#awaitCollection();
    this.#memory.collect();
  }

  /** No client is closed until the collection has shown what it frees. */
  #awaitCollection(): void {
    this.excess_bytes = 0;
    this.#least_bytes = this.#used_bytes;
    this.#collectedAt_ms = this.#clock.monotonic_ms();
  }
}
