/** What the console in a browser and its node say to each other. Types only: the browser's build imports them, too. */
import type { DatabaseReport } from '../base/database-report.ts';
import type { ScheduleHealth } from '../cluster/backup/backup-health.ts';
import type { NodeId, TabletId } from '../cluster/view.ts';
import type { ClusterStatus, MoveStatus, TabletStatus } from './cluster-status.ts';
import type { Finding } from './doctor/checkup.ts';

export type DoorName = 'redis' | 'cql' | 'postgres';

export interface Session {
  /** Empty for who has not logged in. */
  readonly user: string;
  readonly isSuperuser: boolean;
  /** False: the cluster asks nobody who they are. */
  readonly hasUsers: boolean;
}

/** The requests of one door in some span of time. */
export interface DoorRates {
  readonly requests_per_s: number;
  /** Errors that are the request's own fault. */
  readonly rejected_per_s: number;
  /** Errors that are the cluster's: unavailable, overloaded, unknown outcome, internal. */
  readonly failed_per_s: number;
  /** Null without requests. */
  readonly p50_ms: number | null;
  readonly p99_ms: number | null;
}

export interface NodeUsage {
  readonly node: NodeId;
  readonly version: string;
  readonly uptime_s: number;
  /** 1 is a whole core; null until there are two readings. */
  readonly cpu: number | null;
  readonly memory_bytes: number;
  readonly memoryBudget?: { readonly used_bytes: number; readonly budget_bytes: number } | undefined;
  readonly disk: { readonly free_bytes: number; readonly size_bytes: number } | null;
}

export interface TabletUsage {
  readonly tablet: TabletId;
  readonly requests_per_s: number;
  /** Estimated; null where its leader has not said. */
  readonly size_bytes: number | null;
}

export interface Live {
  /** The cluster's time. */
  readonly now_ms: number;
  /** When there will be news; the larger the cluster, the later. */
  readonly refresh_ms: number;
  readonly status: Omit<ClusterStatus, 'tablets'>;
  /** Stands for `tablets`, which are left out for who says that they have this version. */
  readonly tabletsVersion: string;
  readonly tablets?: readonly TabletStatus[];
  readonly findings: readonly Finding[];
  readonly moves: readonly MoveStatus[];
  /** Of the nodes that have answered. */
  readonly usage: readonly NodeUsage[];
  /** Summed over those nodes; empty until there are two readings. The percentiles are those of the last minute. */
  readonly doors: Partial<Record<DoorName, DoorRates & { readonly connections: number }>>;
  /** Names of the nodes that `usage` and `doors` lack. */
  readonly missing: readonly string[];
  readonly lastBackup_ms: number | null;
  /** The name of the one to which that restore point belongs. */
  readonly lastFullBackup: string | null;
  /** The continuous backups that the cluster expects. */
  readonly backupSchedules?: readonly ScheduleHealth[];
  /** This node was started with `--backup-to`. */
  readonly hasBackupSchedule: boolean;
  /** The doors of this node speak TLS. A proxy in front of the console says nothing about that. */
  readonly hasTls: boolean;
  /** The cluster was started by `folkmoot up`. */
  readonly hasLab: boolean;
}

export interface TabletReport {
  readonly tablets: readonly TabletUsage[];
  /** Names of the nodes that have not answered. */
  readonly missing: readonly string[];
}

/** Of one copy. Null where there is no such data, or a part of it has not been measured. */
export interface DataSizes {
  /** Redis and CQL share the tablets. */
  readonly tablets_bytes: number | null;
  readonly sql_bytes: number | null;
}

export type EventKind =
  | 'started'
  | 'node-down'
  | 'node-up'
  | 'node-joined'
  | 'node-removed'
  | 'node-drained'
  | 'node-undrained'
  | 'node-sick'
  | 'disk-full'
  | 'elections'
  | 'moves'
  | 'splits'
  | 'merges'
  | 'primary-changed'
  | 'refused'
  | 'backup';

export interface ClusterEvent {
  readonly at_ms: number;
  readonly kind: EventKind;
  /** The name of the node that it is about, if any; for a primary, with its group unless that is the first. */
  readonly subject: string;
  /** Of tablets or requests; 1 for the other kinds. */
  readonly count: number;
}

export interface MergedEvent extends ClusterEvent {
  readonly seenBy: readonly string[];
}

export interface HistoryPoint {
  /** The start of its step. */
  readonly at_ms: number;
  readonly doors: Partial<Record<DoorName, DoorRates>>;
  /** Of the node that used most. */
  readonly cpu: number;
  readonly memory_bytes: number;
  /** Of the node that had least; null where none knew. */
  readonly diskFree_bytes: number | null;
  /** The names of those nodes. */
  readonly nodes: { readonly cpu: string; readonly memory_bytes: string; readonly diskFree_bytes: string };
  /** Left out where only nodes before 0.6 have recorded the step. */
  readonly workings?: WorkingsPoint | undefined;
}

/** The store, its read cache, connections and replication in one step. Rates and mean connections are sums over the nodes. */
export interface WorkingsPoint {
  /** Of sorted files, not of tablets. */
  readonly merges_per_s: number;
  /** Reads that needed the disk. */
  readonly coldReads_per_s: number;
  readonly cacheHits_per_s: number;
  readonly cacheMisses_per_s: number;
  /** Of the node that had most. */
  readonly store_bytes: number | null;
  /** Of the slowest replica of any tablet, and of the slowest PostgreSQL standby; null where there is none. */
  readonly tabletLag_entries: number | null;
  readonly sqlLag_bytes: number | null;
  /** The names of the nodes that have told those: for a lag, that of the leader or primary. */
  readonly nodes: { readonly store_bytes: string; readonly tabletLag_entries: string; readonly sqlLag_bytes: string };
  readonly connections: Readonly<Partial<Record<DoorName, number | undefined>>>;
  /** Names of the nodes that all this lacks, since they ran a release before 0.6. */
  readonly untold: readonly string[];
}

export interface History {
  readonly from_ms: number;
  readonly to_ms: number;
  readonly step_ms: number;
  /** Steps in which no node has recorded anything are left out. */
  readonly points: readonly HistoryPoint[];
  /** The newest first. */
  readonly events: readonly MergedEvent[];
  readonly missing: readonly string[];
}

export interface HotKey {
  readonly door: string;
  /** Bytes, as Latin-1. For CQL: the table, and the key of a partition. */
  readonly key: string;
  /** Estimated from a sample. */
  readonly requests_per_s: number;
}

export interface SlowRequest {
  readonly door: string;
  readonly node: string;
  readonly at_ms: number;
  readonly took_ms: number;
  readonly text: string;
  readonly client: string;
  /** The name of the node that has forwarded it. `client` is empty when that node no longer knows the connection. */
  readonly via?: string;
}

export interface ClientGroup {
  readonly door: string;
  readonly address: string;
  readonly library: string;
  readonly user: string;
  readonly connections: number;
  /** Since the console asked before. */
  readonly requests_per_s: number;
}

export interface SqlTransaction {
  readonly node: string;
  readonly backendPid: number;
  readonly user: string;
  readonly database: string;
  readonly state: string;
  readonly age_ms: number;
  readonly statement: string;
  readonly startedAt_us?: number | undefined;
  /** Its address; left out if it has not come through a gateway that has answered. */
  readonly client?: string | undefined;
  readonly application?: string | undefined;
  /** The pids on the same server that hold a lock which it needs, or are ahead of it in the queue. */
  readonly waitsFor?: readonly number[] | undefined;
}

export interface TransactionId extends Pick<SqlTransaction, 'node' | 'backendPid'> {
  readonly startedAt_us: number;
}

export interface Causes {
  readonly hotKeys: readonly HotKey[];
  readonly slow: readonly SlowRequest[];
  /** The busiest first. */
  readonly clients: readonly ClientGroup[];
  /** With the counters of all nodes that have answered. */
  readonly redisDatabases: readonly DatabaseReport[];
  readonly transactions: readonly SqlTransaction[];
  readonly missing: readonly string[];
  /** Names of the nodes that have answered, but whose PostgreSQL server has not. */
  readonly missingPostgres: readonly string[];
}

/** All requests of one kind, since the nodes have started or their counts were reset. */
export interface StatementCost {
  readonly door: DoorName;
  /** Empty but for SQL. */
  readonly database: string;
  /** The name of a Redis command, or a statement with placeholders for its values. */
  readonly text: string;
  /** For CQL, both are estimated from a sample. */
  readonly calls: number;
  readonly total_ms: number;
}

export interface Statements {
  /** For each door, the costliest first. */
  readonly costs: readonly StatementCost[];
  readonly missing: readonly string[];
  /** As in `Causes`. */
  readonly missingPostgres: readonly string[];
  /** Names of the nodes with a PostgreSQL server that lacks pg_stat_statements. */
  readonly uncountedPostgres: readonly string[];
}

export interface Query {
  /** For Redis: the words of the command, bytes as Latin-1. */
  readonly words?: readonly string[];
  /** For Redis, in place of `words`: `value` has TYPE, MEMORY USAGE and PTTL for each of these keys, null where it is refused. */
  readonly describe?: readonly string[];
  /** For Redis: the result is to have a `digest` of its value. */
  readonly withDigest?: boolean;
  /** For Redis: `words` run only while the command `read`, which reads `key`, gives a value with this digest. Else `CONFLICT`. */
  readonly ifUnchanged?: { readonly key: string; readonly read: readonly string[]; readonly digest: string };
  /** For CQL and SQL: one statement. */
  readonly text?: string;
  /** Redis: a number. SQL: a name. */
  readonly database?: string;
  /** Without it, what could change anything is refused. */
  readonly write?: boolean;
  /** For CQL and SQL. */
  readonly rows?: number;
  /** For CQL: `next` of the page before. */
  readonly page?: string;
  /** For CQL rows that begin with a keyspace and a table: leaves out the tables that the user may not read. */
  readonly onlyReadable?: boolean;
  /** Asks for the next piece of a `LongValue` of this query's result, which comes as `value`. */
  readonly piece?: { readonly index: number; readonly from: number; readonly digest: string };
}

/** The start of a value, in a read-only query whose whole reply would be too long. */
export interface LongValue {
  readonly start: string;
  readonly length: number;
  /** Of the whole: a piece is given only of the same value. */
  readonly digest: string;
  /** Its place among the long values of the result. */
  readonly index: number;
}

export type Cell = string | LongValue | null;

/** Strings are bytes as Latin-1; whole numbers beyond 2^53 come as strings. */
export type RedisValue = Cell | number | boolean | { readonly error: string } | readonly RedisValue[];

export interface Rows {
  readonly columns: readonly string[];
  /** Of the columns, as the door's language names them. Left out where they are not known. */
  readonly types?: readonly string[] | undefined;
  readonly rows: readonly (readonly Cell[])[];
  readonly hasMore: boolean;
  readonly next?: string;
  /** What was done, where there are no rows to show it: `INSERT 0 1`. */
  readonly tag?: string;
  /** The warnings and notices that came with the result; left out when there are none. */
  readonly warnings?: readonly string[];
}

/** `error`: what the door has answered instead. */
export type QueryResult = { readonly value: RedisValue; readonly digest?: string } | Rows | { readonly error: string };

export type LabAction = 'start-load' | 'stop-load' | 'add' | 'kill' | 'pause' | 'cut-off' | 'heal';

export interface LabRequest {
  /** Left out: nothing is done. */
  readonly do?: LabAction;
  readonly node?: string;
}

export type LabNodeState = 'running' | 'starting' | 'ended' | 'paused' | 'cut-off';

export interface LabLoad {
  readonly isRunning: boolean;
  readonly acknowledged: number;
  /** How many of them have been read back since the last failure, and since the load has stopped. */
  readonly verified: number;
  readonly lost: number;
  /** Writes whose answer never came. */
  readonly unknown: number;
  readonly longestGap_ms: number;
  /** The reply of the door that has ended the load; empty when there was none. */
  readonly refusal: string;
}

export interface Lab {
  readonly nodes: readonly { readonly name: string; readonly state: LabNodeState }[];
  readonly load: LabLoad;
}

/** The node, as the console's paths see it; `console/` implements it. */
export interface ConsoleSource {
  /** `begin` resolves with the name of the node that takes one. */
  readonly fullBackups: { begin(): Promise<string> };
  /** Resolves with `Live` as JSON, which is made once for all who ask. */
  live(tabletsVersion: string, hidesSettings: boolean): Promise<string>;
  tablets(): Promise<TabletReport>;
  /** With `node`: its own charts, and the events that are about it. */
  history(span_ms: number, node?: NodeId): Promise<History>;
  causes(): Promise<Causes>;
  /** False: it is over, or is being committed. `user` is for the log. */
  endTransaction(transaction: TransactionId, user: string): Promise<boolean>;
  sizes(): Promise<DataSizes>;
  statements(): Promise<Statements>;
  query(door: DoorName, query: Query, user: string, from: string): Promise<QueryResult>;
  /** As `AdminSource.setDrained`, for any node. Resolves with the number of tablets that it leads then. */
  setDrained(node: NodeId, isDrained: boolean, onWarning?: (warning: string) => void): Promise<number>;
  lab(request: LabRequest): Promise<Lab>;
}
