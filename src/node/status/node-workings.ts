/** What the console's history records of this node's store and replication. */
import type { Cluster } from '../../cluster/cluster.ts';
import { knownLagOf } from '../../cluster/metadata/replica-progress.ts';
import type { NodeWorkings } from '../../console-api/console-node.ts';
import type { PostgresGroup } from '../../pg/group/postgres-group.ts';
import { groupStatus } from './postgres-status.ts';

/** Lag is told by who leads: a replica that is cut off does not know what it misses. */
export function workingsOf(cluster: Cluster, groups: readonly PostgresGroup[]): NodeWorkings {
  const { host } = cluster;
  const store = cluster.storage?.store;
  const led = [...(host?.all() ?? [])].filter(({ raft }) => raft.isLeader);
  // A server that is being copied has replayed nothing, which is no lag.
  const standbys = groups
    .map(groupStatus)
    .flatMap((status) => (status !== null && status.primary === cluster.identity.node ? status.servers : []))
    .filter(({ role, alive }) => alive && (role === 'standby' || role === 'reader'));
  return {
    merges: store?.merges ?? 0,
    coldReads: store?.coldReads.misses ?? 0,
    cacheHits: host?.readCache.hits ?? 0,
    cacheMisses: host?.readCache.misses ?? 0,
    store_bytes: store?.dataBytes ?? null,
    tabletLag_entries: highest(led.map(({ raft }) => knownLagOf(raft))),
    sqlLag_bytes: highest(standbys.map(({ lag_bytes }) => lag_bytes)),
  };
}

function highest(values: readonly number[]): number | null {
  return values.length === 0 ? null : Math.max(...values);
}
