/**
 * The node's write-ahead log, shared by all its Raft groups: the one place where "durable" is decided.
 *
 *   append*  copy a record into the open batch
 *   flush    asks for the open batch to be written; it is, as soon as the write before it is durable
 *   onDurable(n)  all batches up to n are durable
 *
 * One write is in flight; everything that arrives meanwhile is the next batch (group commit). A write that fails is the
 * end: what is on disk is unknown from then on, so `onError` is called, nothing more is ever reported durable, and the
 * host ends the process (fsync errors cannot be retried: the kernel forgets the pages). A full disk is no such failure: the batch
 * waits, and is written anew, every byte of it, when `tryAgain` is called and there is room.
 *
 * Formats: wal/format.ts. Reading it back: wal/recovery.ts. Files: wal/segments.ts.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import type { Prng } from '../../base/prng.ts';
import type { Entry, HardState, LogIndex, Term } from '../../raft/types.ts';
import { isDiskFull, WalFullError, WalWriteError } from '../errors.ts';
import { WalBatch } from './batch.ts';
import { BLOCK_BYTES, CHECKPOINT_AT, padded, putSegmentHeader, putUint53, RecordKind, segmentName } from './format.ts';
import { type GroupState, WalGroupTable } from './group-table.ts';
import { recoverLog } from './recovery.ts';
import { WalSegment, WalSegments } from './segments.ts';
import type { WalOptions, WalRecovery } from './types.ts';

export type { WalOptions, WalRecovery } from './types.ts';

const WAL_SEGMENT_BYTES = 64 * 1024 * 1024;
/** Room for the header, a small checkpoint and a batch. */
const WAL_SEGMENT_BYTES_MIN = 64 * 1024;

const noData = new Uint8Array(0);

const State = { running: 0, closing: 1, closed: 2, failed: 3 } as const;

export class Wal {
  /** Called with the number of the highest durable batch. */
  onDurable: (batch: number) => void = () => undefined;
  /** Called once. The host ends the process. */
  onError: (error: Error) => void = () => undefined;
  /** Called whenever `isStalled` has become true. */
  onStalled: () => void = () => undefined;
  /** Of the entries that were appended since the log was opened. */
  appendedBytes = 0;
  readonly segmentBytes: number;
  readonly #blockBytes: number;
  readonly #segments: WalSegments;
  readonly #logger: Logger;
  readonly #prng: Prng;
  readonly #groups: WalGroupTable;
  /** Oldest first; the last one is written. Empty only before the first write of a new log. */
  readonly #files: WalSegment[];
  #salt: number;
  #position: number;
  #previousCrc: number;

  #open = new WalBatch();
  #spare = new WalBatch();
  #openSequence: number;
  #flushRequested = false;
  /** The newest batch was written by `settle`: nothing is lost if it is. */
  #settled = true;
  /** The batch whose write is in flight, null when idle. */
  #writing: WalBatch | null = null;
  #writingSequence = 0;
  /** Where the batch in flight goes; what stands before it when it begins a segment. */
  #writingAt = 0;
  #writingHead: Buffer | null = null;
  /** What is to be done anew when there is room on the disk; null while nothing waits for it. */
  #whenRoom: (() => void) | null = null;
  #roomError: Error | null = null;
  #durableBatch: number;
  #state: number = State.running;
  #onIdle: (() => void) | null = null;
  readonly #hardStateData = Buffer.alloc(8);
  readonly #onWritten = (error: Error | null): void => this.#written(error);

  static async open(options: WalOptions): Promise<{ wal: Wal; recovery: WalRecovery }> {
    const { disk, folder, logger } = options;
    const segmentBytes = options.segmentBytes ?? WAL_SEGMENT_BYTES;
    assert(
      segmentBytes >= WAL_SEGMENT_BYTES_MIN && segmentBytes % 4_096 === 0,
      'segments are whole pages, 64 KiB or more',
    );
    await disk.makeFolder(folder);
    const log = await recoverLog(disk, folder, options.givesUpUnread);

    let prepared = null;
    const last = log.segments[log.segments.length - 1];
    for (const file of log.prepared) {
      const number = (last?.number ?? file.number - 1) + 1;
      if (file.clean && file.number === number && file.file.size === segmentBytes) {
        prepared = file;
        continue;
      }
      await file.file.close();
      await disk.remove(`${folder}/${segmentName(file.number)}`);
    }
    const segments = new WalSegments({
      disk,
      folder,
      logger,
      segmentBytes,
      spares: log.spares,
      lastNumber: prepared?.number ?? last?.number ?? 0,
      prepared,
    });
    const files = log.segments.map((segment) => {
      const file = new WalSegment(segment.number, segment.file, segment.header?.firstSequence ?? 0);
      file.lastIndexes = segment.lastIndexes;
      return file;
    });
    const groups = new WalGroupTable(log.replay.groups.values());
    groups.clampLastIndexes(files);
    for (const damage of log.damage) logger.error({ ...damage }, 'the write-ahead log is damaged');
    if (log.tornTail)
      logger.info({ folder }, 'the last write to the log was cut off; nobody was told that it was durable');

    const wal = new Wal(options, segments, groups, files, {
      salt: last?.header?.salt ?? 0,
      position: log.tailOffset,
      previousCrc: log.previousCrc,
      nextSequence: log.nextSequence,
    });
    segments.prepare();
    await segments.settled();
    const recovery = { groups: log.replay.groups, damage: log.damage, tornTail: log.tornTail };
    return { wal, recovery };
  }

  private constructor(
    options: WalOptions,
    segments: WalSegments,
    groups: WalGroupTable,
    files: WalSegment[],
    tail: { salt: number; position: number; previousCrc: number; nextSequence: number },
  ) {
    this.segmentBytes = options.segmentBytes ?? WAL_SEGMENT_BYTES;
    this.#blockBytes = options.blockBytes ?? BLOCK_BYTES;
    assert(BLOCK_BYTES % this.#blockBytes === 0, 'a segment is whole blocks');
    this.#segments = segments;
    this.#logger = options.logger;
    this.#prng = options.prng;
    this.#groups = groups;
    this.#files = files;
    this.#salt = tail.salt;
    this.#position = tail.position;
    this.#previousCrc = tail.previousCrc;
    this.#openSequence = tail.nextSequence;
    this.#durableBatch = tail.nextSequence - 1;
  }

  /** Highest batch known to be durable. */
  get durableBatch(): number {
    return this.#durableBatch;
  }

  /** The batch that holds the newest record: everything appended so far is durable when it is. */
  get newestBatch(): number {
    return this.#open.isEmpty ? this.#openSequence - 1 : this.#openSequence;
  }

  /** True while a write is in flight; its end is told by `onDurable`. */
  get isWriting(): boolean {
    return this.#writing !== null;
  }

  /** Not null: no room for the next segment. Writes still work until this one is full; refuse what can be refused. */
  get spaceError(): Error | null {
    return this.#roomError ?? this.#segments.spaceError;
  }

  /** A batch waits for room on the disk: nothing becomes durable until there is some and `tryAgain` has been called. */
  get isStalled(): boolean {
    return this.#whenRoom !== null;
  }

  /** What can still be appended without asking the disk for room. A batch that begins the next segment leaves the rest of this one unused. */
  get roomBytes(): number {
    if (this.#roomError !== null) return 0;
    const file = this.#files[this.#files.length - 1];
    const left = file === undefined ? 0 : file.file.size - this.#position;
    return Math.max(0, Math.max(left, this.#segments.preparedBytes - CHECKPOINT_AT) - this.openBytes);
  }

  /** So many freed segments are kept for use again; more are removed. */
  keepSpares(count: number): void {
    if (this.#state === State.running) this.#segments.keepSpares(count);
  }

  /**
   * Asked before a new file is made ahead of need; a refusal counts as a full disk. A log that has no older segment to use again does
   * not ask, nor does a batch that waits.
   */
  growOnlyIf(mayGrow: () => boolean): void {
    this.#segments.mayGrow = () => this.#files.length < 2 || mayGrow();
  }

  /** Does anew what has failed for want of room. To be called now and then while there is a `spaceError`. */
  tryAgain(): void {
    if (this.#state === State.closed || this.#state === State.failed) return;
    const again = this.#whenRoom;
    this.#whenRoom = null;
    if (again !== null) again();
    else if (this.#segments.spaceError !== null) {
      // An old segment is free for reuse once its release is durable, and on a full disk no other write may come.
      this.flush();
      this.#segments.prepare();
    }
  }

  /** Segment files in use, for metrics and tests. */
  get segmentCount(): number {
    return this.#files.length;
  }

  /** Of the segments before the one that is written. */
  get closedBytes(): number {
    return this.#files.slice(0, -1).reduce((sum, { file }) => sum + file.size, 0);
  }

  /** Of all its files, the prepared one and the spares included. */
  get fileBytes(): number {
    return this.#files.reduce((sum, { file }) => sum + file.size, this.#segments.unusedBytes);
  }

  /** The groups whose entries keep the oldest segment from being freed. */
  get holdersOfOldest(): readonly number[] {
    return this.#files.length > 1 ? this.#groups.holdersOf(this.#files[0] as WalSegment) : [];
  }

  /** Whether the oldest segment is kept for these tails and for nothing else. `tails`: the first index of each, by group. */
  isHeldOnlyBy(tails: ReadonlyMap<number, LogIndex>): boolean {
    const oldest = this.#files[0];
    return oldest !== undefined && this.#groups.isNeededOnlyFor(oldest, tails);
  }

  /** Bytes of records that wait for `flush` or for the write in flight: for back-pressure. */
  get openBytes(): number {
    return this.#open.isEmpty ? 0 : this.#open.paddedBytes;
  }

  // ---- appending: everything is copied before these return, but for large data, which nobody may change any more

  /** An entry at an index that exists replaces it and drops all that follow. */
  appendEntry(group: number, entry: Entry): void {
    const state = this.#groups.obtain(group);
    if (entry.index <= state.lastIndex) this.#truncated(group, entry.index);
    else assert(entry.index === state.lastIndex + 1 || state.lastIndex === 0, 'entries follow each other');
    state.lastIndex = entry.index;
    state.lastEntryBatch = this.#openSequence;
    this.appendedBytes += entry.data.length;
    this.#add(RecordKind.entry, entry.type, group, entry.term, entry.index, entry.data);
  }

  appendHardState(group: number, hardState: HardState): void {
    const state = this.#groups.obtain(group);
    assert(hardState.term >= state.term, 'terms ascend');
    state.hasHardState = true;
    state.term = hardState.term;
    state.vote = hardState.vote;
    state.commit = hardState.commit;
    putUint53(this.#hardStateData, hardState.vote, 0);
    this.#add(RecordKind.hardState, 0, group, hardState.term, hardState.commit, this.#hardStateData);
  }

  /**
   * The log of the group is empty now and begins after `index`: the store holds a snapshot of it. `data` (the
   * configuration) is given back by recovery.
   */
  appendSnapshotBase(group: number, index: LogIndex, term: Term, data: Uint8Array): void {
    const state = this.#groups.obtain(group);
    state.base = { index, term, data: Buffer.from(data) };
    state.lastIndex = index;
    state.released = Math.max(state.released, index);
    this.#forgetEntries(group);
    this.#add(RecordKind.snapshotBase, 0, group, term, index, data);
  }

  /** The replica has left this node (or is rebuilt): nothing of the group is kept. The number may be used again. */
  removeGroup(group: number): void {
    this.#groups.remove(group);
    this.#forgetEntries(group);
    this.#add(RecordKind.removeGroup, 0, group, 0, 0, noData);
  }

  // ---- writing

  /** Asks for everything appended so far to become durable; returns the number of the batch that it is in. */
  flush(): number {
    if (this.#open.isEmpty) return this.#openSequence - 1;
    const number = this.#openSequence;
    // While it closes, what the host still adds is not written: else a busy host would keep it open for ever.
    if (this.#state !== State.running) return number;
    this.#flushRequested = true;
    if (this.#writing === null) this.#startWrite();
    return number;
  }

  /**
   * Called when the log is at rest: writes what waits for the next batch, or an empty one, so that the last batch that anybody
   * was told of is vouched for, and damage to it cannot be taken for a write that was cut off (wal/recovery.ts).
   */
  settle(): void {
    if (this.#settled || this.#state !== State.running || this.#writing !== null) return;
    this.#startWrite();
    this.#settled = true;
  }

  /** Entries of the group up to `index` are durable in the store. */
  releaseThrough(group: number, index: LogIndex): void {
    if (this.#groups.release(group, index)) this.#recycle();
  }

  /** Writes what was appended, ends the log with an empty batch (so that its tail is vouched for) and closes the files. */
  async close(): Promise<void> {
    if (this.#state === State.running) {
      if (!this.#open.isEmpty) this.flush();
      this.#state = State.closing;
      await this.#idle();
      if (this.#state === State.closing && this.#files.length > 0 && !this.isStalled) {
        this.#flushRequested = true;
        this.#startWrite();
        await this.#idle();
      }
      if (this.#state === State.closing) this.#state = State.closed;
    }
    this.#whenRoom = null;
    await this.#segments.close();
    for (const segment of this.#files.splice(0)) await segment.file.close();
  }

  /** For a start that has failed. A further batch would hide a torn or lost end from the next one. */
  closeUnwritten(): Promise<void> {
    assert(this.#open.isEmpty && this.#writing === null, 'a log that is left as it is has taken no records');
    this.#state = State.closed;
    return this.close();
  }

  #add(kind: RecordKind, type: number, group: number, term: number, index: number, data: Uint8Array): void {
    assert(this.#state !== State.closed, 'a closed log takes no records');
    this.#open.add(kind, type, group, term, index, data);
  }

  #startWrite(): void {
    if (this.#state === State.failed) return;
    assert(this.#writing === null, 'one write of the log is in flight');
    const batch = this.#open;
    this.#flushRequested = false;
    this.#settled = false;
    this.#writing = batch;
    this.#writingSequence = this.#openSequence;
    this.#openSequence += 1;
    this.#open = this.#spare;

    const file = this.#files[this.#files.length - 1];
    const end = Math.ceil((this.#position + batch.paddedBytes) / this.#blockBytes) * this.#blockBytes;
    // A log of version 0.1 may end in the middle of a block.
    if (file === undefined || end > file.file.size || this.#position % this.#blockBytes !== 0) {
      this.#rotate(batch);
      return;
    }
    batch.fillBlock(this.#position, this.#blockBytes);
    this.#previousCrc = batch.close(this.#salt, this.#previousCrc, this.#writingSequence, this.#writingSequence - 1);
    this.#writingAt = this.#position;
    this.#writingHead = null;
    this.#position += batch.paddedBytes;
    this.#write(file, batch);
  }

  #write({ file }: WalSegment, batch: WalBatch): void {
    assert(this.#position % this.#blockBytes === 0, 'a write of the log shares no block with the next');
    const head = this.#writingHead;
    const pieces = head === null ? batch.pieces() : [head, ...batch.pieces()];
    file.writeDurably(this.#writingAt, pieces, this.#onWritten);
  }

  /** Writes the batch as the first of the next segment. */
  #rotate(batch: WalBatch): void {
    // Taken now, while every record before and in this batch, and none after it, is in the table.
    const checkpoint = this.#groups.checkpoint();
    const lastIndexes = this.#groups.entriesSince(this.#files[this.#files.length - 1]?.firstSequence ?? 0);
    const firstSequence = this.#writingSequence;
    const batchAt = CHECKPOINT_AT + padded(checkpoint.length);
    batch.fillBlock(batchAt, this.#blockBytes);
    const bytesNeeded = Math.ceil((batchAt + batch.paddedBytes) / BLOCK_BYTES) * BLOCK_BYTES;

    const begin = (next: { number: number; file: WalSegment['file'] }): void => {
      const full = this.#files[this.#files.length - 1];
      if (full !== undefined) {
        // What recovery or an earlier segment's life put there stays: it is the higher bound.
        for (const [group, index] of lastIndexes) {
          full.lastIndexes.set(group, Math.max(index, full.lastIndexes.get(group) ?? 0));
        }
      }
      const segment = new WalSegment(next.number, next.file, firstSequence);
      this.#files.push(segment);
      this.#salt = this.#prng.uint32();
      const previousCrc = this.#previousCrc;
      this.#previousCrc = batch.close(this.#salt, previousCrc, firstSequence, firstSequence - 1);
      const head = Buffer.alloc(batchAt);
      putSegmentHeader(head, {
        salt: this.#salt,
        number: next.number,
        firstSequence,
        previousCrc,
        checkpointLength: checkpoint.length,
        checkpointCrc: crc32(checkpoint),
        fileBytes: next.file.size,
      });
      checkpoint.copy(head, CHECKPOINT_AT);
      this.#position = batchAt + batch.paddedBytes;
      this.#writingAt = 0;
      this.#writingHead = head;
      this.#write(segment, batch);
    };

    const ready = this.#segments.take(bytesNeeded);
    if (ready !== null) {
      begin(ready);
      return;
    }
    const obtain = (): void => {
      this.#segments.obtain(bytesNeeded).then(begin, (error: Error) => {
        if (error instanceof WalFullError) this.#waitForRoom(error, obtain);
        else this.#fail(error);
      });
    };
    obtain();
  }

  #waitForRoom(error: Error, again: () => void): void {
    if (this.#state === State.closed || this.#state === State.failed) return;
    if (this.#roomError === null) this.#logger.error({ error }, 'the write-ahead log waits for room on the disk');
    this.#roomError = error;
    this.#whenRoom = again;
    this.#becomeIdle();
    this.onStalled();
  }

  #written(error: Error | null): void {
    const batch = this.#writing;
    assert(batch !== null, 'a write ends once');
    if (error !== null) {
      const file = this.#files[this.#files.length - 1] as WalSegment;
      const path = this.#segments.path(file.number);
      // On a file system that copies what it writes a prepared file reserves nothing. What did not fit is written anew from the first
      // byte to the last, so that it does not matter what the kernel has forgotten of it.
      if (isDiskFull(error)) {
        this.#waitForRoom(new WalFullError(path, batch.paddedBytes, error), () => this.#write(file, batch));
      } else this.#eraseAndFail(file, new WalWriteError(path, error));
      return;
    }
    if (this.#roomError !== null) {
      this.#roomError = null;
      this.#logger.info({}, 'the write-ahead log goes on: there is room on the disk again');
    }
    assert(this.#writingSequence === this.#durableBatch + 1, 'batches become durable in their order');
    this.#durableBatch = this.#writingSequence;
    // Only now: that the next segment's file exists proves to recovery that this one was begun.
    if (this.#writingSequence === this.#files[this.#files.length - 1]?.firstSequence)
      this.#segments.begun(() => this.#position);
    batch.reset();
    this.#spare = batch;
    this.#writing = null;
    // The disk works on the next batch while the host is told about this one.
    if (this.#flushRequested) this.#startWrite();
    this.onDurable(this.#durableBatch);
    this.#recycle();
    if (this.#writing === null) this.#becomeIdle();
  }

  /**
   * Linux keeps the pages of a failed write in its cache as clean ones: the next process would read the batch, take it for durable,
   * and lose it with the power. Zeros get into the cache even if their write fails, too. Writing the last batch again at every
   * start would put an acknowledged one at risk.
   */
  #eraseAndFail({ file }: WalSegment, error: Error): void {
    const bytes = Math.min(this.#position - this.#writingAt, CHECKPOINT_AT);
    file.writeDurably(this.#writingAt, [Buffer.alloc(bytes)], () => this.#fail(error));
  }

  #fail(error: Error): void {
    if (this.#state === State.failed) return;
    this.#state = State.failed;
    this.#logger.error({ error }, 'the write-ahead log has failed; this node has to end');
    this.#becomeIdle();
    this.onError(error);
  }

  #becomeIdle(): void {
    const onIdle = this.#onIdle;
    this.#onIdle = null;
    onIdle?.();
  }

  #idle(): Promise<void> {
    if (this.#writing === null || this.isStalled || this.#state === State.failed) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }

  // ---- what older segments are still needed for

  /** Entries of the group from `index` on are replaced by what is in the open batch. */
  #truncated(group: number, index: LogIndex): void {
    for (const segment of this.#files) {
      const last = segment.lastIndexes.get(group);
      if (last === undefined || last < index) continue;
      segment.lastIndexes.set(group, index - 1);
      segment.heldUntilBatch = this.#openSequence;
    }
    this.#groups.forgetBlocker();
  }

  /** No segment is needed for the group any more, once the open batch is durable. */
  #forgetEntries(group: number): void {
    for (const segment of this.#files) {
      if (segment.lastIndexes.delete(group)) segment.heldUntilBatch = this.#openSequence;
    }
    this.#groups.forgetBlocker();
  }

  /** Gives back the oldest segments, in order: a gap in the numbers would be damage. */
  #recycle(): void {
    if (this.#state !== State.running) return;
    while (this.#files.length > 1) {
      const oldest = this.#files[0] as WalSegment;
      if (this.#groups.isNeeded(oldest)) return;
      if (!oldest.releasesLogged) {
        // Recovery checks that no entry is missing below the first one it finds, so it has to know what was released.
        oldest.releasesLogged = true;
        for (const group of oldest.lastIndexes.keys()) this.#logRelease(group, oldest);
      }
      if (
        this.#durableBatch < oldest.heldUntilBatch ||
        this.#durableBatch < (this.#files[1] as WalSegment).firstSequence
      ) {
        return;
      }
      this.#files.shift();
      this.#groups.forgetBlocker();
      this.#segments.recycle(oldest);
    }
  }

  #logRelease(group: number, segment: WalSegment): void {
    const state: GroupState | undefined = this.#groups.get(group);
    if (state === undefined || state.releaseLogged >= state.released) return;
    state.releaseLogged = state.released;
    segment.heldUntilBatch = this.#openSequence;
    // On a node that is idle, or refuses writes, no other batch would come, and the segment would keep its room.
    this.#settled = false;
    this.#add(RecordKind.released, 0, group, 0, state.released, noData);
  }
}
