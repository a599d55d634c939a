/** An ordered map for what an import has to remember and may not fit into memory: an overlay, above a store in temporary files. */
import { tmpdir } from 'node:os';
import { assert } from '../../base/assert.ts';
import type { OrderedMap } from '../../doors/redis/offline-executor.ts';
import { openLsmStore } from '../../node/open-lsm-store.ts';
import type { ByteKey, OrderedStore } from '../../storage/ordered-store.ts';
import { Overlay, type PendingBatch } from '../../storage/overlay/overlay.ts';
import { ReadCachePool } from '../../storage/overlay/read-cache.ts';
import { explainTemporary } from '../input-file.ts';
import { NamelessDisk } from './nameless-disk.ts';

const HELD_BYTES_MAX = 32 * 1024 * 1024;
/** The keys of the Redis door begin with these, as their spaces are few. A part's number takes their place, so no key gets longer. */
export const KEY_HEAD = '\0\0\0';
/** The keys of the last would be the store's records. */
const PARTS = 2 ** 24 - 1;

export class ScratchMap {
  readonly #disk: NamelessDisk;
  readonly #store: OrderedStore;
  readonly #overlay: Overlay;
  readonly #heldBytesMax: number;
  #batch: PendingBatch | null = null;

  private constructor(disk: NamelessDisk, store: OrderedStore, heldBytesMax: number) {
    this.#disk = disk;
    this.#store = store;
    this.#overlay = new Overlay(store, 0, new ReadCachePool(heldBytesMax).open());
    this.#heldBytesMax = heldBytesMax;
  }

  static async open(heldBytesMax = HELD_BYTES_MAX): Promise<ScratchMap> {
    const disk = new NamelessDisk();
    return new ScratchMap(disk, await openLsmStore(tmpdir(), { disk }).catch(explainFailure), heldBytesMax);
  }

  /** So much has been written that `spill` should not wait. */
  get isDue(): boolean {
    return this.#batch !== null && this.#overlay.heldBytes > this.#heldBytesMax;
  }

  /** Moves what has been written out of memory, once that is much. To be called after every few writes, one call at a time. */
  async spill(): Promise<void> {
    const overlay = this.#overlay;
    if (this.#batch === null) return;
    this.#batch.seal();
    overlay.commit(this.#batch, this.#batch.sequence);
    this.#batch = null;
    const set = overlay.heldBytes > this.#heldBytesMax ? overlay.beginFlush() : null;
    if (set === null) return;
    await this.#store.write(set.ranges, set.entries(), []).catch(explainFailure);
    overlay.endFlush(set);
  }

  /** A map of its own for each number. All keys and bounds begin with `KEY_HEAD`. */
  part(number: number): OrderedMap {
    assert(number < PARTS, 'an import has fewer databases than parts');
    const overlay = this.#overlay;
    const head = String.fromCharCode(number >> 16, (number >> 8) & 0xff, number & 0xff);
    const stored = (key: ByteKey): ByteKey => {
      assert(key.startsWith(KEY_HEAD), 'a key leaves room for the number of its part');
      return head + key.slice(KEY_HEAD.length);
    };
    const given = (key: ByteKey): ByteKey => KEY_HEAD + key.slice(head.length);
    return {
      get: (key) => overlay.getNewest(stored(key)),
      put: (key, value) => this.#openBatch().put(stored(key), value),
      delete: (key) => this.#openBatch().delete(stored(key)),
      deleteRange: (lo, hi) => this.#openBatch().deleteRange(stored(lo), stored(hi)),
      scan: (lo, hi, reverse, visit) =>
        overlay.scan(stored(lo), stored(hi), reverse, true, (key, value) => visit(given(key), value)),
      count: (lo, hi) => overlay.count(stored(lo), stored(hi), true),
      keyAt(lo, hi, index) {
        const key = overlay.keyAt(stored(lo), stored(hi), index, true);
        return key === undefined ? undefined : given(key);
      },
    };
  }

  async close(): Promise<void> {
    await this.#store.close();
    await this.#disk.close();
  }

  #openBatch(): PendingBatch {
    this.#batch ??= this.#overlay.openBatch(this.#overlay.appliedIndex + 1);
    return this.#batch;
  }
}

/** The store's own advice is for a node. */
function explainFailure(error: Error): never {
  return explainTemporary(error.cause ?? error);
}
