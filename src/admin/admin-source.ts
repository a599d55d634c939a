/** The node as the admin port sees it; `node/node-admin.ts` implements it. */

import type { ErrorCode } from '../base/errors.ts';
import type { Obstacle, PlannedOptions } from '../base/obstacles.ts';
import type { UserChange, UserRow } from '../cluster/access/users.ts';
import type { LeaseState } from '../cluster/catalog/catalog-lease.ts';
import type { FinishedUpgrade } from '../cluster/membership/upgrade-finish.ts';
import type { Reshaper } from '../cluster/reshape/reshaper.ts';
import type { NodeId, TabletId } from '../cluster/view.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from './cluster-status.ts';
import type { ConsoleSource } from './console-api.ts';
import type { Checkup, LoginCheckup, PostgresCheckup } from './doctor/checkup.ts';
import type { DrainReport, PlanReport, Proposal } from './plan-report.ts';

/** Whom and what a cluster begins with. */
export interface FirstAccess {
  /** `auto`: users are asked who they are if there is a superuser; else not, where nobody but this machine can connect. */
  readonly auth: 'auto' | 'on' | 'off';
  /** The first user, and what is kept of the password: `SCRAM-SHA-256$iterations:salt$storedKey:serverKey`. */
  readonly superuser?: { readonly name: string; readonly verifier: string } | undefined;
  /** The superusers of local clusters instead. */
  readonly local: boolean;
  /** How Redis database 0 is laid out; left out: as the node that forms the cluster was told. */
  readonly redisKeys?: 'spread' | 'together' | undefined;
  /** The target that it follows as a standby. Only the node's own option counts. */
  readonly standbyOf?: string | undefined;
}

export interface StoreStatus {
  /** On disk. */
  readonly size_bytes: number;
  /** The part of it that a compaction would give back. */
  readonly free_bytes: number;
  /** Of the last one since the node started. */
  readonly compaction: 'none' | 'running' | 'done' | 'failed';
  readonly failure?: { readonly code: ErrorCode; readonly text: string; readonly cure: string };
}

export interface StoreAdmin {
  status(): StoreStatus;
  /** Returns at once. */
  compact(): void;
}

/** What the cluster is going to do, or would do. Both reject as the real request would, and change nothing. */
export interface Plans {
  preview(proposal?: Proposal): Promise<PlanReport>;
  previewDrain(): Promise<DrainReport>;
}

/** Both lists are empty when all is well. */
export interface ProcessProbe {
  readonly notReady: readonly string[];
  readonly unhealthy: readonly string[];
}

export interface AdminSource {
  readonly plans: Plans;
  readonly store: StoreAdmin;
  readonly console: ConsoleSource;
  status(): ClusterStatus;
  checkup(): Promise<Checkup>;
  /** Enters every database, so it is not for polling. */
  postgresCheckups(): Promise<readonly PostgresCheckup[]>;
  /** What a standby would meet if it took over. */
  standbyCheckup(): Promise<readonly Obstacle[]>;
  loginCheckup(): Promise<LoginCheckup>;
  moves(): Promise<readonly MoveStatus[]>;
  /** True when every door serves. */
  ready(): boolean;
  /** What keeps this node itself from serving; empty when nothing does. */
  whyNodeIsNotReady(): readonly string[];
  /** Whether this node may act on its users and schemas. */
  leaseState(): LeaseState;
  /** The groups of PostgreSQL servers that are going to take this node in, and have not yet. */
  groupsToJoin(): readonly number[];
  /** Whether the process works at all: not wedged, disk writable. */
  healthy(): HealthReport;
  /** On the first of a machine's processes: what each of the others would answer to the probes. */
  probeSiblings?(): Promise<readonly ProcessProbe[]>;
  /** On the first of a machine's processes, those of all. */
  metricsText(): Promise<string>;
  /** Forms the cluster, once in its life. */
  init(access?: FirstAccess): Promise<void>;
  /** What the operator has to do after `init`, for people; empty when nothing. */
  nextStep?(): string;
  /**
   * True: other nodes lead what this one leads, until it is told otherwise or started again; clients are served all the same. Rejects when
   * nobody else can, and tells what it has changed by then. False: it takes part as any other.
   */
  setDrained(isDrained: boolean, onWarning?: (warning: string) => void, force?: boolean): Promise<void>;
  /** Raises the cluster version past every hold; rejects unless all members answer and run this release. */
  finishUpgrade(): Promise<FinishedUpgrade>;
  /** Makes `node` the leader of the tablet; resolves when it is, rejects when it cannot be. */
  transfer(tablet: TabletId, node: NodeId): Promise<void>;
  readonly reshaper: Pick<Reshaper, 'split' | 'merge'>;
  addReplica(tablet: TabletId, node: NodeId): Promise<void>;
  removeReplica(tablet: TabletId, node: NodeId): Promise<void>;
  /**
   * Begins to take a node out of the cluster; rejects when that would cost a majority. `isForced`: the group of PostgreSQL servers may lose
   * its own.
   */
  removeNode(node: NodeId, isForced?: boolean): Promise<void>;
  /** Resolves when the factor is stored; the replicas follow. */
  setReplicationFactor(factor: number): Promise<void>;
  /** The best comes first. An empty list prefers none. */
  setPreferredZones(zones: readonly string[]): Promise<void>;
  /** Those that the cluster has stored, by name. */
  redisSettings(): Record<string, string>;
  resetRedisSetting(name: string): Promise<void>;
  /**
   * From now on exchanges nothing with `nodes`, which notice it at once, and hears nothing of `deafTo`, which do not: what they
   * send gets lost on the way. Empty lists heal.
   */
  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void;
  /** A message of `folkmoot backup` or `restore`; resolves with the reply. */
  backupRequest(name: string, message: Buffer): Promise<Buffer>;
  users(): readonly UserRow[];
  /** Resolves when every live node knows of it. */
  /** False: a membership was already as asked. */
  changeUser(change: UserChange): Promise<boolean>;
  /** A row for each role, database and port of this node's gateway to PostgreSQL. */
  postgresPools(): readonly object[];
  /** The clients of all gateways. */
  postgresSessions(): Promise<readonly object[]>;
  /** Ends those that match; resolves with what they were. */
  postgresTerminate(filter: SqlSessionFilter): Promise<readonly object[]>;
  /** Throws when there is no such group. Left out: the first one. */
  postgresGroup(group?: number): SqlGroupAdmin;
  /** `add` and `move` resolve with the new group as soon as it is in the catalog. */
  readonly postgresGroups: {
    add(): Promise<number>;
    move(database: string, options?: PlannedOptions): Promise<number>;
    cancelMove(): Promise<void>;
  };
  /** The node's wall clock jumps, forward or back. */
  shiftClock(by_ms: number): void;
  /** Fault injection: the node finds no room on its disk. */
  setDiskFull(isFull: boolean): void;
  /** Fault injection: each sync of the log takes so much longer. */
  slowDisk(delay_ms: number): void;
  /** Fault injection: this share of the packets from other nodes is lost. */
  dropPackets(share: number): void;
  delayLink(node: NodeId, roundTrip_ms: number): void;
}

export interface SqlSessionFilter {
  readonly pid?: number | undefined;
  readonly user?: string | undefined;
  readonly database?: string | undefined;
}

/** One group of PostgreSQL servers. */
export interface RestartProgress {
  readonly state: 'restarting' | 'waiting' | 'done';
  /** What was begun, is waited for, or is left, in words. */
  readonly text: string;
  /** While `restarting`: what to add to `taken`, so that a restart which does not help is not repeated for ever. */
  readonly step?: string;
}

export interface SqlGroupAdmin {
  /** Takes the next step that puts pending settings in force. Rejects with CONFLICT as a switchover does, or when it cannot go on. */
  restart(taken: readonly string[], options?: PlannedOptions): Promise<RestartProgress>;
  /**
   * Makes another node of the group the primary of PostgreSQL, the best one for 0; resolves with the new one. Unless forced, it
   * rejects with CONFLICT rather than lose a logical slot that could be kept, or choose a server that lacks a library.
   */
  switchover(target: NodeId, options?: PlannedOptions): Promise<NodeId>;
  /** Replaces the data of a standby by a copy of the primary's; resolves when that has begun. */
  reinit(node: NodeId): Promise<void>;
  /** Begins a major upgrade; resolves with the epoch in which it is tried. */
  upgrade(version: number, options?: PlannedOptions): Promise<number>;
  /** A setting of PostgreSQL, on all servers; null for PostgreSQL's own value. Resolves with what takes effect after a restart. */
  set(name: string, value: string | null): Promise<readonly string[]>;
  /** How many servers are to follow the primary only to be read. */
  setReaders(count: number): Promise<void>;
  /** Goes on without the servers that have not answered, in that epoch: what only they have is lost. */
  override(epoch: number): Promise<void>;
}
