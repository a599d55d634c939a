/** Makes and removes this node's replicas as the metadata says, one after the other. */
import type { Logger } from '../../base/log.ts';
import type { ReplicaId } from '../../raft/types.ts';
import { isNoRoom } from '../../storage/errors.ts';
import type { NewReplica, TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../metadata/metadata.ts';
import { rangesOf } from '../routing/slot-table.ts';
import type { NodeId, SlotSpan } from '../view.ts';
import { RetiredReplicas, replicaToMake, type TabletSizes, unlessNoRoom } from './retired-replicas.ts';

/**
 * The head start of a new tablet's preferred leader, 2 s by default. The node that forms a cluster has its replicas long before the
 * others, and would win every election.
 */
const HEAD_START_TICKS = 40;

export class LocalReplicas {
  readonly #log: Logger;
  readonly #failed: (error: Error) => void;
  readonly #sizes: TabletSizes;
  #tail: Promise<void> = Promise.resolve();
  #queued = false;

  constructor(logger: Logger, failed: (error: Error) => void, sizes: TabletSizes) {
    this.#sizes = sizes;
    this.#log = logger;
    this.#failed = failed;
  }

  /** Brings the replicas of `host` in step with the newest metadata. `changed` is called when something was done. */
  sync(host: TabletHost, self: NodeId, metadata: () => Metadata, changed: () => void): void {
    // A run that has not begun yet will see the newest metadata anyway.
    if (this.#queued) return;
    this.#queued = true;
    this.#tail = this.#tail.then(() => {
      this.#queued = false;
      return host
        .whenRoom(() => this.#run(host, self, metadata, changed))
        .catch((error: unknown) => {
          if (!isNoRoom(error)) this.#failed(error instanceof Error ? error : new Error(String(error)));
        });
    });
  }

  idle(): Promise<void> {
    return this.#tail;
  }

  async #run(host: TabletHost, self: NodeId, newest: () => Metadata, changed: () => void): Promise<void> {
    // Metadata that has gone back at a restart names replicas that are no more, and does not name some that are here: what was
    // done once would be undone and done again, under ids that have voted.
    if (host.get(METADATA_TABLET)?.isCurrent !== true) return;
    const metadata = newest();
    const retired = new RetiredReplicas(host, self, metadata);
    // A source that finds no room for its last flush must not hold up the removals, which make some.
    const noRoom = await retired.replace(changed, this.#sizes).then(() => null, unlessNoRoom);
    if (noRoom === null) await retired.clear();
    const unwanted = this.#unwanted(host, metadata);
    for (const id of unwanted) {
      const what = host.lost.has(id) ? 'what is left of a lost replica' : 'a replica that has moved elsewhere';
      this.#log.info({ tablet: id }, `removing ${what}`);
      await host.remove(id, (_, content) => rangesOf(metadata, id, content));
    }
    if (noRoom !== null) throw noRoom;
    const missing: NewReplica[] = [];
    for (const record of metadata.tablets.values()) {
      if (host.get(record.id) !== undefined || host.lost.has(record.id)) continue;
      const replica = replicaToMake(metadata, record, self);
      if (replica !== undefined && !retired.kept.some((kept) => overlaps(kept, record))) {
        const founders = record.founders.includes(replica) ? record.founders : null;
        missing.push({ id: record.id, replica, founders });
      }
    }
    if (missing.length > 0) await host.create(missing);
    for (const { id, replica, founders } of missing) {
      if (founders === null) continue;
      if (replica === metadata.tablets.get(id)?.replicas[0]) host.get(id)?.raft.campaign();
      else host.get(id)?.raft.deferCampaign(HEAD_START_TICKS);
    }
    for (const record of metadata.tablets.values()) {
      const tablet = host.get(record.id);
      if (tablet === undefined) continue;
      const position = record.replicas.indexOf(tablet.replica);
      tablet.raft.priority = position < 0 ? record.replicas.length : position;
      if (record.attempt !== undefined) void host.flushEarly(record.id);
    }
    if (missing.length > 0 || unwanted.length > 0) changed();
  }

  /**
   * Until the leader has confirmed that a group works without a replica, it may still be needed for a quorum; and if too much is
   * damaged, a lost one may be all that is left. Of a lost replica 0 it is not known yet which one it was (rebuild.ts).
   */
  #unwanted(host: TabletHost, metadata: Metadata): number[] {
    const lost = [...host.lost].map(([id, { replica }]) => ({ id, replica }));
    const isUnwanted = ({ id, replica }: { id: number; replica: ReplicaId }): boolean => {
      const record = metadata.tablets.get(id);
      return record !== undefined && replica !== 0 && !isWanted(record, replica);
    };
    return [...lost, ...host.all()].filter(isUnwanted).map(({ id }) => id);
  }
}

function isWanted(record: TabletRecord, replica: ReplicaId): boolean {
  return record.replicas.includes(replica) || record.confirmed.includes(replica);
}

function overlaps(a: SlotSpan, b: SlotSpan): boolean {
  return a.slotFirst <= b.slotLast && b.slotFirst <= a.slotLast;
}
