/** Brings tablets to the number of replicas that was asked for, as pure functions of the metadata. */
import { FolkmootError } from '../../base/errors.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { NodeId } from '../view.ts';
import { countsOf, membershipVersion, nodesOf, zoneCount } from './balance.ts';
import { isConfirmed, rebuildingNodes, withoutNode, withReplica } from './membership-changes.ts';
import { type Metadata, putCluster, putTablet, type TabletRecord } from './metadata.ts';

const REPLICATION_FACTOR_MAX = 7;

export function isReplicationFactor(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= REPLICATION_FACTOR_MAX;
}

/** The replicas that a tablet should have now: the factor, as far as there are nodes for it, or were. */
export function replicasWanted({ cluster, nodes }: Metadata, { replicas, vacant = 0 }: TabletRecord): number {
  return Math.min(cluster?.replicationFactor ?? 0, Math.max(nodes.size, replicas.length + vacant));
}

/** One more replica for the first tablet that has too few. Null when none has, or no node can take it. */
export function addMissingReplica(state: Metadata, alive: (node: NodeId) => boolean): TabletRecord | null {
  for (const tablet of state.tablets.values()) {
    // Vacant places and lost replicas are made up for by `replaceLost`.
    const planned = tablet.replicas.length + (tablet.vacant ?? 0) + Object.keys(tablet.rebuilding ?? {}).length;
    if (planned >= replicasWanted(state, tablet) || tablet.pinnedAt === membershipVersion(state)) continue;
    const taken = [...nodesOf(tablet), ...tablet.confirmed.map(nodeOf), ...rebuildingNodes(tablet)];
    const free = [...state.nodes.values()].filter(({ id, leaving }) => !leaving && alive(id) && !taken.includes(id));
    if (free.length === 0) continue;
    const load = countsOf([...state.tablets.values()].flatMap(nodesOf));
    const zones = (node: NodeId): number => zoneCount(state, [...nodesOf(tablet), node]);
    const [best] = free.map(({ id }) => id).sort((a, b) => zones(b) - zones(a) || load(a) - load(b));
    return withReplica(tablet, best as NodeId);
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
  const tablets = new Map(state.tablets);
  for (const before of state.tablets.values()) {
    const { pinnedAt: _lifted, ...unpinned } = before;
    let tablet: TabletRecord = unpinned;
    while (tablet.replicas.length > factor)
      tablet = withoutNode(tablet, mostDispensable({ ...state, tablets }, tablet));
    tablet = { ...tablet, vacant: Math.min(tablet.vacant ?? 0, factor - tablet.replicas.length) };
    tablets.set(tablet.id, tablet);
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

/** The node without which the most zones are left; of those, the one with the most replicas. */
function mostDispensable(state: Metadata, tablet: TabletRecord): NodeId {
  const nodes = nodesOf(tablet);
  const load = countsOf([...state.tablets.values()].flatMap(nodesOf));
  const zones = (node: NodeId): number =>
    zoneCount(
      state,
      nodes.filter((other) => other !== node),
    );
  // Among equals the preferred leader stays.
  return nodes.toReversed().sort((a, b) => zones(b) - zones(a) || load(b) - load(a))[0] as NodeId;
}
