/** The picture that `status` and `/api/status` give, from what this node knows. */

import type { ClusterStatus } from '../admin/cluster-status.ts';
import { VERSION } from '../base/package.ts';
import { openRestore } from '../cluster/backup/records.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { replicasWanted } from '../cluster/metadata/replication-factor.ts';

export function clusterStatus(cluster: Cluster, uptime_s: number): ClusterStatus {
  const view = cluster.view();
  const alive = new Set(view.nodes.filter((node) => node.alive).map((node) => node.id));
  const { metadata } = cluster;
  let underReplicated = 0;
  const tablets = view.tablets.map((tablet) => {
    const leadership = cluster.leaders.get(tablet.id);
    const whole = tablet.replicas.filter((node) => !tablet.rebuilding.includes(node));
    const living = whole.filter((node) => alive.has(node)).length;
    const record = metadata.tablets.get(tablet.id);
    const wanted = record === undefined ? 0 : replicasWanted(metadata, record);
    if (living < wanted || (leadership?.behind ?? 0) > 0) underReplicated += 1;
    // A leader that is gone is nobody's leader, even before another one is elected.
    const leader = alive.has(tablet.leader) ? tablet.leader : 0;
    return {
      id: tablet.id,
      slots: [tablet.slotFirst, tablet.slotLast] as const,
      leader,
      replicas: tablet.replicas,
      rebuilding: tablet.rebuilding,
      lag: leader === 0 ? null : (leadership?.lag ?? null),
      term: tablet.term,
    };
  });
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
    replicationFactor: metadata.cluster?.replicationFactor,
    version: VERSION,
    clusterVersion: cluster.version.current,
    ...(view.upgrade?.waitsFor.length ? { upgradeWaitsFor: view.upgrade.waitsFor } : {}),
    restoring: openRestore(cluster.catalog)?.plan.what,
    recoveries: metadata.cluster?.recoveries,
    viewVersion: view.version,
  };
}
