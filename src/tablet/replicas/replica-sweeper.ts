/**
 * Empties replicas: those that have moved away, were lost or are retired, and those that a snapshot is to fill.
 *
 * A replica is first marked, durably, so that a crash never leaves a part of its keys that passes for the whole.
 */
import { assert } from '../../base/assert.ts';
import type { ByteKey, KeyFinder, KeyRange, OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { Tablet } from '../tablet.ts';
import { encodeTabletMeta, metaKey, metaOf } from '../tablet-meta.ts';

export interface ReplicaSweeperOptions {
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly tablets: ReadonlyMap<number, Tablet>;
  /** Resolves when all that the log has been given is durable. */
  readonly syncLog: () => Promise<void>;
}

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
  async remove(ids: readonly number[], rangesOf: (content: KeyFinder) => readonly KeyRange[] | null): Promise<void> {
    const { wal, store, queue, syncLog } = this.#options;
    for (const id of ids) wal.removeGroup(id);
    await syncLog();
    const ranges = await queue.run(async () => rangesOf(store));
    assert(ranges !== null, 'a replica is removed because the metadata says so');
    const records = ids.map((id): [ByteKey, null] => [metaKey(id), null]);
    await queue.runWhenRoom(() => store.write(ranges, [], records));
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
    await queue.runWhenRoom(async () => (isOver() ? undefined : store.write(ranges, [], [])));
    if (isOver()) throw new Error('the replica is not emptied any further');
  }
}
