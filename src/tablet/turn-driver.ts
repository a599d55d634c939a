/**
 * One turn of the event loop for all tablets of a node, in this order (the order is what makes it safe, see raft/raft.ts):
 *   1. every dirty tablet seals its batch and proposes it;
 *   2. every dirty tablet gives its Ready: records go into the WAL's open batch, messages that may go at once into the
 *      peers' frames, committed entries into the overlay;
 *   3. the WAL batch is closed, frames are sent, operations hear their outcome;
 *   4. later, when the WAL batch is durable: messages that waited for it are sent and Raft is told.
 */

import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../base/clock.ts';
import type { Raft } from '../raft/raft.ts';
import type { AppendTicket, Ready } from '../raft/ready.ts';
import { type Message, MessageType } from '../raft/types.ts';
import type { StateFault } from '../storage/errors.ts';
import type { Wal } from '../storage/wal/wal.ts';
import type { LongWork } from './long-work.ts';
import { Outcome, type TabletOperation } from './operation.ts';
import { CommitNews } from './peers/commit-news.ts';
import type { PeerOutbox } from './peers/peer-outbox.ts';
import { isSilenced } from './replicas/damage.ts';
import { RequestBatch } from './request-batch.ts';
import { ONLY_REMOVALS } from './room/room-rules.ts';
import type { SnapshotSender } from './snapshots/sender.ts';
import type { Tablet, TabletHostLink } from './tablet.ts';
import type { HostCounters, TabletHostEvents } from './tablet-host-options.ts';

interface Waiting {
  readonly walBatch: number;
  readonly tablet: Tablet;
  readonly raft: Raft;
  readonly ticket: AppendTicket;
  readonly messages: readonly Message[];
}

export interface TurnDriverOptions {
  readonly clock: Clock;
  readonly work: LongWork;
  readonly wal: Wal;
  /** The replicas of this node; a tablet that is not in it any more is passed over. */
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly outbox: PeerOutbox;
  readonly senders: SnapshotSender;
  readonly events: TabletHostEvents;
  readonly counters: HostCounters;
  /** The tablet has appended entries to its log, or applied some. */
  readonly advanced: (tablet: Tablet) => void;
  readonly damaged: (tablet: Tablet, error: StateFault) => void;
  readonly admit: TabletHostLink['admit'];
  /** A tablet that sleeps has got dirty. */
  readonly stir: (tablet: Tablet) => void;
}

export class TurnDriver implements TabletHostLink {
  readonly clock: Clock;
  readonly work: LongWork;
  readonly requests = new RequestBatch();
  readonly admit: TabletHostLink['admit'];
  readonly #wal: Wal;
  readonly #tablets: ReadonlyMap<number, Tablet>;
  readonly #outbox: PeerOutbox;
  readonly #senders: SnapshotSender;
  readonly #events: TabletHostEvents;
  readonly #counters: HostCounters;
  readonly #advanced: (tablet: Tablet) => void;
  readonly #commitNews: CommitNews;
  readonly #damaged: (tablet: Tablet, error: StateFault) => void;
  readonly #stir: (tablet: Tablet) => void;
  #dirty: Tablet[] = [];
  /** Dirty tablets whose open batch waits for the disk. The end of its write begins the turn that takes them. */
  #unsealed: Tablet[] = [];
  /** A write of the log has ended since the last turn. */
  #writeEnded = false;
  /** Something in the WAL's open batch has to be durable. A commit index alone waits for the next write. */
  #syncNeeded = false;
  #scheduled = false;
  #waiting: Waiting[] = [];
  #waitingHead = 0;
  #waiters: { batch: number; resolve: () => void; reject: (error: Error | null) => void }[] = [];
  #completions: TabletOperation[] = [];
  #outcomes: Outcome[] = [];
  /** Answers that are held back, by the timer that will give them. */
  readonly #heldBack = new Map<Timer, readonly TabletOperation[]>();
  #stopped = false;
  readonly #turn = (): void => this.#run();

  constructor(options: TurnDriverOptions) {
    this.clock = options.clock;
    this.work = options.work;
    this.admit = options.admit;
    this.#wal = options.wal;
    this.#tablets = options.tablets;
    this.#outbox = options.outbox;
    this.#senders = options.senders;
    this.#events = options.events;
    this.#counters = options.counters;
    this.#advanced = options.advanced;
    this.#commitNews = new CommitNews(options.clock, (tablet) => this.markDirty(tablet));
    this.#damaged = options.damaged;
    this.#stir = options.stir;
    options.wal.onDurable = (batch) => this.#walDurable(batch);
    options.wal.onStalled = () => this.#rejectIfStalled();
  }

  /** No more turns. What is to be completed is completed by `runCompletions`. */
  stop(): void {
    this.#stopped = true;
    for (const [timer, operations] of this.#heldBack) {
      timer.cancel();
      for (const operation of operations) this.completeLater(operation, Outcome.done);
    }
    this.#heldBack.clear();
  }

  markDirty(tablet: Tablet): void {
    if (tablet.schedule.isAsleep) this.#stir(tablet);
    if (!tablet.schedule.isDirty) {
      tablet.schedule.isDirty = true;
      this.#dirty.push(tablet);
    }
    this.schedule();
  }

  completeLater(operation: TabletOperation, outcome: Outcome): void {
    this.#completions.push(operation);
    this.#outcomes.push(outcome);
    this.schedule();
  }

  completeAfter(delay_ms: number, operations: readonly TabletOperation[]): void {
    const timer = this.clock.after(delay_ms, () => {
      this.#heldBack.delete(timer);
      for (const operation of operations) this.completeLater(operation, Outcome.done);
    });
    this.#heldBack.set(timer, operations);
  }

  leadershipChanged(tablet: Tablet): void {
    this.#events.leadershipChanged(tablet);
  }

  applied(tablet: Tablet): void {
    this.#advanced(tablet);
    this.#events.applied(tablet);
  }

  damaged(tablet: Tablet, error: StateFault): void {
    this.#damaged(tablet, error);
  }

  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.clock.endOfTurn(this.#turn);
  }

  /** For work outside the hot path that has to come after a WAL batch. Rejects with `WalFullError` when the log finds no room. */
  whenDurable(batch: number): Promise<void> {
    if (this.#wal.durableBatch >= batch) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#waiters.push({ batch, resolve, reject });
      this.#rejectIfStalled();
    });
  }

  #rejectIfStalled(): void {
    if (!this.#wal.isStalled) return;
    for (const { reject } of this.#waiters.splice(0)) reject(this.#wal.spaceError);
  }

  send(tablet: Tablet, message: Message): void {
    if (isSilenced(tablet, message)) return;
    if (message.type === MessageType.append && message.index >= tablet.lastWriteIndex) message.context = ONLY_REMOVALS;
    if (message.type === MessageType.snapshot) this.#senders.start(tablet, message);
    else this.#outbox.add(tablet.id, message);
  }

  runCompletions(): void {
    while (this.#completions.length > 0) {
      const completions = this.#completions;
      const outcomes = this.#outcomes;
      this.#completions = [];
      this.#outcomes = [];
      for (let i = 0; i < completions.length; i++) {
        (completions[i] as TabletOperation).complete(outcomes[i] as Outcome);
      }
    }
  }

  #run(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    const wal = this.#wal;
    // One seal for each write of the log: in the turn after its end, also when the next one has begun already.
    const diskIsBusy = wal.isWriting && !this.#writeEnded;
    this.#writeEnded = false;
    // Tablets that get dirty while others are handled join the end of the list and are handled in the same turn.
    for (let i = 0; i < this.#dirty.length; i++) {
      const tablet = this.#dirty[i] as Tablet;
      tablet.schedule.isDirty = false;
      if (this.#tablets.get(tablet.id) !== tablet) continue;
      tablet.confirmReads();
      if (!tablet.hasOpenBatch || !diskIsBusy) {
        // Also without a batch: a handover may have waited for reads.
        tablet.seal();
      }
      if (tablet.hasOpenBatch && (diskIsBusy || tablet.waitsForLog) && !tablet.schedule.isDirty) {
        // What arrives until the disk is free is one entry, one write and one frame instead of several.
        tablet.schedule.isDirty = true;
        this.#unsealed.push(tablet);
      }
      const raft = tablet.raft;
      while (raft.hasReady()) this.#takeReady(tablet, raft);
      this.#commitNews.note(tablet);
    }
    this.#counters.turns += 1;
    this.#dirty = this.#unsealed;
    this.#unsealed = [];
    // Not behind a write in flight: the next one would begin at its end, without the batches that are sealed then.
    if (this.#syncNeeded && !wal.isWriting) {
      this.#syncNeeded = false;
      wal.flush();
    }
    this.#releaseWaiting();
    this.#outbox.sendAll();
    this.runCompletions();
  }

  #takeReady(tablet: Tablet, raft: Raft): void {
    const wal = this.#wal;
    const ready: Ready = raft.ready();
    assert(ready.snapshot === null, 'snapshots are installed below Raft, not through it');
    assert(ready.mustSync || ready.entries.length === 0, 'entries are synced');
    assert(ready.mustSync || ready.messagesAfterAppend.length === 0, 'a message that waits has a write to wait for');
    if (ready.hardState !== null) wal.appendHardState(tablet.id, ready.hardState);
    if (ready.entries.length > 0) {
      for (const entry of ready.entries) wal.appendEntry(tablet.id, entry);
      this.#advanced(tablet);
      this.#counters.proposals += ready.entries.length;
    }
    for (const message of ready.messages) this.send(tablet, message);
    if (ready.mustSync) {
      this.#syncNeeded = true;
      this.#waiting.push({
        walBatch: wal.newestBatch,
        tablet,
        raft,
        ticket: ready.ticket,
        messages: ready.messagesAfterAppend,
      });
    }
    const { confState } = tablet;
    tablet.take(ready);
    // A restart that forgot a change of voters would need a majority of the former ones.
    if (tablet.confState !== confState) this.#syncNeeded = true;
  }

  #walDurable(batch: number): void {
    this.#writeEnded = true;
    this.#releaseWaiting();
    if (this.#waiters.length > 0) {
      const waiters = this.#waiters;
      this.#waiters = waiters.filter((waiter) => waiter.batch > batch);
      for (const waiter of waiters) if (waiter.batch <= batch) waiter.resolve();
    }
    this.schedule();
  }

  /** Tells Raft and the peers about everything that the WAL has made durable. */
  #releaseWaiting(): void {
    const durable = this.#wal.durableBatch;
    while (this.#waitingHead < this.#waiting.length) {
      const waiting = this.#waiting[this.#waitingHead] as Waiting;
      if (waiting.walBatch > durable) break;
      this.#waitingHead += 1;
      // A replica that was rebuilt meanwhile has a new Raft, which must not hear of the old one's writes.
      if (waiting.tablet.raft !== waiting.raft) continue;
      for (const message of waiting.messages) this.send(waiting.tablet, message);
      waiting.raft.appended(waiting.ticket);
      if (waiting.raft.hasReady()) this.markDirty(waiting.tablet);
    }
    if (this.#waitingHead === this.#waiting.length) {
      this.#waiting.length = 0;
      this.#waitingHead = 0;
    } else if (this.#waitingHead >= 4096) {
      this.#waiting.splice(0, this.#waitingHead);
      this.#waitingHead = 0;
    }
  }
}
