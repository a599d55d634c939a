/** Makes the replicas of a node: the Raft of each, with the node's support as its oracle, and the overlay over the store. */

import { share_bytes } from '../../base/memory-shares.ts';
import { raftDefaults } from '../../raft/config.ts';
import { Raft } from '../../raft/raft.ts';
import type { ReplicaId, SupportOracle } from '../../raft/types.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import { ReadCachePool } from '../../storage/overlay/read-cache.ts';
import type { LogRetention } from '../log/log-retention.ts';
import { ReceiptMemory, ReceiptPool } from '../receipts/receipt-memory.ts';
import { nodeOf } from '../replica-id.ts';
import { Tablet, type TabletHostLink } from '../tablet.ts';
import type { TabletHostOptions } from '../tablet-host-options.ts';
import type { RaftState } from './recovered-state.ts';

/** For one group and follower: those of all groups of a node share the transport's queue of 256 MB for a peer. */
const INFLIGHT_BYTES_MAX = 4 * 1024 * 1024;

const RECEIPT_BYTES_MAX = 32 * 1024 * 1024;
/** A node may wait one request timeout for a reply, and another for a leader to ask about it. */
const RECEIPT_TIMEOUTS = 2;

export class ReplicaFactory {
  readonly readCache: ReadCachePool;
  readonly receipts: ReceiptPool;
  readonly #options: TabletHostOptions;
  readonly #link: TabletHostLink;
  readonly #retention: LogRetention;
  readonly #oracle: SupportOracle;

  constructor(options: TabletHostOptions, link: TabletHostLink, retention: LogRetention) {
    const { support } = options;
    this.#options = options;
    this.#link = link;
    this.#retention = retention;
    this.readCache = new ReadCachePool(options.readCacheBytes);
    const receiptBytes = Math.min(options.receiptBytes ?? share_bytes('receipts'), RECEIPT_BYTES_MAX);
    this.receipts = new ReceiptPool(options.clock, receiptBytes, RECEIPT_TIMEOUTS * options.limits.requestTimeout_ms);
    this.#oracle = {
      supportFor: (other) => support.supportFor(nodeOf(other)),
      supportFrom: (other) => support.supportFrom(nodeOf(other)),
    };
  }

  tablet(id: number, replica: ReplicaId, state: RaftState): Tablet {
    const { store, rangesOf, limits, logger } = this.#options;
    return new Tablet({
      id,
      replica,
      raft: this.raft(id, replica, state),
      overlay: new Overlay(store, state.applied, this.readCache.open()),
      receipts: new ReceiptMemory(this.receipts),
      ranges: (content) => rangesOf(id, content),
      appliedTerm: state.appliedTerm,
      confState: state.snapshot.confState,
      host: this.#link,
      limits,
      logger,
    });
  }

  raft(tablet: number, replica: ReplicaId, state: RaftState): Raft {
    const { prng, electionTicks, heartbeatTicks, isWaitedFor, limits, logger } = this.#options;
    return new Raft({
      ...raftDefaults,
      maxInflightBytes: INFLIGHT_BYTES_MAX,
      id: replica,
      electionTicks,
      heartbeatTicks,
      checkQuorum: true,
      preVote: true,
      support: this.#oracle,
      random: (bound) => prng.below(bound),
      olderEntries: this.#retention.olderEntries(tablet),
      priorityTicks: 1,
      lazyCommit: !isWaitedFor(tablet),
      maxUncommittedBytes: 2 * limits.inFlightBytesMax,
      logger,
      ...state,
    });
  }
}
