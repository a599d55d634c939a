/** One limit with its policy, and the size of the keys under it: a database's own, or `maxmemory` for all other databases. */
import type { Clock } from '../../../base/clock.ts';
import type { EvictionPolicy } from './policy.ts';
import { Usage } from './segment.ts';

/** An empty cluster is not free: test suites provoke OOM with `maxmemory 1`. */
export const EMPTY_BYTES = 1_024;
/** Above this part of the limit, writers wait for the evictor. */
const HARD_LIMIT = 1.1;
/** After so long they evict for themselves: the evictor is cut off, or has minutes of work. */
export const EVICTION_WAIT_MS_MAX = 2_000;
/** Below this the evictor has caught up. Writers' own evictions end at the hard limit, and must not start another wait. */
const CAUGHT_UP = 1.02;

export class MemoryLimit {
  policy: EvictionPolicy;
  readonly usage = new Usage();
  /** The mean size of the keys that were evicted last. */
  keyBytes = 256;
  readonly #clock: Clock;
  /** Since when the keys have been over the hard limit. */
  #overSince_ms: number | undefined;
  #hasWaitedInVain = false;

  constructor(policy: EvictionPolicy, clock: Clock) {
    this.policy = policy;
    this.#clock = clock;
  }

  get usedBytes(): number {
    return EMPTY_BYTES + Math.max(0, this.usage.bytes);
  }

  get excessBytes(): number {
    return this.policy.bytes_max === 0 ? 0 : this.usedBytes - this.policy.bytes_max;
  }

  /** Over the limit by more than eviction can free. */
  get isExhausted(): boolean {
    return this.excessBytes > this.evictableBytes();
  }

  /** What writers do about the hard limit. Reading it starts and ends the time for which they wait. */
  pressure(): 'none' | 'wait' | 'evict' {
    const { bytes_max } = this.policy;
    if (bytes_max === 0 || this.usedBytes <= bytes_max * HARD_LIMIT) {
      this.#overSince_ms = undefined;
      if (bytes_max === 0 || this.usedBytes <= bytes_max * CAUGHT_UP) this.#hasWaitedInVain = false;
      return 'none';
    }
    const now_ms = this.#clock.monotonic_ms();
    this.#overSince_ms ??= now_ms;
    this.#hasWaitedInVain ||= now_ms - this.#overSince_ms >= EVICTION_WAIT_MS_MAX;
    return this.#hasWaitedInVain ? 'evict' : 'wait';
  }

  /** Whether commands that add data have to wait for the evictor, which alone knows where the coldest keys are. */
  holdsBackWriters(): boolean {
    return this.pressure() === 'wait' && !this.isExhausted;
  }

  evictableBytes(usage = this.usage): number {
    const { scope } = this.policy;
    if (scope === 'noeviction') return 0;
    return Math.max(0, scope === 'allkeys' ? usage.bytes : usage.volatileBytes);
  }
}
