/** A Bloom filter whose bits for a key lie in one cache line. About one absent key in a hundred passes it. */

const LINE_BYTES = 64;
export const FILTER_PAGE_BYTES = 32 * LINE_BYTES;
const BITS_PER_KEY = 10;
const PROBES = 6;
/** Each multiplication gives nine new high bits, which are a place in the line. */
const GOLDEN = 0x9e37_79b9 | 0;

export function buildFilter(hashes: readonly number[]): Buffer {
  const filter = Buffer.alloc(Math.max(1, Math.ceil((hashes.length * BITS_PER_KEY) / 8 / LINE_BYTES)) * LINE_BYTES);
  for (const hash of hashes) {
    const line = lineOf(filter.length, hash);
    for (let probe = 0, bits = hash; probe < PROBES; probe += 1) {
      bits = Math.imul(bits, GOLDEN);
      const at = line + (bits >>> 26);
      filter[at] = (filter[at] as number) | (1 << ((bits >>> 23) & 7));
    }
  }
  return filter;
}

/** `line` is where the hash's line begins in `filter`. */
export function mayContain(filter: Uint8Array, line: number, hash: number): boolean {
  for (let probe = 0, bits = hash; probe < PROBES; probe += 1) {
    bits = Math.imul(bits, GOLDEN);
    if (((filter[line + (bits >>> 26)] as number) & (1 << ((bits >>> 23) & 7))) === 0) return false;
  }
  return true;
}

export function lineOf(filterBytes: number, hash: number): number {
  return ((hash >>> 2) % (filterBytes / LINE_BYTES)) * LINE_BYTES;
}
