/** Lets the replicas in the zone that an operator prefers lead. Balancing sees to it that each tablet has one there (members.ts). */
import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { isConfirmed, preferredLeader } from '../metadata/tablet-record.ts';
import type { NodeId } from '../view.ts';
import type { Draft } from './draft.ts';
import { isPinned } from './repair.ts';

/** The order of a tablet's replicas is that in which they campaign, so a second one in the zone takes over from the first. */
export function leadFromPreferredZone(draft: Draft): void {
  const { state, conditions, changes } = draft;
  if (state.cluster?.preferredZone === undefined) return;
  const rank = (replica: number): number => Number(draft.siteOf(nodeOf(replica)).isPreferred !== true);
  for (const tablet of state.tablets.values()) {
    if (!isConfirmed(tablet) || changes.has(tablet.id) || conditions.isChanging(tablet.id)) continue;
    if (tablet.chosenLeader !== undefined && isPinned(state, tablet)) continue;
    const replicas = tablet.replicas.toSorted((a, b) => rank(a) - rank(b));
    if (tablet.chosenLeader === undefined && replicas.every((replica, at) => replica === tablet.replicas[at])) continue;
    draft.change(tablet, { ...tablet, replicas, confirmed: replicas, chosenLeader: undefined });
  }
}

/** The replicas to which a leader on another node than the preferred one should hand over, the best first. */
export function betterLeaders({ cluster, nodes }: Metadata, tablet: TabletRecord, leader: NodeId): ReplicaId[] {
  const first = preferredLeader(tablet);
  if (first === undefined) return [];
  const zone = cluster?.preferredZone;
  const isInZone = (node: NodeId): boolean => nodes.get(node)?.zone === zone;
  if (zone === undefined || isInZone(leader)) return [first];
  return [first, ...tablet.replicas.filter((replica) => replica !== first && isInZone(nodeOf(replica)))];
}
