/** How every growing byte buffer grows. Writers check for room inline and come here only when there is none. */
import { constants } from 'node:buffer';

/** Doubling wastes as much as it holds; beyond this size a quarter more is enough to keep the copying linear. */
const DOUBLING_BYTES_MAX = 64 * 1024 * 1024;

/**
 * A buffer of at least `needed` bytes that begins with the first `used` bytes of `old`; the rest is uninitialized.
 * Below 32 KiB it may be a slice of Node's pool.
 */
export function growBuffer(old: Buffer, used: number, needed: number, bytes_max = constants.MAX_LENGTH): Buffer {
  const ample = old.length < DOUBLING_BYTES_MAX ? old.length * 2 : Math.ceil(old.length * 1.25);
  const grown = Buffer.allocUnsafe(Math.max(needed, Math.min(ample, bytes_max)));
  old.copy(grown, 0, 0, used);
  return grown;
}
