/**
 * The HyperLogLogs that were counted last, each as a copy with its estimate. Redis stores the estimate in the value, which a read cannot
 * do here. Comparing 12 KB takes a fiftieth of the time of counting them, and what is found by its bytes needs no invalidation.
 */
import { crc32 } from 'node:zlib';
import { DENSE_BYTES, HEADER_BYTES } from './format.ts';

/** At most 1.5 MB. */
const SETS = 64;
const WAYS = 2;
/** The set is chosen by the first registers. Most additions leave those alone, so a new state tends to meet its old one. */
const SAMPLE_BYTES = 96;

interface Counted {
  readonly bytes: Buffer;
  readonly length: number;
  readonly count: number;
}

export class CountMemory {
  /** In each, the one that was used last comes first. */
  readonly #sets: Counted[][] = Array.from({ length: SETS }, () => []);

  get(payload: Buffer): number | undefined {
    const set = this.#setOf(payload);
    const counted = set.find(
      ({ bytes, length }) => length === payload.length && payload.compare(bytes, 0, length) === 0,
    );
    if (counted !== undefined && counted !== set[0]) set.reverse();
    return counted?.count;
  }

  add(payload: Buffer, count: number): void {
    if (payload.length > DENSE_BYTES) return;
    const set = this.#setOf(payload);
    const bytes = (set.length === WAYS ? set.pop()?.bytes : undefined) ?? Buffer.allocUnsafeSlow(DENSE_BYTES);
    set.unshift({ bytes, length: payload.copy(bytes), count });
  }

  #setOf(payload: Buffer): Counted[] {
    return this.#sets[crc32(payload.subarray(HEADER_BYTES, HEADER_BYTES + SAMPLE_BYTES)) % SETS] as Counted[];
  }
}
