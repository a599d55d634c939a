/**
 * What becomes of this node's replicas of tablets that were split or merged (docs/internals/reshaping.md).
 *
 * Invariant: no two replicas of a node have a slot in common. So a successor is made only in the place of its sources, or when those
 * are gone.
 */
import type { ReplicaId } from '../../raft/types.ts';
import type { KeyFinder, KeyRange } from '../../storage/ordered-store.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET, type Metadata, type Origin, type TabletRecord } from '../metadata/metadata.ts';
import { slotRanges } from '../routing/key-spaces.ts';
import { type NodeId, SLOT_COUNT, type SlotSpan, type TabletId } from '../view.ts';

/** The replica of a tablet that this node is to make if it has none. */
export function replicaToMake(metadata: Metadata, record: TabletRecord, self: NodeId): ReplicaId | undefined {
  // One that is given up before it was made may be a founder all the same, and be needed for the quorum that replaces it. But a node
  // that was rebuilt may have had it, and forgotten its vote.
  const wasRebuilt = metadata.nodes.get(self)?.rebuildEpoch !== undefined || String(self) in (record.rebuilding ?? {});
  return [...record.replicas, ...(wasRebuilt ? [] : record.confirmed)].find((member) => nodeOf(member) === self);
}

export class RetiredReplicas {
  /** Slots of lost sources, which are kept until their successors work without this node. */
  readonly kept: SlotSpan[] = [];
  readonly #host: TabletHost;
  readonly #self: NodeId;
  readonly #metadata: Metadata;
  readonly #founder: ReplicaId;

  constructor(host: TabletHost, self: NodeId, metadata: Metadata) {
    this.#host = host;
    this.#self = self;
    this.#metadata = metadata;
    this.#founder = replicaId(self, 1);
  }

  /** Hands their state on, or retires them. `changed` is called after each step. */
  async replace(changed: () => void): Promise<void> {
    const { cluster, tablets } = this.#metadata;
    const isRetired = (id: TabletId): boolean =>
      id !== METADATA_TABLET && id < (cluster?.nextTablet ?? 0) && !tablets.has(id);
    const left = new Set([...[...this.#host.all()].map(({ id }) => id), ...this.#host.lost.keys()].filter(isRetired));
    if (left.size === 0) return;
    for (const successors of this.#successorsOf(left)) {
      const origin = successors[0]?.origin as Origin;
      const here = origin.sources.map(({ id }) => id).filter((id) => left.has(id));
      if (!(await this.#succeed(origin, here, successors))) continue;
      for (const id of here) left.delete(id);
      changed();
    }
    if (left.size === 0) return;
    await this.#host.succession.retire([...left], []);
    changed();
  }

  /** Removes the keys that retired replicas have left to nobody. */
  async clear(): Promise<void> {
    if (this.#host.succession.retired.size > 0) await this.#host.succession.clear((store) => this.#unowned(store));
  }

  /** Grouped by the split or merge that they come from; only those that count on the replica which this node founded them with. */
  #successorsOf(retired: ReadonlySet<TabletId>): TabletRecord[][] {
    const bySource = new Map<TabletId, TabletRecord[]>();
    for (const record of this.#metadata.tablets.values()) {
      const { origin, confirmed } = record;
      if (origin === undefined || !origin.sources.some(({ id }) => retired.has(id))) continue;
      if (!origin.founders.includes(this.#founder) || !confirmed.includes(this.#founder)) continue;
      const first = origin.sources[0]?.id as TabletId;
      bySource.set(first, [...(bySource.get(first) ?? []), record]);
    }
    return [...bySource.values()];
  }

  /** False when the sources have no heir here, and need not be kept. */
  async #succeed(origin: Origin, here: readonly TabletId[], records: readonly TabletRecord[]): Promise<boolean> {
    const host = this.#host;
    const replica = this.#founder;
    const { sources, founders, term } = origin;
    const missing = records.filter(({ id }) => host.get(id) === undefined && !host.lost.has(id));
    const heirs = missing.map(({ id }) => ({ id, replica, founders, term }));
    if (heirs.length > 0 && (await host.succession.inherit(sources, heirs))) {
      if (origin.leader === this.#self) for (const { id } of heirs) host.get(id)?.raft.campaign();
      return true;
    }
    const empty = missing.filter((record) => replicaToMake(this.#metadata, record, this.#self) === replica);
    if (empty.length > 0) {
      await host.succession.retire(
        here,
        empty.map(({ id }) => ({ id, replica, founders: null })),
      );
      return true;
    }
    if (missing.length === 0) return false;
    this.kept.push(...sources);
    return true;
  }

  #unowned(content: KeyFinder): KeyRange[] {
    const host = this.#host;
    const here = [...this.#metadata.tablets.values()].filter(({ id }) => host.get(id) || host.lost.has(id));
    const ranges: KeyRange[] = [];
    let from = 0;
    const end = { slotFirst: SLOT_COUNT, slotLast: SLOT_COUNT };
    for (const { slotFirst, slotLast } of [...here, ...this.kept, end].sort((a, b) => a.slotFirst - b.slotFirst)) {
      if (from < slotFirst) ranges.push(...slotRanges(from, slotFirst - 1, content));
      from = Math.max(from, slotLast + 1);
    }
    return ranges.filter(({ lo, hi }) => content.firstKey(lo, hi) !== undefined);
  }
}
