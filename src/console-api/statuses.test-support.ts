import type { ClusterStatus } from '../admin/cluster-status.ts';
import { portsBy } from '../base/ports.ts';
import { SLOT_COUNT } from '../cluster/view.ts';
import type { NodeWorkings } from './console-node.ts';

export const IDLE_WORKINGS: NodeWorkings = {
  merges: 0,
  coldReads: 0,
  cacheHits: 0,
  cacheMisses: 0,
  store_bytes: null,
  tabletLag_entries: null,
  sqlLag_bytes: null,
};

/** A healthy cluster of any size. With each `round`, all tablets have another leader. */
export function largeStatus(nodeCount: number, tabletCount: number, round = 0): ClusterStatus {
  const nodes = Array.from({ length: nodeCount }, (_, index) => ({
    id: index + 1,
    name: `node-${index + 1}`,
    host: `10.0.0.${index + 1}`,
    zone: `zone-${index % 3}`,
    alive: true,
    ports: portsBy(() => 1),
  }));
  const firstSlot = (index: number): number => Math.floor((index * SLOT_COUNT) / tabletCount);
  const tablets = Array.from({ length: tabletCount }, (_, index) => {
    const replicas = [0, 1, 2].map((offset) => ((7 * index + offset) % nodeCount) + 1);
    const slots = [firstSlot(index), firstSlot(index + 1) - 1] as const;
    return { id: index + 2, slots, leader: replicas[round % 3] ?? 0, replicas, lag: 0 };
  });
  return { clusterId: 'c', self: 1, nodes, tablets, underReplicated: 0, version: '0.3.0', viewVersion: round };
}
