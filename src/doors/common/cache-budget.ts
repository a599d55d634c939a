/**
 * Memory that cached things share. A full budget evicts only those that are idle, and otherwise refuses: searches read their caches from end
 * to end, so evicting what was used least recently would evict just what is needed next.
 */
export interface Cached {
  /** The budget has forgotten it, and it gives up all that it holds. */
  evict(): void;
}

export class CacheBudget {
  limit_bytes: number;
  used_bytes = 0;
  readonly #idle_ms: number;
  /** In the order of their use. */
  readonly #held = new Map<Cached, { bytes: number; usedAt_ms: number }>();

  constructor(limit_bytes: number, idle_ms: number) {
    this.limit_bytes = limit_bytes;
    this.#idle_ms = idle_ms;
  }

  use(cached: Cached, now_ms: number): void {
    const held = this.#held.get(cached);
    if (held === undefined) return;
    held.usedAt_ms = now_ms;
    this.#held.delete(cached);
    this.#held.set(cached, held);
  }

  /** Whether it may hold so many bytes more, with no more than this `part` of the budget in use. */
  take(cached: Cached, bytes: number, now_ms: number, part = 1): boolean {
    this.use(cached, now_ms);
    const fits = (): boolean => this.used_bytes + bytes <= part * this.limit_bytes;
    for (const [other, { usedAt_ms }] of fits() ? [] : this.#held) {
      if (fits() || Math.abs(now_ms - usedAt_ms) < this.#idle_ms) break;
      this.release(other);
      other.evict();
    }
    if (!fits()) return false;
    this.used_bytes += bytes;
    this.#held.set(cached, { bytes: bytes + (this.#held.get(cached)?.bytes ?? 0), usedAt_ms: now_ms });
    return true;
  }

  /** Evicts what does not fit, even if it is not idle. */
  limitTo(bytes: number): void {
    this.limit_bytes = bytes;
    for (const cached of this.#held.keys()) {
      if (this.used_bytes <= bytes) return;
      this.release(cached);
      cached.evict();
    }
  }

  release(cached: Cached): void {
    this.used_bytes -= this.#held.get(cached)?.bytes ?? 0;
    this.#held.delete(cached);
  }
}
