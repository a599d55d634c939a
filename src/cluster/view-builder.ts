/** Makes the picture of the cluster that doors and the admin port show. */

import { NO_PORTS } from '../base/ports.ts';
import { nodeOf } from '../tablet/replica-id.ts';
import type { Identity } from './membership/identity.ts';
import type { Metadata } from './metadata/metadata.ts';
import { rebuildingNodes } from './metadata/tablet-record.ts';
import type { LeaderTable } from './routing/leader-table.ts';
import type { ClusterView, NodeId, PendingUpgrade } from './view.ts';

export function buildView(from: {
  version: number;
  identity: Identity;
  metadata: Metadata;
  leaders: LeaderTable;
  upgrade: PendingUpgrade | undefined;
  isAlive: (node: NodeId) => boolean;
  isConnected: (node: NodeId) => boolean;
}): ClusterView {
  const { metadata, identity, leaders, upgrade } = from;
  const nodes = [...metadata.nodes.values()]
    .sort((a, b) => a.id - b.id)
    .map(({ id, redisId, name, host, zone, ports, announced, leaving, sibling }) => ({
      id,
      redisId,
      name,
      host: announced?.host ?? host,
      zone,
      // A node of another version may not have all doors.
      ports: { ...NO_PORTS, ...ports, ...announced?.ports, peer: ports.peer },
      leaving: leaving === true,
      ...(sibling && { sibling }),
      alive: from.isAlive(id),
      connected: from.isConnected(id),
    }));
  const tablets = [...metadata.tablets.values()]
    .sort((a, b) => a.slotFirst - b.slotFirst)
    .map((tablet) => {
      const leadership = leaders.get(tablet.id);
      return {
        id: tablet.id,
        slotFirst: tablet.slotFirst,
        slotLast: tablet.slotLast,
        ...(tablet.sections && { sections: tablet.sections }),
        leader: leadership?.node ?? 0,
        term: leadership?.term ?? 0,
        replicas: tablet.replicas.map(nodeOf),
        rebuilding: rebuildingNodes(tablet),
        ...(tablet.origin && { origin: tablet.origin }),
      };
    });
  const { clusterId, node: self } = identity;
  const formedVersion = metadata.cluster?.formedVersion;
  const formedTablets = metadata.cluster?.tabletCount;
  return { version: from.version, clusterId, self, nodes, tablets, formedTablets, upgrade, formedVersion };
}
