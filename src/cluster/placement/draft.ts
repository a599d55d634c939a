/** A plan while it is made: the records that change, the tablets that wait, and the nodes as they are after those changes. */
import { assert } from '../../base/assert.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import { countMachines, hasSiblingAmong } from '../machines.ts';
import { canDoWithout } from '../metadata/membership-changes.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { awaitingNodes, incoming, isConfirmed, nodesOf } from '../metadata/tablet-record.ts';
import type { NodeId, TabletId } from '../view.ts';
import { type Conditions, sitesOf } from './conditions.ts';
import { type Copysets, copysetsOf, intactCopysets } from './copysets.ts';
import { Lanes } from './lanes.ts';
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
  /** How many machines those run on. */
  readonly machines: number;
  readonly copysets: Copysets;
  readonly lanes: Lanes;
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
    this.machines = countMachines(this.staying);
    // A node that has just started does not know yet who is lost, but it can see who is dead and has been replaced.
    const isReplaced = ({ id, isAlive }: Site): boolean =>
      !isAlive && state.tablets.size > 0 && this.loads.weight(id) === 0;
    const judged = this.staying.map((site) => (isReplaced(site) ? { ...site, isLost: true } : site));
    this.copysets = copysetsOf(state.cluster, judged);
    this.lanes = new Lanes(
      judged.filter(({ isLost }) => !isLost),
      intactCopysets(state.cluster, this.copysets, judged),
      (node) => this.loads.weight(node),
    );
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

  /** The nodes that stay and have no part in the tablet, on machines that keep no replica of it. */
  outsiders(tablet: TabletRecord, among = this.staying): Site[] {
    const inside = [...[...tablet.replicas, ...tablet.confirmed].map(nodeOf), ...awaitingNodes(tablet)];
    const kept = this.#keepersOf(tablet);
    return among.filter((site) => !inside.includes(site.id) && !hasSiblingAmong(site, kept));
  }

  /** Whether another process of the node's machine is to have a replica. */
  hasSiblingIn(tablet: TabletRecord, node: NodeId): boolean {
    return hasSiblingAmong(this.siteOf(node), this.membersOf(tablet));
  }

  #keepersOf(tablet: TabletRecord): Site[] {
    const sites = [...nodesOf(tablet), ...awaitingNodes(tablet)].map((node) => this.siteOf(node));
    return sites.filter(({ isLeaving, isLost }) => !isLeaving && !isLost);
  }

  canTake(node: NodeId, tablet: TabletRecord, urgency: Urgency): boolean {
    const { isAlive, isFull, isFit } = this.conditions;
    const isWilling = urgency === 'needed' ? isAlive(node) && !isFull(node) : isFit(node);
    return isWilling && this.loads.hasRoom(node, tablet, urgency);
  }

  /** The outsiders that can take a replica: those in its lane first, and then the emptiest. */
  candidates(tablet: TabletRecord, urgency: Urgency, among = this.staying): Site[] {
    const { loads, lanes } = this;
    const kept = this.#keepersOf(tablet);
    return this.outsiders(tablet, among)
      .filter(({ id }) => this.canTake(id, tablet, urgency))
      .map((site) => ({
        site,
        isTight: !loads.hasRoom(site.id, tablet, 'optional'),
        crossings: lanes.crossingsOf(site, kept),
        weight: loads.weight(site.id),
      }))
      .sort((a, b) => Number(a.isTight) - Number(b.isTight) || a.crossings - b.crossings || a.weight - b.weight)
      .map(({ site }) => site);
  }

  isBusy(node: NodeId): boolean {
    return this.loads.incoming(node) - this.#stalled.filter((each) => each === node).length >= INCOMING_MAX;
  }

  change(before: TabletRecord, after: TabletRecord): void {
    const members = this.membersOf(after);
    assert(countMachines(members) === members.length, 'a machine has at most one replica of a tablet');
    this.loads.replace(before, after);
    this.changes.set(after.id, after);
  }
}
