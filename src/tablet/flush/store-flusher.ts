/**
 * Moves what is applied from the overlays into the store, and lets go of the log that is not needed any more.
 *
 * Tablets take turns (flush-schedule.ts), since a flush with many changes costs less for each.
 *
 * The WAL is bounded by `walBytesMax`, and on a small disk by what that has left. Past the bound, whoever holds its oldest segment is flushed.
 *
 * A flush that finds no room is followed by one of all tablets, in steps, removals first. If that finds none either, it is tried again
 * later with what has been applied by then, which may be the removal that makes some.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { isNoRoom } from '../../storage/errors.ts';
import type { ByteKey, KeyRange, MayRest, OrderedStore } from '../../storage/ordered-store.ts';
import { FlushSet } from '../../storage/overlay/flush-set.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { LogRetention } from '../log/log-retention.ts';
import type { DiskRoom } from '../room/disk-room.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters } from '../tablet-host-options.ts';
import { encodeTabletMeta, logWitness, metaKey, metaOf, type TabletMeta } from '../tablet-meta.ts';
import { FlushSchedule, type FlushScheduleOptions, type Pressure } from './flush-schedule.ts';
import type { StoreQueue } from './store-queue.ts';
import { NODE_TABLETS, WritePace } from './write-pace.ts';

/** What the last flush takes, so that a node stops within seconds. The rest is replayed from the log, which is quicker. */
const LAST_FLUSH_CHANGES_MAX = 200_000;
const PACE_INTERVAL_MS = 100;
/** A flush rests only while it frees memory so many times faster than writers take it. They have a head start of a part of the limit. */
const AHEAD_FACTOR = 2;
const HEAD_START_PART = 1 / 128;
/** With less on the disk, the log and what was deleted should go at once. */
const RESTING_FREE_BYTES_MIN = 1024 ** 3;
/** Other tablets keep their log for as long as a flush lasts. */
const RESTING_MS_MAX = 30_000;
const CORRECTING_TURN_MS = 1;
/** Of the room that the disk has left, what the WAL's older segments may take, and what may wait for the store. */
const DISK_PART = 1 / 2;

export interface StoreFlusherOptions extends FlushScheduleOptions {
  readonly clock: Clock;
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly counters: HostCounters;
  readonly retention: LogRetention;
  readonly walBytesMax: number;
  readonly room: Pick<DiskRoom, 'spareBytes' | 'roomBytes'>;
  /** True for the tablet that has the metadata, which is small and must go on. */
  readonly isWaitedFor: (tablet: number) => boolean;
  /** Rejects when the log finds no room. */
  readonly whenDurable: (walBatch: number) => Promise<void>;
  readonly failed: (error: Error) => void;
}

export class StoreFlusher {
  readonly #options: StoreFlusherOptions;
  /** What the store holds of each replica. */
  readonly #flushedMeta = new Map<number, TabletMeta>();
  readonly #schedule: FlushSchedule;
  /** Tablets that may hold something for the store. */
  readonly #unflushed = new Set<Tablet>();
  readonly #pace: WritePace;
  /** What all tablets were told last. */
  #told = { delay_ms: 0, hasMemory: true };
  /** A flush in the background runs, or waits for room. */
  #flushing = false;
  /** What the store lacks is no older than this. */
  #waitingSince_ms = 0;
  /** A flush has failed for another reason than room: there is none after it. */
  #hasFailed = false;
  /** The last flush has found no room. */
  lacksRoom = false;
  /** Calls of `flushNow` that have not ended. No other flush queues behind them, as another such call may follow at once. */
  #urgent = 0;
  #isStarted = false;
  #isStopped = false;
  /** None while there is nothing to flush. */
  #timers: Timer[] = [];
  /** The memory that the tablets hold for the store. */
  heldBytes = 0;
  /** Followers take no entries. Only their own memory counts: that of leaders may wait for the followers of other nodes. */
  isBehindLeaders = false;

  constructor(options: StoreFlusherOptions) {
    this.#options = options;
    this.#schedule = new FlushSchedule(options);
    this.#pace = new WritePace(options.limits.overlayBytesMax);
  }

  /** What the store has yet to take, rather more than less. */
  get waitingBytes(): number {
    let bytes = 0;
    for (const { overlay } of this.#unflushed) bytes += overlay.bytes;
    return bytes;
  }

  start(): Timer {
    const { wal } = this.#options;
    // The WAL may not have recorded the last releases, and an idle tablet has no flush that would repeat them.
    for (const [tablet, meta] of this.#flushedMeta) wal.releaseThrough(tablet, meta.appliedIndex);
    this.#isStarted = true;
    this.#wake();
    return {
      cancel: () => {
        this.#isStarted = false;
        this.#sleep();
      },
    };
  }

  #wake(): void {
    if (!this.#isStarted || this.#timers.length > 0) return;
    const { clock } = this.#options;
    this.#timers = [
      clock.every(this.#schedule.round_ms, () => {
        this.#schedule.noteRound(this.#unflushed);
        this.#flushInBackground();
      }),
      clock.every(PACE_INTERVAL_MS, () => {
        this.#setPace();
        this.#tellLag();
        if (this.#unflushed.size === 0 && this.#pace.delay_ms === 0) this.#sleep();
        const { isShortOfDisk, holders } = this.#pressure();
        if (isShortOfDisk || holders.length > 0) this.#flushInBackground();
      }),
    ];
  }

  #sleep(): void {
    for (const timer of this.#timers.splice(0)) timer.cancel();
  }

  #pressure(): Pressure {
    const { wal, walBytesMax, room } = this.#options;
    const isPastBound = wal.closedBytes > Math.min(walBytesMax, DISK_PART * room.spareBytes);
    return {
      heldBytes: this.#heldNow(),
      isShortOfDisk: this.waitingBytes > DISK_PART * room.roomBytes,
      holders: isPastBound ? wal.holdersOfOldest : [],
    };
  }

  /** Between two flushes of a busy tablet the store would else take its keys for quiet, and rewrite them all for a few changes. */
  #tellLag(): void {
    const { clock, store, flushInterval_ms, busyFlushInterval_ms = flushInterval_ms } = this.#options;
    if (!this.#flushing) this.#waitingSince_ms = this.#schedule.waitingSince_ms(this.#unflushed);
    // A tablet that cannot be flushed must not keep the garbage of others for ever.
    store.setWriteLag(Math.min(clock.monotonic_ms() - this.#waitingSince_ms, busyFlushInterval_ms + RESTING_MS_MAX));
  }

  #setPace(): void {
    const { tablets, limits } = this.#options;
    const nodeBytesMax = NODE_TABLETS * limits.overlayBytesMax;
    let followed = 0;
    let all = 0;
    let most = 0;
    for (const { overlay, raft } of this.#unflushed) {
      const { heldBytes } = overlay;
      if (!raft.isLeader) followed += heldBytes;
      all += heldBytes;
      most = Math.max(most, heldBytes);
    }
    this.heldBytes = all;
    this.#pace.note(all, most);
    this.isBehindLeaders = followed > nodeBytesMax;
    const told = { delay_ms: this.#pace.delay_ms, hasMemory: all <= nodeBytesMax };
    if (told.delay_ms === this.#told.delay_ms && told.hasMemory === this.#told.hasMemory) return;
    this.#told = told;
    for (const tablet of tablets.values()) this.#tellPace(tablet);
  }

  #tellPace(tablet: Tablet): void {
    tablet.throttle.delay_ms = this.#told.delay_ms;
    tablet.throttle.hasMemory = this.#told.hasMemory || this.#options.isWaitedFor(tablet.id);
  }

  /** The tablet has appended or applied entries. */
  changed(tablet: Tablet): void {
    if (this.#unflushed.has(tablet)) return;
    this.#unflushed.add(tablet);
    this.#schedule.changed(tablet);
    this.#wake();
  }

  /** A replica is there from now on; the store says `meta` of it. */
  add(tablet: Tablet, meta: TabletMeta): void {
    this.#options.retention.flushed(tablet, tablet.raft.appliedIndex);
    this.#tellPace(tablet);
    this.#schedule.add(tablet);
    this.#flushedMeta.set(tablet.id, meta);
  }

  remove(tablet: number): void {
    for (const each of this.#unflushed) if (each.id === tablet) this.#unflushed.delete(each);
    this.#options.retention.forget(tablet);
    this.#flushedMeta.delete(tablet);
    this.#schedule.remove(tablet);
  }

  /** A snapshot has replaced the replica's state, and is about to move its log. */
  replacing(tablet: Tablet): void {
    this.#options.retention.forget(tablet.id);
  }

  replaced(tablet: Tablet): void {
    this.#options.retention.flushed(tablet, tablet.raft.appliedIndex);
    this.#flushedMeta.set(tablet.id, metaOf(tablet, false));
  }

  #flushInBackground(): void {
    if (this.#flushing || this.#urgent > 0 || this.#isStopped) return;
    const { queue, failed } = this.#options;
    this.#tellLag();
    const due: Tablet[] = [];
    for (const tablet of this.#schedule.takeDue(this.#unflushed, this.#pressure())) {
      if (tablet.raft.appliedIndex !== this.#flushedMeta.get(tablet.id)?.appliedIndex) due.push(tablet);
      else if (tablet.overlay.heldBytes === 0) this.#unflushed.delete(tablet);
    }
    if (due.length === 0) return;
    this.#flushing = true;
    queue
      .runWhenRoom(() => this.#flushOrMakeRoom(due))
      .then(
        () => {
          this.#flushing = false;
          // The store does not rest while somebody waits for it.
          this.#flushInBackground();
        },
        (error: unknown) => {
          if (!isNoRoom(error)) failed(error instanceof Error ? error : new Error(String(error)));
        },
      );
  }

  /** Everything up to here is in the store; -1 without such a replica. */
  flushedIndexOf(tablet: number): number {
    return this.#flushedMeta.get(tablet)?.appliedIndex ?? -1;
  }

  /** Flushes these tablets before their turn. Rejects when there is no room. */
  async flushNow(tablets: readonly Tablet[]): Promise<void> {
    this.#urgent += 1;
    try {
      await this.#options.queue.run(() => this.#flushOrMakeRoom(tablets));
    } finally {
      this.#urgent -= 1;
      this.#schedule.keepStoreFree();
    }
  }

  /** The last flush of a node that stops. The log has what it leaves out. */
  async flushAll(): Promise<void> {
    const { queue, tablets } = this.#options;
    this.#isStopped = true;
    await queue.run(async () => {
      let changes = 0;
      const last: Tablet[] = [];
      for (const tablet of [...tablets.values()].sort((a, b) => a.overlay.cellCount - b.overlay.cellCount)) {
        changes += tablet.overlay.cellCount;
        if (changes <= LAST_FLUSH_CHANGES_MAX) last.push(tablet);
      }
      await this.#flush(last, false);
    });
  }

  async #flushOrMakeRoom(due: readonly Tablet[]): Promise<void> {
    if (this.#isStopped) return;
    try {
      if (!this.lacksRoom) return await this.#flush(due, false);
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      this.lacksRoom = true;
    }
    await this.#flush(this.#options.tablets.values(), true);
    this.lacksRoom = false;
  }

  /** Moves what is applied into the store, with each tablet's applied index in the same transaction. Run in the queue. */
  async #flush(tablets: Iterable<Tablet>, inSteps: boolean): Promise<void> {
    if (this.#hasFailed) return;
    const { wal, store, counters, whenDurable } = this.#options;
    const flushed: { tablet: Tablet; set: FlushSet | null; meta: TabletMeta }[] = [];
    const before: [ByteKey, Uint8Array][] = [];
    const ranges: KeyRange[] = [];
    const trailer: [ByteKey, Uint8Array][] = [];
    const sets: FlushSet[] = [];
    for (const tablet of tablets) {
      if (tablet.installing || this.#options.tablets.get(tablet.id) !== tablet) continue;
      const index = tablet.raft.appliedIndex;
      if (index === this.#flushedMeta.get(tablet.id)?.appliedIndex) continue;
      const set = tablet.overlay.beginFlush();
      if (set !== null) {
        assert(set.throughIndex === index, 'the index that is stored is that of the data');
        sets.push(set);
        for (const range of set.ranges) ranges.push(range);
        if (inSteps) before.push([metaKey(tablet.id), this.#metaDuringFlush(tablet)]);
      }
      const meta = metaOf(tablet, false);
      flushed.push({ tablet, set, meta });
      trailer.push([metaKey(tablet.id), encodeTabletMeta(meta)]);
    }
    if (flushed.length === 0) return;
    try {
      // The store must not run ahead of the log: an applied entry can be on a quorum and not yet on this disk.
      await whenDurable(wal.flush());
      trailer.push(logWitness(wal.durableBatch));
      // Steps may store the deletions alone. That leaves a mixture, which has to be known as one.
      if (inSteps) await store.write([], [], before);
      await store.write(ranges, FlushSet.entriesOf(sets), trailer, inSteps, this.#paceOf(sets));
    } catch (error) {
      for (const { tablet, set } of flushed) if (set !== null) tablet.overlay.abortFlush(set);
      if (isNoRoom(error)) counters.flushesAborted += 1;
      else this.#hasFailed = true;
      throw error;
    }
    await this.#correctCaches(sets);
    counters.flushes += 1;
    for (const { tablet, set, meta } of flushed) {
      if (set !== null) {
        counters.flushedChanges += set.entryCount;
        tablet.overlay.endFlush(set);
      }
      if (this.#options.tablets.get(tablet.id) !== tablet) continue;
      this.#flushedMeta.set(tablet.id, meta);
      wal.releaseThrough(tablet.id, meta.appliedIndex);
      if (!tablet.installing) this.#options.retention.flushed(tablet, meta.appliedIndex);
    }
  }

  /** A flush that nobody waits for is spread in time, and so is the correction of the read caches. */
  #paceOf(sets: readonly FlushSet[]): MayRest {
    const { clock, queue, limits, room } = this.#options;
    const until_ms = clock.monotonic_ms() + RESTING_MS_MAX;
    const changes = sets.reduce((sum, set) => sum + set.entryCount, 1);
    const freedBytes = sets.reduce((sum, set) => sum + set.heldBytes, 0);
    const allowedBytes = this.#heldNow() + limits.overlayBytesMax * HEAD_START_PART;
    return (written) => {
      if (written > 0) sets.some((set) => set.correctCache());
      if (this.#urgent > 0 || queue.waiting > 0 || this.#isStopped || !this.#isStarted) return false;
      if (this.#told.delay_ms > 0 || room.spareBytes < RESTING_FREE_BYTES_MIN || clock.monotonic_ms() > until_ms)
        return false;
      return this.#heldNow() <= allowedBytes + (Math.min(1, written / changes) * freedBytes) / AHEAD_FACTOR;
    };
  }

  #heldNow(): number {
    let bytes = 0;
    for (const { overlay } of this.#unflushed) bytes += overlay.heldBytes;
    return bytes;
  }

  async #correctCaches(sets: readonly FlushSet[]): Promise<void> {
    const { clock } = this.#options;
    let since_ms = clock.monotonic_ms();
    while (sets.some((set) => set.correctCache())) {
      if (clock.monotonic_ms() - since_ms < CORRECTING_TURN_MS) continue;
      await new Promise<void>((resolve) => clock.after(0, resolve));
      since_ms = clock.monotonic_ms();
    }
  }

  /** What the store says until a flush that begins now has ended. */
  #metaDuringFlush(tablet: Tablet): Buffer {
    const flushed = this.#flushedMeta.get(tablet.id);
    assert(flushed !== undefined, 'a replica has been in the store since it was made');
    assert(flushed.appliedIndex < tablet.raft.appliedIndex, 'the store never goes back');
    // After a snapshot, or a flush that was cut off, the store is a mixture already, and may be one of later entries.
    const consistentIndex = Math.max(tablet.raft.appliedIndex, tablet.consistentIndex);
    return encodeTabletMeta({ ...flushed, consistentIndex });
  }
}
