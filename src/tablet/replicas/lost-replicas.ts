/**
 * The replicas of this node that have been given up because of damage. They are silent: not driven, not asked, not removed
 * until the group works without them, and known as lost in every later life of the node. What follows is in
 * docs/internals/damage.md.
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Entry, LogIndex } from '../../raft/types.ts';
import { type DamagedError, isNoRoom } from '../../storage/errors.ts';
import { type ByteKey, commonKey, type OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import { entriesAfter } from '../log/stuck-tails.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters, TabletHostEvents } from '../tablet-host-options.ts';
import { encodeLostMeta, logWitness, metaKey, metaOf } from '../tablet-meta.ts';
import type { LostReplica } from './damage.ts';

export interface LostReplicasOptions {
  readonly clock: Pick<Clock, 'endOfTurn'>;
  readonly store: OrderedStore;
  readonly wal: Wal;
  readonly queue: StoreQueue;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly events: TabletHostEvents;
  readonly counters: HostCounters;
  readonly logger: Logger;
  readonly flushedIndexOf: (tablet: number) => LogIndex;
  /** Drives the replica no longer. */
  readonly forget: (tablet: Tablet) => void;
  readonly markDirty: (tablet: Tablet) => void;
}

export class LostReplicas {
  /** What only the log has of each, for as long as the log is to keep it: it may be the last copy (stuck-tails.ts). */
  readonly tails = new Map<number, readonly Entry[]>();
  readonly #options: LostReplicasOptions;
  readonly #log: Logger;
  readonly #lost = new Map<number, LostReplica>();
  /** Damaged leaders, until their followers have been told. One that is the only voter stays. */
  readonly #ailing = new Map<Tablet, string>();

  constructor(options: LostReplicasOptions) {
    this.#options = options;
    this.#log = options.logger;
  }

  get byTablet(): ReadonlyMap<number, LostReplica> {
    return this.#lost;
  }

  /** Found when the node started, or while it runs. */
  add(id: number, lost: LostReplica, tail: readonly Entry[]): void {
    this.tails.set(id, tail);
    this.#lost.set(id, lost);
    this.#options.counters.replicasLost += 1;
    this.#log.error({ tablet: id, reason: lost.reason }, 'a replica is lost; it is to be rebuilt from its peers');
    this.#options.events.lost(id);
  }

  loseAll(reason: string): void {
    for (const tablet of [...this.#options.tablets.values()]) this.#lose(tablet, reason);
  }

  /** It has become known which replica it was. */
  name(id: number, replica: number): void {
    const lost = this.#lost.get(id);
    if (lost !== undefined) this.#lost.set(id, { ...lost, replica });
  }

  /** The replica has been removed with its data. */
  removed(id: number): void {
    this.#lost.delete(id);
    this.tails.delete(id);
  }

  /**
   * Gives up every replica that holds one of the keys that were found damaged when the store was opened, and makes durable that
   * all lost ones are. Before any message.
   */
  async settle(): Promise<void> {
    for (const tablet of [...this.#options.tablets.values()]) {
      const key = this.#damagedKeyIn(tablet);
      if (key !== undefined)
        this.#lose(tablet, `the value of key ${Buffer.from(key, 'latin1').toString('hex')} is damaged`);
    }
    await this.record();
  }

  record(): Promise<void> {
    return this.#write([...this.#lost.keys()]);
  }

  /** Reading the replica's state has found damage. */
  found(tablet: Tablet, error: DamagedError): void {
    if (tablet.damaged || this.#options.tablets.get(tablet.id) !== tablet) return;
    this.#log.error({ tablet: tablet.id, error: error.message }, 'a replica is damaged and serves nothing any more');
    tablet.becomeDamaged();
    if (!tablet.raft.isLeader) {
      this.#giveUp(tablet, error.message);
      return;
    }
    this.#ailing.set(tablet, error.message);
    this.#resign(tablet);
  }

  /** Called at every tick: an only voter may have got company. */
  tick(): void {
    for (const tablet of this.#ailing.keys()) this.#resign(tablet);
  }

  /**
   * A leader that only fell silent would keep its followers waiting for as long as this node lives. So it asks an heir to campaign, and
   * steps down without waiting for that. Those messages leave with this turn, and no others do (`isSilenced`).
   */
  #resign(tablet: Tablet): void {
    const { clock, tablets, events, markDirty } = this.#options;
    const { raft, confState, replica } = tablet;
    if (tablets.get(tablet.id) !== tablet) {
      this.#ailing.delete(tablet);
      return;
    }
    if (raft.isLeader) {
      if ([...confState.voters, ...confState.votersOutgoing].every((voter) => voter === replica)) return;
      events.handOver(tablet);
      raft.abdicate();
    }
    const reason = this.#ailing.get(tablet) as string;
    this.#ailing.delete(tablet);
    markDirty(tablet);
    clock.endOfTurn(() => {
      if (tablets.get(tablet.id) === tablet) this.#giveUp(tablet, reason);
    });
  }

  #giveUp(tablet: Tablet, reason: string): void {
    this.#lose(tablet, reason);
    this.#write([tablet.id]).catch((error: unknown) => {
      if (isNoRoom(error)) return;
      this.#options.events.failed(error instanceof Error ? error : new Error(String(error)));
    });
  }

  #lose(tablet: Tablet, reason: string): void {
    const { wal, flushedIndexOf, forget } = this.#options;
    const flushedIndex = flushedIndexOf(tablet.id);
    // Before the host has started, the log may not have been told.
    wal.releaseThrough(tablet.id, flushedIndex);
    forget(tablet);
    const lost = { replica: tablet.replica, reason, meta: metaOf(tablet, tablet.installing) };
    this.add(tablet.id, lost, entriesAfter(tablet, flushedIndex));
  }

  /** What is lost must be known as lost in the next life, however the log goes on. */
  #write(ids: readonly number[]): Promise<void> {
    if (ids.length === 0) return Promise.resolve();
    const { store, wal, queue } = this.#options;
    return queue.runWhenRoom(() => {
      const metas: [ByteKey, Uint8Array][] = [logWitness(wal.durableBatch)];
      for (const id of ids) {
        const lost = this.#lost.get(id);
        if (lost !== undefined) metas.push([metaKey(id), encodeLostMeta(lost.meta)]);
      }
      return store.write([], [], metas);
    });
  }

  #damagedKeyIn(tablet: Tablet): ByteKey | undefined {
    const { store } = this.#options;
    const { damaged } = store;
    if (damaged.length === 0) return undefined;
    // Where it is not known which keys are whose, any of them may be this replica's.
    return commonKey(damaged, tablet.ranges(store) ?? damaged);
  }
}
