/**
 * Replicas in a log and a store that no TabletHost drives: read with all of their log applied, and made the beginning
 * of a new group. For a cluster that has lost its majority (docs/internals/copies.md).
 */
import { type Entry, EntryType, type ReplicaId } from '../../raft/types.ts';
import { type KeyRange, type OrderedStore, type StoreChange, storeChange } from '../../storage/ordered-store.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import type { RecoveredGroup, WalRecovery } from '../../storage/wal/types.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import { EMPTY_CONF_STATE, encodeConfState } from '../conf-state-codec.ts';
import { LongWork } from '../long-work.ts';
import type { Transaction } from '../operation.ts';
import { encodeTabletMeta, metaKey, readMetas, SOUND, type TabletMeta } from '../tablet-meta.ts';
import { AppliedTransaction, LeaderTransaction } from '../tablet-transaction.ts';
import { lostReplicas } from './damage.ts';
import { isInLog, recoveredState } from './recovered-state.ts';

/** What `copyState` holds in memory and writes at once. */
const COPY_PIECE_BYTES = 2 * 1024 * 1024;

export interface OfflineStorage {
  readonly store: OrderedStore;
  readonly recovery: WalRecovery;
  readonly lastBatch: number;
}

export class OfflineReplica {
  readonly store: OrderedStore;
  readonly overlay: Overlay;
  /** Of the last entry of the log. */
  readonly term: number;

  /**
   * Null unless the replica is sound and whole. Entries that it does not know to be committed are applied too: their
   * leader may have acknowledged them, and if not, their outcome was unknown. The mark of a lost replica does not count, since it
   * forbids votes, and none is given under these ids again. Whatever else is wrong with that replica still does.
   */
  static readAll({ store, recovery, lastBatch }: OfflineStorage): Map<number, OfflineReplica | null> {
    const stored = readMetas(store);
    const metas = new Map([...stored.metas].map(([id, meta]) => [id, meta && { ...meta, damaged: false }]));
    const lost = lostReplicas({ ...stored, metas, recovery, lastBatch });
    const replicas = new Map<number, OfflineReplica | null>([...lost.keys()].map((id) => [id, null]));
    for (const [id, meta] of stored.metas) {
      if (meta === null || meta.retired || lost.has(id)) continue;
      const group = recovery.groups.get(id);
      if (meta.damaged && !meta.logFollows && !isInLog(group, meta.appliedIndex, meta.appliedTerm)) {
        // The mark became durable before the entries that it names. Neither the log nor the store has them.
        replicas.set(id, null);
        continue;
      }
      const { snapshot, entries } = recoveredState(meta, group);
      const last = entries.at(-1) ?? snapshot;
      const isWhole = !meta.installing && snapshot.index > 0 && last.index >= meta.consistentIndex;
      const unflushed = meta.damaged ? appliedInLog(meta, group) : [];
      const replica = isWhole ? new OfflineReplica(store, snapshot.index - unflushed.length, last.term) : null;
      for (const { type, data, index } of [...unflushed, ...entries]) {
        if (type === EntryType.confChange || data.length === 0) replica?.overlay.applyNothing(index);
        else replica?.overlay.applyEncoded(data, index);
      }
      replicas.set(id, replica);
    }
    return replicas;
  }

  constructor(store: OrderedStore, index = 0, term = 0) {
    this.store = store;
    this.overlay = new Overlay(store, index);
    this.term = term;
  }

  get state(): Transaction {
    return new AppliedTransaction(this.overlay, new LongWork());
  }

  /** Writes what the log adds into the store. The record stays as it is: applying the log once more changes nothing. */
  async flush(): Promise<void> {
    const set = this.overlay.beginFlush();
    if (set === null) return;
    await this.store.write(set.ranges, set.entries(), []);
    this.overlay.endFlush(set);
  }

  /** Applies one more entry, in memory. */
  change(now_ms: number, execute: (transaction: Transaction) => void): void {
    const transaction = new LeaderTransaction(this.overlay, { wall_ms: () => now_ms });
    transaction.begin();
    execute(transaction);
    transaction.end();
    if (transaction.batch === null) return;
    transaction.batch.seal();
    this.overlay.commit(transaction.batch, this.overlay.appliedIndex + 1);
  }
}

/**
 * A mark says what the replica had applied in memory, and its store may lack any of that which the log has not let go of. Entries only
 * put and delete, so those that the store has do no harm when they are applied again in order.
 */
function appliedInLog({ appliedIndex, appliedTerm }: TabletMeta, group: RecoveredGroup | undefined): Entry[] {
  if (group === undefined || !isInLog(group, appliedIndex, appliedTerm)) return [];
  return group.entries.filter(({ index }) => index > group.releasedThrough && index <= appliedIndex);
}

/** Writes what `source` has in these ranges into another store. */
export async function copyState(
  source: OfflineReplica,
  ranges: readonly KeyRange[],
  target: OrderedStore,
): Promise<void> {
  const { state } = source;
  for (const { lo, hi } of ranges) {
    for (let next: string | undefined = lo; next !== undefined;) {
      const from: string = next;
      const piece: StoreChange[] = [];
      let bytes = 0;
      next = undefined;
      state.scan(from, hi, false, (key, value) => {
        if (bytes >= COPY_PIECE_BYTES) next = key;
        else piece.push(storeChange(key, value));
        bytes += key.length + value.length;
        return next === undefined;
      });
      if (piece.length > 0) await target.write([], piece, []);
    }
  }
}

/**
 * Rewrites replicas. The store is durable after each call and the log once it is closed. A crash before that is mended
 * by making the same calls again, before a TabletHost reads the storage.
 */
export class ReplicaRewriter {
  readonly #store: OrderedStore;
  readonly #wal: Wal;

  constructor({ store, wal }: { readonly store: OrderedStore; readonly wal: Wal }) {
    this.#store = store;
    this.#wal = wal;
  }

  /** The state of `source` becomes that of the only voter of a new group, like a snapshot from `term`. */
  async found(id: number, replica: ReplicaId, source: OfflineReplica, term: number): Promise<void> {
    const index = source.overlay.appliedIndex + 1;
    const confState = { ...EMPTY_CONF_STATE, voters: [replica] };
    const meta = { replica, appliedIndex: index, appliedTerm: term, consistentIndex: 0, confState };
    const set = source.overlay.beginFlush();
    const trailer = [metaKey(id), encodeTabletMeta({ ...meta, ...SOUND, logFollows: true })] as const;
    await this.#store.write(set?.ranges ?? [], set?.entries() ?? [], [trailer]);
    this.#wal.removeGroup(id);
    this.#wal.appendSnapshotBase(id, index, term, encodeConfState(confState));
    this.#wal.appendHardState(id, { term, vote: 0, commit: index });
  }

  /** The record goes first: after a crash, what is left of the keys must not pass for a sound replica. */
  async remove(id: number, ranges: readonly KeyRange[]): Promise<void> {
    await this.#store.write([], [], [[metaKey(id), null]]);
    await this.#store.write(ranges, [], []);
    this.#wal.removeGroup(id);
  }

  /** An empty replica that waits for a snapshot, in place of one that was removed. */
  async addEmpty(id: number, replica: ReplicaId): Promise<void> {
    const meta = { replica, appliedIndex: 0, appliedTerm: 0, consistentIndex: 0, confState: EMPTY_CONF_STATE };
    await this.#store.write([], [], [[metaKey(id), encodeTabletMeta({ ...meta, ...SOUND })]]);
    this.#wal.appendHardState(id, { term: 0, vote: 0, commit: 0 });
  }
}
