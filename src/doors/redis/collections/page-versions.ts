/** Memory for the pages that one operation changes. */
import { Slab } from '../../../base/slab.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Most changed pages are replaced within their batch. In Node's pool, each counter of a tree that lives on would keep many of them. */
const slab = new Slab();
/** Beyond this each version has memory of its own: the last one of each page would keep a block of the others alive. */
const SLAB_BYTES_MAX = threshold('redis.pageSlabBytes', 256 * 1_024);

export class PageVersions {
  #allocated_bytes = 0;

  /** An operation begins. */
  clear(): void {
    this.#allocated_bytes = 0;
  }

  allocate(bytes: number): Buffer {
    this.#allocated_bytes += bytes;
    return this.#allocated_bytes <= SLAB_BYTES_MAX.value ? slab.allocate(bytes) : Buffer.allocUnsafeSlow(bytes);
  }
}
