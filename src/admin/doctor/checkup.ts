/** What `folkmoot doctor` goes by, and what it finds. The JSON of `/api/doctor`: fields may be added, none is renamed or removed. */
import type { DatabaseReport } from '../../base/database-report.ts';
import type { Obstacle } from '../../base/obstacles.ts';
import type { BackupHealth } from '../../cluster/backup/backup-health.ts';
import type { NodeId, Slot } from '../../cluster/view.ts';
import type { ClusterStatus } from '../cluster-status.ts';
import type { WaitReport } from '../plan-report.ts';

/** The cluster as one node has gathered it. That needs no quorum. */
export interface Checkup {
  /** The cluster's time. */
  readonly now_ms: number;
  readonly status: ClusterStatus;
  /** Of the nodes that have answered. */
  readonly vitals: readonly NodeVitals[];
  /** The nodes that were alive and have not answered. */
  readonly silent?: readonly NodeId[];
  /** The console does not wait for all answers, and then has none of them. */
  readonly isPending?: boolean;
  /** The newest restore point of a backup; null before the first. */
  readonly lastSeal_ms: number | null;
  /** Without it the age of that restore point is all that is known. */
  readonly backup?: BackupHealth;
  /** What the planner cannot do now. */
  readonly waits?: readonly WaitReport[];
  /** One for each group. */
  readonly postgres?: readonly PostgresCheckup[];
  /** As the node that was asked knows them. */
  readonly redisDatabases?: readonly DatabaseReport[];
  /** What a standby would meet if it took over. */
  readonly takeover?: readonly Obstacle[];
}

/** What the servers and databases of one group have answered. */
export interface PostgresCheckup {
  readonly group: number;
  readonly servers: readonly {
    readonly node: NodeId;
    readonly name: string;
    /** The extensions and libraries whose files it lacks, in words. */
    readonly missing: readonly string[];
    /** The libraries that it should have loaded at its start. */
    readonly unloaded: readonly string[];
  }[];
  /** The databases whose event trigger for subscriptions is disabled. */
  readonly unguarded: readonly string[];
  /** The databases whose text search knows only ASCII, although their locale is C.UTF-8. */
  readonly asciiOnly?: readonly string[];
  /** pg_cron is installed, and the primary has no process for it. */
  readonly isCronStopped: boolean;
  /** On the primary. */
  readonly blocking?: readonly BlockingTransaction[];
  /** The databases and servers that did not answer in time. */
  readonly unchecked: readonly string[];
}

/** A transaction for whose locks others have waited for seconds, or that has been idle for minutes. */
export interface BlockingTransaction {
  /** Of its backend. */
  readonly pid: number;
  readonly user: string;
  readonly database: string;
  readonly age_s: number;
  readonly isIdle: boolean;
  /** The sessions that wait for it, directly or behind each other. */
  readonly waiting: number;
}

/** What only a node itself knows. */
export interface NodeVitals {
  readonly node: NodeId;
  /** Of its software. */
  readonly version: string;
  readonly uptime_s?: number | undefined;
  /** Of its data folder; null where the file system does not say. */
  readonly disk: { readonly free_bytes: number; readonly size_bytes: number } | null;
  /** How far its machine's clock is ahead of the cluster's time; negative when behind. */
  readonly clockAhead_ms: number;
  /** Null without TLS. */
  readonly certificateExpires_ms: number | null;
  /** Redis and CQL requests that it has executed as a leader lately, and the slot that had most of them. */
  readonly load: { readonly requests: number; readonly topSlot: Slot; readonly topRequests: number };
  /** To nodes that it reaches over TCP. */
  readonly unsentHeartbeats?: readonly UnsentHeartbeat[] | undefined;
  /** Told by the first of a machine's processes. */
  readonly isSupervisorSilent?: boolean | undefined;
  readonly setup?: NodeSetup | undefined;
}

/** What the production checklist asks of a node. */
export interface NodeSetup {
  /** The same for all nodes of a machine. */
  readonly machine: string;
  readonly cores: number;
  readonly memory_bytes: number;
  readonly requiresClientTls: boolean;
  readonly requiresPeerTls: boolean;
  /** Those of its machine, at the admin port. */
  readonly trustsAllAccounts: boolean;
  /** It has an authority for the certificates of clients. */
  readonly asksForCertificates?: boolean | undefined;
  /** Null if nobody has read its metrics since its start. */
  readonly sinceScrape_ms: number | null;
  /** Its store cannot read from the disk in the background. */
  readonly blocksOnReads?: boolean | undefined;
}

/** What it asks of the users. */
export interface LoginCheckup {
  readonly isRequired: boolean;
  readonly hasPasswordlessUser: boolean;
  readonly withDefaultPassword: readonly string[];
  /** One who has a password or a certificate, and is no superuser. */
  readonly hasOrdinaryUser: boolean;
  /** Those who may log in from anywhere. */
  readonly unlimitedSuperusers: readonly string[];
  readonly hasCertificateUser: boolean;
}

export interface UnsentHeartbeat {
  readonly to: NodeId;
  readonly address: string;
  /** The system's error code. */
  readonly cause: string;
}

/** `error`: clients are affected, or will be at the next failure. `warning`: soon. `advice`: a risk that may be meant. */
export type Severity = 'error' | 'warning' | 'advice';

export type FindingCode =
  | 'not-formed'
  | 'node-dead'
  | 'heartbeat-unsent'
  | 'address-shared'
  | 'node-sick'
  | 'supervisor-silent'
  | 'node-unchecked'
  | 'node-drained'
  | 'catalog-behind'
  | 'no-majority'
  | 'no-leader'
  | 'under-replicated'
  | 'replica-lag'
  | 'no-redundancy'
  | 'misplaced-replicas'
  | 'node-majority'
  | 'zone-majority'
  | 'placement-waits'
  | 'outside-preferred-zone'
  | 'disk-full'
  | 'disk-low'
  | 'clock-skew'
  | 'certificate-expiry'
  | 'mixed-versions'
  | 'version-held'
  | 'postgres-unavailable'
  | 'postgres-standby'
  | 'postgres-copied-again'
  | 'postgres-extension-missing'
  | 'postgres-library-unloaded'
  | 'postgres-trigger-disabled'
  | 'postgres-cron-stopped'
  | 'postgres-ascii-only'
  | 'postgres-transaction-blocks'
  | 'postgres-unchecked'
  | 'postgres-readers'
  | 'postgres-primaries'
  | 'postgres-slot-lost'
  | 'postgres-slot-idle'
  | 'postgres-slot-uncopied'
  | 'restore-incomplete'
  | 'no-backup'
  | 'backup-stale'
  | 'backup-failing'
  | 'backup-history-lost'
  | 'standby-behind'
  | 'standby-stopped'
  | 'standby-promoted'
  | 'standby-unready'
  | 'hot-slot'
  | 'redis-full'
  | 'login-unavailable';

export interface Finding {
  readonly code: FindingCode;
  readonly severity: Severity;
  /** The node that it is about, if it is about one. */
  readonly node?: NodeId;
  /** What is wrong. */
  readonly problem: string;
  /** Why that matters. */
  readonly effect: string;
  /** What to do, with the command where there is one. */
  readonly cure: string;
}

export interface ChecklistPoint extends Pick<Finding, 'problem' | 'effect' | 'cure'> {
  readonly code:
    | 'shared-machines'
    | 'small-machine'
    | 'too-many-processes'
    | 'blocking-reads'
    | 'no-login'
    | 'default-password'
    | 'no-application-user'
    | 'superuser-networks'
    | 'no-client-authority'
    | 'plain-clients'
    | 'plain-peers'
    | 'admin-trust'
    | 'not-scraped';
  readonly severity: 'advice';
}

export interface DoctorReport {
  /** The most severe first. */
  readonly findings: readonly Finding[];
  /** The points of the production checklist that are not met. Left out for ordinary users. */
  readonly checklist?: readonly ChecklistPoint[];
}
