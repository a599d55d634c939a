/** What `/metrics` says about a node beside the process itself: every number is read when somebody scrapes. */

import { knownLag_bytes } from '../../admin/cluster-status.ts';
import type { Metrics, Sample } from '../../base/metrics.ts';
import { memoryBudget_bytes, usedMemory_bytes } from '../../base/process-memory.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Liveness } from '../../cluster/liveness/liveness.ts';
import { misplacedTablets } from '../../cluster/placement/balance.ts';
import type { Door } from '../../doors/common/door.ts';
import type { RequestWindow } from '../../doors/common/request-window.ts';
import { vectorMemory } from '../../doors/common/vectors/vector-cache.ts';
import type { PostgresGroups } from '../../pg/databases/postgres-groups.ts';
import type { PostgresGroup } from '../../pg/group/postgres-group.ts';
import type { BlockingReads } from '../blocking-reads.ts';
import type { CertificateFiles } from '../tls/certificate-files.ts';
import { clusterStatus } from './cluster-status-of.ts';
import type { DiskUsage } from './disk-usage.ts';
import { groupStatus } from './postgres-status.ts';

export function registerNodeMetrics(
  metrics: Metrics,
  cluster: Cluster,
  doors: readonly Door[],
  liveness: Liveness,
): void {
  metrics.gauges('folkmoot_door_open', '1 while the door accepts clients', ['door'], () =>
    doors.map(({ name, state }) => ({ labels: { door: name }, value: state === 'serving' ? 1 : 0 })),
  );
  for (const door of doors) door.registerMetrics(metrics);
  registerMembers(metrics, cluster);
  registerTablets(metrics, cluster);
  registerStorage(metrics, cluster);
  registerBackup(metrics, cluster);
  registerStandby(metrics, cluster);
  registerLiveness(metrics, liveness);
}

export function registerCertificateMetrics(metrics: Metrics, certificates: CertificateFiles): void {
  metrics.gauge(
    'folkmoot_certificate_expires_seconds',
    'Expiry time of the TLS certificate of this node, in Unix seconds',
    () => certificates.current.expires.getTime() / 1_000,
  );
}

export function registerDiskMetrics(metrics: Metrics, disk: DiskUsage, blockingReads: BlockingReads): void {
  const gauge = (name: 'free_bytes' | 'size_bytes', help: string): void =>
    metrics.gauges(`folkmoot_disk_${name}`, help, [], () =>
      disk.space ? [{ labels: {}, value: disk.space[name] }] : [],
    );
  gauge('free_bytes', 'Free space on the file system of the data folder');
  gauge('size_bytes', 'Size of the file system of the data folder');
  metrics.gauge(
    'folkmoot_store_reads_block',
    '1 where every read from the disk holds up the serving thread, and folkmoot_store_blocking_reads_total cannot count them',
    () => Number(blockingReads.areUnavoidable),
  );
}

export function registerMemoryMetrics(metrics: Metrics, window: RequestWindow, cluster: Cluster): void {
  metrics.gauge(
    'folkmoot_memory_budget_bytes',
    'Memory of the machine or cgroup, or --memory-bytes',
    memoryBudget_bytes,
  );
  metrics.gauge('folkmoot_memory_used_bytes', 'Memory in use, without the page cache', usedMemory_bytes);
  metrics.gauge(
    'folkmoot_memory_vector_bytes',
    'Memory of the vectors that searches keep',
    () => vectorMemory.used_bytes,
  );
  metrics.gauge(
    'folkmoot_memory_read_cache_bytes',
    'Memory that the read cache holds',
    () => cluster.host?.readCache.heldBytes ?? 0,
  );
  metrics.gauge(
    'folkmoot_memory_read_cache_limit_bytes',
    'Memory that the read cache may hold at present',
    () => cluster.host?.readCache.bytesMax ?? 0,
  );
  metrics.gauge('folkmoot_memory_waiting_clients', 'Connections that wait for memory', () => window.waitingCount);
}

function registerMembers(metrics: Metrics, cluster: Cluster): void {
  metrics.gauge(
    'folkmoot_nodes_dead',
    'Members that this node does not hear',
    () => cluster.view().nodes.filter(({ alive }) => !alive).length,
  );
  metrics.gauge('folkmoot_node_sick', '1 while this node leads nothing because of a bad link or a slow disk', () =>
    cluster.health.sicknessOf(cluster.identity.node) === '' ? 0 : 1,
  );
  const { counters } = cluster.reshaper;
  metrics.counter('folkmoot_tablet_splits_total', 'Splits that this node has coordinated', () => counters.splits);
  metrics.counter('folkmoot_tablet_merges_total', 'Merges that this node has coordinated', () => counters.merges);
  metrics.counter(
    'folkmoot_tablet_reshapes_aborted_total',
    'Splits and merges that it has aborted',
    () => counters.aborted,
  );
  metrics.gauge(
    'folkmoot_tablets_leaderless',
    'Tablets of the cluster without a live leader, as this node sees it',
    () => clusterStatus(cluster, 0).tablets.filter(({ leader }) => leader === 0).length,
  );
}

function registerBackup(metrics: Metrics, { backup }: Cluster): void {
  metrics.gauge(
    'folkmoot_backup_last_seal_age_seconds',
    'Age of the newest backup restore point; infinite before the first one',
    () => Math.max(0, backup.node.clock.wall_ms() - (backup.lastSeal?.time_ms ?? Number.NEGATIVE_INFINITY)) / 1_000,
  );
  metrics.gauge(
    'folkmoot_backup_failing',
    '1 while a continuous backup has failed, is overdue or has lost its history',
    () => Number(backup.health.state === 'failing'),
  );
  metrics.gauge(
    'folkmoot_backup_stale',
    '1 while a restore point waits for a long copy or, without a continuous backup, the newest is over 26 hours old',
    () => Number(backup.health.state === 'stale'),
  );
}

function registerStandby(metrics: Metrics, { standby }: Cluster): void {
  metrics.gauge(
    'folkmoot_standby_lag_seconds',
    'Age of the restore point that a standby cluster has applied; infinite before the first one, and 0 on a primary',
    () => {
      const { phase = 'primary', lag_ms = null } = standby.health ?? {};
      return phase === 'primary' ? 0 : (lag_ms ?? Number.POSITIVE_INFINITY) / 1_000;
    },
  );
  metrics.gauge(
    'folkmoot_standby_behind',
    '1 while a standby cluster lags by more than a minute beyond its delay',
    () => Number(standby.health?.state === 'behind'),
  );
  metrics.gauge(
    'folkmoot_standby_stopped',
    '1 while a standby cluster cannot follow, or a primary is demoted and follows no other yet',
    () => Number(standby.health?.state === 'stopped'),
  );
}

export function registerPostgresMetrics(metrics: Metrics, groups: PostgresGroups): void {
  const group = groups.first;
  const readersOf = (one: PostgresGroup): number => one.view().servers.filter(({ role }) => role === 'reader').length;
  const each = (name: string, help: string, read: (group: PostgresGroup) => number): void =>
    metrics.gauges(`folkmoot_postgres_group_${name}`, help, ['group'], () =>
      groups.all.map((one) => ({ labels: { group: String(one.id) }, value: read(one) })),
    );
  each('serving', '1 while the primary of that group takes writes', (one) =>
    Number(one.view().availability === 'serving'),
  );
  each('epoch', 'Epoch of that group', (one) => one.view().epoch);
  each('primary_node', 'Id of the node that has its primary; 0 for none', (one) => one.view().primary);
  each(
    'standbys',
    'Its voters that follow the primary',
    (one) => one.view().servers.filter(({ role }) => role === 'standby').length,
  );
  each('readers', 'Its readers that the read port can use', readersOf);
  each('readers_wanted', 'Readers that were asked for', (one) => one.record?.readersWanted ?? 0);
  each('slots_lost', 'Its slots that are invalid, or were lost within a day', (one) => {
    const { slots = [], lostSlots = [] } = groupStatus(one) ?? {};
    return lostSlots.length + slots.filter(({ invalid }) => invalid).length;
  });
  metrics.gauges('folkmoot_postgres_group_lag_bytes', 'WAL that a server has yet to replay', ['group', 'server'], () =>
    groups.all.flatMap((one) =>
      (groupStatus(one)?.servers ?? []).flatMap((server) => {
        const value = knownLag_bytes(server);
        return value === null ? [] : [{ labels: { group: String(one.id), server: server.name }, value }];
      }),
    ),
  );
  metrics.gauge('folkmoot_postgres_moving', '1 while a database moves to a new group', () =>
    Number(groups.move !== null),
  );
  // Names of slots are unique only within a group.
  const slots = () =>
    groups.all.flatMap(({ id, slots }) =>
      slots.map((slot) => (id === 1 ? slot : { ...slot, name: `${slot.name}@${id}` })),
    );
  const servers = (read: (server: ReturnType<PostgresGroup['view']>['servers'][number]) => number) => (): Sample[] =>
    group.view().servers.map((server) => ({ labels: { server: server.name }, value: read(server) }));
  metrics.gauge(
    'folkmoot_postgres_epoch',
    'Epoch of the first PostgreSQL group; goes up with every new primary',
    () => group.view().epoch,
  );
  metrics.gauge('folkmoot_postgres_serving', '1 while the primary of PostgreSQL takes writes', () =>
    group.view().availability === 'serving' ? 1 : 0,
  );
  metrics.gauges(
    'folkmoot_postgres_primary',
    '1 for the server that is primary',
    ['server'],
    servers(({ role }) => (role === 'primary' ? 1 : 0)),
  );
  metrics.gauges(
    'folkmoot_postgres_replayed_bytes',
    'WAL position that a server has replayed, as last reported',
    ['server'],
    servers(({ replayedLsn }) => Number(replayedLsn)),
  );
  metrics.gauge('folkmoot_postgres_readers', 'Readers that the read port can use', () => readersOf(group));
  metrics.gauges('folkmoot_postgres_slot_retained_bytes', 'WAL that is kept for a logical slot', ['slot'], () =>
    slots().map(({ name, retained_bytes }) => ({ labels: { slot: name }, value: retained_bytes })),
  );
  metrics.gauges(
    'folkmoot_postgres_slot_copies',
    'Standbys on which a logical slot survives a failover',
    ['slot'],
    () => slots().map(({ name, copies }) => ({ labels: { slot: name }, value: copies.length })),
  );
}

function registerTablets(metrics: Metrics, cluster: Cluster): void {
  metrics.gauge(
    'folkmoot_tablets_under_replicated',
    'Under-replicated tablets of the cluster (too few live replicas), as this node sees it',
    () => clusterStatus(cluster, 0).underReplicated,
  );
  metrics.gauge(
    'folkmoot_tablets_misplaced',
    'Tablets whose replicas share a zone or a machine although the nodes allow better',
    () => misplacedTablets(cluster.metadata).length,
  );
  const tablets = () => [...(cluster.host?.all() ?? [])];
  metrics.gauge('folkmoot_raft_replicas', 'Replicas on this node', () => tablets().length);
  metrics.gauge('folkmoot_raft_awake', 'Replicas on this node that are not idle', () => cluster.host?.awakeCount ?? 0);
  metrics.gauge(
    'folkmoot_raft_leaders',
    'Tablets that this node leads',
    () => tablets().filter((tablet) => tablet.serving).length,
  );
  metrics.gauge(
    'folkmoot_raft_leases',
    'Tablets that this node leads with a lease',
    () => tablets().filter((tablet) => tablet.raft.hasLease()).length,
  );
  metrics.gauges('folkmoot_raft_term', 'Current Raft term', ['tablet'], () =>
    tablets().map((tablet) => sample(tablet.id, tablet.raft.term)),
  );
  metrics.gauges('folkmoot_raft_commit_index', 'Raft commit index', ['tablet'], () =>
    tablets().map((tablet) => sample(tablet.id, tablet.raft.commitIndex)),
  );
  metrics.gauges('folkmoot_raft_log_entries', 'Entries held in memory', ['tablet'], () =>
    tablets().map((tablet) => sample(tablet.id, tablet.raft.lastIndex - tablet.raft.firstIndex + 1)),
  );
  metrics.gauge('folkmoot_tablet_open_operations', 'Operations in flight', () =>
    tablets().reduce((sum, tablet) => sum + tablet.openOperationCount, 0),
  );
  metrics.gauge('folkmoot_tablet_inflight_bytes', 'Bytes of uncommitted writes', () =>
    tablets().reduce((sum, tablet) => sum + tablet.inFlightBytes, 0),
  );
  metrics.gauge('folkmoot_router_waiting', 'Requests that wait for a leader', () => cluster.slots.waitingCount);
  const counters = () => cluster.host?.counters;
  metrics.counter('folkmoot_raft_entries_total', 'Log entries appended', () => counters()?.proposals ?? 0);
  metrics.counter('folkmoot_tablet_turns_total', 'Event loop iterations with work', () => counters()?.turns ?? 0);
  metrics.counter('folkmoot_snapshots_sent_total', 'Snapshots sent', () => counters()?.snapshotsSent ?? 0);
  metrics.counter(
    'folkmoot_snapshots_installed_total',
    'Snapshots installed',
    () => counters()?.snapshotsInstalled ?? 0,
  );
  metrics.counter(
    'folkmoot_replicas_lost_total',
    'Replicas lost to data corruption',
    () => counters()?.replicasLost ?? 0,
  );
  metrics.counter(
    'folkmoot_replicas_rebuilt_total',
    'Replicas that were completely rebuilt to replace lost ones',
    () => counters()?.replicasRebuilt ?? 0,
  );
}

function registerStorage(metrics: Metrics, cluster: Cluster): void {
  metrics.counter('folkmoot_wal_batches_total', 'Synced WAL writes', () => cluster.storage?.wal.durableBatch ?? 0);
  metrics.gauge('folkmoot_wal_segments', 'WAL segments in use', () => cluster.storage?.wal.segmentCount ?? 0);
  metrics.gauge('folkmoot_wal_open_bytes', 'Bytes waiting for a WAL write', () => cluster.storage?.wal.openBytes ?? 0);
  metrics.gauge(
    'folkmoot_store_size_bytes',
    'Size of the store on disk',
    () => cluster.storage?.store.sizeBytes() ?? 0,
  );
  metrics.gauge(
    'folkmoot_clock_offset_seconds',
    'Clock skew: how far the clock of this machine is ahead of the cluster time',
    () => cluster.clock.machineAhead_ms / 1_000,
  );
  metrics.gauge('folkmoot_disk_full', '1 while the disk of this node is full and it accepts no writes', () =>
    (cluster.host?.fullReason ?? '') === '' ? 0 : 1,
  );
  metrics.gauge(
    'folkmoot_store_free_bytes',
    'Space of deleted and overwritten data in the store, which folkmoot compact gives back to the disk',
    () => cluster.storage?.store.garbageBytes?.() ?? 0,
  );
  cluster.scheduler.registerMetrics(metrics);
  metrics.gauges('folkmoot_raft_retained_bytes', 'Log kept for lagging replicas', ['place'], () => [
    { labels: { place: 'memory' }, value: cluster.host?.retainedLog.memoryBytes ?? 0 },
    { labels: { place: 'disk' }, value: cluster.host?.retainedLog.diskBytes ?? 0 },
  ]);
  for (const [name, help, counter] of [
    ['raft_entries_read_back', 'Log entries sent to lagging replicas from the disk', 'entriesReadBack'],
    ['snapshot_sent_bytes', 'Bytes sent in snapshots', 'snapshotBytesSent'],
    ['store_scrubs', 'Complete background checks of the store', 'scrubs'],
    ['store_scrubbed_bytes', 'Bytes of the store checked in the background', 'scrubbedBytes'],
    ['store_damaged_values', 'Damaged values found in the background', 'damagedValues'],
  ] as const) {
    metrics.counter(`folkmoot_${name}_total`, help, () => cluster.host?.counters[counter] ?? 0);
  }
  for (const [name, help, counter] of [
    ['cold_waits', 'Times that work waited for a read from the disk while the node served others', 'waits'],
    ['blocking_reads', 'Reads from the disk that held up the serving thread', 'stalls'],
  ] as const)
    metrics.counter(`folkmoot_store_${name}_total`, help, () => cluster.storage?.store.coldReads?.[counter] ?? 0);
  metrics.counter('folkmoot_store_flushes_total', 'Flushes into the store', () => cluster.host?.counters.flushes ?? 0);
  metrics.counter(
    'folkmoot_store_flushes_aborted_total',
    'Flushes that found no room in the store',
    () => cluster.host?.counters.flushesAborted ?? 0,
  );
  metrics.counter(
    'folkmoot_store_flushed_changes_total',
    'Changes flushed into the store',
    () => cluster.host?.counters.flushedChanges ?? 0,
  );
  metrics.gauge('folkmoot_overlay_cells', 'Keys held in memory until they are flushed', () => {
    let cells = 0;
    for (const tablet of cluster.host?.all() ?? []) cells += tablet.overlay.cellCount;
    return cells;
  });
}

function registerLiveness(metrics: Metrics, liveness: Liveness): void {
  const peers = (read: (peer: ReturnType<Liveness['stats']>['peers'][number]) => number) => (): Sample[] =>
    liveness.stats().peers.map((peer) => ({ labels: { peer: String(peer.node) }, value: read(peer) }));
  metrics.gauges(
    'folkmoot_liveness_rtt_seconds',
    'Last round-trip time to a peer',
    ['peer'],
    peers((peer) => peer.rtt_ms / 1_000),
  );
  metrics.gauges(
    'folkmoot_liveness_gap_seconds_worst',
    'Longest time between two heartbeats of a peer since the start',
    ['peer'],
    peers((peer) => peer.gap_ms_worst / 1_000),
  );
  metrics.counters(
    'folkmoot_liveness_breaks_total',
    'Times that a peer was suspected dead and came back',
    ['peer'],
    peers((peer) => peer.breaks),
  );
}

function sample(tablet: number, value: number): Sample {
  return { labels: { tablet: String(tablet) }, value };
}
