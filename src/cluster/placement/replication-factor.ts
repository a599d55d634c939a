/** Brings tablets to the number of replicas that was asked for, as pure functions of the metadata. */
import { FolkmootError } from '../../base/errors.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { freeNodes, isConfirmed, rebuildingNodes, withoutNode, withReplica } from '../metadata/membership-changes.ts';
import { type Metadata, putCluster, putTablet, type TabletRecord } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import { Loads, nodesBeside, nodesOf, type Sizes } from './loads.ts';
import { membershipVersion } from './planner.ts';
import { crowding } from './spread.ts';

const REPLICATION_FACTOR_MAX = 7;

export function isReplicationFactor(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= REPLICATION_FACTOR_MAX;
}

/** The replicas that a tablet should have now: the factor, as far as there are nodes for it, or were. */
export function replicasWanted({ cluster, nodes }: Metadata, { replicas, vacant = 0 }: TabletRecord): number {
  return Math.min(cluster?.replicationFactor ?? 0, Math.max(nodes.size, replicas.length + vacant));
}

/** One more replica for the first tablet that has too few. Null when none has, or no node can take it. */
export function addMissingReplica(
  state: Metadata,
  alive: (node: NodeId) => boolean,
  sizes?: Sizes,
): TabletRecord | null {
  for (const tablet of state.tablets.values()) {
    // Vacant places and lost replicas are made up for by `replaceLost`.
    const planned = tablet.replicas.length + (tablet.vacant ?? 0) + Object.keys(tablet.rebuilding ?? {}).length;
    if (planned >= replicasWanted(state, tablet) || tablet.pinnedAt === membershipVersion(state)) continue;
    const free = freeNodes(state, tablet, alive);
    const best = free.length > 0 ? new Loads(state, sizes).pick(tablet, nodesOf(tablet), free) : undefined;
    if (best !== undefined) return withReplica(tablet, best);
  }
  return null;
}

/** Stores the factor. Replicas above it are given up here, and at no other time; missing ones follow by themselves. */
export function setReplicationFactor(
  transaction: Transaction,
  state: Metadata,
  factor: number,
  alive: (node: NodeId) => boolean,
): void {
  if (state.cluster === null || state.tablets.size === 0) {
    throw new FolkmootError('NOT_FORMED', 'the cluster has no tablets yet', 'Start all nodes that --join names.');
  }
  if (factor < state.cluster.replicationFactor || [...state.tablets.values()].some((t) => t.replicas.length > factor)) {
    refuseUnlessSettled(state, alive);
  }
  const loads = new Loads(state);
  for (const before of state.tablets.values()) {
    const { pinnedAt: _lifted, ...unpinned } = before;
    let tablet: TabletRecord = unpinned;
    while (tablet.replicas.length > factor) tablet = withoutNode(tablet, mostDispensable(loads, tablet));
    tablet = { ...tablet, vacant: Math.min(tablet.vacant ?? 0, factor - tablet.replicas.length) };
    loads.replace(before, tablet);
    putTablet(transaction, tablet);
  }
  putCluster(transaction, { ...state.cluster, replicationFactor: factor });
}

/** Otherwise the replicas that stay might be those that are dead or empty. */
function refuseUnlessSettled({ nodes, tablets }: Metadata, alive: (node: NodeId) => boolean): void {
  const absent = [...nodes.values()].filter(({ id, leaving }) => leaving === true || !alive(id));
  const isMoving = [...tablets.values()].some((tablet) => !isConfirmed(tablet) || rebuildingNodes(tablet).length > 0);
  if (absent.length === 0 && !isMoving) return;
  const cause = isMoving
    ? 'replicas are being copied'
    : `${absent.map(({ name }) => name).join(', ')} is down or leaving`;
  throw new FolkmootError(
    'CONFLICT',
    `the replication factor cannot be lowered while ${cause}`,
    'Nothing was changed. Try again when folkmoot status shows all nodes alive and all replicas in place.',
  );
}

/** The node without which the others are furthest apart; of those, the one that holds most. */
function mostDispensable(loads: Loads, tablet: TabletRecord): NodeId {
  const without = (node: NodeId): number => crowding(loads.locations(nodesBeside(tablet, node)));
  // Among equals the preferred leader stays.
  const nodes = nodesOf(tablet).toReversed();
  return nodes.sort((a, b) => without(a) - without(b) || loads.weight(b) - loads.weight(a))[0] as NodeId;
}
