/** A Bloom filter of the names in a page, so that a member of a wide object is found without reading the other pages. */

export const FILTER_BYTES = 256;
const PROBES = 4;

/** The bits that a name sets: its FNV-1a hash, mixed anew for each. They are stored, so this must never change. */
export function bitsOfName(name: string): number[] {
  let hash = 0x811c_9dc5;
  for (let at = 0; at < name.length; at += 1) hash = Math.imul(hash ^ name.charCodeAt(at), 0x0100_0193);
  const bits: number[] = [];
  while (bits.length < PROBES) {
    hash = Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
    bits.push((hash >>> 16) % (FILTER_BYTES * 8));
  }
  return bits;
}

export function filterOf(names: Iterable<string>): Buffer {
  const filter = Buffer.alloc(FILTER_BYTES);
  for (const name of names)
    for (const bit of bitsOfName(name)) filter[bit >>> 3] = (filter[bit >>> 3] as number) | (1 << (bit & 7));
  return filter;
}

/** Asks the filter that begins at `start`. */
export function hasBits(filters: Buffer, start: number, bits: readonly number[]): boolean {
  for (const bit of bits) if (((filters[start + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
  return true;
}
