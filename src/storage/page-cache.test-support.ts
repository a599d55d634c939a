/** A model of the kernel's cache over a disk of a test or of the simulator. It forgets at random, and reads take their time. */
import type { ReadOnlyFile } from '../base/disk.ts';
import type { Prng } from '../base/prng.ts';

/** `coldShare` of all reads miss the cache. `delay` is awaited before each read in the background. */
export function withColdReads(
  file: ReadOnlyFile,
  prng: Prng,
  coldShare: number,
  delay: () => Promise<unknown>,
): ReadOnlyFile {
  return {
    ...file,
    readCached(position, into) {
      if (!prng.chance(coldShare)) return file.readNow(position, into) === into.length || undefined;
      // A miss may leave any part of what was asked for.
      into.fill(0xee);
      return false;
    },
    read: (position, length) => delay().then(() => file.read(position, length)),
  };
}
