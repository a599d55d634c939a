/** The store of sorted files on the real disk, with its share of the node's memory and descriptors. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Disk } from '../base/disk.ts';
import { share_bytes } from '../base/memory-shares.ts';
import { freeSpace } from '../storage/free-space.ts';
import { lz4 } from '../storage/lsm/block.ts';
import { LocalRunner } from '../storage/lsm/local-runner.ts';
import { LsmStore, STORE_SIZES } from '../storage/lsm/lsm-store.ts';
import type { StoreSizes } from '../storage/lsm/merger.ts';
import type { StoreThreadCode } from '../storage/thread/thread-code.ts';
import { StoreThread } from './store-thread.ts';
import { STORE_FILES_MIN } from './system/file-limits.ts';
import { pageCache } from './system/page-cache.ts';
import { RealClock } from './system/real-clock.ts';
import { RealDisk } from './system/real-disk.ts';

/** What does not fit is read again from the kernel's cache, or the disk. */
const INDEX_BYTES_MAX = share_bytes('fileIndexes');
const CHECKED_BYTES_MAX = 32 * 1024 * 1024;
/** A store counts as large at about eight times what a tablet holds unflushed. */
const SIZES: StoreSizes = {
  ...STORE_SIZES,
  largeStoreBytes: Math.min(8 * share_bytes('tabletUnflushed'), 2 * 1024 ** 3),
};

export interface LsmOpening {
  readonly checkedBytesMax?: number;
  readonly descriptorsMax?: number | undefined;
  readonly isCheckFinal?: boolean;
  /** Without it, everything is written by the caller's thread. */
  readonly threadCode?: StoreThreadCode;
  readonly sizes?: StoreSizes;
  /** Not with a thread, which writes to the real one. */
  readonly disk?: Disk;
  /** Nothing on the disk changes. The folder must be there. */
  readonly isReadOnly?: boolean;
}

export function openLsmStore(folder: string, opening: LsmOpening = {}): Promise<LsmStore> {
  const { checkedBytesMax = CHECKED_BYTES_MAX, threadCode, sizes = SIZES, isReadOnly = false } = opening;
  const { disk = new RealDisk() } = opening;
  // Loading each takes some 15 ms, for which clients would wait at the first small flush, on all replicas at once.
  lz4();
  pageCache();
  const local = new LocalRunner(disk, nextTurn);
  return LsmStore.open({
    disk,
    folder,
    clock: new RealClock(),
    runner: threadCode === undefined ? local : new StoreThread(threadCode, local),
    sizes,
    freeBytes: async () => (await freeSpace(folder)).bytes,
    indexBytesMax: INDEX_BYTES_MAX,
    descriptorsMax: opening.descriptorsMax ?? STORE_FILES_MIN,
    checkedBytesMax,
    isCheckFinal: opening.isCheckFinal === true,
    isReadOnly,
  });
}
