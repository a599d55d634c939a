/** Lets the replicas in the zone that an operator prefers lead. Balancing sees to it that each tablet has one there (members.ts). */
import { nodeOf } from '../../tablet/replica-id.ts';
import { isConfirmed } from '../metadata/tablet-record.ts';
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
