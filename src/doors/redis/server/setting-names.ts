/** The settings that have an effect, by the cluster version from which they are stored (cluster-settings.ts). */
import { DATABASE_COUNT } from '../keys/databases.ts';

export const CLUSTER_SETTINGS: readonly string[] = [
  'notify-keyspace-events',
  'keyspace-events-scope',
  'maxmemory',
  'maxmemory-policy',
  'maxmemory-samples',
  'lfu-log-factor',
  'lfu-decay-time',
  'pipeline-order',
  'failover-errors',
];

/** Stored from cluster version 7 on; until then they belong to one node. All but cluster-announce-replicas and those that begin with packed are Redis's own. */
export const EFFECTIVE_SETTINGS: readonly string[] = [
  'proto-max-bulk-len',
  'maxclients',
  'timeout',
  'client-query-buffer-limit',
  'client-output-buffer-limit',
  'active-expire-enabled',
  'cluster-announce-replicas',
  'hll-sparse-max-bytes',
  'packed-max-entries',
  'packed-max-bytes',
  'hash-max-listpack-entries',
  'hash-max-listpack-value',
  'set-max-intset-entries',
  'set-max-listpack-entries',
  'set-max-listpack-value',
  'zset-max-listpack-entries',
  'zset-max-listpack-value',
  'list-max-listpack-size',
  'busy-reply-threshold',
  'latency-monitor-threshold',
  'cluster-slot-stats-enabled',
  'acllog-max-len',
  'slowlog-log-slower-than',
  'slowlog-max-len',
  'tracking-table-max-keys',
];

/** A database's own limit and policy. They need cluster version 7. */
export const DATABASE_SETTINGS: readonly string[] = Array.from({ length: DATABASE_COUNT }, (_, database) => [
  `db${database}-maxmemory`,
  `db${database}-maxmemory-policy`,
]).flat();
