/**
 * The pages that one operation changes. A short member takes a whole page into the log, so a command with many members holds far more than
 * its arguments. That is counted here, for all commands alike.
 */
import { Slab } from '../../../base/slab.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { ElementGathering } from './gathering.ts';

/** Most changed pages are replaced within their batch. In Node's pool, each counter of a tree that lives on would keep many of them. */
const versions = new Slab();
/** Beyond this each version has memory of its own: the last one of each page would keep a block of the others alive. */
const SLAB_BYTES_MAX = threshold('redis.pageSlabBytes', 256 * 1_024);

export class PageWrites {
  #allocated_bytes = 0;
  /** Of the log entry, before the first page. */
  #spareBytes = 0;

  /** An operation begins. */
  clear(): void {
    this.#allocated_bytes = 0;
  }

  /** Room for the next version of a page. Throws if a command may not hold what has been logged. */
  allocate({ spareBytes = 0 }: Transaction, bytes: number): Buffer {
    if (this.#allocated_bytes === 0) this.#spareBytes = spareBytes;
    this.#allocated_bytes += bytes;
    new ElementGathering().write(0, this.#spareBytes - spareBytes);
    return this.#allocated_bytes <= SLAB_BYTES_MAX.value ? versions.allocate(bytes) : Buffer.allocUnsafeSlow(bytes);
  }
}
