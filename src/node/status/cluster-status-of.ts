/** The picture that `status` and `/api/status` give, from what this node knows. */

import type { ClusterStatus, MoveStatus } from '../../admin/cluster-status.ts';
import { VERSION } from '../../base/package.ts';
import { openRestore } from '../../cluster/backup/records.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../../cluster/metadata/metadata.ts';
import { awaitingNodes, incoming, rebuildingNodes, recallable } from '../../cluster/metadata/tablet-record.ts';
import { misplacedTablets } from '../../cluster/placement/balance.ts';
import { replicasWanted } from '../../cluster/placement/replication-factor.ts';
import type { NodeId } from '../../cluster/view.ts';
import { DATABASES_SECTION, physicalDatabasesIn } from '../../doors/redis/execution/database-map.ts';
import { nodeOf } from '../../tablet/replica-id.ts';

export function clusterStatus(cluster: Cluster, uptime_s: number): ClusterStatus {
  const view = cluster.view();
  const alive = new Set(view.nodes.filter((node) => node.alive).map((node) => node.id));
  const { metadata } = cluster;
  // The view is not made anew for each change of the numbers.
  let underReplicated = 0;
  const tablets = view.tablets.map((tablet) => {
    const leadership = cluster.leaders.get(tablet.id);
    const record = metadata.tablets.get(tablet.id);
    if (record !== undefined && isUnderReplicated(metadata, record, alive, leadership?.behind ?? 0))
      underReplicated += 1;
    // A leader that is gone is nobody's leader, even before another one is elected.
    const leader = alive.has(tablet.leader) ? tablet.leader : 0;
    const leaving = record === undefined ? [] : leavingNodes(record);
    return {
      id: tablet.id,
      slots: [tablet.slotFirst, tablet.slotLast] as const,
      ...(tablet.sections && { sections: tablet.sections }),
      leader,
      replicas: tablet.replicas,
      rebuilding: tablet.rebuilding,
      ...(leaving.length > 0 ? { leaving } : {}),
      lag: leader === 0 ? null : (leadership?.lag ?? null),
      term: tablet.term,
    };
  });
  const voters = cluster.host?.get(METADATA_TABLET)?.confState.voters.map(nodeOf) ?? [];
  const metadataLeader = cluster.leaders.get(METADATA_TABLET)?.node ?? 0;
  return {
    clusterId: view.clusterId,
    self: view.self,
    nodes: view.nodes.map((node) => ({
      id: node.id,
      name: node.name,
      host: node.host,
      alive: node.alive,
      ports: node.ports,
      zone: node.zone,
      ...(node.sibling && { sibling: node.sibling }),
      ...(node.leaving ? { leaving: true } : {}),
      ...(cluster.isDrained(node.id) ? { drained: true } : {}),
      ...(cluster.isFull(node.id) ? { diskFull: true } : {}),
      ...(node.alive && cluster.isBehind(node.id) ? { catalogBehind: true } : {}),
      ...(node.alive && cluster.health.sicknessOf(node.id) !== '' ? { sick: cluster.health.sicknessOf(node.id) } : {}),
      ...(node.id === view.self
        ? { uptime_s: Math.round(uptime_s), epoch: cluster.identity.epoch }
        : { epoch: cluster.epochOf(node.id) }),
    })),
    tablets,
    underReplicated,
    misplaced: misplacedTablets(metadata).map(({ id }) => id),
    metadata: { voters: voters.sort((a, b) => a - b), leader: alive.has(metadataLeader) ? metadataLeader : 0 },
    replicationFactor: metadata.cluster?.replicationFactor,
    preferredZone: metadata.cluster?.preferredZone,
    preferredZones: metadata.cluster?.preferredZones,
    redisKeys: tablets.length === 0 ? undefined : redisKeysOf(cluster),
    ...(cluster.access.trustsOwnMachine ? { trustsOwnMachine: true } : {}),
    version: VERSION,
    clusterVersion: cluster.version.current,
    ...(view.upgrade?.waitsFor.length ? { upgradeWaitsFor: view.upgrade.waitsFor } : {}),
    ...(view.upgrade?.older?.length ? { olderNodes: view.upgrade.older } : {}),
    ...(view.upgrade?.heldBy?.length ? { clusterVersionHeld: true, clusterVersionHeldBy: view.upgrade.heldBy } : {}),
    restoring: openRestore(cluster.catalog)?.plan.what,
    standby: cluster.standby.health,
    recoveries: metadata.cluster?.recoveries,
    viewVersion: view.version,
  };
}

function redisKeysOf({ catalog }: Cluster): 'spread' | 'together' {
  return physicalDatabasesIn(catalog.section(DATABASES_SECTION).records)[0] === 0 ? 'spread' : 'together';
}

/** By the voters that it has, whatever it is to have. `behind`: how many followers its leader finds behind, copies under way among them. */
export function isUnderReplicated(
  state: Metadata,
  record: TabletRecord,
  alive: ReadonlySet<NodeId>,
  behind: number,
): boolean {
  const lost = awaitingNodes(record);
  // A copy that was called off is among the confirmed ones too, since it may have become a member.
  const whole = [...record.confirmed.filter((replica) => record.replicas.includes(replica)), ...recallable(record)];
  const sound = whole.map(nodeOf).filter((node) => alive.has(node) && !lost.includes(node)).length;
  const others = record.confirmed.length - sound + incoming(record).length;
  return sound < replicasWanted(state, record) || behind > others;
}

export async function movesOf(cluster: Cluster): Promise<MoveStatus[]> {
  const moves = [...cluster.metadata.tablets.values()]
    .map((record) => ({ tablet: record.id, from: leavingNodes(record), to: rebuildingNodes(record) }))
    .filter(({ from, to }) => from.length + to.length > 0);
  if (moves.length === 0) return [];
  const { tablets, sent } = await cluster.sizes.ask();
  return moves.map((move) => {
    const bytes = move.to.length * (tablets.get(move.tablet) ?? 0);
    return { ...move, left_bytes: Math.max(0, bytes - (sent.get(move.tablet) ?? 0)) };
  });
}

function leavingNodes({ confirmed, replicas }: TabletRecord): NodeId[] {
  return confirmed.filter((replica) => !replicas.includes(replica)).map(nodeOf);
}
