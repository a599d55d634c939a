/** A key as bytes, which is how blocks, indexes and filters compare it. */
import { type ByteKey, KEY_BYTES_MAX, type KeyRange } from '../ordered-store.ts';

/**
 * Filters know the first bytes of each key too, so that a seek passes over the files that lack a collection or a partition. They are
 * space and slot, and behind them most of a collection's id, or a partition's token.
 */
export const PREFIX_BYTES = 14;

const FNV_BASIS = 0x811c_9dc5 | 0;
const FNV_PRIME = 0x0100_0193;

export class KeyBytes {
  /** A bound may be longer than any key. It is cut where that changes no comparison with one. */
  readonly bytes = Buffer.allocUnsafeSlow(KEY_BYTES_MAX + 1);
  length = 0;
  /** As of the last `hashed`. They are stored in filters, and so part of the format. */
  hash = 0;
  prefixHash = 0;

  of(key: ByteKey): this {
    this.length = this.bytes.latin1Write(key, 0);
    return this;
  }

  hashed(): this {
    const { bytes, length } = this;
    const prefixEnd = Math.min(length, PREFIX_BYTES);
    let hash = FNV_BASIS;
    let at = 0;
    for (; at < prefixEnd; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), FNV_PRIME);
    this.prefixHash = mixed(hash);
    for (; at < length; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), FNV_PRIME);
    this.hash = mixed(hash);
    return this;
  }

  /** Negative when this key comes before other[from, to), and positive when after. */
  compare(other: Uint8Array, from: number, to: number): number {
    const { bytes, length } = this;
    const end = Math.min(length, to - from);
    for (let at = 0; at < end; at += 1) {
      const difference = (bytes[at] as number) - (other[from + at] as number);
      if (difference !== 0) return difference;
    }
    return length - (to - from);
  }

  sharedWith(other: KeyBytes): number {
    const end = Math.min(this.length, other.length);
    let at = 0;
    while (at < end && this.bytes[at] === other.bytes[at]) at += 1;
    return at;
  }
}

function mixed(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}

const first = new KeyBytes();

/** What the filter of a file with a key of the range has: the hash of its only key, or of the prefix of all. Null for a wider range. */
export function filterHashOf({ lo, hi }: KeyRange): number | null {
  if (hi.length === lo.length + 1 && hi === `${lo}\0`) return first.of(lo).hashed().hash;
  if (lo.length < PREFIX_BYTES || hi.length < PREFIX_BYTES) return null;
  for (let at = 0; at < PREFIX_BYTES; at += 1) if (lo.charCodeAt(at) !== hi.charCodeAt(at)) return null;
  return first.of(lo).hashed().prefixHash;
}
