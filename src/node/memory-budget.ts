/**
 * The one budget of memory of a node. What is used of it is measured, not added up: copies, garbage, other threads and what the allocator
 * keeps come to more than all buffers that could be counted.
 *
 *   from COLLECTING_PART   garbage is collected, and free memory goes back to the system
 *   from SHORT_PART        large requests wait longer (doors/common/request-window.ts)
 *   from EXHAUSTED_PART    if a collection does not help, the clients that buffer the most are closed (doors/common/client-memory.ts)
 */
import type { Clock, Timer } from '../base/clock.ts';
import type { MemoryPressure } from '../doors/common/client-memory.ts';

const COLLECTING_PART = 5 / 8;
const SHORT_PART = 3 / 4;
/** The rest is for the program's code and the kernel's socket buffers. */
const EXHAUSTED_PART = 7 / 8;
/** Less growth since the last collection is not worth another. */
const GROWN_PART = 1 / 16;
/** A node that is short of memory collects so often in any case: what it holds may have become garbage. */
const SHORT_COLLECTION_MS = 5_000;
/** A collection runs beside the work, and takes about so long to show. */
const COLLECTION_MS = 300;
/** The next look comes before the memory could be exhausted at this rate. */
const GROWTH_BYTES_PER_MS = 1_024 * 1_024;
const LOOK_MS = { min: 20, max: 10_000 };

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
  #timer: Timer | undefined;
  #used_bytes = 0;
  /** The least that was used since the last collection. */
  #least_bytes = 0;
  #collectedAt_ms = 0;

  constructor(clock: Clock, memory: ProcessMemory) {
    this.#clock = clock;
    this.#memory = memory;
  }

  /** Looks now, and from now on. */
  start(): void {
    this.look();
    const room_bytes = this.#memory.limit_bytes * EXHAUSTED_PART - this.#used_bytes;
    const wait_ms = Math.min(LOOK_MS.max, Math.max(LOOK_MS.min, room_bytes / GROWTH_BYTES_PER_MS));
    this.#timer = this.#clock.after(Math.ceil(wait_ms), () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  look(): void {
    const { limit_bytes } = this.#memory;
    const used_bytes = this.#memory.used_bytes();
    const exhausted_bytes = limit_bytes * EXHAUSTED_PART;
    const since_ms = this.#clock.monotonic_ms() - this.#collectedAt_ms;
    const isCollected = since_ms >= COLLECTION_MS;
    this.#used_bytes = used_bytes;
    this.#least_bytes = Math.min(this.#least_bytes, used_bytes);
    this.isShort = used_bytes >= limit_bytes * SHORT_PART;
    this.excess_bytes = isCollected ? Math.max(0, this.#least_bytes - exhausted_bytes) : 0;
    if (used_bytes < limit_bytes * COLLECTING_PART) return;
    const isOverdue = this.isShort && since_ms >= SHORT_COLLECTION_MS;
    const isNewlyExhausted = isCollected && used_bytes > exhausted_bytes && this.excess_bytes === 0;
    if (isOverdue || isNewlyExhausted || used_bytes - this.#least_bytes >= limit_bytes * GROWN_PART) this.collect();
  }

  collect(): void {
    this.excess_bytes = 0;
    this.#least_bytes = this.#used_bytes;
    this.#collectedAt_ms = this.#clock.monotonic_ms();
    this.#memory.collect();
  }
}
