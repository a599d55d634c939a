/** What the planner is told of the nodes beyond the metadata. */

import { nodeOf } from '../../tablet/replica-id.ts';
import { byMachine } from '../machines.ts';
import type { Metadata, NodeRecord } from '../metadata/metadata.ts';
import { preferenceOf } from '../metadata/zone-order.ts';
import type { NodeId, TabletId } from '../view.ts';
import type { Sizes } from './loads.ts';
import type { Site } from './members.ts';

export interface Conditions {
  readonly isAlive: (node: NodeId) => boolean;
  /** It may be given replicas and leaders that it does not have to take: alive for a while, not drained, not full. */
  readonly isFit: (node: NodeId) => boolean;
  readonly isFull: (node: NodeId) => boolean;
  /** Still full a while after it became so, or gave a replica away. */
  readonly staysFull: (node: NodeId) => boolean;
  /** Dead for longer than a restart takes: its vote passes on, and copies to it are called off. */
  readonly isGone: (node: NodeId) => boolean;
  /** Dead for so long that its replicas are to be replaced. */
  readonly isLost: (node: NodeId) => boolean;
  /** False: only what was asked for is done, and what is lost is repaired. */
  readonly mayBalance: boolean;
  readonly sizes: Sizes;
  /** What a node that has to take a replica keeps free at least. */
  readonly reserve_bytes: number;
  /** It is being split or merged. */
  readonly isChanging: (tablet: TabletId) => boolean;
}

/**
 * With a third of the machines away the cause is probably a zone or the network, and the rest could not hold all copies. A machine
 * is away when none of its processes lives. One whose replicas have all been replaced does not count.
 */
function mayHeal({ nodes, tablets }: Metadata, isAlive: (node: NodeId) => boolean): boolean {
  const machines = [...byMachine(nodes.values()).values()];
  const dead = machines.filter((processes) => !processes.some(({ id }) => isAlive(id)));
  if (dead.length === 0) return true;
  const holders = new Set([...tablets.values()].flatMap(({ confirmed }) => confirmed.map(nodeOf)));
  const missed = dead.filter((processes) => processes.some(({ id }) => holders.has(id))).length;
  return missed * 3 < machines.length - dead.length + missed;
}

/** The nodes as groups with data see them. An operator has given up a leaving node, so nobody waits long for it. */
export function sitesOf(
  state: Metadata,
  { isAlive, isGone, isLost }: Pick<Conditions, 'isAlive' | 'isGone' | 'isLost'>,
): Map<NodeId, Site> {
  const heals = mayHeal(state, isAlive);
  const siteOf = ({ id, zone, host, leaving, sibling }: NodeRecord): Site => ({
    id,
    sibling,
    zone,
    host,
    isAlive: isAlive(id),
    isLeaving: leaving === true,
    isLost: leaving === true ? isGone(id) : heals && isLost(id),
    preference: preferenceOf(state.cluster, zone),
  });
  return new Map([...state.nodes.values()].map((node) => [node.id, siteOf(node)]));
}
