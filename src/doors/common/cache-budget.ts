/**
 * Memory that caches share. A full budget empties only caches that are idle, and otherwise refuses: searches read their caches from end
 * to end, so evicting what was used least recently would evict just what is needed next.
 */
export interface Cache {
  readonly usedAt_ms: number;
  /** It gives up all that it holds. */
  evict(): void;
}

const IDLE_MS = 10_000;

export class CacheBudget {
  limit_bytes: number;
  used_bytes = 0;
  readonly #held = new Map<Cache, number>();

  constructor(limit_bytes: number) {
    this.limit_bytes = limit_bytes;
  }

  /** Whether the cache, which is in use, may hold so many bytes more. */
  take(cache: Cache, bytes: number): boolean {
    const fits = (): boolean => this.used_bytes + bytes <= this.limit_bytes;
    for (const other of this.#held.keys()) {
      if (fits()) break;
      if (Math.abs(cache.usedAt_ms - other.usedAt_ms) < IDLE_MS) continue;
      this.release(other);
      other.evict();
    }
    if (!fits()) return false;
    this.release(cache, -bytes);
    return true;
  }

  /** Without `bytes`: all that it holds. */
  release(cache: Cache, bytes = this.#held.get(cache) ?? 0): void {
    const left = (this.#held.get(cache) ?? 0) - bytes;
    this.used_bytes -= bytes;
    if (left === 0) this.#held.delete(cache);
    else this.#held.set(cache, left);
  }
}
