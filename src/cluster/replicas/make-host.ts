/** Makes the TabletHost of a member: the cluster's options, and the numbers that no option sets. */

import { portionsIn } from '../../base/memory-shares.ts';
import { threshold } from '../../base/thresholds.ts';
import { NODE_TABLETS } from '../../tablet/flush/write-pace.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { TabletHost, type TabletHostOptions } from '../../tablet/tablet-host.ts';
import type { ClusterOptions, OpenedStorage } from '../membership/cluster-options.ts';
import type { CopyGuard } from '../membership/copy-guard.ts';
import type { Identity } from '../membership/identity.ts';
import { diverged } from '../membership/identity-check.ts';
import { METADATA_TABLET, type Metadata } from '../metadata/metadata.ts';
import type { Transport } from '../transport/transport.ts';
import { Channel } from '../transport/types.ts';
import type { NodeId } from '../view.ts';
import { MovePace } from './move-pace.ts';
import { openSnapshot } from './snapshot-link.ts';

/** Raft's own heartbeats only carry what was lost on the way; liveness has a stream of its own. */
const RAFT_HEARTBEAT_TICKS = 10;
/** A scan that has to sort so many takes 40 ms of the main thread. */
const FLUSH_CHANGES_MAX = threshold('tablet.flush-changes', 32_000, 4);
/** For one tablet: past it writes are refused with TRYAGAIN until the store has caught up. */
export const OVERLAY_BYTES_MAX = 256 * 1024 * 1024;
const BATCH_BYTES_MAX = 1024 * 1024;
/**
 * The log ended in a write that was cut off, or whose last batch is damaged: they look the same (storage/wal/recovery.ts). A
 * majority that lives on has a leader by then, which gives back what may be missing before this node votes for anybody.
 */
const TORN_TAIL_SILENCE_MS = 2_500;
/** Clocks of two machines are taken to run at the same rate within this (docs/guarantees.md). */
const CLOCK_DRIFT = 0.1;

export function makeHost(from: {
  readonly options: ClusterOptions;
  readonly identity: Identity;
  readonly storage: OpenedStorage;
  readonly transport: Transport;
  readonly scheduler: TabletHostOptions['scheduler'];
  readonly rangesOf: TabletHostOptions['rangesOf'];
  readonly leadershipChanged: (tablet: Tablet) => void;
  readonly applied: (tablet: Tablet) => void;
  readonly handOver: (tablet: Tablet) => void;
  readonly hasHeir: (tablet: Tablet) => boolean;
  readonly lost: (tablet: number) => void;
  readonly roomChanged: () => void;
  readonly copies: CopyGuard;
  readonly metadata: () => Metadata;
  readonly isSound: (node: NodeId) => boolean;
}): TabletHost {
  const { options, identity, storage, transport, copies } = from;
  const { wal, recovery, store } = storage;
  const { overlayBytesMax = OVERLAY_BYTES_MAX } = options;
  const isTorn = recovery.tornTail && identity.voters.length > 1;
  return new TabletHost({
    node: identity.node,
    clock: options.clock,
    scheduler: from.scheduler,
    prng: options.prng.fork(),
    logger: options.logger,
    wal,
    recovery,
    store,
    peers: {
      sendRaft: (to, frame, insertions) => {
        copies.lineage.tellBatch(to);
        return transport.send(to, Channel.raft, frame, insertions);
      },
      openSnapshot: (to, header) => openSnapshot(transport, to, header),
    },
    snapshotPace: new MovePace({
      clock: options.clock,
      worked_ms: options.worked_ms ?? (() => 0),
      metadata: from.metadata,
      isSound: from.isSound,
    }),
    support: options.liveness,
    workListener: options.liveness,
    rangesOf: from.rangesOf,
    // A first life has promised nothing.
    silentUntil_ms:
      identity.epoch === 1 ? 0 : options.bornAt_ms + silenceAtStart_ms(options.supportDuration_ms, isTorn),
    needsAllVotes: identity.cloning !== undefined,
    tick_ms: options.tick_ms,
    electionTicks: options.electionTicks,
    heartbeatTicks: RAFT_HEARTBEAT_TICKS,
    isWaitedFor: (tablet) => tablet === METADATA_TABLET,
    flushInterval_ms: options.flushInterval_ms,
    busyFlushInterval_ms: options.busyFlushInterval_ms,
    walBytesMax: options.walBytesMax ?? NODE_TABLETS * overlayBytesMax,
    flushChangesMax: FLUSH_CHANGES_MAX.value,
    retainedLogBytes: options.retainedLogBytes ?? overlayBytesMax * portionsIn('keptLog', 'tabletUnflushed'),
    backlog: {
      disk: options.disk,
      folder: `${options.folder}/backlog`,
      bytesMax: options.backlogBytesMax ?? Number.POSITIVE_INFINITY,
    },
    scrubBookmark: { disk: options.disk, path: `${options.folder}/scrub-position` },
    readCacheBytes: options.readCacheBytes,
    receiptBytes: options.receiptBytes,
    limits: {
      batchBytesMax: BATCH_BYTES_MAX,
      inFlightBytesMax: options.inFlightBytesMax,
      overlayBytesMax,
      requestTimeout_ms: options.requestTimeout_ms,
    },
    events: {
      leadershipChanged: from.leadershipChanged,
      applied: from.applied,
      handOver: from.handOver,
      hasHeir: from.hasHeir,
      lost: from.lost,
      roomChanged: from.roomChanged,
      rolledBack: () => copies.rolledBack(),
      diverged: () => options.failed(diverged('another node')),
      failed: options.failed,
    },
  });
}

/** A node that restarts gives no vote until what it may have promised before is over. */
export function silenceAtStart_ms(supportDuration_ms: number, isTorn: boolean): number {
  return Math.max(isTorn ? TORN_TAIL_SILENCE_MS : 0, supportDuration_ms * (1 + CLOCK_DRIFT));
}
