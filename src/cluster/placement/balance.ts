/**
 * The moves that nobody has asked for, towards a safe and even cluster. In order:
 *
 *  1. replicas that share a zone or a machine without need move apart, and each tablet gets one in each preferred zone;
 *  2. a full node gives replicas away;
 *  3. the replicas of a tablet lie in one lane (lanes.ts);
 *  4. nodes hold equally much;
 *  5. nodes are the preferred leader of equally many tablets and requests.
 *
 * A node takes a few replicas at a time, so what comes first in this list comes first in the cluster. No move of 2 to 4 brings a
 * tablet's replicas closer together. Each of 3 lowers the crossings of lanes, and none of 4 raises them. Each of 4 relieves the fullest
 * node that it touches, and each of 5 lowers the sum of the squared loads. So they end, and none undoes another.
 */

import { nodeOf } from '../../tablet/replica-id.ts';
import { countMachines, hasSiblingAmong } from '../machines.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { awaitingNodes, isConfirmed, nodesOf, onNodes, outgoing, preferredLeader } from '../metadata/tablet-record.ts';
import type { NodeId } from '../view.ts';
import type { Draft } from './draft.ts';
import { bestHandovers, LeaderLoads } from './leader-balance.ts';
import { REPLICA_BYTES } from './loads.ts';
import { anchorsAmong, chooseMembers, coverage, preferredFirst, type Site, without } from './members.ts';
import { isPinned } from './repair.ts';
import { closeness, crowding, spread, zoneCloseness } from './spread.ts';
import { survivalOf, survivesNoLess } from './survival.ts';

const LEADER_MOVES_MAX = 16;
/** With so many tablets waiting for busy nodes, a plan looks at no further ones: it would mostly find the same. */
const WAITING_MAX = 256;
/** Sizes are estimates: a move must close a gap of so many times what it moves, and of this part of a node's data on top. */
const GAP_FACTOR = 1.5;
const GAP_PART = 0.1;

/** Tablets whose replicas share zones or machines more than the nodes demand. */
export function misplacedTablets({ nodes, tablets }: Metadata): TabletRecord[] {
  const staying = [...nodes.values()].filter(({ leaving }) => leaving !== true);
  const machines = countMachines(staying);
  const least: number[] = [];
  return [...tablets.values()].filter((tablet) => {
    const count = tablet.replicas.length;
    least[count] ??= crowding(spread(staying, count));
    return count <= machines && crowding(nodesOf(tablet).flatMap((node) => nodes.get(node) ?? [])) > least[count];
  });
}

const leaderOf = (tablet: TabletRecord): NodeId => nodeOf(preferredLeader(tablet) ?? 0);

function narrows(gap: number, bytes: number): boolean {
  return gap > GAP_FACTOR * (REPLICA_BYTES + bytes);
}

/** Were all takers alive: a move to a dead one has to wait, and is not for that reason the worse choice. */
function isAsSafe(before: readonly Site[], after: readonly Site[]): boolean {
  if (crowding(after) > crowding(before) || coverage(after) < coverage(before)) return false;
  const survival = survivalOf(before);
  return survivesNoLess(survival, survivalOf(after.map((site) => ({ ...site, isAlive: true }))), survival);
}

/** A replica that may move, with where the tablet's other ones are. */
interface Held {
  readonly tablet: TabletRecord;
  readonly bytes: number;
  readonly others: readonly Site[];
  /** Those as text, to compare them. */
  readonly otherIds: string;
  readonly closeness: number;
}

/** Each of `before` gives its replica to the one at its place in `after`. */
interface Move {
  readonly before: readonly Site[];
  readonly after: readonly Site[];
  /** Between the fullest giver and the fullest taker, since an empty node must not draw tablets to mates that are full. */
  readonly gap: number;
}

export class Balance {
  readonly #draft: Draft;
  /** Tablets that are whole, at rest, and not placed by hand. */
  readonly #movable = new Set<TabletRecord>();
  readonly #movableAt = new Map<NodeId, TabletRecord[]>();
  /** The same, the largest first, for the nodes that were asked about. */
  readonly #heldAt = new Map<NodeId, Held[]>();
  /** Of those, the ones that a zone may take. Without it, each node of a crowded zone would look at all replicas in vain. */
  readonly #offers = new Map<string, Map<NodeId, Held[]>>();
  /** The nodes that are fit and not busy, the emptiest first, until the next change. */
  #willing: Site[] | undefined;

  constructor(draft: Draft) {
    this.#draft = draft;
    const { state, conditions } = draft;
    for (const node of state.nodes.keys()) this.#movableAt.set(node, []);
    for (const tablet of state.tablets.values()) {
      const isAtRest = isConfirmed(tablet) && awaitingNodes(tablet).length === 0 && !conditions.isChanging(tablet.id);
      const isWhole = draft.membersOf(tablet).every(({ isAlive, isLeaving }) => isAlive && !isLeaving);
      if (!isAtRest || !isWhole || isPinned(state, tablet) || draft.changes.has(tablet.id)) continue;
      this.#movable.add(tablet);
      for (const node of nodesOf(tablet)) this.#movableAt.get(node)?.push(tablet);
    }
  }

  plan(): void {
    const { state, conditions } = this.#draft;
    const misplaced = new Set(misplacedTablets(state));
    this.#separate(misplaced);
    this.#relieveFullNodes();
    // A removal changes what is even.
    if ([...state.nodes.values()].some(({ id, leaving }) => leaving === true && conditions.isAlive(id))) return;
    // Who holds too much is known only when the tablets are in their lanes.
    if (!this.#straighten(misplaced)) this.#evenOutReplicas();
    this.#evenOutLeaders();
  }

  #separate(misplaced: ReadonlySet<TabletRecord>): void {
    const draft = this.#draft;
    const anchors = anchorsAmong(draft.staying, []);
    for (const tablet of [...this.#movable]) {
      // One member always stays where it is, so looking for more zones than this would be in vain at every plan.
      const wanted = coverage(anchors.slice(0, Math.max(1, tablet.replicas.length - 1)));
      if (!misplaced.has(tablet) && (wanted === 0 || coverage(draft.membersOf(tablet)) >= wanted)) continue;
      const members = draft.membersOf(tablet).sort((a, b) => draft.loads.weight(a.id) - draft.loads.weight(b.id));
      const count = members.length;
      const candidates = this.#takers(tablet);
      const chosen = chooseMembers({ members, count, candidates, best: draft.best(count), maySeparate: true });
      if (without(chosen, members).length > 0) this.#place(tablet, chosen);
    }
  }

  /** One replica at a time from each, the largest: that may be enough. */
  #relieveFullNodes(): void {
    const { state, conditions, changes } = this.#draft;
    for (const from of [...state.nodes.keys()].filter(conditions.staysFull)) {
      const leavesIt = (tablet: TabletRecord): boolean => outgoing(tablet).some((replica) => nodeOf(replica) === from);
      if ([...state.tablets.values(), ...changes.values()].some(leavesIt)) continue;
      for (const held of this.#heldBy(from)) {
        if (!this.#movable.has(held.tablet)) continue;
        const [to] = spread(this.#takers(held.tablet), 1, held.others);
        if (to === undefined || closeness(to, held.others) > held.closeness) continue;
        this.#place(held.tablet, [...held.others, to]);
        break;
      }
    }
  }

  /**
   * Into the lane of one of its replicas: that which needs the fewest copies, until it has its share. Only tablets that are in one lane
   * count towards that, since the others are yet to move. True while some tablet is on its way, or waits for its turn.
   */
  #straighten(misplaced: ReadonlySet<TabletRecord>): boolean {
    const { lanes, loads, state, staying, changes } = this.#draft;
    const crossingsOf = (tablet: TabletRecord): number => lanes.crossings(this.#draft.membersOf(tablet));
    // One whose replicas have yet to move apart would move twice.
    const crossing = [...this.#movable].filter((tablet) => !misplaced.has(tablet) && crossingsOf(tablet) > 0);
    if (crossing.length === 0) return false;
    const settled = new Map<NodeId, number>();
    const settle = (tablet: TabletRecord, nodes: readonly NodeId[]): void => {
      for (const node of nodes) settled.set(node, (settled.get(node) ?? 0) + REPLICA_BYTES + loads.bytesOf(tablet));
    };
    for (const tablet of new Map([...state.tablets, ...changes]).values())
      if (crossingsOf(tablet) === 0) settle(tablet, nodesOf(tablet));
    const share = staying.reduce((sum, { id }) => sum + loads.weight(id), 0) / staying.length;
    let [placed, waiting] = [0, 0];
    for (const tablet of crossing) {
      if (waiting === WAITING_MAX) break;
      const members = this.#draft.membersOf(tablet);
      const [crossings, weight] = [lanes.crossings(members), REPLICA_BYTES + loads.bytesOf(tablet)];
      const [best] = members
        .map((lead) => lanes.following(lead, members))
        .filter((sites) => lanes.crossings(sites) < crossings && isAsSafe(members, sites))
        .map((sites) => {
          const peak = Math.max(share, ...sites.map(({ id }) => (settled.get(id) ?? 0) + weight));
          return { sites, peak, takers: without(sites, members) };
        })
        .sort((a, b) => a.peak - b.peak || a.takers.length - b.takers.length);
      // It waits for the best lane, rather than take a worse one and move again.
      if (best === undefined || !best.takers.every(({ id }) => this.#draft.canTake(id, tablet, 'optional'))) continue;
      if (best.takers.some(({ id }) => this.#draft.isBusy(id))) {
        waiting += 1;
        continue;
      }
      placed += 1;
      this.#place(tablet, best.sites);
      settle(
        tablet,
        best.sites.map(({ id }) => id),
      );
    }
    return placed + waiting > 0;
  }

  #evenOutReplicas(): void {
    const loads = this.#draft.loads;
    const byWeight = (a: NodeId, b: NodeId): number => loads.weight(a) - loads.weight(b);
    const nodes = this.#draft.staying.map(({ id }) => id);
    let takers = nodes.filter((node) => this.#draft.conditions.isFit(node) && !this.#draft.isBusy(node));
    let givers: NodeId[] = [];
    // Weights change only by a move.
    for (let hasTaken = true; takers.length > 0;) {
      if (hasTaken) {
        takers.sort(byWeight);
        givers = nodes.toSorted((a, b) => byWeight(b, a));
      }
      const [to] = takers as [NodeId];
      hasTaken = givers.some((from) => this.#evenOut(from, to));
      if (!hasTaken || this.#draft.isBusy(to)) takers = takers.slice(1);
    }
  }

  /** Moves the largest replica that narrows the gap between two nodes. Where that changes its lane, the tablet's others come along. */
  #evenOut(from: NodeId, to: NodeId): boolean {
    const { loads } = this.#draft;
    const gap = this.#gap(from, to);
    if (!narrows(gap, 0)) return false;
    const [giver, target] = [this.#draft.siteOf(from), this.#draft.siteOf(to)];
    const offered = this.#offered(from, target);
    const smallest = offered.at(-1);
    if (smallest === undefined || !loads.hasRoom(to, smallest.tablet, 'optional')) return false;
    // Most tablets of a node have the same members.
    const moves = new Map<string, Move | null>();
    for (const held of offered) {
      const { tablet, bytes } = held;
      if (!narrows(gap, bytes)) continue;
      if (!moves.has(held.otherIds)) moves.set(held.otherIds, this.#moveOf(held, giver, target));
      const move = moves.get(held.otherIds);
      if (!move || !narrows(move.gap, bytes) || !this.#movable.has(tablet)) continue;
      const { before, after } = move;
      if (!without(after, before).every(({ id }) => this.#draft.canTake(id, tablet, 'optional'))) continue;
      this.#place(
        tablet,
        this.#draft.membersOf(tablet).map((site) => after[before.indexOf(site)] as Site),
      );
      return true;
    }
    return false;
  }

  /** Null where no tablet with these members may go that way, however small it is. */
  #moveOf(held: Held, giver: Site, target: Site): Move | null {
    const { loads, lanes } = this.#draft;
    const { others } = held;
    if (closeness(target, others) > held.closeness || others.includes(target) || hasSiblingAmong(target, others))
      return null;
    const [before, after] = [
      [giver, ...others],
      [target, ...lanes.following(target, others)],
    ];
    const takers = without(after, before);
    const fullest = (sites: readonly Site[]): NodeId =>
      sites.reduce((a, b) => (loads.weight(b.id) > loads.weight(a.id) ? b : a)).id;
    const gap = this.#gap(fullest(without(before, after)), fullest(takers));
    if (!narrows(gap, 0) || takers.some(({ id }) => this.#draft.isBusy(id))) return null;
    return lanes.crossings(after) <= lanes.crossings(before) && isAsSafe(before, after) ? { before, after, gap } : null;
  }

  #gap(from: NodeId, to: NodeId): number {
    const { loads } = this.#draft;
    return loads.weight(from) - loads.weight(to) - GAP_PART * loads.dataBytes(from);
  }

  /** Only when no replica is on its way: moves take the preference along. */
  #evenOutLeaders(): void {
    const { isFit } = this.#draft.conditions;
    const nodes = this.#draft.staying.map(({ id }) => id);
    if (nodes.some((node) => isFit(node) && this.#draft.loads.incoming(node) > 0)) return;
    const { loads, earlierLoads = loads } = this.#draft.conditions.sizes;
    const now = new LeaderLoads(this.#draft.state.tablets.values(), leaderOf, loads);
    const earlier = new LeaderLoads(this.#draft.state.tablets.values(), leaderOf, earlierLoads);
    let possible = [...this.#movable].flatMap((tablet) => {
      const from = leaderOf(tablet);
      const mayLead = (node: NodeId): boolean =>
        isFit(node) && preferredFirst(this.#draft.siteOf(node), this.#draft.siteOf(from)) <= 0;
      const heirs = tablet.replicas.filter((heir) => nodeOf(heir) !== from && mayLead(nodeOf(heir)));
      return heirs.map((heir) => ({ tablet, from, heir, weight: now.weightOf(tablet) }));
    });
    while (this.#draft.changes.size < LEADER_MOVES_MAX) {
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
    const draft = this.#draft;
    const held = (this.#movableAt.get(node) ?? [])
      .map((tablet) => {
        const others = draft.membersOf(tablet).filter(({ id }) => id !== node);
        const [bytes, otherIds] = [draft.loads.bytesOf(tablet), others.map(({ id }) => id).join()];
        return { tablet, bytes, others, otherIds, closeness: closeness(draft.siteOf(node), others) };
      })
      .sort((a, b) => b.bytes - a.bytes);
    this.#heldAt.set(node, held);
    return held;
  }

  /** What `from` could give to a machine of its own in that zone, the largest first. */
  #offered(from: NodeId, to: Site): Held[] {
    const { zone } = to;
    const offers = this.#offers.get(zone) ?? new Map<NodeId, Held[]>();
    const known = offers.get(from);
    if (known !== undefined) return known;
    const giver = this.#draft.siteOf(from);
    const keepsZones = ({ others }: Held): boolean =>
      preferredFirst(to, giver) === 0 || coverage([to, ...others]) >= coverage([giver, ...others]);
    const offered = this.#heldBy(from).filter(
      (held) => zoneCloseness(zone, held.others) <= held.closeness && keepsZones(held),
    );
    this.#offers.set(zone, offers.set(from, offered));
    return offered;
  }

  #takers(tablet: TabletRecord): Site[] {
    const draft = this.#draft;
    this.#willing ??= draft.staying
      .filter(({ id }) => draft.conditions.isFit(id) && !draft.isBusy(id))
      .sort((a, b) => draft.loads.weight(a.id) - draft.loads.weight(b.id));
    return draft.candidates(tablet, 'optional', this.#willing);
  }

  #place(tablet: TabletRecord, sites: readonly Site[]): void {
    this.#change(
      tablet,
      onNodes(
        tablet,
        sites.map(({ id }) => id),
      ),
    );
  }

  #change(before: TabletRecord, after: TabletRecord): void {
    this.#movable.delete(before);
    this.#willing = undefined;
    this.#draft.change(before, after);
  }
}
