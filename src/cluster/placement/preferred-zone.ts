/** Lets the replicas in the zones that an operator prefers lead. Balancing sees to it that each tablet has some there (members.ts). */

import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { isConfirmed, preferredLeader } from '../metadata/tablet-record.ts';
import { preferenceOf } from '../metadata/zone-order.ts';
import type { NodeId } from '../view.ts';
import type { Draft } from './draft.ts';
import { isPinned } from './repair.ts';

/** The order of a tablet's replicas is that in which they campaign, so the best that is left takes over from the first. */
export function leadFromPreferredZone(draft: Draft): void {
  const { state, conditions, changes } = draft;
  if (state.cluster?.preferredZone === undefined) return;
  const rank = (replica: number): number => -(draft.siteOf(nodeOf(replica)).preference ?? 0);
  for (const tablet of state.tablets.values()) {
    if (!isConfirmed(tablet) || changes.has(tablet.id) || conditions.isChanging(tablet.id)) continue;
    if (tablet.chosenLeader !== undefined && isPinned(state, tablet)) continue;
    const replicas = tablet.replicas.toSorted((a, b) => rank(a) - rank(b));
    if (tablet.chosenLeader === undefined && replicas.every((replica, at) => replica === tablet.replicas[at])) continue;
    draft.change(tablet, { ...tablet, replicas, confirmed: replicas, chosenLeader: undefined });
  }
}

/** The replicas to which a leader on another node than the preferred one should hand over, the best first. */
export function betterLeaders(state: Metadata, tablet: TabletRecord, leader: NodeId): ReplicaId[] {
  const first = preferredLeader(tablet);
  if (first === undefined) return [];
  return [first, ...inBetterZones(state, tablet.replicas, leader).filter((replica) => replica !== first)];
}

/**
 * The same for the metadata group, which has no record. It follows only an order of several zones, since that is what says that some
 * site is distant. A voter that is being removed would have to hand over again.
 */
export function betterMetadataLeaders(state: Metadata, voters: readonly ReplicaId[], leader: NodeId): ReplicaId[] {
  if (state.cluster?.preferredZones === undefined) return [];
  return inBetterZones(state, voters, leader).filter((voter) => state.nodes.get(nodeOf(voter))?.leaving !== true);
}

function inBetterZones({ cluster, nodes }: Metadata, replicas: readonly ReplicaId[], leader: NodeId): ReplicaId[] {
  const of = (node: NodeId): number => preferenceOf(cluster, nodes.get(node)?.zone);
  return replicas.filter((replica) => of(nodeOf(replica)) > of(leader)).sort((a, b) => of(nodeOf(b)) - of(nodeOf(a)));
}
