/** What `/metrics` says about this door. */
import type { DatabaseReport } from '../../../base/database-report.ts';
import type { Metrics } from '../../../base/metrics.ts';
import type { DoorStatistics } from './statistics.ts';

interface Measured {
  readonly statistics: DoorStatistics;
  readonly clients: { readonly size: number };
  databases(): readonly DatabaseReport[];
}

export function registerRedisMetrics(metrics: Metrics, door: Measured): void {
  const of = door.statistics;
  of.monitor.register(metrics, 'redis');
  metrics.counter('folkmoot_redis_commands_total', 'Redis commands processed', () => of.commandsProcessed);
  metrics.counter('folkmoot_redis_connections_total', 'Redis connections accepted', () => of.connectionsReceived);
  metrics.counter(
    'folkmoot_redis_connections_rejected_total',
    'Redis connections refused because there were too many',
    () => of.connectionsRejected,
  );
  metrics.gauge('folkmoot_redis_connections', 'Redis connections open', () => door.clients.size);
  metrics.counter('folkmoot_redis_error_replies_total', 'Error replies', () => of.errorReplies);
  metrics.counter('folkmoot_redis_moved_replies_total', 'MOVED replies', () => of.movedReplies);
  metrics.counter('folkmoot_redis_forwarded_total', 'Commands forwarded to another node', () => of.forwardedOut);
  metrics.counter(
    'folkmoot_redis_unknown_outcomes_total',
    'Redis commands that ended with an unknown outcome',
    () => of.unknownOutcomes,
  );
  metrics.counter(
    'folkmoot_redis_recovered_replies_total',
    'Replies to forwarded commands that were lost between nodes, and found in the log',
    () => of.recoveredReplies,
  );
  metrics.counter('folkmoot_redis_evicted_keys_total', 'Keys evicted because of maxmemory', () => of.evictedKeys);
  metrics.counter('folkmoot_redis_input_bytes_total', 'Bytes read from Redis clients', () => of.bytesIn);
  metrics.counter('folkmoot_redis_output_bytes_total', 'Bytes written to Redis clients', () => of.bytesOut);
  metrics.counter(
    'folkmoot_redis_expired_keys_total',
    'Keys removed because their TTL has expired',
    () => of.expiredKeys,
  );
  registerDatabaseMetrics(metrics, door);
}

function registerDatabaseMetrics(metrics: Metrics, door: Measured): void {
  const add = (kind: 'gauges' | 'counters', name: string, help: string, read: (of: DatabaseReport) => number | null) =>
    metrics[kind](`folkmoot_redis_database_${name}`, help, ['database'], () =>
      door.databases().flatMap((report) => {
        const value = read(report);
        return value === null ? [] : { labels: { database: String(report.database) }, value };
      }),
    );
  add(
    'gauges',
    'bytes',
    'Size of the keys of a Redis database in the whole cluster, while any limit or policy is set',
    (of) => of.size_bytes,
  );
  add(
    'gauges',
    'limit_bytes',
    'The limit that a Redis database has of its own',
    (of) => (of.hasOwnLimit && of.limit_bytes) || null,
  );
  add(
    'counters',
    'commands_total',
    'Redis commands by the database that their client had selected',
    (of) => of.commands,
  );
  add('counters', 'evicted_keys_total', 'Keys evicted from a Redis database', (of) => of.evictedKeys);
}
