/**
 * Empties replicas: those that have moved away, were lost or are retired, and those that a snapshot is to fill.
 *
 * A replica is first marked, durably, so that a crash never leaves a part of its keys that passes for the whole. Its keys then go in
 * parts, between which other tablets are flushed.
 */
import { assert } from '../../base/assert.ts';
import {
  type ByteKey,
  type KeyFinder,
  type KeyRange,
  type OrderedStore,
  STORE_TRANSACTION_CHANGES_MAX,
} from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { Tablet } from '../tablet.ts';
import { encodeTabletMeta, metaKey, metaOf } from '../tablet-meta.ts';

const TRANSACTIONS_A_PART = 16;

export interface ReplicaSweeperOptions {
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly tablets: ReadonlyMap<number, Tablet>;
  /** Resolves when all that the log has been given is durable. */
  readonly syncLog: () => Promise<void>;
}

/** Called between two parts, for what cannot wait until the end. */
export type AfterPart = () => Promise<void>;

export class ReplicaSweeper {
  readonly #options: ReplicaSweeperOptions;
  /** How often each replica has begun to be emptied. */
  readonly #rounds = new WeakMap<Tablet, number>();
  #isStopped = false;

  constructor(options: ReplicaSweeperOptions) {
    this.#options = options;
  }

  /** The node stops. Replicas that are half emptied are marked, and the next snapshot begins anew. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Leaves nothing of replicas that are not driven any more. Their mark is that the log does not know them. */
  async remove(
    ids: readonly number[],
    rangesOf: (content: KeyFinder) => readonly KeyRange[] | null,
    afterPart?: AfterPart,
  ): Promise<void> {
    const { wal, store, queue, syncLog } = this.#options;
    for (const id of ids) wal.removeGroup(id);
    await syncLog();
    const ranges = await queue.run(async () => rangesOf(store));
    assert(ranges !== null, 'a replica is removed because the metadata says so');
    await this.#sweep(ranges, () => false, afterPart);
    const records = ids.map((id): [ByteKey, null] => [metaKey(id), null]);
    await queue.runWhenRoom(() => store.write([], [], records));
  }

  /**
   * Drops the state of a replica that is installing the snapshot of `index`. It rejects early when the replica leaves, or is emptied anew:
   * the keys may be another state's by then.
   */
  async empty(tablet: Tablet, index: number): Promise<void> {
    const { wal, store, queue, tablets } = this.#options;
    assert(tablet.installing, 'nothing is read from a replica that is emptied');
    const round = (this.#rounds.get(tablet) ?? 0) + 1;
    this.#rounds.set(tablet, round);
    const isOver = (): boolean =>
      this.#isStopped || this.#rounds.get(tablet) !== round || tablets.get(tablet.id) !== tablet;
    const mark = metaOf(tablet, true);
    const ranges = await queue.runWhenRoom(async () => {
      if (isOver()) return [];
      tablet.overlay.clear(index);
      await store.write([], [], [[metaKey(tablet.id), encodeTabletMeta(mark)]]);
      if (isOver()) return [];
      // What it has applied will never be flushed, and would hold the log's segments.
      wal.releaseThrough(tablet.id, mark.appliedIndex);
      return tablet.ranges(store);
    });
    // The metadata may have gone back since; the leader tries again.
    if (ranges === null) throw new Error('the metadata does not know the tablet');
    await this.#sweep(ranges, isOver);
    if (isOver()) throw new Error('the replica is not emptied any further');
  }

  async #sweep(ranges: readonly KeyRange[], isOver: () => boolean, afterPart?: AfterPart): Promise<void> {
    const { store, queue } = this.#options;
    if (store.deletesRanges) return queue.runWhenRoom(async () => (isOver() ? undefined : store.write(ranges, [], [])));
    for (const { lo, hi } of ranges) {
      for (let from = lo; from < hi; ) {
        from = await queue.runWhenRoom(async () => {
          if (isOver()) return hi;
          // A migration may have begun meanwhile.
          const to = store.deletesRanges
            ? hi
            : (store.keyAt(from, hi, TRANSACTIONS_A_PART * STORE_TRANSACTION_CHANGES_MAX) ?? hi);
          await store.write([{ lo: from, hi: to }], [], []);
          return to;
        });
        await afterPart?.();
      }
    }
  }
}
