/** What a TabletHost is made with, and what it tells. */

import type { Clock } from '../base/clock.ts';
import type { Disk } from '../base/disk.ts';
import type { Logger } from '../base/log.ts';
import type { Prng } from '../base/prng.ts';
import type { Scheduler } from '../base/scheduler.ts';
import type { ReplicaId } from '../raft/types.ts';
import type { KeyFinder, KeyRange, OrderedStore } from '../storage/ordered-store.ts';
import type { WalRecovery } from '../storage/wal/types.ts';
import type { Wal } from '../storage/wal/wal.ts';
import type { BookmarkFile } from './flush/scrub-bookmark.ts';
import type { WorkListener } from './long-work.ts';
import type { PeerLink, SnapshotPace, SupportSource } from './peers/peer-link.ts';
import type { Tablet, TabletLimits } from './tablet.ts';

export interface TabletHostOptions {
  readonly node: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly wal: Wal;
  /** The host takes the groups out of it. */
  readonly recovery: WalRecovery;
  readonly store: OrderedStore;
  readonly peers: PeerLink;
  readonly support: SupportSource;
  readonly workListener?: WorkListener;
  /**
   * The key ranges of a tablet that may hold something of `content`, from the metadata; asked when its data is sent or removed.
   * Null while the metadata does not know the tablet.
   */
  readonly rangesOf: (tablet: number, content: KeyFinder) => readonly KeyRange[] | null;
  /** Before this monotonic time a promise of an earlier life of this node may still hold: no votes, no campaigns. */
  readonly silentUntil_ms: number;
  /** The replicas found at the start need all votes, until they hold an entry of a current leader (`Raft.needsAllVotes`). */
  readonly needsAllVotes?: boolean;
  readonly tick_ms: number;
  readonly snapshotPace?: SnapshotPace | undefined;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Followers of this tablet are waited for, so that they hear of a commit at once and not with the next entries. */
  readonly isWaitedFor: (tablet: number) => boolean;
  /** How long what is applied may wait in memory before it is written into the store. */
  readonly flushInterval_ms: number;
  /** In place of that for a tablet that is written without a pause. Default: the same. */
  readonly busyFlushInterval_ms?: number | undefined;
  /** When the WAL's older segments take more, whoever holds the oldest is flushed. */
  readonly walBytesMax: number;
  /** A tablet is flushed earlier when a scan would stall on this many changes; also the most that tablets of one round have together. */
  readonly flushChangesMax: number;
  /** Memory for log entries that the store already holds, for the whole node. */
  readonly retainedLogBytes: number;
  /** Left out: a replica that lacks more than the memory holds gets a snapshot. */
  readonly backlog?: BacklogOptions | undefined;
  /** Where the scrub notes how far it has come. */
  readonly scrubBookmark: BookmarkFile;
  /** Memory for values read from the store, for the whole node. */
  readonly readCacheBytes: number;
  /** Memory for receipts, for the whole node. Default: its share of the budget. */
  readonly receiptBytes?: number | undefined;
  readonly limits: TabletLimits;
  readonly events: TabletHostEvents;
}

/** Where log entries go that lagging replicas need and memory does not hold. */
export interface BacklogOptions {
  readonly disk: Disk;
  /** Holds nothing else. */
  readonly folder: string;
  readonly bytesMax: number;
}

export interface TabletHostEvents {
  /** What this replica knows of its tablet's leadership changed: `tablet.raft.leader`, `tablet.serving`. */
  leadershipChanged(tablet: Tablet): void;
  /** Entries were applied. */
  applied(tablet: Tablet): void;
  /**
   * Reading the replica's state has failed or found damage, while it leads: another node is to lead. Called again and again
   * until it does not lead any more.
   */
  handOver(tablet: Tablet): void;
  /** Whether another voter may lead the tablet, as the node will see to once its disk is full. */
  hasHeir(tablet: Tablet): boolean;
  /** The disk of this node has become full, or has room again: `TabletHost.isFull`. */
  roomChanged?(): void;
  /** A leader counts on entries that a replica here has acknowledged and does not have. Its message is dropped. */
  rolledBack?(): void;
  /** A leader's log differs from what a replica here has applied. Its message is dropped. */
  diverged?(): void;
  /** A replica has been given up: `TabletHost.lost` has it now. */
  lost(tablet: number): void;
  /** The disk failed: the node must end, because it can promise nothing any more. */
  failed(error: Error): void;
}

export interface NewReplica {
  readonly id: number;
  readonly replica: ReplicaId;
  /**
   * The members that found the group, this one among them. Null for a replica that is added later: it starts with nobody and
   * waits for the leader's snapshot.
   */
  readonly founders: readonly ReplicaId[] | null;
  /** The term that the founders begin with; 1 when left out. */
  readonly term?: number;
}

/** Counters for metrics. */
export interface HostCounters {
  turns: number;
  proposals: number;
  flushes: number;
  /** Given up for want of room. */
  flushesAborted: number;
  flushedChanges: number;
  /** Log entries sent to followers from the disk. */
  entriesReadBack: number;
  snapshotBytesSent: number;
  snapshotsSent: number;
  snapshotsInstalled: number;
  /** Complete passes over the store, and what they have read and found. */
  scrubs: number;
  scrubbedBytes: number;
  damagedValues: number;
  /** Replicas given up because of damage, and new ones that took their place and are whole. */
  replicasLost: number;
  replicasRebuilt: number;
}
