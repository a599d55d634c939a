/**
 * Sends the content of tablets to replicas that are too far behind for the log. The content is read in chunks while the
 * tablet goes on changing: what a chunk shows may be newer than the index that the snapshot names, and replaying the log
 * from that index over it gives the right state, because log entries say what keys become, not how they change. So nothing
 * is held back or pinned meanwhile, except the log from the snapshot's index on (`lowestIndex`).
 */

import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Message } from '../../raft/types.ts';
import { unlessCold } from '../../storage/cold-reads.ts';
import { isStateFault, type StateFault } from '../../storage/errors.ts';
import { SliceSnapshotReader, SnapshotReader } from '../../storage/snapshot.ts';
import type { PeerLink, SnapshotPace, SnapshotStream, SupportSource } from '../peers/peer-link.ts';
import { RaftFrameWriter } from '../peers/raft-frame.ts';
import { nodeOf } from '../replica-id.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters } from '../tablet-host-options.ts';
import { SNAPSHOT_FITTING } from './fit.ts';

/** Snapshots on their way from this node at the same time; more wait, because they share one disk and one network. */
const CONCURRENT_MAX = 2;
/** A stream that has taken nothing for so long ends: its receiver's disk may be full, or hang. */
const STALLED_MS = 60_000;
/** A chunk holds whole values, so it may be huge: it is given the time that it takes at this rate on top. */
const SLOW_BYTES_PER_MS = 100;

interface Transfer {
  readonly tablet: Tablet;
  message: Message;
  index: number;
  stream: SnapshotStream | null;
  /** Until when the stream is waited for. */
  deadline_ms: number;
  /** Of keys and values, as the size of the tablet is. */
  sentBytes: number;
  rest?: Timer | undefined;
}

export interface SnapshotSenderOptions {
  readonly snapshotPace?: SnapshotPace | undefined;
  readonly isWaitedFor: (tablet: number) => boolean;
  readonly clock: Clock;
  readonly peers: PeerLink;
  readonly support: SupportSource;
  readonly logger: Logger;
  readonly counters: HostCounters;
  readonly report: (tablet: Tablet, replica: number, complete: boolean) => void;
  readonly damaged: (tablet: Tablet, error: StateFault) => void;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  #running: Transfer[] = [];
  #queue: Transfer[] = [];

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  /** Takes a snapshot message from Raft. Reports once, when the other side has installed the content or it failed. */
  start(tablet: Tablet, message: Message): void {
    // Raft may have asked for it in the very turn in which this replica was deposed by a snapshot of its successor.
    if (message.snapshot === null || tablet.installing) return;
    const known = (transfer: Transfer): boolean => transfer.tablet === tablet && transfer.message.to === message.to;
    if (this.#running.some(known) || this.#queue.some(known)) return;
    this.#queue.push({ tablet, message, index: message.snapshot.index, stream: null, deadline_ms: 0, sentBytes: 0 });
    this.#next();
  }

  sentBytes(tablet: number): number {
    return this.#running.reduce((sum, transfer) => sum + (transfer.tablet.id === tablet ? transfer.sentBytes : 0), 0);
  }

  /** The log of this tablet must be kept after this index. */
  lowestIndex(tablet: number): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const transfer of [...this.#running, ...this.#queue]) {
      if (transfer.tablet.id === tablet) lowest = Math.min(lowest, transfer.index);
    }
    return lowest;
  }

  /**
   * The replica's state is about to go, or to be replaced: what would be read of it from now on is not all of it, and whoever
   * got that would take itself for whole.
   */
  abort(tablet: Tablet): void {
    this.#queue = this.#queue.filter((transfer) => transfer.tablet !== tablet);
    for (const transfer of this.#running.filter((other) => other.tablet === tablet)) {
      transfer.stream?.abort();
      this.#closed(transfer, false);
    }
  }

  abortAll(): void {
    this.#queue = [];
    for (const transfer of this.#running) {
      transfer.rest?.cancel();
      transfer.stream?.abort();
    }
  }

  tick(): void {
    this.#endStalled();
    this.#overtakeSilent();
  }

  #endStalled(): void {
    const { clock, logger } = this.#options;
    for (const transfer of this.#running) {
      if (clock.monotonic_ms() < transfer.deadline_ms) continue;
      logger.warn(
        { tablet: transfer.tablet.id, to: nodeOf(transfer.message.to) },
        'a snapshot makes no progress and is ended',
      );
      transfer.stream?.abort();
      this.#closed(transfer, false);
    }
  }

  /**
   * The stream to a node that has fallen silent stays open for many seconds and carries nothing. Snapshots for the living
   * do not wait behind it: without that node a tablet may need just them for its majority.
   */
  #overtakeSilent(): void {
    if (this.#queue.length === 0) return;
    const isHeard = ({ message }: Transfer): boolean => this.#options.support.supportFrom(nodeOf(message.to)) !== 0;
    const transfer = this.#queue.find(isHeard);
    if (transfer === undefined || this.#running.filter(isHeard).length >= CONCURRENT_MAX) return;
    this.#queue.splice(this.#queue.indexOf(transfer), 1);
    this.#run(transfer);
  }

  #next(): void {
    while (this.#running.length < CONCURRENT_MAX) {
      const transfer = this.#queue.shift();
      if (transfer === undefined) return;
      this.#run(transfer);
    }
  }

  #closed(transfer: Transfer, complete: boolean): void {
    if (!this.#running.includes(transfer)) return;
    transfer.rest?.cancel();
    this.#running = this.#running.filter((other) => other !== transfer);
    this.#options.report(transfer.tablet, transfer.message.to, complete);
    this.#next();
  }

  /**
   * A replica that has asked for a snapshot gets entries until it leaves. While it waited, the log after its index may have been dropped,
   * and the whole copy would then be of no use.
   */
  #begin(transfer: Transfer): void {
    const { tablet, message } = transfer;
    const index = tablet.overlay.appliedIndex;
    if (message.term !== tablet.raft.term || !tablet.raft.beginSnapshot(message.to, transfer.index, index)) return;
    transfer.index = index;
    transfer.message = { ...message, snapshot: { index, term: tablet.appliedTerm, confState: tablet.confState } };
  }

  #run(transfer: Transfer): void {
    this.#begin(transfer);
    const { tablet, message } = transfer;
    const header = new RaftFrameWriter();
    header.add(tablet.id, message);
    const ranges = tablet.ranges(tablet.overlay);
    const stream = ranges === null ? null : this.#options.peers.openSnapshot(nodeOf(message.to), header.bytes());
    if (ranges === null || stream === null) {
      this.#options.report(tablet, message.to, false);
      return;
    }
    this.#options.logger.info(
      { tablet: tablet.id, to: nodeOf(message.to), index: transfer.index },
      'sending a snapshot',
    );
    transfer.stream = stream;
    this.#running.push(transfer);
    assert(transfer.index <= tablet.overlay.appliedIndex, 'a snapshot has all that its index says');
    const reader = new (this.#sendsSlices(transfer) ? SliceSnapshotReader : SnapshotReader)(tablet.overlay, ranges);
    stream.onClosed = (complete) => this.#closed(transfer, complete);
    const { clock } = this.#options;
    let waits = 0;
    const pump = (): void => {
      const began_ms = clock.monotonic_ms();
      assert(this.#running.includes(transfer), 'nothing is read for a stream that has closed');
      assert(!tablet.installing, 'a snapshot is read from a replica that is whole');
      transfer.deadline_ms = began_ms + STALLED_MS;
      if (reader.done) {
        stream.end();
        return;
      }
      const { coldReads } = tablet.overlay;
      let chunk: Buffer | undefined;
      try {
        chunk = unlessCold(coldReads, waits, () => reader.next(tablet.consistentIndex));
      } catch (error) {
        if (!isStateFault(error)) throw error;
        this.#options.damaged(tablet, error);
        stream.abort();
        return;
      }
      waits = chunk === undefined ? waits + 1 : 0;
      if (chunk === undefined) {
        transfer.rest = coldReads.whenRead(pump);
        return;
      }
      transfer.deadline_ms += chunk.length / SLOW_BYTES_PER_MS;
      transfer.sentBytes = reader.rawBytes;
      this.#options.counters.snapshotBytesSent += chunk.length;
      let copying_ms = 0;
      stream.write(chunk, () => {
        const rest_ms = reader.done ? 0 : this.#rest_ms(copying_ms);
        if (rest_ms === 0) pump();
        else transfer.rest = clock.after(rest_ms, pump);
      });
      copying_ms = clock.monotonic_ms() - began_ms;
    };
    pump();
  }

  /** Blocks also hold what newer runs hide, for which a full node has no room. The metadata has to reach full nodes too. */
  #sendsSlices({ tablet, message }: Transfer): boolean {
    return message.context !== SNAPSHOT_FITTING && !this.#options.isWaitedFor(tablet.id);
  }

  /** None rests while an urgent one is on its way, or waits for a place. */
  #rest_ms(copying_ms: number): number {
    const pace = this.#options.snapshotPace;
    if (pace === undefined) return 0;
    const mayWait = ({ tablet, message }: Transfer): boolean => pace.mayWait(tablet.id, message.to);
    return this.#running.every(mayWait) && this.#queue.every(mayWait) ? pace.rest_ms(copying_ms) : 0;
  }
}
