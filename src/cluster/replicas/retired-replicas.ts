/**
 * What becomes of this node's replicas of tablets that were split or merged (docs/internals/reshaping.md).
 *
 * Invariant: no two replicas of a node have a slot in common. So a successor is made only in the place of its sources, or when those
 * are gone.
 */
import type { ReplicaId } from '../../raft/types.ts';
import { isNoRoom } from '../../storage/errors.ts';
import type { KeyFinder, KeyRange } from '../../storage/ordered-store.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import { FITTING_SHARE } from '../../tablet/snapshots/fit.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { isRetired, METADATA_TABLET, type Metadata, type Origin, type TabletRecord } from '../metadata/metadata.ts';
import { slotRanges } from '../routing/key-spaces.ts';
import { type NodeId, SLOT_COUNT, type TabletId } from '../view.ts';
import type { SizeSurvey } from './size-survey.ts';

export type TabletSizes = Pick<SizeSurvey, 'ask' | 'bytesHere'>;

/** The replica of a tablet that this node is to make if it has none. */
export function replicaToMake(metadata: Metadata, record: TabletRecord, self: NodeId): ReplicaId | undefined {
  // One that is given up before it was made may be a founder all the same, and be needed for the quorum that replaces it. But a node
  // that was rebuilt may have had it, and forgotten its vote.
  const wasRebuilt = metadata.nodes.get(self)?.rebuildEpoch !== undefined || String(self) in (record.rebuilding ?? {});
  return [...record.replicas, ...(wasRebuilt ? [] : record.confirmed)].find((member) => nodeOf(member) === self);
}

export class RetiredReplicas {
  /** Slots of lost sources, which are kept until their successors work without this node. */
  readonly kept: Origin['sources'][number][] = [];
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

  /** Hands their state on where it is whole, and calls `changed` each time. Nothing else is touched. */
  async #inheritAll(changed: () => void): Promise<void> {
    for (const records of this.#successorsOf(this.#retiredHere())) if (await this.#inherit(records)) changed();
  }

  /** Hands their state on, or retires them. `changed` is called after each step. Rejects when one had no room for its last flush. */
  async replace(changed: () => void, sizes: TabletSizes): Promise<void> {
    const noRoom = await this.#inheritAll(changed).then(() => null, unlessNoRoom);
    const left = this.#retiredHere();
    for (const successors of this.#successorsOf(left)) {
      const origin = successors[0]?.origin as Origin;
      const here = origin.sources.map(({ id }) => id).filter((id) => left.has(id));
      if (noRoom !== null && !(await haveShrunk(origin, successors, sizes))) continue;
      if (!(await this.#beginEmpty(origin, here, successors))) continue;
      for (const id of here) left.delete(id);
      changed();
    }
    if (noRoom !== null) throw noRoom;
    if (left.size === 0) return;
    await this.#host.succession.retire([...left], []);
    changed();
  }

  /** Removes the keys that retired replicas have left to nobody, once the metadata says whose all others are. */
  async clear(): Promise<void> {
    const { succession } = this.#host;
    const isKnown = (id: TabletId): boolean =>
      this.#metadata.tablets.has(id) || this.kept.some((source) => source.id === id);
    if (succession.retired.size === 0 || !this.#here().every(isKnown)) return;
    await succession.clear((store) => this.#unowned(store));
  }

  /** Sound or lost. */
  #here(): TabletId[] {
    const ids = [...[...this.#host.all()].map(({ id }) => id), ...this.#host.lost.keys()];
    return ids.filter((id) => id !== METADATA_TABLET);
  }

  #retiredHere(): Set<TabletId> {
    return new Set(this.#here().filter((id) => isRetired(this.#metadata, id)));
  }

  /** Grouped by the split or merge that they come from; only those that count on the replica which this node founded them with. */
  #successorsOf(retired: ReadonlySet<TabletId>): TabletRecord[][] {
    if (retired.size === 0) return [];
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

  #missing(records: readonly TabletRecord[]): TabletRecord[] {
    return records.filter(({ id }) => this.#host.get(id) === undefined && !this.#host.lost.has(id));
  }

  async #inherit(records: readonly TabletRecord[]): Promise<boolean> {
    const host = this.#host;
    const origin = records[0]?.origin as Origin;
    const { sources, founders, term, leader } = origin;
    const heirs = this.#missing(records).map(({ id }) => ({ id, replica: this.#founder, founders, term }));
    const hasHeirs = heirs.length > 0 && (await host.succession.inherit(sources, heirs));
    if (hasHeirs && leader === this.#self) for (const { id } of heirs) host.get(id)?.raft.campaign();
    return hasHeirs;
  }

  /** False when the sources have no heir here, and need not be kept. */
  async #beginEmpty(
    { sources }: Origin,
    here: readonly TabletId[],
    records: readonly TabletRecord[],
  ): Promise<boolean> {
    const host = this.#host;
    const replica = this.#founder;
    const missing = this.#missing(records);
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

/**
 * Whether snapshots of the successors fit into the place of their sources. Only leaders tell sizes, and only what a majority has
 * committed makes them smaller: so the successors work without this node, and its state is out of date.
 */
async function haveShrunk(
  { sources }: Origin,
  successors: readonly TabletRecord[],
  sizes: TabletSizes,
): Promise<boolean> {
  let here = 0;
  for (const source of sources) here += await sizes.bytesHere(source);
  const { tablets } = await sizes.ask();
  const there = successors.reduce((sum, { id }) => sum + (tablets.get(id) ?? Number.POSITIVE_INFINITY), 0);
  return there < FITTING_SHARE * here;
}

export function unlessNoRoom(error: unknown): Error {
  if (!isNoRoom(error)) throw error;
  return error;
}
