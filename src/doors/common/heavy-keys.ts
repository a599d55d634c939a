/**
 * The keys with the greatest sums of weights, in fixed memory. It counts as Misra and Gries do ("Finding repeated elements", 1982),
 * so a sum is never too high. Taking the median off all sums at once makes room for many new keys, at a constant cost for each.
 */

const KEY_BYTES_MAX = 256;

export class HeavyKeys {
  readonly #sums = new Map<string, number>();
  readonly #keys_max: number;

  constructor(keys_max: number) {
    this.#keys_max = keys_max;
  }

  add(bytes: Buffer, weight: number): void {
    const key = bytes.toString('latin1', 0, KEY_BYTES_MAX);
    const sums = this.#sums;
    sums.set(key, (sums.get(key) ?? 0) + weight);
    if (sums.size <= this.#keys_max) return;
    const median = Float64Array.from(sums.values()).sort()[sums.size >>> 1] as number;
    for (const [other, sum] of sums) {
      if (sum > median) sums.set(other, sum - median);
      else sums.delete(other);
    }
  }

  /** The heaviest first. Keys are bytes as Latin-1. */
  top(count: number): [key: string, sum: number][] {
    return [...this.#sums].sort(([, a], [, b]) => b - a).slice(0, count);
  }
}
