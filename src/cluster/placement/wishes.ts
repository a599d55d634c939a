/**
 * What operators and merges ask for, as a pure function. A wish is stored together with the plan that follows from it, or is
 * refused with nothing changed. A dry run is the same without the storing.
 */

import { FolkmootError } from '../../base/errors.ts';
import { LAST_RESORT } from '../../base/last-resort.ts';
import { abridged, hasSiblingAmong, meantBy } from '../machines.ts';
import { canDoWithout, membershipVersion, tabletOf } from '../metadata/membership-changes.ts';
import { type Metadata, type TabletRecord, withNode, withTablets } from '../metadata/metadata.ts';
import {
  awaitingNodes,
  hasReplica,
  isConfirmed,
  isMember,
  nodesOf,
  onNodes,
  withoutNode,
  withoutRebuilding,
  withReplica,
} from '../metadata/tablet-record.ts';
import { zoneOrderOf } from '../metadata/zone-order.ts';
import type { NodeId, TabletId } from '../view.ts';
import type { Conditions } from './conditions.ts';
import { Draft, type Wait } from './draft.ts';
import { preferredFirst, without } from './members.ts';
import { planMoves } from './planner.ts';
import { crowding, spread } from './spread.ts';
import { explainWaits } from './waits.ts';

export type Wish =
  | { readonly type: 'removeNode'; readonly node: NodeId; readonly isForced?: boolean | undefined }
  | { readonly type: 'setReplicationFactor'; readonly factor: number }
  | {
      readonly type: 'setPreferredZone';
      readonly zone: string | null;
      readonly fallbacks?: readonly string[] | undefined;
    }
  | HandPlacement
  /** For a merge: `tablet` is to be on the nodes of `like`. */
  | { readonly type: 'align'; readonly tablet: TabletId; readonly like: TabletId; readonly isByHand: boolean };

interface HandPlacement {
  readonly type: 'addReplica' | 'removeReplica' | 'chooseLeader';
  readonly tablet: TabletId;
  readonly node: NodeId;
}

export interface Decision {
  readonly state: Metadata;
  readonly waits: readonly Wait[];
}

/** `voters`: the nodes that vote in the metadata group. */
export function decide(state: Metadata, wish: Wish, conditions: Conditions, voters: readonly NodeId[]): Decision {
  if (wish.type === 'removeNode') return removal(state, wish.node, wish.isForced === true, conditions, voters);
  const draft = new Draft(state, conditions);
  if (wish.type === 'setReplicationFactor') return repaired(withFactor(draft, wish.factor), conditions);
  if (wish.type === 'setPreferredZone') {
    const zones = wish.zone === null ? [] : [wish.zone, ...(wish.fallbacks ?? [])];
    return repaired(withPreferredZones(draft, zones), conditions);
  }
  const tablet = tabletOf(state, wish.tablet);
  const after =
    wish.type === 'align' ? aligned(draft, tablet, tabletOf(state, wish.like), wish.isByHand) : placed(draft, wish);
  return repaired(withTablets(state, [after]), conditions);
}

/** The state with what the planner has to do for it at once. */
export function repaired(state: Metadata, conditions: Conditions): Decision {
  const { changes, waits, cluster = state.cluster } = planMoves(state, { ...conditions, mayBalance: false });
  return { state: withTablets({ ...state, cluster }, changes), waits };
}

/** The node is deleted when no group has it as a member any more (controller.ts). A first process takes its machine along. */
function removal(
  state: Metadata,
  node: NodeId,
  isForced: boolean,
  conditions: Conditions,
  voters: readonly NodeId[],
): Decision {
  const { isAlive, isGone } = conditions;
  const record = state.nodes.get(node);
  if (record === undefined) {
    const text = state.removed.has(node) ? `node ${node} has been removed already` : `there is no node ${node}`;
    throw new FolkmootError('NOT_FOUND', text, 'See folkmoot status.');
  }
  const records = meantBy(state.nodes.values(), node);
  const leavers = records.map(({ id }) => id);
  if (state.nodes.size === leavers.length && record.leaving !== true) {
    throw new FolkmootError('CONFLICT', `node ${node} is the only one of the cluster`, 'Let another node join first.');
  }
  const wished = records
    .map((each) => ({ ...each, leaving: true, ...(isForced && { isForcedOut: true }) }))
    .reduce(withNode, state);
  // Who removes a dead node does not expect it back.
  const decision = repaired(wished, {
    ...conditions,
    isGone: (id) => (leavers.includes(id) ? !isAlive(id) : isGone(id)),
  });
  if (record.leaving === true) return decision;
  const held = [...state.tablets.values()].filter((tablet) => leavers.some((id) => isMember(tablet, id)));
  const hasMajority = (nodes: readonly NodeId[]): boolean => 2 * nodes.filter(isAlive).length > nodes.length;
  const stopped = held.filter(
    (tablet) =>
      !canDoWithout(tablet, (id) => !isAlive(id)) ||
      !hasMajority(without(nodesOf(tabletOf(decision.state, tablet.id)), leavers)),
  );
  const cramped = decision.waits.filter(
    ({ tablet, cause }) => cause === 'no-room' && leavers.some((id) => hasReplica(tabletOf(state, tablet), id)),
  );
  const [noRoom] = explainWaits(state, cramped);
  if (noRoom !== undefined)
    throw new FolkmootError(
      'CONFLICT',
      `without node ${node} ${noRoom.problem}`,
      `Nothing was changed. ${noRoom.cure}`,
    );
  if (stopped.length === 0 && hasMajority(without(voters, leavers))) return decision;
  const what =
    stopped.length > 0 ? `${stopped.length} tablets (${stopped.map(({ id }) => id).join(', ')})` : 'the metadata group';
  throw new FolkmootError(
    'CONFLICT',
    `without node ${node} ${what} would have no majority of living replicas`,
    `Let other nodes join, or start those that are down, and then remove it. ${LAST_RESORT}`,
  );
}

/** Replicas above the factor are given up here and at no other time, so that those which an operator adds later stay. */
function withFactor(draft: Draft, factor: number): Metadata {
  const { state, loads } = draft;
  const tablets = [...state.tablets.values()];
  if (state.cluster === null || tablets.length === 0) {
    throw new FolkmootError('NOT_FORMED', 'the cluster has no tablets yet', 'Start all nodes that --join names.');
  }
  if (factor < state.cluster.replicationFactor || tablets.some(({ replicas }) => replicas.length > factor)) {
    refuseUnlessSettled(draft);
  }
  for (const before of tablets) {
    const { pinnedAt: _lifted, ...unpinned } = before;
    const members = draft.membersOf(before).sort((a, b) => loads.weight(a.id) - loads.weight(b.id));
    const count = Math.min(factor, members.length);
    const kept = spread(members.sort(preferredFirst), count).map(({ id }) => id);
    const tablet = count < members.length ? onNodes(unpinned, kept) : unpinned;
    draft.change(before, { ...tablet, vacant: Math.min(tablet.vacant ?? 0, factor - count) });
  }
  return { ...withTablets(state, draft.changes.values()), cluster: { ...state.cluster, replicationFactor: factor } };
}

/** It takes the place of the leaders that were chosen by hand before, and of such placements as leave the first zone out. */
function withPreferredZones({ state, staying }: Draft, wished: readonly string[]): Metadata {
  const zones = [...new Set(staying.map((site) => site.zone))].filter((each) => each !== '');
  const unknown = wished.find((each) => !zones.includes(each));
  if (state.cluster === null || unknown !== undefined) {
    const cure = zones.length === 0 ? 'Start the nodes with --zone.' : `Name one of ${zones.join(', ')}.`;
    throw new FolkmootError('NOT_FOUND', `no node is in the zone "${unknown}"`, cure);
  }
  const [zone] = wished;
  const placed = [...state.tablets.values()].filter((tablet) => zone !== undefined && tablet.pinnedAt !== undefined);
  const freed = placed.map((tablet) => {
    const { pinnedAt: _lifted, ...unpinned } = tablet;
    const isInZone = nodesOf(tablet).some((node) => state.nodes.get(node)?.zone === zone);
    return { ...(isInZone ? tablet : unpinned), chosenLeader: undefined };
  });
  const cluster = {
    ...state.cluster,
    ...zoneOrderOf(wished),
    inheritsZones: false,
  };
  return { ...withTablets(state, freed), cluster };
}

/** Otherwise the replicas that stay might be those that are dead or empty. */
function refuseUnlessSettled({ state: { nodes, tablets }, conditions }: Draft): void {
  const absent = [...nodes.values()].filter(({ id, leaving }) => leaving === true || !conditions.isAlive(id));
  const isMoving = [...tablets.values()].some((tablet) => !isConfirmed(tablet) || awaitingNodes(tablet).length > 0);
  if (absent.length === 0 && !isMoving) return;
  const cause = isMoving
    ? 'replicas are being copied'
    : `${abridged(absent)
        .map(({ name }) => name)
        .join(', ')} is down or leaving`;
  throw new FolkmootError(
    'CONFLICT',
    `the replication factor cannot be lowered while ${cause}`,
    'Nothing was changed. Try again when folkmoot status shows all nodes alive and all replicas in place.',
  );
}

function placed(draft: Draft, { type, tablet: id, node }: HandPlacement): TabletRecord {
  const { state } = draft;
  if (!state.nodes.has(node)) throw new FolkmootError('NOT_FOUND', `there is no node ${node}`, 'See folkmoot status.');
  const tablet = { ...tabletOf(state, id), pinnedAt: membershipVersion(state) };
  if (type === 'addReplica') return added(draft, tablet, node);
  if (!hasReplica(tablet, node)) throw notPlaced(`node ${node} has no replica of tablet ${id}`);
  if (type === 'chooseLeader') return { ...tablet, chosenLeader: node };
  if (tablet.replicas.length === 1) throw notPlaced(`node ${node} has the only replica of tablet ${id}`);
  return withoutNode(tablet, node);
}

function added(draft: Draft, tablet: TabletRecord, node: NodeId): TabletRecord {
  if (draft.siteOf(node).isLeaving) throw notPlaced(`node ${node} is being removed from the cluster`);
  if (hasReplica(tablet, node)) throw notPlaced(`node ${node} has a replica of tablet ${tablet.id} already`);
  if (isMember(tablet, node)) {
    throw notPlaced(`node ${node} is still giving up an older replica of tablet ${tablet.id}; try again`);
  }
  const holders = [...nodesOf(tablet), ...awaitingNodes(tablet)].map((id) => draft.siteOf(id));
  if (hasSiblingAmong(draft.siteOf(node), holders))
    throw notPlaced(`another process on the machine of node ${node} has a replica of tablet ${tablet.id}`);
  // An operator may place a replica on a node that is away, which gets it when it is back.
  if (draft.conditions.sizes.free.has(node) && !draft.loads.hasRoom(node, tablet, 'needed'))
    throw noRoomOn(draft, tablet, node);
  const { vacant = 0 } = tablet;
  return { ...withReplica(withoutRebuilding(tablet, node), node), ...(vacant > 0 && { vacant: vacant - 1 }) };
}

function aligned(draft: Draft, tablet: TabletRecord, like: TabletRecord, isByHand: boolean): TabletRecord {
  const notNow = (why: string): FolkmootError =>
    new FolkmootError('CONFLICT', why, 'Nothing was merged. See "folkmoot tablets", and try again.');
  const [members, wanted] = [draft.membersOf(tablet), draft.membersOf(like)];
  if (!isConfirmed(tablet) || awaitingNodes(tablet).length > 0) return tablet;
  if (members.length < wanted.length || wanted.some(({ isLeaving }) => isLeaving))
    throw notNow(`tablet ${tablet.id} has fewer replicas than tablet ${like.id}, or a node of theirs is leaving`);
  if (!isByHand && (wanted.length < members.length || crowding(wanted) > crowding(members)))
    throw notNow(`tablet ${tablet.id} would survive less on the nodes of tablet ${like.id}`);
  const unable = without(wanted, members).find(({ id }) => !draft.canTake(id, tablet, 'needed'));
  if (unable !== undefined) throw noRoomOn(draft, tablet, unable.id);
  const moved = onNodes(tablet, nodesOf(like));
  // Else the move would be called off where it brings the replicas closer together.
  return isByHand ? { ...moved, pinnedAt: membershipVersion(draft.state) } : moved;
}

function notPlaced(why: string): FolkmootError {
  return new FolkmootError('CONFLICT', why, 'Nothing was changed. "folkmoot tablets" shows where the replicas are.');
}

function noRoomOn({ state }: Draft, { id }: TabletRecord, node: NodeId): FolkmootError {
  return new FolkmootError(
    'CONFLICT',
    `${state.nodes.get(node)?.name} has no room for a replica of tablet ${id}`,
    'Nothing was changed. Free or add disk space there, and try again.',
  );
}
