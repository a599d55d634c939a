/**
 * Turns the replicas of tablets that were split or merged into those of their successors, over the same keys in the store
 * (docs/internals/reshaping.md). Each step is durable before the next:
 *
 *   1. the log has the successors' groups, and the store all that the sources have applied;
 *   2. one transaction of the store records the successors, and marks the sources as retired;
 *   3. `clear`: the sources' groups leave the log, keys that no replica has inherited the store, and then the marks.
 *
 * A crash before 2 leaves the sources as they were, and groups that have never lived (damage.ts).
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { LogIndex, Term } from '../../raft/types.ts';
import type { ByteKey, KeyFinder, KeyRange, OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { StoreFlusher } from '../flush/store-flusher.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { Tablet } from '../tablet.ts';
import type { NewReplica } from '../tablet-host-options.ts';
import { encodeTabletMeta, logWitness, metaKey, RETIRED_META } from '../tablet-meta.ts';
import type { TurnDriver } from '../turn-driver.ts';
import type { LostReplicas } from './lost-replicas.ts';
import { type LoggedReplica, logNewReplica } from './new-replica.ts';
import type { ReplicaSweeper } from './replica-sweeper.ts';

/** A tablet that has ended, with a committed entry after which its log changes no key. */
export interface Source {
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
}

export interface SuccessionOptions {
  readonly clock: Clock;
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly turns: TurnDriver;
  readonly flusher: StoreFlusher;
  readonly sweeper: ReplicaSweeper;
  /** Resolves when all that the log has been given is durable. */
  readonly syncLog: () => Promise<void>;
  readonly lost: LostReplicas;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly forget: (tablet: Tablet) => void;
  readonly add: (made: LoggedReplica, needsAllVotes: boolean) => void;
}

export class Succession {
  /** Tablets between steps 2 and 3. */
  readonly retired = new Set<number>();
  readonly #options: SuccessionOptions;

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** Whether this node has the last state of a source, or will have when its log is applied. */
  hasFinalState({ id, index, term }: Source): boolean {
    const tablet = this.#options.tablets.get(id);
    if (tablet === undefined || tablet.installing || tablet.damaged) return false;
    const hasEnd = tablet.raft.learnCommit(index, term);
    if (hasEnd) this.#options.turns.markDirty(tablet);
    return hasEnd;
  }

  /** The successors begin with the sources' last state. False, with nothing changed, when that is not here. Rejects, with nothing changed either, when there is no room to flush it. */
  async inherit(sources: readonly Source[], successors: readonly NewReplica[]): Promise<boolean> {
    const { clock, wal, turns, flusher, tablets } = this.#options;
    const isWhole = (): boolean => sources.every((source) => this.hasFinalState(source));
    if (!isWhole()) return false;
    // Before anything is logged: each attempt in vain would use up some of the log's reserve.
    if (flusher.lacksRoom) await flusher.flushNow([]);
    const made = successors.map((successor) => logNewReplica(wal, successor));
    const logged = wal.flush();
    while (sources.some(({ id, index }) => (tablets.get(id)?.raft.appliedIndex ?? index) < index)) {
      await new Promise<void>((resolve) => clock.after(1, resolve));
      if (!isWhole()) return false;
    }
    await flusher.flushNow(sources.flatMap(({ id }) => tablets.get(id) ?? []));
    await turns.whenDurable(logged);
    if (!isWhole() || sources.some(({ id, index }) => flusher.flushedIndexOf(id) < index)) return false;
    await this.#replace(
      sources.map(({ id }) => id),
      made,
    );
    return true;
  }

  /** These replicas end without handing their state on. `successors` wait for snapshots, and the keys stay until those come. */
  async retire(ids: readonly number[], successors: readonly NewReplica[]): Promise<void> {
    const { wal, syncLog } = this.#options;
    assert(
      successors.every(({ founders }) => founders === null),
      'a founder has the state that its group begins with',
    );
    const made = successors.map((successor) => logNewReplica(wal, successor));
    await syncLog();
    await this.#replace(ids, made);
  }

  /** `unowned`: the key ranges that belong to no other replica of this node. */
  async clear(unowned: (content: KeyFinder) => readonly KeyRange[]): Promise<void> {
    const ids = [...this.retired];
    await this.#options.sweeper.remove(ids, unowned);
    for (const id of ids) this.retired.delete(id);
  }

  async #replace(ids: readonly number[], made: readonly LoggedReplica[]): Promise<void> {
    const { wal, store, queue, lost, tablets, forget, add } = this.#options;
    const needsAllVotes = ids.some((id) => tablets.get(id)?.raft.needsAllVotes);
    for (const id of ids) {
      const tablet = tablets.get(id);
      if (tablet !== undefined) forget(tablet);
    }
    const metas = [
      ...ids.map((id): [ByteKey, Uint8Array] => [metaKey(id), encodeTabletMeta(RETIRED_META)]),
      ...made.map(({ id, meta }): [ByteKey, Uint8Array] => [metaKey(id), encodeTabletMeta(meta)]),
    ];
    await queue.runWhenRoom(() => store.write([], [], [...metas, logWitness(wal.durableBatch)]));
    for (const id of ids) {
      lost.removed(id);
      this.retired.add(id);
    }
    for (const each of made) add(each, needsAllVotes);
  }
}
