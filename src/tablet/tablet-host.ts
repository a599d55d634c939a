/**
 * All tablets of one node, driven together: what arrives in one turn of the event loop is evaluated as it comes, and at
 * the end of the turn becomes one entry per tablet, one WAL write with one fdatasync for the node, and one frame per peer.
 *
 *   turn-driver       a turn: seal, Ready, WAL write, frames, outcomes
 *   ticker            time, for the tablets that are awake
 *   store-flusher     from the overlays into the store, tablet by tablet
 *   log-retention     the log that lagging replicas need, in memory and on disk
 *   snapshot-traffic  whole states, in and out
 *   replica-sweeper   empties replicas
 *   file-intake       slices of a backup, past the log
 *   stuck-tails       keeps entries that cannot commit from holding the WAL
 *   disk-room, room-rules, room-waits   the ledger of disk space, what is taken then, and what waits for room
 *   succession        from the replicas of tablets that were split or merged to their successors
 *   replica-factory, recovered-state   what a replica begins with
 */

import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { Slab } from '../base/slab.ts';
import { newMessage } from '../raft/messages.ts';
import { type Message, MessageType, type ReplicaId } from '../raft/types.ts';
import { isNoRoom, type StateFault, StoreReadError } from '../storage/errors.ts';
import type { ByteKey } from '../storage/ordered-store.ts';
import type { ReadCachePool } from '../storage/overlay/read-cache.ts';
import { encodeConfState } from './conf-state-codec.ts';
import { StoreFlusher } from './flush/store-flusher.ts';
import { StoreQueue } from './flush/store-queue.ts';
import { StoreScrubber } from './flush/store-scrubber.ts';
import { LogRetention } from './log/log-retention.ts';
import { StuckTails } from './log/stuck-tails.ts';
import { LongWork } from './long-work.ts';
import type { Outcome, TabletOperation } from './operation.ts';
import { EarlyMessages } from './peers/early-messages.ts';
import type { SnapshotSink } from './peers/peer-link.ts';
import { PeerOutbox } from './peers/peer-outbox.ts';
import { readRaftFrame } from './peers/raft-frame.ts';
import { nodeOf } from './replica-id.ts';
import { contradicts, hasForgotten, type LostReplica, lostReplicas } from './replicas/damage.ts';
import { FailedReads } from './replicas/failed-reads.ts';
import { FileIntake } from './replicas/file-intake.ts';
import { LostReplicas } from './replicas/lost-replicas.ts';
import { type LoggedReplica, logNewReplica } from './replicas/new-replica.ts';
import { isInLog, type RaftState, recoveredState, withAppliedEntries } from './replicas/recovered-state.ts';
import { ReplicaFactory } from './replicas/replica-factory.ts';
import { ReplicaSweeper } from './replicas/replica-sweeper.ts';
import { Succession } from './replicas/succession.ts';
import type { RequestBatch } from './request-batch.ts';
import { DiskRoom } from './room/disk-room.ts';
import { RoomRules } from './room/room-rules.ts';
import { RoomWaits } from './room/room-waits.ts';
import { SnapshotFit } from './snapshots/fit.ts';
import { SnapshotSender } from './snapshots/sender.ts';
import { asksForSnapshot, SnapshotTraffic } from './snapshots/traffic.ts';
import type { Tablet } from './tablet.ts';
import type { HostCounters, NewReplica, TabletHostOptions } from './tablet-host-options.ts';
import { encodeTabletMeta, logWitness, metaKey, readMetas, type TabletMeta } from './tablet-meta.ts';
import { Ticker } from './ticker.ts';
import { TurnDriver } from './turn-driver.ts';

export type { NewReplica, TabletHostOptions } from './tablet-host-options.ts';

export class TabletHost {
  readonly clock: Clock;
  readonly work: LongWork;
  readonly succession: Succession;
  readonly failedReads: FailedReads;
  readonly files: FileIntake;
  readonly counters: HostCounters = {
    turns: 0,
    proposals: 0,
    flushes: 0,
    flushesAborted: 0,
    flushedChanges: 0,
    entriesReadBack: 0,
    snapshotBytesSent: 0,
    snapshotsSent: 0,
    snapshotsInstalled: 0,
    scrubs: 0,
    scrubbedBytes: 0,
    damagedValues: 0,
    replicasLost: 0,
    replicasRebuilt: 0,
  };
  readonly #options: TabletHostOptions;
  readonly #log: Logger;
  readonly #tablets = new Map<number, Tablet>();
  readonly #early = new EarlyMessages();
  readonly #waits = new RoomWaits();
  readonly #storeQueue = new StoreQueue(this.#waits);
  readonly #sweeper: ReplicaSweeper;
  readonly #fit: SnapshotFit;
  readonly #tails: StuckTails;
  readonly #senders: SnapshotSender;
  readonly #turns: TurnDriver;
  readonly #ticker: Ticker;
  readonly #flusher: StoreFlusher;
  readonly #retention: LogRetention;
  readonly #scrubber: StoreScrubber;
  readonly #factory: ReplicaFactory;
  readonly #snapshots: SnapshotTraffic;
  readonly #lost: LostReplicas;
  readonly #outbox: PeerOutbox;
  readonly #room: DiskRoom;
  readonly #rules: RoomRules;
  #hasStarted = false;
  #timers: Timer[] = [];
  readonly #slabOf = (tablet: number): Slab | undefined => this.#tablets.get(tablet)?.overlay.slab;

  constructor(options: TabletHostOptions) {
    const { clock, wal, store, peers, logger, events } = options;
    const { counters } = this;
    const tablets = this.#tablets;
    const queue = this.#storeQueue;
    this.#options = options;
    this.clock = clock;
    this.#log = logger;
    const work = new LongWork(options.workListener);
    this.work = work;
    const damaged = (tablet: Tablet, error: StateFault): void =>
      error instanceof StoreReadError ? this.failedReads.found(tablet, error) : this.#lost.found(tablet, error);
    this.failedReads = new FailedReads({ ...options, tablets, damaged, markDirty: (tablet) => this.markDirty(tablet) });
    const reportSnapshot = (tablet: Tablet, replica: ReplicaId, complete: boolean): void => {
      if (complete) counters.snapshotsSent += 1;
      tablet.raft.reportSnapshot(replica, complete);
      this.markDirty(tablet);
    };
    this.#senders = new SnapshotSender({ ...options, counters, report: reportSnapshot, damaged });
    const senders = this.#senders;
    this.#outbox = new PeerOutbox(peers, (node) => this.peerDown(node));
    const outbox = this.#outbox;
    const advanced = (tablet: Tablet): void => {
      this.#flusher.changed(tablet);
      this.#room.appended();
    };
    this.#ticker = new Ticker({ ...options, tablets, markDirty: (tablet) => this.markDirty(tablet) });
    const stir = (tablet: Tablet): void => this.#ticker.stir(tablet);
    this.#turns = new TurnDriver({
      stir,
      admit: (tablet, bytes, onlyRemoves) => this.#rules.admit(tablet, bytes, onlyRemoves),
      clock,
      work,
      wal,
      tablets,
      outbox,
      senders,
      events,
      counters,
      advanced,
      damaged,
    });
    const turns = this.#turns;
    this.#room = new DiskRoom({
      ...options,
      waits: this.#waits,
      waitingBytes: () => this.#flusher.waitingBytes,
      polled: () => this.#rules.judge(),
      changed: () => events.roomChanged?.(),
    });
    this.#retention = new LogRetention({
      ...options,
      counters,
      freeBytes: () => this.#room.spareBytes,
      snapshotIndex: (tablet) => senders.lowestIndex(tablet),
      markDirty: (tablet) => turns.markDirty(tablet),
    });
    this.#flusher = new StoreFlusher({
      ...options,
      retention: this.#retention,
      room: this.#room,
      queue,
      tablets,
      counters,
      whenDurable: (batch) => turns.whenDurable(batch),
      failed: (error) => events.failed(error),
    });
    const flusher = this.#flusher;
    this.#scrubber = new StoreScrubber({
      ...options,
      queue,
      tablets,
      counters,
      damaged,
      unread: (tablet, key) => this.failedReads.watch(tablet, key),
    });
    this.#factory = new ReplicaFactory({ ...options, support: this.#ticker }, turns, this.#retention);
    const syncLog = (): Promise<void> => this.#syncLog();
    const sweeper = new ReplicaSweeper({ wal, store, queue, tablets, syncLog });
    this.#sweeper = sweeper;
    const changed = (): void => {
      this.#rules.judge();
      events.roomChanged?.();
    };
    this.#fit = new SnapshotFit({ ...options, room: this.#room, changed });
    this.#snapshots = new SnapshotTraffic({
      sweeper,
      roomBytes: () => this.#room.roomBytes,
      fit: this.#fit,
      isWaitedFor: options.isWaitedFor,
      tablets,
      wal,
      store,
      queue,
      turns,
      flusher,
      senders,
      support: options.support,
      events,
      counters,
      logger,
    });
    this.files = new FileIntake({
      store,
      queue,
      tablets,
      logger,
      flush: (tablet) => this.flushEarly(tablet),
      roomBytes: () => this.roomBytes,
      failed: (error) => events.failed(error),
    });
    this.#lost = new LostReplicas({
      ...options,
      queue,
      tablets,
      counters,
      forget: (tablet) => this.#forget(tablet),
      flushedIndexOf: (tablet) => flusher.flushedIndexOf(tablet),
      markDirty: (tablet) => turns.markDirty(tablet),
    });
    this.#tails = new StuckTails({
      clock,
      wal,
      tablets,
      lost: this.#lost.tails,
      freeBytes: () => this.#room.spareBytes,
    });
    this.succession = new Succession({
      ...options,
      queue,
      turns,
      flusher,
      tablets,
      sweeper,
      syncLog,
      lost: this.#lost,
      forget: (tablet) => this.#forget(tablet),
      add: (made, needsAllVotes) => this.#addNew(made, needsAllVotes),
    });
    this.#rules = new RoomRules({
      ...options,
      tablets,
      room: this.#room,
      isFull: () => this.#isFull,
      hasHeir: (tablet) => events.hasHeir(tablet),
      isBehindLeaders: () => flusher.isBehindLeaders,
      turns: () => counters.turns,
      markDirty: (tablet) => {
        // A poll of the disk begins no turn before `start`, which marks them all.
        if (this.#hasStarted) turns.markDirty(tablet);
      },
    });
    wal.onError = (error) => events.failed(error);
    this.#recover();
    // From here on: the store may be written to before `start`.
    this.#timers.push(this.#room.start());
  }

  start(): void {
    this.#hasStarted = true;
    this.#timers.push(this.clock.every(this.#options.tick_ms, () => this.#tick()));
    this.#timers.push(this.#flusher.start(), this.#retention.start(), this.#scrubber.start());
    for (const tablet of this.#tablets.values()) this.markDirty(tablet);
  }

  /** Ends ticking, writes what is applied into the store, and tells what is still open that its outcome is unknown. */
  async stop(): Promise<void> {
    this.#turns.stop();
    this.failedReads.stop();
    for (const timer of this.#timers) timer.cancel();
    for (const tablet of this.#tablets.values()) tablet.abandon();
    this.#turns.runCompletions();
    this.#senders.abortAll();
    this.#snapshots.abortAll();
    this.#sweeper.stop();
    this.files.stop();
    this.waitNoMore();
    await this.#retention.stop();
    await this.#flusher.flushAll().catch((error: unknown) => {
      if (!isNoRoom(error)) throw error;
    });
  }

  /** The node is about to stop: whatever waits for room on the disk, now or later, rejects instead. */
  waitNoMore(): void {
    this.#waits.giveUp();
  }

  /** Repeats `attempt` for as long as it finds no room on the disk. */
  whenRoom<T>(attempt: () => Promise<T>): Promise<T> {
    return this.#waits.retry(attempt);
  }

  #syncLog(): Promise<void> {
    const batch = this.#options.wal.flush();
    return this.#waits.retry(() => this.#turns.whenDurable(batch));
  }

  /** Log entries that the store has and that are kept for lagging replicas. */
  get retainedLog(): { readonly memoryBytes: number; readonly diskBytes: number } {
    return this.#retention;
  }

  /** Of the snapshots of a tablet that are on their way from here. */
  snapshotBytesSent(tablet: number): number {
    return this.#senders.sentBytes(tablet);
  }

  /** What more replicas could take, on the disk and within the store. */
  get roomBytes(): number {
    return this.#isFull ? 0 : this.#room.roomBytes;
  }

  /** See `Ticker.asleepSince`. */
  get asleepSince(): number | null {
    return this.#ticker.asleepSince;
  }

  get readCache(): ReadCachePool {
    return this.#factory.readCache;
  }

  get awakeCount(): number {
    return this.#ticker.awakeCount;
  }

  /** Why this node takes no writes: its disk is full. Empty while it is not. */
  get fullReason(): string {
    return this.#room.reason || this.#fit.reason;
  }

  get #isFull(): boolean {
    return this.fullReason !== '';
  }

  /** Other nodes whose disks are full, as they say. */
  set fullNodes(nodes: ReadonlySet<number>) {
    this.#rules.fullNodes = nodes;
    this.#rules.judge();
  }

  get(tablet: number): Tablet | undefined {
    return this.#tablets.get(tablet);
  }

  all(): IterableIterator<Tablet> {
    return this.#tablets.values();
  }

  /** Makes replicas that this node does not have yet. */
  async create(replicas: readonly NewReplica[]): Promise<void> {
    const { wal, store } = this.#options;
    const made = replicas.map((replica) => {
      assert(!this.#tablets.has(replica.id) && !this.lost.has(replica.id), 'a node has one replica of a tablet');
      return logNewReplica(wal, replica);
    });
    await this.#syncLog();
    const metas = made.map(({ id, meta }): [ByteKey, Uint8Array] => [metaKey(id), encodeTabletMeta(meta)]);
    await this.#storeQueue.runWhenRoom(() => store.write([], [], [...metas, logWitness(wal.durableBatch)]));
    for (const each of made) this.#addNew(each);
  }

  #addNew({ id, replica, state, meta }: LoggedReplica, needsAllVotes = false): void {
    const tablet = this.#add(id, replica, state, meta);
    tablet.raft.needsAllVotes = needsAllVotes;
    this.markDirty(tablet);
    const early = this.#early.take(id);
    if (early !== undefined) this.#receive(nodeOf(early.from), id, early);
  }

  /** Brings what a replica has applied into the store now, so that little is left when its successors wait for that. */
  async flushEarly(id: number): Promise<void> {
    const tablet = this.#tablets.get(id);
    if (tablet === undefined) return;
    await this.#flusher.flushNow([tablet]).catch((error: Error) => {
      if (!isNoRoom(error)) this.#options.events.failed(error);
    });
  }

  /** Removes a replica with its data, lost or not. `rangesOf`: by the metadata that says so, since a later one may lack the tablet. */
  async remove(id: number, rangesOf = this.#options.rangesOf): Promise<void> {
    const tablet = this.#tablets.get(id);
    const isLost = this.lost.has(id);
    if (tablet === undefined && !isLost) return;
    if (tablet !== undefined) this.#forget(tablet);
    // Or it could be appended again after the log has forgotten the replica.
    this.#lost.tails.delete(id);
    await this.#sweeper.remove([id], (content) => rangesOf(id, content));
    this.#lost.removed(id);
    if (isLost) this.#snapshots.expectRebuild(id);
  }

  /** Replicas that were given up because of damage, by tablet; each until it is removed. */
  get lost(): ReadonlyMap<number, LostReplica> {
    return this.#lost.byTablet;
  }

  /** It has become known which replica was lost. */
  nameLost(tablet: number, replica: number): void {
    this.#lost.name(tablet, replica);
  }

  /** Gives up what was found damaged at the start, durably. Before `start`, and before any message. */
  settleDamage(): Promise<void> {
    return this.#lost.settle();
  }

  /** Whether a replica still needs all votes. */
  get needsAllVotes(): boolean {
    return [...this.#tablets.values()].some(({ raft }) => raft.needsAllVotes);
  }

  /** Makes durable which replicas are lost. */
  recordLost(): Promise<void> {
    return this.#lost.record();
  }

  /** Gives up all replicas, at once. They are back at the next start, unless `settleDamage` or `recordLost` follows. */
  loseAll(reason: string): void {
    this.#lost.loseAll(reason);
  }

  #forget(tablet: Tablet): void {
    this.#senders.abort(tablet);
    this.#tablets.delete(tablet.id);
    this.#flusher.remove(tablet.id);
    this.#snapshots.abort(tablet.id);
    this.#fit.forget(tablet);
    tablet.abandon();
    tablet.overlay.close();
  }

  /** A frame of Raft messages from another node. */
  receive(from: number, frame: Buffer): void {
    const valid = readRaftFrame(frame, (group, message) => this.#receive(from, group, message), this.#slabOf);
    if (!valid) this.#log.warn({ from }, 'a malformed frame of Raft messages was dropped');
  }

  #receive(from: number, group: number, message: Message): void {
    if (nodeOf(message.from) !== from) return;
    const tablet = this.#tablets.get(group);
    if (tablet === undefined || message.to !== tablet.replica) {
      if (tablet === undefined) this.#early.keep(group, message);
      this.#answerForTheGone(group, message);
      return;
    }
    if (tablet.installing && !isAboutElections(message)) {
      this.#snapshots.whileInstalling(tablet, message);
      return;
    }
    if (asksForSnapshot(message)) {
      this.#snapshots.answer(tablet, message);
      return;
    }
    if (hasForgotten(tablet, message)) {
      this.#options.events.rolledBack?.();
      return;
    }
    if (contradicts(tablet, message)) {
      this.#options.events.diverged?.();
      return;
    }
    if (message.type === MessageType.append) tablet.noteLeaderCommit(message.commit);
    if (this.#rules.hasNoRoomFor(tablet, message)) {
      if (this.#room.isFull) this.#snapshots.foundNoRoom(tablet, message);
      return;
    }
    tablet.raft.step(message);
    this.markDirty(tablet);
  }

  /**
   * A replica stands by one that is not here any more, and did not hear that it has stepped down. It would wait for as long as this
   * node lives. Ids are used once, so what is gone never leads again.
   */
  #answerForTheGone(group: number, message: Message): void {
    if (message.type !== MessageType.fortifyResponse) return;
    const answer = newMessage(MessageType.fortify, message.to, message.from, message.term);
    answer.reject = true;
    this.#outbox.add(group, answer);
    this.#turns.schedule();
  }

  /** Node `from` has said which tablets it leads. Replicas that stand by a leader there that it did not name ask that one. */
  heardLed(from: number, led: ReadonlySet<number>): void {
    for (const tablet of this.#tablets.values()) {
      if (led.has(tablet.id) || nodeOf(tablet.raft.promiseLeader) !== from || tablet.raft.promisedTo === 0) continue;
      tablet.raft.questionLeader();
      this.markDirty(tablet);
    }
  }

  /** The connection to a node was lost: what was sent to it last may not have arrived. */
  peerDown(node: number): void {
    for (const tablet of this.#tablets.values()) {
      for (const { id } of tablet.raft.followers) {
        if (nodeOf(id) === node && tablet.raft.reportUnreachable(id)) this.markDirty(tablet);
      }
    }
  }

  /** Support between this node and `node` began or ended: groups decide at once instead of at their next tick. */
  supportChanged(): void {
    this.#rules.judge();
    for (const tablet of this.#tablets.values()) {
      if (tablet.raft.hasReady()) this.markDirty(tablet);
    }
  }

  /** Another node offers the content of a snapshot. Null refuses it. */
  receiveSnapshot(from: number, header: Buffer): SnapshotSink | null {
    return this.#snapshots.receive(from, header);
  }

  get requests(): RequestBatch {
    return this.#turns.requests;
  }

  markDirty(tablet: Tablet): void {
    this.#turns.markDirty(tablet);
  }

  completeLater(operation: TabletOperation, outcome: Outcome): void {
    this.#turns.completeLater(operation, outcome);
  }

  #tick(): void {
    this.#ticker.tick();
    this.#lost.tick();
    this.#senders.tick();
    this.#tails.tick();
    this.#factory.receipts.expire();
    this.#options.wal.settle();
  }

  #recover(): void {
    const { store, wal, recovery, silentUntil_ms } = this.#options;
    const stored = readMetas(store);
    const lost = lostReplicas({ ...stored, recovery, lastBatch: wal.durableBatch });
    for (const [id, replica] of lost) {
      const group = recovery.groups.get(id);
      this.#lost.add(id, replica, group?.entries.filter(({ index }) => index > group.releasedThrough) ?? []);
    }
    for (const [id, meta] of stored.metas) {
      if (meta?.retired) this.succession.retired.add(id);
      if (meta === null || meta.retired || lost.has(id)) continue;
      const group = recovery.groups.get(id);
      const state = recoveredState(meta, group);
      const { index, term, confState } = state.snapshot;
      if (!isInLog(group, index, term)) {
        // A crash came between the end of a snapshot in the store and the log's new beginning.
        wal.appendSnapshotBase(id, index, term, encodeConfState(confState));
        wal.appendHardState(id, state.hardState);
      }
      const tablet = this.#add(id, meta.replica, meta.installing ? state : withAppliedEntries(state, group), meta);
      tablet.recover(meta, Math.max(state.snapshot.term, state.entries.at(-1)?.term ?? 0));
      tablet.raft.needsAllVotes = this.#options.needsAllVotes === true;
      tablet.withholdVotes(silentUntil_ms, this.clock.monotonic_ms());
    }
    // Or every entry that the WAL had would stay in memory for as long as the node runs.
    recovery.groups.clear();
  }

  #add(id: number, replica: ReplicaId, state: RaftState, meta: TabletMeta): Tablet {
    assert(!this.#tablets.has(id) && !this.lost.has(id), 'a replica takes the place of no other');
    const tablet = this.#factory.tablet(id, replica, state);
    this.#rules.replicaAdded();
    this.#tablets.set(id, tablet);
    this.#flusher.add(tablet, meta);
    this.#ticker.stir(tablet);
    return tablet;
  }
}

/** Requests for votes, and the word of a leader that it leads no more, without which none would be given. */
function isAboutElections({ type, reject }: Message): boolean {
  return type === MessageType.vote || type === MessageType.preVote || (type === MessageType.fortify && reject);
}
