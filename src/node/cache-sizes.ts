/**
 * Sizes a node's caches by the memory that is measured to be free (base/memory-shares.ts has the thresholds).
 *
 * 1. The read cache borrows beyond its share while the node's budget, its control groups and its machine all have memory to spare. So nodes
 *    that share a machine need not know of each other.
 * 2. Under pressure all caches shrink below their shares, those first that are the cheapest to fill again.
 *
 * What a cache drops shows in the measurements only after a collection. Until then it is *pending*: it counts as free, or the caches would
 * shrink to nothing for one shortage, and no cache grows.
 */
import type { Clock, Timer } from '../base/clock.ts';
import type { MemoryLevel } from '../base/control-groups.ts';
import { PRESSURE } from '../base/memory-shares.ts';

const MIB = 1_024 * 1_024;
/** Never lent: on a small node, one burst of writes or large requests takes this much. A node with 512 MiB thus borrows nothing. */
const BURST_BYTES = 128 * MIB;
/** Of a machine or control group, the part that stays free for other programs and the page cache. */
const SHARED_FREE_PART_MIN = 1 / 4;
/**
 * Up to this part stays free for the store's files. The page cache holds them compressed, and a read from the disk costs ten times a read
 * from there, which costs only twice a hit in the read cache.
 */
const FILES_PART_MAX = 3 / 4;
/** Nodes that share a machine see the same spare memory, so each takes only a part of it at a time. */
const TAKEN_PART = 1 / 2;
/** Reading the levels takes several system calls. */
const LENDING_INTERVAL_MS = 500;
/** Dropping so much takes about 10 ms of the serving thread. */
const STEP_BYTES = 16 * MIB;
const STEP_MS = 5;
/** From the last step until the allocator has given the memory back. */
const PENDING_MS = 2_000;

export interface SizedCache {
  readonly share_bytes: number;
  /** Above `share_bytes` for a cache that may borrow. */
  readonly bytes_max: number;
  held_bytes(): number;
  /** Drops at once what does not fit. */
  limitTo(bytes: number): void;
}

export interface CacheSurroundings {
  readonly budget_bytes: number;
  /** The machine and the control groups. */
  sharedLevels(): readonly MemoryLevel[];
  files_bytes(): number;
  collect(): void;
}

export interface Lending {
  readonly budget: MemoryLevel;
  readonly shared: readonly MemoryLevel[];
  readonly files_bytes: number;
  readonly pending_bytes: number;
}

export class CacheSizes {
  readonly #clock: Clock;
  readonly #around: CacheSurroundings;
  /** In the order in which they shrink. */
  readonly #limits: Map<SizedCache, number>;
  #pending_bytes = 0;
  #isStepping = false;
  #lentAt_ms = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(clock: Clock, around: CacheSurroundings, caches: readonly SizedCache[]) {
    this.#clock = clock;
    this.#around = around;
    this.#limits = new Map(caches.map((cache) => [cache, cache.share_bytes]));
  }

  /** `lasting_bytes` is the part of `used_bytes` that a collection will not free in time. Returns whether caches are shrinking; a collection follows that. */
  adjust(used_bytes: number, lasting_bytes: number): boolean {
    const before_bytes = this.#pending_bytes;
    const { budget_bytes } = this.#around;
    const kept_bytes = lasting_bytes - this.#pending_bytes;
    // Well below the threshold, since each shrinking costs collections.
    const relieved_bytes = budget_bytes * PRESSURE.collecting;
    if (kept_bytes > budget_bytes * PRESSURE.shrinking) this.#shrink(kept_bytes - relieved_bytes);
    else if (this.#pending_bytes === 0) this.#restore(relieved_bytes - used_bytes);
    this.#lend(used_bytes);
    return this.#isStepping || this.#pending_bytes > before_bytes;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #shrink(excess_bytes: number): void {
    let left_bytes = excess_bytes;
    for (const [cache, limit_bytes] of this.#limits) {
      if (left_bytes <= 0) return;
      const held_bytes = Math.min(cache.held_bytes(), limit_bytes);
      this.#set(cache, Math.max(0, held_bytes - left_bytes));
      left_bytes -= held_bytes;
    }
  }

  #restore(free_bytes: number): void {
    for (const [cache, limit_bytes] of this.#limits) {
      const restored_bytes = Math.min(cache.share_bytes, cache.held_bytes() + free_bytes);
      if (restored_bytes > limit_bytes) this.#set(cache, restored_bytes);
    }
  }

  #lend(used_bytes: number): void {
    const now_ms = this.#clock.monotonic_ms();
    if (now_ms - this.#lentAt_ms < LENDING_INTERVAL_MS) return;
    this.#lentAt_ms = now_ms;
    const { budget_bytes } = this.#around;
    for (const [cache, limit_bytes] of this.#limits) {
      const { share_bytes, bytes_max } = cache;
      if (bytes_max <= share_bytes || limit_bytes < share_bytes) continue;
      const held_bytes = Math.min(cache.held_bytes(), limit_bytes);
      // An idle node does not read the levels.
      if (limit_bytes === share_bytes && held_bytes < share_bytes / 4) continue;
      const loan_bytes = loanChange_bytes({
        budget: { total_bytes: budget_bytes, left_bytes: budget_bytes - used_bytes },
        shared: this.#around.sharedLevels(),
        files_bytes: this.#around.files_bytes(),
        pending_bytes: this.#pending_bytes,
      });
      this.#set(cache, Math.min(bytes_max, Math.max(share_bytes, held_bytes + loan_bytes)));
    }
  }

  #set(cache: SizedCache, bytes: number): void {
    const held_bytes = cache.held_bytes();
    const dropped_bytes = Math.min(held_bytes, this.#limits.get(cache) ?? 0) - bytes;
    this.#limits.set(cache, bytes);
    if (held_bytes <= bytes) cache.limitTo(bytes);
    if (dropped_bytes <= 0) return;
    this.#pending_bytes += dropped_bytes;
    this.#step();
  }

  #step(): void {
    this.#timer?.cancel();
    let isDone = true;
    for (const [cache, limit_bytes] of this.#limits) {
      const step_bytes = Math.max(limit_bytes, cache.held_bytes() - STEP_BYTES);
      cache.limitTo(step_bytes);
      isDone &&= step_bytes === limit_bytes;
    }
    this.#isStepping = !isDone;
    this.#timer = isDone ? this.#collect() : this.#clock.after(STEP_MS, () => this.#step());
  }

  /** Twice, since a collection that was already marking keeps what was dropped meanwhile. */
  #collect(): Timer {
    this.#around.collect();
    return this.#clock.after(PENDING_MS / 2, () => {
      this.#around.collect();
      this.#timer = this.#clock.after(PENDING_MS / 2, () => {
        this.#pending_bytes = 0;
      });
    });
  }
}

/** How much more than it holds the read cache may have; below 0, how much it gives back. */
export function loanChange_bytes({ budget, shared, files_bytes, pending_bytes }: Lending): number {
  const spareOf = ({ total_bytes, left_bytes }: MemoryLevel, freePart_min: number) => {
    const free_bytes = Math.max(total_bytes * freePart_min, Math.min(files_bytes, total_bytes * FILES_PART_MAX));
    const spare_bytes = left_bytes + pending_bytes - free_bytes - BURST_BYTES;
    return { spare_bytes, isOverdrawn: spare_bytes < total_bytes * (PRESSURE.lending - PRESSURE.reclaiming) };
  };
  const levels = [
    spareOf(budget, 1 - PRESSURE.lending),
    ...shared.map((level) => spareOf(level, SHARED_FREE_PART_MIN)),
  ];
  const overdrawn = levels.filter(({ isOverdrawn }) => isOverdrawn);
  const least_bytes = Math.min(...(overdrawn.length > 0 ? overdrawn : levels).map(({ spare_bytes }) => spare_bytes));
  if (overdrawn.length > 0) return Math.floor(least_bytes);
  return pending_bytes > 0 ? 0 : Math.max(0, Math.floor(least_bytes * TAKEN_PART));
}
