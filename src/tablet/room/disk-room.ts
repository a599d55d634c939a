/**
 * Polls this node's disk, says whether it is full, and what still fits (docs/internals/storage.md, "A full disk").
 *
 * The log's reserve is the end of the files that it has, which no other program can take. Writes leave it alone.
 *
 * Invariants, as long as nobody else takes from the volume:
 *   1. A node that is not full has its headroom beside all that it has accepted.
 *   2. The WAL prepares no new file from what the store is owed.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import {
  balanceOf,
  hasFileFor,
  headroomOf,
  type Ledger,
  spareSegmentsOf,
  spendableOf,
  writeBytesMax,
} from './ledger.ts';
import type { RoomWaits } from './room-waits.ts';

const POLL_INTERVAL_MS = 250;
/** Work that has failed for want of room is tried again after so many polls. */
const RETRY_POLLS = 4;
/** With so much free and nothing to write, the disk is polled only as often as that. */
const AMPLE_BYTES = 2 * 1024 ** 3;
/** A full node needs half a segment more than its headroom to take writes again, up to this. Otherwise each deletion would let it flap. */
const MARGIN_BYTES_MAX = 8 * 1024 * 1024;
/**
 * A node takes this part of its headroom after it has become full, also when another program has left it nothing. Otherwise it would
 * miss the next write at once, and never reach the deletion behind that.
 */
const GRACE_PART = 1 / 4;
/** A node counts as full for so many polls after it has refused a write for its size. The leader sends it again and again, and has to know. */
const OVERSIZED_POLLS = 20;
/** The log's reserve is a quarter of a segment, up to this. */
const RESERVE_BYTES_MAX = 8 * 1024 * 1024;
/** A segment is used again only once the log has recorded its release. Without this part of the reserve, a full log could never do that. */
const RELEASES_PART = 1 / 8;

export interface DiskRoomOptions {
  readonly clock: Clock;
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly waits: RoomWaits;
  readonly logger: Logger;
  /** Bytes in memory that the store does not have yet. */
  readonly waitingBytes: () => number;
  /** Called after every poll. */
  readonly polled: () => void;
  /** Called when `isFull` has changed. */
  readonly changed: () => void;
}

export class DiskRoom {
  readonly #options: DiskRoomOptions;
  #reason = '';
  /** As of the last poll. Before the first, nothing counts as free. */
  #drawn: Ledger = { free_bytes: 0, used_bytes: 0, owed_bytes: 0 };
  #hasPolled = false;
  #isPolling = false;
  #polls = 0;
  /** Values of `Wal.appendedBytes`: at the last poll, and where the grace of a full node ends. */
  #appendedAtPoll = 0;
  #graceEnd = 0;
  #oversized = { bytes: 0, untilPoll: 0 };

  constructor(options: DiskRoomOptions) {
    this.#options = options;
    options.wal.growOnlyIf(() => this.#grantsSegment());
  }

  /** Why the disk counts as full; empty while it does not. */
  get reason(): string {
    return this.#reason;
  }

  get isFull(): boolean {
    return this.#reason !== '';
  }

  /** What more data could take in the store. */
  get storeRoomBytes(): number {
    const ledger = this.#ledger;
    return this.#options.waits.error === null ? Math.max(0, balanceOf(ledger) - headroomOf(ledger)) : 0;
  }

  /** The same, unless the log needs that room for its next segment. */
  get roomBytes(): number {
    return this.#options.wal.spaceError === null ? this.storeRoomBytes : 0;
  }

  /** What other files than the store's may use. */
  get spareBytes(): number {
    return this.isFull ? 0 : this.roomBytes;
  }

  /** The largest write that a leader here may make. */
  get writeBytesMax(): number {
    return this.#hasPolled ? writeBytesMax(this.#ledger, this.#options.wal.segmentBytes) : Number.POSITIVE_INFINITY;
  }

  /** What the log's files still take when this part of the reserve is left alone. Negative past that point. */
  logBytesAbove(reservePart: number): number {
    return this.#options.wal.roomBytes - Math.max(reservePart, RELEASES_PART) * this.reserveBytes;
  }

  get reserveBytes(): number {
    return Math.min(RESERVE_BYTES_MAX, this.#options.wal.segmentBytes / 4);
  }

  /** The reserve is used up. */
  get isExhausted(): boolean {
    return this.isFull && this.#options.wal.spaceError !== null && this.logBytesAbove(0) < 0;
  }

  get #ledger(): Ledger {
    // A replay appends nothing, and so is not debited.
    const owed_bytes = Math.max(this.#options.waitingBytes(), this.#drawn.owed_bytes + this.#debit_bytes);
    return { ...this.#drawn, owed_bytes };
  }

  /** What the log has been given since the last poll. */
  get #debit_bytes(): number {
    return this.#options.wal.appendedBytes - this.#appendedAtPoll;
  }

  start(): Timer {
    // At once: a node that starts is sent all that it has missed.
    this.#poll();
    return this.#options.clock.every(POLL_INTERVAL_MS, () => this.#tick());
  }

  /** Under load, writes would use up the headroom before the next poll. */
  appended(): void {
    if (this.isFull || !this.#hasPolled) return;
    const debit_bytes = this.#debit_bytes;
    const left_bytes = balanceOf(this.#drawn) - headroomOf(this.#drawn);
    // Early, because an entry takes room in the WAL too, and an overwrite may take none at all.
    if (2 * debit_bytes > left_bytes) this.#poll();
    if (debit_bytes > left_bytes || this.#options.wal.spaceError !== null) this.#judge();
  }

  /** Whether the store will have room for so many more bytes of writes. */
  storeTakes(bytes: number): boolean {
    const end = Math.max(this.#appendedAtPoll + spendableOf(this.#drawn), this.#graceEnd);
    return this.#options.wal.appendedBytes + bytes <= end;
  }

  /**
   * Whether the log can write so many more bytes and leave this part of its reserve, or can make a new file. A batch that fits nowhere
   * would stall the log for good, since the flush that frees a segment waits for it.
   */
  logTakes(bytes: number, reservePart: number): boolean {
    const { wal } = this.#options;
    if (bytes <= this.logBytesAbove(reservePart)) return true;
    return !this.isFull && hasFileFor(this.#ledger, wal.openBytes + bytes, wal.segmentBytes);
  }

  /** A write was not taken. If waiting cannot help, the node counts as full. */
  refused(bytes: number): void {
    if (bytes > this.writeBytesMax) this.#oversized = { bytes, untilPoll: this.#polls + OVERSIZED_POLLS };
  }

  #grantsSegment(): boolean {
    const { segmentBytes } = this.#options.wal;
    if (!this.#hasPolled) return true;
    if (spendableOf(this.#ledger) < segmentBytes) return false;
    const { free_bytes, used_bytes, owed_bytes } = this.#drawn;
    this.#drawn = { free_bytes: free_bytes - segmentBytes, used_bytes: used_bytes + segmentBytes, owed_bytes };
    assert(balanceOf(this.#ledger) >= 0, 'the WAL takes nothing that the store is owed');
    return true;
  }

  #tick(): void {
    const { wal, waits, waitingBytes } = this.#options;
    const isRetryDue = ++this.#polls % RETRY_POLLS === 0;
    if (isRetryDue) {
      if (wal.spaceError !== null) wal.tryAgain();
      waits.wake();
    }
    if (this.#hasPolled) this.#judge();
    const isAtRest = this.#debit_bytes === 0 && this.spareBytes >= AMPLE_BYTES && waitingBytes() === 0;
    if (!isAtRest || isRetryDue) this.#poll();
  }

  #poll(): void {
    const { wal, store, waits, waitingBytes } = this.#options;
    if (this.#isPolling) return;
    this.#isPolling = true;
    // First: a flush that ends meanwhile is then counted twice, instead of not at all.
    const { appendedBytes } = wal;
    const known = { owed_bytes: waitingBytes(), used_bytes: store.sizeBytes() + wal.fileBytes };
    void store.freeBytes().then((free_bytes) => {
      this.#drawn = { ...known, free_bytes };
      this.#appendedAtPoll = appendedBytes;
      this.#isPolling = false;
      wal.keepSpares(waits.error === null ? spareSegmentsOf(this.#ledger, wal.segmentBytes) : 0);
      this.#judge();
    });
  }

  #judge(): void {
    const { wal, store, waits, logger, polled, changed } = this.#options;
    const wasFull = this.isFull;
    // A node that starts may have been full, and must not take a snapshot for which only the margin is free.
    const needsMargin = wasFull || !this.#hasPolled;
    this.#hasPolled = true;
    this.#reason = (wal.spaceError ?? waits.error)?.message ?? this.#shortage(needsMargin);
    const { reason, isFull } = this;
    if (isFull && !wasFull) this.#graceEnd = wal.appendedBytes + GRACE_PART * headroomOf(this.#drawn);
    assert(isFull || balanceOf(this.#ledger) >= headroomOf(this.#drawn), 'a node that is not full has its headroom');
    store.wantRoom(isFull);
    polled();
    if (wasFull === isFull) return;
    if (isFull) logger.error({ reason }, 'no room on the disk: this node takes no writes until there is');
    else logger.info({}, 'there is room on the disk again: this node takes writes');
    changed();
  }

  /** Empty when there is none. */
  #shortage(needsMargin: boolean): string {
    const { bytes, untilPoll } = this.#oversized;
    if (this.#polls < untilPoll && bytes > this.writeBytesMax)
      return `the disk is full: no room for a write of ${bytes} bytes; free some space`;
    const ledger = this.#ledger;
    const margin = needsMargin ? Math.min(MARGIN_BYTES_MAX, this.#options.wal.segmentBytes / 2) : 0;
    const needed = Math.ceil(ledger.owed_bytes + headroomOf(ledger) + margin);
    if (ledger.free_bytes > needed) return '';
    return `the disk is full: ${ledger.free_bytes} bytes may be used, and ${needed} are needed for what waits to be stored and as a reserve; free some space`;
  }
}
