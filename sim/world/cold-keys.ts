/** A run has few keys and writes them all the time, so few reads reach the files. Here a read of any key may have to wait for the disk. */
import type { Timer } from '../../src/base/clock.ts';
import type { ColdReads } from '../../src/storage/cold-reads.ts';
import { Overlay } from '../../src/storage/overlay/overlay.ts';

const beforeRead = new WeakMap<ColdReads, () => void>();

const { getNewest } = Overlay.prototype;
Overlay.prototype.getNewest = function (this: Overlay, key) {
  if (this.coldReads !== undefined) beforeRead.get(this.coldReads)?.();
  return getNewest.call(this, key);
};

export function addColdKeys(cold: ColdReads, isCold: () => boolean, delay: (resume: () => void) => Timer): void {
  /** The store's own misses at the last one that was added. */
  let addedAt = -1;
  beforeRead.set(cold, () => {
    const interruption = cold.interruptWith(null);
    cold.interruptWith(interruption);
    if (interruption === null || !isCold()) return;
    addedAt = cold.misses;
    throw interruption;
  });
  const whenRead = cold.whenRead.bind(cold);
  cold.whenRead = (resume) => (addedAt === cold.misses ? delay(resume) : whenRead(resume));
}
