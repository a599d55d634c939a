/** A plan while it is made: the records that change, the tablets that wait, and the nodes as they are after those changes. */
import { nodeOf } from '../../tablet/replica-id.ts';
import { canDoWithout } from '../metadata/membership-changes.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { awaitingNodes, incoming, isConfirmed, nodesOf } from '../metadata/tablet-record.ts';
import type { NodeId, TabletId } from '../view.ts';
import { type Conditions, sitesOf } from './conditions.ts';
import { Loads, type Urgency } from './loads.ts';
import type { Site } from './members.ts';
import { bestSurvival, type Survival } from './survival.ts';

/** Replicas that balancing and healing copy to one node at a time. */
const INCOMING_MAX = 2;

/** A tablet needs a replica that none of the `nodes` can take now, or healing pauses while they are dead. */
export interface Wait {
  readonly tablet: TabletId;
  readonly cause: 'no-room' | 'down' | 'many-down';
  readonly nodes: readonly NodeId[];
}

export class Draft {
  readonly changes = new Map<TabletId, TabletRecord>();
  readonly waits: Wait[] = [];
  readonly state: Metadata;
  readonly conditions: Conditions;
  readonly loads: Loads;
  /** The nodes that are not being removed. */
  readonly staying: readonly Site[];
  readonly #sites: ReadonlyMap<NodeId, Site>;
  readonly #best: Survival[] = [];
  /** The nodes of the copies that may never end, because their tablets may lack a majority. */
  readonly #stalled: readonly NodeId[];

  constructor(state: Metadata, conditions: Conditions) {
    this.state = state;
    this.conditions = conditions;
    this.loads = new Loads(state, conditions.sizes, conditions.reserve_bytes);
    this.#sites = sitesOf(state, conditions);
    this.staying = [...this.#sites.values()].filter(({ isLeaving }) => !isLeaving);
    this.#stalled = [...state.tablets.values()]
      .filter((tablet) => !isConfirmed(tablet) && !canDoWithout(tablet, (node) => !conditions.isAlive(node)))
      .flatMap((tablet) => incoming(tablet).map(nodeOf));
  }

  /** A record may still name a removed node as one that awaits a replica. */
  siteOf(id: NodeId): Site {
    return this.#sites.get(id) ?? { id, zone: '', host: '', isAlive: false, isLeaving: true, isLost: true };
  }

  /** The preferred leader first. */
  membersOf(tablet: TabletRecord): Site[] {
    return nodesOf(tablet).map((node) => this.siteOf(node));
  }

  best(count: number): Survival {
    this.#best[count] ??= bestSurvival(this.staying, count);
    return this.#best[count];
  }

  /** The nodes that stay and have no part in the tablet. */
  outsiders(tablet: TabletRecord, among = this.staying): Site[] {
    const inside = [...[...tablet.replicas, ...tablet.confirmed].map(nodeOf), ...awaitingNodes(tablet)];
    return among.filter(({ id }) => !inside.includes(id));
  }

  canTake(node: NodeId, tablet: TabletRecord, urgency: Urgency): boolean {
    const { isAlive, isFull, isFit } = this.conditions;
    const isWilling = urgency === 'needed' ? isAlive(node) && !isFull(node) : isFit(node);
    return isWilling && this.loads.hasRoom(node, tablet, urgency);
  }

  /** The outsiders that can take a replica, the emptiest first. */
  candidates(tablet: TabletRecord, urgency: Urgency, among = this.staying): Site[] {
    const { loads } = this;
    return this.outsiders(tablet, among)
      .filter(({ id }) => this.canTake(id, tablet, urgency))
      .map((site) => ({ site, isTight: !loads.hasRoom(site.id, tablet, 'optional'), weight: loads.weight(site.id) }))
      .sort((a, b) => Number(a.isTight) - Number(b.isTight) || a.weight - b.weight)
      .map(({ site }) => site);
  }

  isBusy(node: NodeId): boolean {
    return this.loads.incoming(node) - this.#stalled.filter((each) => each === node).length >= INCOMING_MAX;
  }

  change(before: TabletRecord, after: TabletRecord): void {
    this.loads.replace(before, after);
    this.changes.set(after.id, after);
  }
}
