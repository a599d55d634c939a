/** INFO: the sections and fields that clients and tools read. */

import { commandsByName } from '../acl/command-access.ts';
import type { MemoryLimit } from '../eviction/memory-limit.ts';
import { isSet } from '../eviction/policy.ts';
import { MODULES, REDIS_VERSION } from '../protocol/version.ts';
import { clusterNodes } from './cluster-replies.ts';
import type { ClientConnection } from './connection-view.ts';
import { databaseReports } from './database-reports.ts';

/** By database, where they are known. */
export type KeyCounts = readonly (readonly [keys: number, expiring: number])[];

type Fields = readonly (readonly [string, string | number])[];

/** What the process uses, bytes. */
export function memoryNow(): { used: number; heap: number; resident: number; peak: number } {
  const usage = process.memoryUsage();
  const used = usage.heapUsed + usage.external;
  return { used, heap: usage.heapUsed, resident: usage.rss, peak: Math.max(usage.rss, used) };
}

function human(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  if (bytes < 1024 ** 2) return `${(bytes / 1024).toFixed(2)}K`;
  if (bytes < 1024 ** 3) return `${(bytes / 1024 ** 2).toFixed(2)}M`;
  return `${(bytes / 1024 ** 3).toFixed(2)}G`;
}

type Asker = Pick<ClientConnection, 'door' | 'kind' | 'isLoading' | 'database'>;

function server(connection: Asker): Fields {
  const { clock, startedWall_ms, topology } = connection.door;
  const now_ms = clock.wall_ms();
  const uptime_s = Math.max(0, Math.floor((now_ms - startedWall_ms) / 1000));
  const ports = connection.door.ports();
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_git_sha1', '00000000'],
    ['redis_git_dirty', 0],
    ['redis_build_id', 'folkmoot'],
    ['server_name', 'folkmoot'],
    ['redis_mode', connection.kind === 'cluster' ? 'cluster' : 'standalone'],
    ['os', `${process.platform} ${process.arch}`],
    ['arch_bits', 64],
    ['monotonic_clock', 'POSIX clock_gettime'],
    ['multiplexing_api', 'libuv'],
    ['atomicvar_api', 'none'],
    ['gcc_version', '0.0.0'],
    ['process_id', process.pid],
    ['process_supervised', 'no'],
    ['run_id', topology.node(topology.view().self)?.redisId ?? '0'.repeat(40)],
    ['tcp_port', connection.kind === 'cluster' ? ports.cluster : ports.single],
    ['server_time_usec', Math.floor(now_ms * 1000)],
    ['uptime_in_seconds', uptime_s],
    ['uptime_in_days', Math.floor(uptime_s / 86_400)],
    ['hz', 10],
    ['configured_hz', 10],
    ['lru_clock', Math.floor(now_ms / 1000) & 0xffffff],
    ['executable', 'folkmoot'],
    ['config_file', ''],
    ['io_threads_active', 0],
  ];
}

function clients(connection: Asker): Fields {
  const { door } = connection;
  return [
    ['connected_clients', door.clients.size],
    ['cluster_connections', clusterNodes(door.topology).filter((node) => node.connected).length],
    ['maxclients', door.configuration.clients_max],
    ['client_recent_max_input_buffer', 0],
    ['client_recent_max_output_buffer', 0],
    ['blocked_clients', door.clients.all().filter((client) => client.blocked?.isWaiting).length],
    ['tracking_clients', door.tracking.clientCount],
    ['pubsub_clients', door.clients.all().filter((client) => client.isListening).length],
    ['watching_clients', door.clients.all().filter((client) => client.watchedCount > 0).length],
    ['clients_in_timeout_table', 0],
    ['total_blocking_keys', door.executor.blocking.queues.keyCount],
    ['total_blocking_keys_on_nokey', 0],
  ];
}

/** That of the selected database. Undefined while it has neither a limit nor a policy, and on a standby, where keys are not counted. */
export function limitOf({ door: { phase, executor, configuration }, database }: Asker): MemoryLimit | undefined {
  const isLimited = configuration.databaseEviction[database] !== undefined || isSet(configuration.eviction);
  if (phase.isReadOnly || !isLimited) return undefined;
  return executor.meter?.limitOfDatabase(executor.databases.physicalOf(database));
}

function memory(connection: Asker): Fields {
  const now = memoryNow();
  // Tools compare it with `maxmemory`.
  const used = limitOf(connection)?.usedBytes ?? now.used;
  // Queue libraries read the policy here, and warn unless it is noeviction.
  const { eviction, databaseEviction } = connection.door.configuration;
  const policy = databaseEviction[connection.database] ?? eviction;
  return [
    ['used_memory', used],
    ['used_memory_human', human(used)],
    ['used_memory_rss', now.resident],
    ['used_memory_rss_human', human(now.resident)],
    ['used_memory_peak', now.peak],
    ['used_memory_peak_human', human(now.peak)],
    ['used_memory_peak_perc', `${((now.used / now.peak) * 100).toFixed(2)}%`],
    ['used_memory_overhead', now.heap],
    ['used_memory_startup', 0],
    ['used_memory_dataset', now.used - now.heap],
    ['used_memory_dataset_perc', `${(((now.used - now.heap) / now.used) * 100).toFixed(2)}%`],
    ['used_memory_lua', 0],
    ['used_memory_lua_human', '0B'],
    ['used_memory_scripts', 0],
    ['number_of_cached_scripts', 0],
    ['maxmemory', policy.bytes_max],
    ['maxmemory_human', human(policy.bytes_max)],
    ['maxmemory_policy', policy.name],
    ['mem_fragmentation_ratio', (now.resident / now.used).toFixed(2)],
    ['mem_allocator', 'node'],
    ['active_defrag_running', 0],
    ['lazyfree_pending_objects', 0],
  ];
}

function persistence(connection: Asker): Fields {
  const now_s = Math.floor(connection.door.clock.wall_ms() / 1000);
  return [
    ['loading', connection.isLoading ? 1 : 0],
    ['async_loading', 0],
    ['rdb_changes_since_last_save', 0],
    ['rdb_bgsave_in_progress', 0],
    ['rdb_last_save_time', now_s],
    ['rdb_last_bgsave_status', 'ok'],
    ['rdb_last_bgsave_time_sec', 0],
    ['rdb_current_bgsave_time_sec', -1],
    ['aof_enabled', 1],
    ['aof_rewrite_in_progress', 0],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_rewrite_time_sec', -1],
    ['aof_current_rewrite_time_sec', -1],
    ['aof_last_bgrewrite_status', 'ok'],
    ['aof_last_write_status', 'ok'],
  ];
}

function stats(connection: Asker): Fields {
  const { statistics } = connection.door;
  return [
    ['total_connections_received', statistics.connectionsReceived],
    ['total_commands_processed', statistics.commandsProcessed],
    ['instantaneous_ops_per_sec', 0],
    ['total_net_input_bytes', statistics.bytesIn],
    ['total_net_output_bytes', statistics.bytesOut],
    ['instantaneous_input_kbps', '0.00'],
    ['instantaneous_output_kbps', '0.00'],
    ['rejected_connections', statistics.connectionsRejected],
    ['sync_full', 0],
    ['sync_partial_ok', 0],
    ['sync_partial_err', 0],
    ['expired_keys', statistics.expiredKeys],
    ['expired_stale_perc', '0.00'],
    ['expired_time_cap_reached_count', 0],
    ['expire_cycle_cpu_milliseconds', Math.floor(statistics.expireCycle_ms)],
    ['evicted_keys', statistics.evictedKeys],
    ['evicted_clients', 0],
    ['keyspace_hits', statistics.keyspaceHits],
    ['keyspace_misses', statistics.keyspaceMisses],
    ['pubsub_channels', connection.door.pubsub.listeners.size('channel')],
    ['pubsub_patterns', connection.door.pubsub.listeners.size('pattern')],
    ['pubsubshard_channels', connection.door.pubsub.listeners.size('shard')],
    ['latest_fork_usec', 0],
    ['total_forks', 0],
    ['migrate_cached_sockets', 0],
    ['total_error_replies', statistics.errorReplies],
    ['total_reads_processed', statistics.readsProcessed],
    ['total_writes_processed', statistics.writesProcessed],
    ['client_output_buffer_limit_disconnections', statistics.outputLimitDisconnections],
    ['folkmoot_tracking_flushes', connection.door.tracking.flushes],
    ['folkmoot_forwarded_out', statistics.forwardedOut],
    ['folkmoot_forwarded_in', statistics.forwardedIn],
    ['folkmoot_moved_replies', statistics.movedReplies],
    ['folkmoot_unknown_outcomes', statistics.unknownOutcomes],
    ['folkmoot_recovered_replies', statistics.recoveredReplies],
  ];
}

function replication(connection: Asker): Fields {
  const { topology } = connection.door;
  const id = topology.node(topology.view().self)?.redisId ?? '0'.repeat(40);
  return [
    ['role', 'master'],
    ['connected_slaves', 0],
    ['master_failover_state', 'no-failover'],
    ['master_replid', id],
    ['master_replid2', '0'.repeat(40)],
    ['master_repl_offset', 0],
    ['second_repl_offset', -1],
    ['repl_backlog_active', 0],
    ['repl_backlog_size', 1_048_576],
    ['repl_backlog_first_byte_offset', 0],
    ['repl_backlog_histlen', 0],
    ['accepts_writes', connection.door.phase.isReadOnly ? 0 : 1],
  ];
}

function cpu(): Fields {
  const usage = process.cpuUsage();
  return [
    ['used_cpu_sys', (usage.system / 1e6).toFixed(6)],
    ['used_cpu_user', (usage.user / 1e6).toFixed(6)],
    ['used_cpu_sys_children', '0.000000'],
    ['used_cpu_user_children', '0.000000'],
  ];
}

function commandStats({ door }: Asker): Fields {
  return [...commandsByName(door.table.all())]
    .filter(([, { calls }]) => calls > 0)
    .map(([name, { calls, times }]) => {
      const { sum_us = 0, count = 1 } = times ?? {};
      const time = `usec=${Math.round(sum_us)},usec_per_call=${(sum_us / count).toFixed(2)}`;
      return [`cmdstat_${name}`, `calls=${calls},${time},rejected_calls=0,failed_calls=0`];
    });
}

function latencyStats({ door }: Asker): Fields {
  return [...commandsByName(door.table.all())].flatMap(([name, { times }]): Fields => {
    if (times === undefined) return [];
    const values = [50, 99, 99.9].map((percent) => `p${percent}=${times.percentile_us(percent).toFixed(3)}`);
    return [[`latency_percentiles_usec_${name}`, values.join()]];
  });
}

function databases({ door }: Asker): Fields {
  return databaseReports(door).map(
    ({ database, size_bytes, hasOwnLimit, limit_bytes, policy, commands, evictedKeys }) => [
      `database${database}`,
      [
        ...(size_bytes === null ? [] : [`used_memory=${size_bytes}`]),
        ...(hasOwnLimit ? [`maxmemory=${limit_bytes}`, `maxmemory_policy=${policy}`] : []),
        `commands=${commands}`,
        `evicted_keys=${evictedKeys}`,
      ].join(),
    ],
  );
}

interface Section {
  readonly title: string;
  /** Shown without being asked for. */
  readonly usual: boolean;
  readonly fields: (connection: Asker, keys: KeyCounts) => Fields;
}

const SECTIONS: readonly Section[] = [
  { title: 'Server', usual: true, fields: server },
  { title: 'Clients', usual: true, fields: clients },
  { title: 'Memory', usual: true, fields: memory },
  { title: 'Persistence', usual: true, fields: persistence },
  { title: 'Stats', usual: true, fields: stats },
  { title: 'Replication', usual: true, fields: replication },
  { title: 'CPU', usual: true, fields: cpu },
  {
    title: 'Modules',
    usual: true,
    fields: () => MODULES.map(({ name, version }) => ['module', `name=${name},ver=${version},api=1`]),
  },
  { title: 'Commandstats', usual: false, fields: commandStats },
  {
    title: 'Errorstats',
    usual: true,
    fields: ({ door }) =>
      [...door.statistics.errors].map(([prefix, count]) => [`errorstat_${prefix}`, `count=${count}`]),
  },
  { title: 'Latencystats', usual: false, fields: latencyStats },
  {
    title: 'Cluster',
    usual: true,
    fields: (connection) => [['cluster_enabled', connection.kind === 'cluster' ? 1 : 0]],
  },
  { title: 'Databases', usual: true, fields: databases },
  {
    title: 'Keyspace',
    usual: true,
    fields: (_connection, keys) =>
      keys.flatMap(
        ([count, expiring], database): Fields =>
          count === 0 ? [] : [[`db${database}`, `keys=${count},expires=${expiring},avg_ttl=0`]],
      ),
  },
];

export function infoText(connection: Asker, wanted: readonly string[], keys: KeyCounts): string {
  const all = wanted.includes('all') || wanted.includes('everything');
  const usual = wanted.length === 0 || wanted.includes('default');
  const chosen = SECTIONS.filter(
    (section) => all || (usual && section.usual) || wanted.includes(section.title.toLowerCase()),
  );
  return chosen
    .map((section) => {
      const lines = section.fields(connection, keys).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${section.title}\r\n${lines.join('')}`;
    })
    .join('\r\n');
}
