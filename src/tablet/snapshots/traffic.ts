/** Snapshots between the replicas of this node and others: who gets a whole state, and how one is taken in. */
import { assert } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import { type Message, MessageType, type SnapshotMeta } from '../../raft/types.ts';
import { StoreWriteError } from '../../storage/errors.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import { encodeConfState, membersOf } from '../conf-state-codec.ts';
import type { StoreFlusher } from '../flush/store-flusher.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { SnapshotSink, SupportSource } from '../peers/peer-link.ts';
import { readRaftFrame } from '../peers/raft-frame.ts';
import { nodeOf } from '../replica-id.ts';
import type { ReplicaSweeper } from '../replicas/replica-sweeper.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters, TabletHostEvents } from '../tablet-host-options.ts';
import { encodeTabletMeta, metaKey, SOUND } from '../tablet-meta.ts';
import type { TurnDriver } from '../turn-driver.ts';
import { SNAPSHOT_FITTING, type SnapshotFit } from './fit.ts';
import { SnapshotInstaller } from './installer.ts';
import type { SnapshotSender } from './sender.ts';

/** `context` of a refused append from a replica that needs a whole snapshot, whatever the leader's log still holds. */
export const SNAPSHOT_WANTED = 1;

export function asksForSnapshot({ type, reject, context }: Message): boolean {
  return type === MessageType.appendResponse && reject && (context === SNAPSHOT_WANTED || context === SNAPSHOT_FITTING);
}

export interface SnapshotTrafficOptions {
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly turns: TurnDriver;
  readonly flusher: StoreFlusher;
  readonly sweeper: ReplicaSweeper;
  readonly fit: SnapshotFit;
  readonly isWaitedFor: (tablet: number) => boolean;
  readonly roomBytes: () => number;
  readonly senders: SnapshotSender;
  readonly support: SupportSource;
  readonly events: TabletHostEvents;
  readonly counters: HostCounters;
  readonly logger: Logger;
}

export class SnapshotTraffic {
  readonly #options: SnapshotTrafficOptions;
  readonly #log: Logger;
  /** Installs under way, by tablet, each with the node that sends. */
  readonly #receivers = new Map<number, { readonly installer: SnapshotInstaller; readonly sender: number }>();
  readonly #rebuilding = new Set<number>();

  constructor(options: SnapshotTrafficOptions) {
    this.#options = options;
    this.#log = options.logger;
  }

  /** Another node offers the content of a snapshot. Null refuses it. */
  receive(from: number, header: Buffer): SnapshotSink | null {
    let sink: SnapshotSink | null = null;
    readRaftFrame(header, (group, message) => {
      const tablet = this.#options.tablets.get(group);
      if (tablet === undefined || message.type !== MessageType.snapshot || message.snapshot === null) return;
      if (message.to !== tablet.replica || nodeOf(message.from) !== from) return;
      const { raft } = tablet;
      if (message.term < raft.term) return;
      if (!this.#options.fit.takesAnySize(tablet) && message.context !== SNAPSHOT_FITTING) {
        this.foundNoRoom(tablet, message);
        return;
      }
      if (!tablet.installing && !raft.wantsSnapshot(message)) {
        // The log has it all, and the leader has not heard so: told again, or it would offer it for ever.
        raft.step(message);
        this.#options.turns.markDirty(tablet);
        return;
      }
      // From a leader that has not heard yet what was committed before it: this replica's log may begin after that.
      if (message.snapshot.index < raft.commitIndex) return;
      sink = this.#beginInstall(tablet, message, message.snapshot);
    });
    return sink;
  }

  /** This node is full, and has dropped a message. A replica that is behind asks for a smaller state. */
  foundNoRoom(tablet: Tablet, message: Message): void {
    // A heartbeat does not say. The snapshot is taken only if the log lacks its last entry.
    const isBehind = message.commit > tablet.raft.lastIndex || message.type === MessageType.heartbeat;
    if (isBehind && this.#options.fit.isLimited(tablet)) this.#ask(tablet, message);
  }

  /** The replica, which is about to be made, takes the place of one that was lost. */
  expectRebuild(tablet: number): void {
    this.#rebuilding.add(tablet);
  }

  /** The replica is removed. */
  abort(tablet: number): void {
    this.#receivers.get(tablet)?.installer.abort();
  }

  /** The node stops. A snapshot that ended later would find the log closed. */
  abortAll(): void {
    for (const { installer } of this.#receivers.values()) installer.abort();
  }

  #beginInstall(tablet: Tablet, message: Message, snapshot: SnapshotMeta): SnapshotSink | null {
    const { store, queue, turns, senders, sweeper, fit } = this.#options;
    if (this.#receivers.has(tablet.id)) return null;
    // This node has just started, and its replica of the metadata is not whole: another attempt will come.
    if (tablet.ranges(store) === null) return null;
    this.#log.info(
      { tablet: tablet.id, from: tablet.raft.appliedIndex, index: snapshot.index },
      'installing a snapshot',
    );
    senders.abort(tablet);
    tablet.beginInstall();
    // Whoever offers it leads: this replica leads no more, and stands by that one.
    tablet.raft.step({ ...message, snapshot: null });
    assert(!tablet.raft.isLeader, 'a leader keeps its state');
    turns.markDirty(tablet);
    const receiver = new SnapshotInstaller({
      store,
      queue,
      emptied: sweeper.empty(tablet, snapshot.index),
      usesReserve: this.#options.isWaitedFor(tablet.id),
      roomBytes: this.#options.roomBytes,
      metaKey: metaKey(tablet.id),
      metaWhenInstalled: (consistentIndex) =>
        encodeTabletMeta({
          replica: tablet.replica,
          appliedIndex: snapshot.index,
          appliedTerm: snapshot.term,
          consistentIndex,
          confState: snapshot.confState,
          ...SOUND,
          logFollows: true,
        }),
      done: (ending, consistentIndex) => {
        this.#receivers.delete(tablet.id);
        if (ending === 'complete') return this.#finishInstall(tablet, snapshot, consistentIndex);
        this.#log.warn({ tablet: tablet.id }, 'a snapshot did not arrive whole; waiting for another');
        if (ending !== 'noRoom') return;
        fit.foundNoRoom(tablet);
        // The part that has arrived is of no use, and takes the room of the other replicas.
        sweeper.empty(tablet, snapshot.index).catch((error: unknown) => {
          if (error instanceof StoreWriteError) return this.#options.events.failed(error);
          this.#log.info({ tablet: tablet.id, error: String(error) }, 'a part of a snapshot is left to the next one');
        });
      },
      failed: (error) => this.#options.events.failed(error),
      logger: this.#log,
    });
    this.#receivers.set(tablet.id, { installer: receiver, sender: nodeOf(message.from) });
    return receiver;
  }

  #finishInstall(tablet: Tablet, snapshot: SnapshotMeta, consistentIndex: number): void {
    const { wal, tablets, turns, flusher, counters, events } = this.#options;
    if (tablets.get(tablet.id) !== tablet) return;
    const { index, term, confState } = snapshot;
    assert(tablet.overlay.appliedIndex === index, 'nothing is applied while a snapshot is installed');
    // The same Raft goes on: it knows the term, the vote, whom it stands by, and what of the log was acknowledged.
    flusher.replacing(tablet);
    if (tablet.raft.replaceState(snapshot)) {
      wal.appendSnapshotBase(tablet.id, index, term, encodeConfState(confState));
      wal.flush();
    } else {
      wal.releaseThrough(tablet.id, index);
    }
    tablet.finishInstall(snapshot, consistentIndex);
    flusher.replaced(tablet);
    this.#options.fit.forget(tablet);
    counters.snapshotsInstalled += 1;
    if (this.#rebuilding.delete(tablet.id)) counters.replicasRebuilt += 1;
    this.#log.info({ tablet: tablet.id, index }, 'snapshot installed');
    events.applied(tablet);
    turns.markDirty(tablet);
  }

  /**
   * A replica whose state is being replaced appends nothing. It still votes: its log is what it has acknowledged, until the
   * snapshot takes its place, and a leader that is gone can often not be replaced without it. After a crash in the middle no
   * stream is under way, and the leader is asked for one.
   */
  whileInstalling(tablet: Tablet, message: Message): void {
    if (message.term < tablet.raft.term) {
      // This replica has voted since, and who got the vote may be gone. The leader has to hear of that term, or all that it offers is
      // refused as too old.
      tablet.raft.step(message);
      this.#options.turns.markDirty(tablet);
      return;
    }
    if (message.type !== MessageType.append && message.type !== MessageType.heartbeat) return;
    const receiver = this.#receivers.get(tablet.id);
    if (receiver !== undefined) {
      const { installer, sender } = receiver;
      if (sender === nodeOf(message.from) || this.#options.support.supportFrom(sender) !== 0) return;
      // The stream of a node that has fallen silent stays open for many seconds, and its successor may need this replica to commit.
      installer.abort();
    }
    this.#ask(tablet, message);
  }

  /** Asks the sender of `message` for a snapshot. */
  #ask(tablet: Tablet, message: Message): void {
    const { turns, fit } = this.#options;
    // A new leader may know less of what is committed than this replica does, and need just this one to find out. Leaders of 0.1 look
    // at the hint only, and send no state of less; what the log has behind it is kept, so it need not be in there.
    const refusal: Message = {
      type: MessageType.appendResponse,
      to: message.from,
      from: tablet.replica,
      term: message.term,
      logTerm: tablet.raft.commitTerm,
      index: message.index,
      commit: tablet.raft.commitIndex,
      reject: true,
      rejectHint: tablet.raft.commitIndex,
      context: SNAPSHOT_WANTED,
      entries: [],
      snapshot: null,
    };
    const send = (question: Message): void => {
      turns.send(tablet, question);
      turns.schedule();
    };
    if (!fit.isLimited(tablet)) send(refusal);
    else fit.withLimit(tablet, (bytes_max) => send({ ...refusal, context: SNAPSHOT_FITTING, index: bytes_max }));
  }

  /** A replica has asked for a snapshot. */
  answer(tablet: Tablet, wanted: Message): void {
    const { fit, tablets } = this.#options;
    if (wanted.context === SNAPSHOT_WANTED) {
      this.#sendWholeState(tablet, wanted);
      return;
    }
    void fit.bytesOf(tablet).then((bytes) => {
      if (bytes !== null && bytes <= wanted.index && tablets.get(tablet.id) === tablet)
        this.#sendWholeState(tablet, wanted);
    });
  }

  /**
   * For a replica that has lost its state: a snapshot of now, although the log might still reach back far enough. Not of less than the
   * replica knows to be committed, since its log may begin there. This leader need not serve for it: it may need just this
   * replica to commit the first entry of its term.
   */
  #sendWholeState(tablet: Tablet, wanted: Message): void {
    const { raft } = tablet;
    const to = wanted.from;
    if (!raft.isLeader || tablet.damaged || !membersOf(tablet.confState).has(to)) return;
    if (wanted.logTerm > 0) {
      // Applied at the end of this turn; the replica asks again.
      if (raft.learnCommit(wanted.commit, wanted.logTerm)) this.#options.turns.markDirty(tablet);
      if (raft.appliedIndex < wanted.commit) return;
    } else if (!tablet.serving && raft.appliedIndex < wanted.rejectHint) {
      // A replica of an earlier version drops its log for the snapshot, with what it has acknowledged.
      return;
    }
    const snapshot = { index: raft.appliedIndex, term: tablet.appliedTerm, confState: tablet.confState };
    this.#options.senders.start(tablet, {
      type: MessageType.snapshot,
      to,
      from: tablet.replica,
      term: raft.term,
      logTerm: 0,
      index: 0,
      commit: 0,
      reject: false,
      rejectHint: 0,
      context: wanted.context === SNAPSHOT_FITTING ? SNAPSHOT_FITTING : 0,
      entries: [],
      snapshot,
    });
  }
}
