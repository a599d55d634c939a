/**
 * What becomes of log entries once the store has them. Those that every member has are dropped. The others stay in memory while the
 * node's budget lasts, and then go to the tablet's backlog on disk, the tablet with the most first. Followers do the same, as one of
 * them may lead when the member returns.
 *
 * A backlog is given up, so that the member gets a snapshot, when it has outgrown the tablet while the member takes nothing: the
 * snapshot is then less than what was missed. A member that gets on keeps it as long as the disk has room.
 *
 * Invariant: a backlog that is not empty ends where the log in memory begins.
 */

import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Entry, LogIndex, OlderEntries } from '../../raft/types.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import { LOG_ENTRY_BYTES } from '../../storage/overlay/overlay.ts';
import { storedBytes } from '../room/stored-bytes.ts';
import type { Tablet } from '../tablet.ts';
import type { BacklogOptions, HostCounters } from '../tablet-host-options.ts';
import { Backlog, slicePart } from './backlog.ts';
import { BacklogFiles } from './backlog-files.ts';

const STEP_MS = 500;
/** While memory lasts no entry goes sooner after its flush: a backup's claim on it may be on its way. */
const GRACE_MS = 2_000;
/** A member that has taken nothing for so long counts as absent. */
const STALLED_MS = 10_000;
const CHUNK_BYTES_MAX = 4 * 1024 * 1024;
/** The part of the disk's free space that backlogs may take. */
const DISK_PART = 1 / 4;

export interface LogRetentionOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly store: OrderedStore;
  readonly counters: HostCounters;
  readonly retainedLogBytes: number;
  readonly backlog?: BacklogOptions | undefined;
  /** What the disk has left; 0 while it counts as full. */
  readonly freeBytes: () => number;
  /** The lowest index of the tablet's snapshots that are on their way; infinite when there is none. */
  readonly snapshotIndex: (tablet: number) => LogIndex;
  readonly markDirty: (tablet: Tablet) => void;
}

/** What one tablet keeps of the entries that the store has. */
interface Kept {
  readonly tablet: Tablet;
  readonly backlog: Backlog;
  /** Those that have not been flushed for `GRACE_MS` yet, oldest first. */
  readonly flushes: { readonly index: LogIndex; readonly at_ms: number }[];
  flushedIndex: LogIndex;
  /** The last entry whose grace is over. */
  settledIndex: LogIndex;
  memoryBytes: number;
  neededAfter: LogIndex;
  advancedAt_ms: number;
  /** The tablet's size is looked at when its backlog passes this. */
  checkAtBytes: number;
}

export class LogRetention {
  /** Of entries that the store has. */
  memoryBytes = 0;
  diskBytes = 0;
  readonly #options: LogRetentionOptions;
  readonly #files: BacklogFiles | null;
  /** Only tablets that keep something. */
  readonly #kept = new Map<number, Kept>();
  #spilling: Kept | null = null;
  #isStopped = false;

  constructor(options: LogRetentionOptions) {
    const { backlog, logger } = options;
    this.#options = options;
    this.#files = backlog === undefined ? null : new BacklogFiles(backlog.disk, backlog.folder, logger);
  }

  start(): Timer {
    return this.#options.clock.every(STEP_MS, () => {
      this.#files?.unloadUnused();
      this.#step();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#files?.close();
  }

  /** The store has everything up to `index`, which is in the tablet's log. */
  flushed(tablet: Tablet, index: LogIndex): void {
    const now_ms = this.#options.clock.monotonic_ms();
    const kept = this.#kept.get(tablet.id) ?? this.#begin(tablet, now_ms);
    this.#count(kept, kept.flushedIndex, index, 1);
    kept.flushedIndex = index;
    kept.flushes.push({ index, at_ms: now_ms });
    if (this.memoryBytes <= this.#options.retainedLogBytes || this.#isStopped) return;
    this.#dropUnneeded(kept, now_ms, 0);
    // A spill that ends looks at all tablets anyway.
    if (this.#spilling === null || this.#isDiskTooSlow) this.#step();
  }

  /** The replica leaves, or a snapshot replaces its state. */
  forget(tablet: number): void {
    const kept = this.#kept.get(tablet);
    if (kept === undefined) return;
    this.#dropFromDisk(kept, Number.POSITIVE_INFINITY);
    this.memoryBytes -= kept.memoryBytes;
    this.#kept.delete(tablet);
  }

  olderEntries(tablet: number): OlderEntries {
    return (from, maxBytes) => {
      const kept = this.#kept.get(tablet);
      const chunk = kept?.backlog.chunkWith(from);
      if (kept === undefined || chunk === undefined || this.#files === null) return 'gone';
      const whole = this.#files.read(tablet, chunk, () => this.#resume(kept));
      if (whole === null) return 'pending';
      if (whole === 'damaged') {
        this.#options.logger.warn({ path: chunk.path }, 'log entries cannot be read back; a snapshot is sent instead');
        this.#dropFromDisk(kept, chunk.last);
        return 'gone';
      }
      const part = slicePart(whole, from, maxBytes);
      this.#options.counters.entriesReadBack += part.entries.length;
      if (maxBytes > 0 && part.entries.at(-1)?.index === chunk.last) this.#files.unload(chunk);
      return part;
    };
  }

  #resume({ tablet }: Kept): void {
    tablet.raft.resumeSending();
    this.#options.markDirty(tablet);
  }

  #begin(tablet: Tablet, now_ms: number): Kept {
    const base = tablet.raft.firstIndex - 1;
    const kept: Kept = {
      tablet,
      backlog: new Backlog(),
      flushes: [],
      flushedIndex: base,
      settledIndex: base,
      memoryBytes: 0,
      neededAfter: 0,
      advancedAt_ms: now_ms,
      checkAtBytes: 0,
    };
    this.#kept.set(tablet.id, kept);
    return kept;
  }

  #step(): void {
    if (this.#isStopped) return;
    const { clock, retainedLogBytes } = this.#options;
    const now_ms = clock.monotonic_ms();
    const grace_ms = this.memoryBytes > retainedLogBytes ? 0 : GRACE_MS;
    for (const kept of this.#kept.values()) this.#dropUnneeded(kept, now_ms, grace_ms);
    while (this.diskBytes > this.#diskBytesMax) {
      this.#giveUp(this.#largest(({ backlog }) => backlog.bytes) as Kept, 'the disk has no room for them');
    }
    this.#relieveMemory();
  }

  #dropUnneeded(kept: Kept, now_ms: number, grace_ms: number): void {
    const { tablet, flushes, backlog } = kept;
    while (flushes[0] !== undefined && flushes[0].at_ms + grace_ms <= now_ms) {
      kept.settledIndex = flushes[0].index;
      flushes.shift();
    }
    const snapshotIndex = this.#options.snapshotIndex(tablet.id);
    const neededAfter = Math.min(tablet.raft.neededAfter, snapshotIndex);
    if (neededAfter > kept.neededAfter || Number.isFinite(snapshotIndex)) kept.advancedAt_ms = now_ms;
    kept.neededAfter = neededAfter;
    this.#dropFromDisk(kept, neededAfter);
    if (kept !== this.#spilling) this.#compact(kept, Math.min(neededAfter, this.#releasable(kept)));
    if (kept.flushedIndex < tablet.raft.firstIndex && backlog.isEmpty) this.forget(tablet.id);
    else if (now_ms - kept.advancedAt_ms >= STALLED_MS) void this.#giveUpIfOutgrown(kept);
  }

  #relieveMemory(): void {
    const { retainedLogBytes } = this.#options;
    const relief = (kept: Kept): number =>
      this.#releasable(kept) >= kept.tablet.raft.firstIndex ? kept.memoryBytes : 0;
    while (this.memoryBytes > retainedLogBytes) {
      const kept = this.#largest(relief);
      if (kept === undefined) return;
      if (this.#files === null || this.#diskBytesMax === 0) this.#giveUp(kept, 'the disk has no room for them');
      else if (this.#spilling === null) return void this.#spill(kept, this.#files);
      else if (this.#isDiskTooSlow) this.#giveUp(kept, 'the disk is too slow');
      else return;
    }
  }

  /** Moves the oldest entries in memory to the disk. They leave memory when they are there. */
  async #spill(kept: Kept, files: BacklogFiles): Promise<void> {
    const { id, raft } = kept.tablet;
    const first = raft.firstIndex;
    const entries: Entry[] = [];
    for (let index = first, bytes = 0; index <= this.#releasable(kept) && bytes < CHUNK_BYTES_MAX; index++) {
      const entry = raft.entryAt(index);
      entries.push(entry);
      bytes += entry.data.length + LOG_ENTRY_BYTES;
    }
    this.#spilling = kept;
    const chunk = await files.write(id, { previousTerm: raft.termAt(first - 1), entries });
    this.#spilling = null;
    const isCurrent = this.#kept.get(id) === kept && raft.firstIndex === first;
    if (chunk === null) {
      if (isCurrent) this.#giveUp(kept, 'the disk does not take them');
    } else if (isCurrent && chunk.last <= this.#releasable(kept)) {
      kept.backlog.add(chunk);
      this.diskBytes += chunk.bytes;
      this.#compact(kept, chunk.last);
    } else files.remove([chunk]);
    this.#step();
  }

  async #giveUpIfOutgrown(kept: Kept): Promise<void> {
    const { store, retainedLogBytes } = this.#options;
    const { tablet, backlog } = kept;
    if (backlog.bytes <= Math.max(kept.checkAtBytes, retainedLogBytes / 4)) return;
    kept.checkAtBytes = Number.POSITIVE_INFINITY;
    const size = (await storedBytes(tablet, store)) ?? 2 * backlog.bytes;
    kept.checkAtBytes = size;
    if (this.#kept.get(tablet.id) === kept && backlog.bytes > size) this.#giveUp(kept, 'they are more than the tablet');
  }

  #giveUp(kept: Kept, reason: string): void {
    const { tablet } = kept;
    this.#options.logger.debug({ tablet: tablet.id, reason }, 'log entries that a replica lacks are dropped');
    this.#dropFromDisk(kept, Number.POSITIVE_INFINITY);
    this.#compact(kept, this.#releasable(kept));
    kept.checkAtBytes = 0;
    tablet.raft.forgetOlderEntries();
  }

  /** Backups read the log from memory. */
  #releasable({ tablet, settledIndex }: Kept): LogIndex {
    return Math.min(settledIndex, tablet.backup.keepLogAfter, tablet.raft.stableIndex);
  }

  #compact(kept: Kept, through: LogIndex): void {
    const { raft } = kept.tablet;
    if (through < raft.firstIndex) return;
    assert(through <= kept.flushedIndex, 'the log keeps what the store does not have');
    this.#count(kept, raft.firstIndex - 1, through, -1);
    raft.compact(through);
  }

  #count(kept: Kept, after: LogIndex, through: LogIndex, sign: 1 | -1): void {
    const { raft } = kept.tablet;
    let bytes = 0;
    for (let index = after + 1; index <= through; index++) bytes += raft.entryAt(index).data.length + LOG_ENTRY_BYTES;
    kept.memoryBytes += sign * bytes;
    this.memoryBytes += sign * bytes;
  }

  #dropFromDisk({ backlog }: Kept, through: LogIndex): void {
    const before = backlog.bytes;
    this.#files?.remove(backlog.dropThrough(through));
    this.diskBytes -= before - backlog.bytes;
  }

  get #isDiskTooSlow(): boolean {
    return this.memoryBytes > 2 * Math.max(this.#options.retainedLogBytes, CHUNK_BYTES_MAX);
  }

  get #diskBytesMax(): number {
    const free = this.#options.freeBytes();
    return free === 0 ? 0 : Math.min(this.#options.backlog?.bytesMax ?? 0, (free + this.diskBytes) * DISK_PART);
  }

  #largest(sizeOf: (kept: Kept) => number): Kept | undefined {
    let largest: Kept | undefined;
    let most = 0;
    for (const kept of this.#kept.values()) {
      const size = sizeOf(kept);
      if (size <= most) continue;
      largest = kept;
      most = size;
    }
    return largest;
  }
}
