/**
 * The next moves towards a safe and even cluster, as a pure function. In order:
 *
 *  1. replicas of lost nodes are rebuilt elsewhere;
 *  2. replicas that share a zone or a machine without need move apart;
 *  3. a full node gives replicas away;
 *  4. nodes hold equally much;
 *  5. nodes are the preferred leader of equally many tablets and requests.
 *
 * A node takes a few replicas at a time, so what comes first in this list comes first in the cluster. No move of 3 and 4 brings a
 * tablet's replicas closer together, and each of 4 and 5 lowers the sum of the squared loads: so they end, and none undoes another.
 */

import { nodeOf } from '../../tablet/replica-id.ts';
import { canRemove, freeNodes, isConfirmed, moved, rebuildingNodes } from '../metadata/membership-changes.ts';
import type { Metadata, NodeRecord, TabletRecord } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';
import { bestHandovers, LeaderLoads } from './leader-balance.ts';
import { Loads, NO_SIZES, nodesBeside, nodesOf, REPLICA_BYTES, type Sizes } from './loads.ts';
import { closeness, crowding, type Location, spread } from './spread.ts';

/** Replicas that are copied to one node at a time. */
const INCOMING_MAX = 2;
const LEADER_MOVES_MAX = 16;
/** Sizes are estimates: a move must close a gap of so many times what it moves, and of this part of a node's data on top. */
const GAP_FACTOR = 1.5;
const GAP_PART = 0.1;

export interface Conditions {
  readonly isAlive: (node: NodeId) => boolean;
  /** It may be given replicas and leaders: alive for a while, not drained, not full. */
  readonly isFit: (node: NodeId) => boolean;
  /** For a while. */
  readonly isFull: (node: NodeId) => boolean;
  /** Dead for so long that its replicas are to be replaced. */
  readonly isLost: (node: NodeId) => boolean;
  /** False: only what is lost is repaired. */
  readonly mayBalance: boolean;
  readonly sizes?: Sizes | undefined;
  /** It is being split or merged. */
  readonly isChanging?: (tablet: TabletId) => boolean;
}

/** The records to write; none when nothing is to be done now. */
export function planMoves(state: Metadata, conditions: Conditions): TabletRecord[] {
  const plan = new Plan(state, conditions);
  if (mayHeal(state, conditions.isAlive)) plan.heal();
  const isRemoving = [...state.nodes.values()].some(({ id, leaving }) => leaving === true && conditions.isAlive(id));
  if (conditions.mayBalance && !isRemoving) {
    plan.separate();
    plan.relieveFullNodes();
    plan.evenOutReplicas();
    plan.evenOutLeaders();
  }
  return [...plan.changes.values()];
}

/** With a third of the nodes away the cause is probably a zone or the network, and the rest could not hold all copies. */
export function mayHeal({ nodes }: Metadata, isAlive: (node: NodeId) => boolean): boolean {
  return [...nodes.keys()].filter((node) => !isAlive(node)).length * 3 < nodes.size;
}

/** Tablets whose replicas share zones or machines more than the nodes demand. */
export function misplacedTablets({ nodes, tablets }: Metadata): TabletRecord[] {
  const staying = [...nodes.values()].filter(({ leaving }) => leaving !== true);
  const least: number[] = [];
  return [...tablets.values()].filter((tablet) => {
    const count = tablet.replicas.length;
    least[count] ??= crowding(spread(staying, count));
    return count <= staying.length && crowding(nodesOf(tablet).flatMap((node) => nodes.get(node) ?? [])) > least[count];
  });
}

/** Goes up whenever a node joins or has been removed. */
export function membershipVersion({ nodes, removed }: Metadata): number {
  return nodes.size + 2 * removed.size;
}

/** What an operator has placed is left alone until the members of the cluster change. */
export function pinned(state: Metadata, tablet: TabletRecord): TabletRecord {
  return { ...tablet, pinnedAt: membershipVersion(state) };
}

export function preferredLeader({ replicas, chosenLeader }: TabletRecord): number | undefined {
  return replicas.find((replica) => nodeOf(replica) === chosenLeader) ?? replicas[0];
}

const leaderOf = (tablet: TabletRecord): NodeId => nodeOf(preferredLeader(tablet) ?? 0);

/** A replica that may move, with where the tablet's other ones are. */
interface Held {
  readonly tablet: TabletRecord;
  readonly others: readonly Location[];
  readonly closeness: number;
}

class Plan {
  readonly changes = new Map<TabletId, TabletRecord>();
  readonly #state: Metadata;
  readonly #conditions: Conditions;
  readonly #loads: Loads;
  /** Tablets that are whole, at rest, and not placed by hand. */
  readonly #movable = new Set<TabletRecord>();
  readonly #movableAt = new Map<NodeId, TabletRecord[]>();
  /** The same, the largest first, for the nodes that were asked about. */
  readonly #heldAt = new Map<NodeId, Held[]>();

  constructor(state: Metadata, conditions: Conditions) {
    this.#state = state;
    this.#conditions = conditions;
    this.#loads = new Loads(state, conditions.sizes);
    for (const node of state.nodes.keys()) this.#movableAt.set(node, []);
    for (const tablet of state.tablets.values()) {
      const isAtRest =
        isConfirmed(tablet) && rebuildingNodes(tablet).length === 0 && !conditions.isChanging?.(tablet.id);
      if (!isAtRest || tablet.pinnedAt === membershipVersion(state) || !nodesOf(tablet).every(conditions.isAlive))
        continue;
      this.#movable.add(tablet);
      for (const node of nodesOf(tablet)) this.#movableAt.get(node)?.push(tablet);
    }
  }

  heal(): void {
    const { isLost, isAlive, isFit } = this.#conditions;
    for (const tablet of this.#state.tablets.values()) {
      const lost = [...nodesOf(tablet), ...rebuildingNodes(tablet)].find(isLost);
      if (lost === undefined) continue;
      const roomy = freeNodes(this.#state, tablet, (node) => isFit(node) && this.#loads.hasRoom(node, tablet));
      const heir = this.#loads.pick(tablet, nodesBeside(tablet, lost), roomy);
      // It waits for the best node, rather than take a worse one and move again.
      if (heir === undefined || this.#isBusy(heir)) continue;
      if (canRemove(tablet, moved(tablet, lost, heir), isAlive)) this.#move(tablet, lost, heir);
    }
  }

  separate(): void {
    const loads = this.#loads;
    for (const tablet of misplacedTablets(this.#state).filter((each) => this.#movable.has(each))) {
      const byCloseness = nodesOf(tablet).sort(
        (a, b) => this.#closeness(tablet, b, b) - this.#closeness(tablet, a, a) || loads.weight(b) - loads.weight(a),
      );
      for (const from of byCloseness) {
        const to = loads.pick(tablet, nodesBeside(tablet, from), this.#takers(tablet));
        if (to === undefined || this.#closeness(tablet, from, to) >= this.#closeness(tablet, from, from)) continue;
        this.#move(tablet, from, to);
        break;
      }
    }
  }

  /** One replica at a time from each, the largest: that may be enough. */
  relieveFullNodes(): void {
    const loads = this.#loads;
    const isLeaving = (node: NodeId) => (tablet: TabletRecord) =>
      tablet.confirmed.some((replica) => nodeOf(replica) === node && !tablet.replicas.includes(replica));
    for (const from of [...this.#state.nodes.keys()].filter(this.#conditions.isFull)) {
      if ([...this.#state.tablets.values(), ...this.changes.values()].some(isLeaving(from))) continue;
      for (const { tablet } of this.#heldBy(from)) {
        if (!this.#movable.has(tablet)) continue;
        const to = loads.pick(tablet, nodesBeside(tablet, from), this.#takers(tablet));
        if (to === undefined || !this.#keepsApart(tablet, from, to)) continue;
        this.#move(tablet, from, to);
        break;
      }
    }
  }

  evenOutReplicas(): void {
    const loads = this.#loads;
    const byWeight = (a: NodeId, b: NodeId): number => loads.weight(a) - loads.weight(b);
    const nodes = [...this.#state.nodes.keys()];
    let takers = nodes.filter((node) => this.#mayTake(node));
    while (takers.length > 0) {
      const [to] = takers.sort(byWeight) as [NodeId];
      const hasTaken = nodes.toSorted((a, b) => byWeight(b, a)).some((from) => this.#evenOut(from, to));
      if (!hasTaken || this.#isBusy(to)) takers = takers.slice(1);
    }
  }

  /** Moves the largest replica that narrows the gap between two nodes. */
  #evenOut(from: NodeId, to: NodeId): boolean {
    const loads = this.#loads;
    const gap = loads.weight(from) - loads.weight(to) - GAP_PART * loads.dataBytes(from);
    const narrows = (bytes: number): boolean => gap > GAP_FACTOR * (REPLICA_BYTES + bytes);
    if (!narrows(0)) return false;
    const target = this.#state.nodes.get(to) as NodeRecord;
    for (const held of this.#heldBy(from)) {
      const { tablet, others } = held;
      if (closeness(target, others) > held.closeness || others.includes(target)) continue;
      if (!this.#movable.has(tablet) || !narrows(loads.bytesOf(tablet)) || !loads.hasRoom(to, tablet)) continue;
      this.#move(tablet, from, to);
      return true;
    }
    return false;
  }

  /** Only when no replica is on its way: moves take the preference along. */
  evenOutLeaders(): void {
    const { isFit } = this.#conditions;
    const nodes = [...this.#state.nodes.keys()];
    if (nodes.some((node) => isFit(node) && this.#loads.incoming(node) > 0)) return;
    const { loads, earlierLoads = loads } = this.#conditions.sizes ?? NO_SIZES;
    const now = new LeaderLoads(this.#state.tablets.values(), leaderOf, loads);
    const earlier = new LeaderLoads(this.#state.tablets.values(), leaderOf, earlierLoads);
    let possible = [...this.#movable].flatMap((tablet) => {
      const from = leaderOf(tablet);
      const heirs = tablet.replicas.filter((heir) => nodeOf(heir) !== from && isFit(nodeOf(heir)));
      return heirs.map((heir) => ({ tablet, from, heir, weight: now.weightOf(tablet) }));
    });
    while (this.changes.size < LEADER_MOVES_MAX) {
      const handovers = bestHandovers(possible, now.of);
      const [first] = handovers;
      if (first === undefined) return;
      // Nodes count in windows of their own, so a load that has just begun or ended seems uneven.
      if (!earlier.gainsBy(handovers)) {
        const heir = nodeOf(first.heir);
        possible = possible.filter((other) => other.from !== first.from || nodeOf(other.heir) !== heir);
        continue;
      }
      for (const handover of handovers) {
        const { tablet, heir } = handover;
        const replicas = [heir, ...tablet.replicas.filter((replica) => replica !== heir)];
        now.move(handover);
        earlier.move(handover);
        this.#change(tablet, { ...tablet, replicas, confirmed: replicas, chosenLeader: undefined });
      }
      possible = possible.filter(({ tablet }) => this.#movable.has(tablet));
    }
  }

  #heldBy(node: NodeId): Held[] {
    const known = this.#heldAt.get(node);
    if (known !== undefined) return known;
    const loads = this.#loads;
    const held = (this.#movableAt.get(node) ?? [])
      .sort((a, b) => loads.bytesOf(b) - loads.bytesOf(a))
      .map((tablet) => {
        const others = loads.locations(nodesBeside(tablet, node));
        return { tablet, others, closeness: closeness(this.#state.nodes.get(node) as NodeRecord, others) };
      });
    this.#heldAt.set(node, held);
    return held;
  }

  #takers(tablet: TabletRecord): NodeRecord[] {
    return freeNodes(this.#state, tablet, (node) => this.#mayTake(node) && this.#loads.hasRoom(node, tablet));
  }

  #mayTake(node: NodeId): boolean {
    return this.#conditions.isFit(node) && !this.#isBusy(node) && this.#state.nodes.get(node)?.leaving !== true;
  }

  #isBusy(node: NodeId): boolean {
    return this.#loads.incoming(node) >= INCOMING_MAX;
  }

  #keepsApart(tablet: TabletRecord, from: NodeId, to: NodeId): boolean {
    return this.#closeness(tablet, from, to) <= this.#closeness(tablet, from, from);
  }

  /** Of `node` to the tablet's replicas, were it in the place of `instead`. */
  #closeness(tablet: TabletRecord, instead: NodeId, node: NodeId): number {
    return closeness(this.#state.nodes.get(node) as NodeRecord, this.#loads.locations(nodesBeside(tablet, instead)));
  }

  #move(tablet: TabletRecord, from: NodeId, to: NodeId): void {
    this.#change(tablet, moved(tablet, from, to));
  }

  #change(before: TabletRecord, after: TabletRecord): void {
    this.#movable.delete(before);
    this.#loads.replace(before, after);
    this.changes.set(after.id, after);
  }
}
