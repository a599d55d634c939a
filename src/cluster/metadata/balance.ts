/**
 * The next step towards an even cluster, as a pure function of the metadata. In order: nodes hold equally many replicas;
 * nodes are the preferred leader of equally many tablets.
 *
 * A step moves something only to a node that has at least two fewer. That lowers the sum of the squared counts, so the steps come
 * to an end and none undoes another. No step leaves a tablet in fewer zones.
 */
import { nodeOf } from '../../tablet/replica-id.ts';
import type { NodeId } from '../view.ts';
import { isConfirmed, rebuildingNodes, withoutNode, withReplica } from './membership-changes.ts';
import type { Metadata, TabletRecord } from './metadata.ts';

type Counts = (node: NodeId) => number;

/** Null when the cluster is even, or while another change is under way. */
export function balanceStep(state: Metadata): TabletRecord | null {
  const tablets = [...state.tablets.values()];
  if (tablets.some((tablet) => !isConfirmed(tablet) || rebuildingNodes(tablet).length > 0)) return null;
  if ([...state.nodes.values()].some(({ leaving }) => leaving === true)) return null;
  const movable = tablets.filter(({ pinnedAt }) => pinnedAt !== membershipVersion(state));
  const replicas = countsOf(tablets.flatMap(nodesOf));
  const leaders = countsOf(tablets.map((tablet) => nodeOf(preferredLeader(tablet) ?? 0)));
  return moveReplica(state, movable, replicas) ?? moveLeader(movable, leaders);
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

function moveReplica(state: Metadata, tablets: readonly TabletRecord[], counts: Counts): TabletRecord | null {
  let best: TabletRecord | null = null;
  let widest = 1;
  for (const tablet of tablets) {
    const nodes = nodesOf(tablet);
    for (const to of freeNodes(state, tablet)) {
      for (const [position, from] of nodes.entries()) {
        const gap = counts(from) - counts(to);
        if (gap <= widest || zoneCount(state, nodes.with(position, to)) < zoneCount(state, nodes)) continue;
        widest = gap;
        best = withReplica(withoutNode(tablet, from), to, position);
      }
    }
  }
  return best;
}

function moveLeader(tablets: readonly TabletRecord[], counts: Counts): TabletRecord | null {
  let best: TabletRecord | null = null;
  let widest = 1;
  for (const tablet of tablets) {
    const led = counts(nodeOf(preferredLeader(tablet) ?? 0));
    for (const heir of tablet.replicas) {
      const gap = led - counts(nodeOf(heir));
      if (gap <= widest) continue;
      widest = gap;
      const replicas = [heir, ...tablet.replicas.filter((replica) => replica !== heir)];
      best = { ...tablet, replicas, confirmed: replicas, chosenLeader: undefined };
    }
  }
  return best;
}

export function nodesOf({ replicas }: TabletRecord): NodeId[] {
  return replicas.map(nodeOf);
}

function freeNodes({ nodes }: Metadata, tablet: TabletRecord): NodeId[] {
  const taken = nodesOf(tablet);
  return [...nodes.keys()].filter((node) => !taken.includes(node));
}

export function zoneCount(state: Metadata, nodes: readonly NodeId[]): number {
  return new Set(nodes.map((node) => state.nodes.get(node)?.zone)).size;
}

export function countsOf(nodes: readonly NodeId[]): Counts {
  const counts = new Map<NodeId, number>();
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  return (node) => counts.get(node) ?? 0;
}
