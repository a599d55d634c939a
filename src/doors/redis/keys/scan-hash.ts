/** The hash by which SCAN, HSCAN and the like order what they return. */

/** Two times 32 bits, equal for equal texts on every node and version (two rounds of murmur's finalizer over FNV-1a). */
export function scanHashHalves(text: string): readonly [high: number, low: number] {
  let high = 0x811c9dc5;
  let low = 0x9747b28c;
  for (let at = 0; at < text.length; at += 1) {
    const byte = text.charCodeAt(at);
    high = Math.imul(high ^ byte, 0x01000193);
    low = Math.imul(low ^ byte, 0x5bd1e995);
  }
  return [mix(high), mix(low)];
}

export const POSITION_BITS = 38;

/** The place of a key in the order of SCAN. */
export function scanHash(key: string): number {
  const [high, low] = scanHashHalves(key);
  return (high >>> (64 - POSITION_BITS)) * 0x1_0000_0000 + low;
}

function mix(value: number): number {
  let h = value ^ (value >>> 16);
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}
