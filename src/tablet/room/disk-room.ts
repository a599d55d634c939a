/**
 * Keeps the ledger of this node's disk (ledger.ts), and acts on it. What has found no room is told here to try again.
 *
 *   isFull       the balance is below the reserve, or something has found no room: others are to lead, and to know it, and what is led
 *                here is refused when too few replicas have room
 *   takes(n)     a full node still has room for n more bytes of that kind
 *   logTakes(n)  the log can write n more bytes now
 *
 * Invariants, as long as nobody else takes from the volume:
 *   1. A node that is not full has its reserve beside all that it has accepted. So that fits into its store, unless more is in flight than
 *      the reserve.
 *   2. The WAL prepares no new file from what the store is owed, or keeps for its merges.
 *
 * Another program can take the reserve at any moment, but not the log's last segment. Its end is therefore a second reserve: a quarter
 * of it for the writes that were in flight when a majority filled up, a quarter more each for removals and for the metadata, and an
 * eighth more for votes and terms. The last eighth is for the way out: a segment is used again only after the log has said that
 * nothing in it is needed.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import {
  balanceOf,
  hasFileFor,
  type Ledger,
  logEntryBytesMax,
  reserveOf,
  spareSegmentsOf,
  storeEntryBytesMax,
  UNLIMITED,
  unclaimedOf,
} from './ledger.ts';
import type { RoomWaits } from './room-waits.ts';

const LOOK_INTERVAL_MS = 250;
/** What has failed for want of room is tried again so often. */
const RETRY_LOOKS = 4;
/** With so much free and nothing to write, the disk is asked no more often than that, either. */
const AMPLE_BYTES = 2 * 1024 ** 3;
/** Once full, a disk must have half a segment more than is needed, up to this: what frees a little takes it again. */
const MARGIN_BYTES_MAX = 8 * 1024 * 1024;
/** The decay of what was owed, with each look. */
const FALL = 0.95;
/** The part of the reserve that the WAL leaves, and so does a full node while a majority has room. */
const KEPT_PART = 1 / 2;
/** It takes this part in any case: when another program has filled the disk, a leader has yet to hand over, and a deletion to arrive. */
const GRANTED_PART = 1 / 4;
const LOG_RESERVE_BYTES_MAX = 8 * 1024 * 1024;
/** The part of the log's reserve that each kind of entry leaves. */
export const Leaves = { write: 1, lastWrites: 3 / 4, removal: 1 / 2, metadata: 1 / 4, vote: 1 / 8 } as const;
export type Leaves = (typeof Leaves)[keyof typeof Leaves];
/** So many looks a disk counts as full after an entry has outgrown the log: its leader sends it again and again, and has to know. */
const OVERSIZED_LOOKS = 20;

export interface DiskRoomOptions {
  readonly clock: Clock;
  readonly wal: Wal;
  readonly store: OrderedStore;
  readonly waits: RoomWaits;
  readonly logger: Logger;
  /** Bytes in memory that the store does not have yet. */
  readonly waitingBytes: () => number;
  /** Called after every look. */
  readonly looked: () => void;
  /** `isFull` is another. */
  readonly changed: () => void;
}

export class DiskRoom {
  readonly #options: DiskRoomOptions;
  /** Why the disk counts as full; empty while it does not. */
  reason = '';
  /** As of the last look. */
  #drawn = UNLIMITED;
  /** `Wal.appendedBytes` at that look, and when the disk became full. */
  #appendedAtLook = 0;
  #appendedAtFull = 0;
  /** So much may be appended after a look before the balance falls below the reserve or, on a full disk, below its kept part. */
  #headroom_bytes = Number.POSITIVE_INFINITY;
  /** The most that was owed lately. */
  #peak_bytes = 0;
  #isLooking = false;
  #hasLooked = false;
  #hasAppended = true;
  #looks = 0;
  #oversized = { bytes: 0, untilLook: 0 };

  constructor(options: DiskRoomOptions) {
    this.#options = options;
    options.wal.growOnlyIf(() => this.#grantsSegment());
  }

  get isFull(): boolean {
    return this.reason !== '';
  }

  /** What other files than the store's may use. */
  get spareBytes(): number {
    return this.isFull || this.#awaitsFirstLook ? 0 : Math.min(this.#drawn.free_bytes, this.roomBytes);
  }

  /** What more data could take, on the disk and within the store. */
  get roomBytes(): number {
    return this.#options.wal.spaceError === null ? this.#storeRoomBytes : 0;
  }

  /**
   * What a snapshot may add to a replica. A log without a next segment gets one when snapshots replace the entries that hold its oldest,
   * so their tablets share the store's room. A stalled log could not record that.
   */
  snapshotRoomBytes(tablet: number): number {
    const { spaceError, holdersOfOldest, isStalled } = this.#options.wal;
    const freesLog = spaceError !== null && !isStalled && holdersOfOldest.includes(tablet);
    return freesLog && !this.#awaitsFirstLook ? this.#storeRoomBytes / holdersOfOldest.length : this.roomBytes;
  }

  get #storeRoomBytes(): number {
    const ledger = this.#ledger;
    return this.#options.waits.error === null ? Math.max(0, balanceOf(ledger) - reserveOf(ledger)) : 0;
  }

  /** The largest entry that a leader here may make. */
  get entryBytesMax(): number {
    const ledger = this.#ledger;
    return Math.min(logEntryBytesMax(ledger, this.#options.wal.segmentBytes), storeEntryBytesMax(ledger));
  }

  get #ledger(): Ledger {
    // A replay appends nothing, and so is not debited.
    const owed_bytes = Math.max(this.#options.waitingBytes(), this.#drawn.owed_bytes + this.#debit_bytes);
    return { ...this.#drawn, owed_bytes };
  }

  get #awaitsFirstLook(): boolean {
    return this.#isLooking && !this.#hasLooked;
  }

  get #debit_bytes(): number {
    return this.#options.wal.appendedBytes - this.#appendedAtLook;
  }

  get #error(): Error | null {
    return this.#options.wal.spaceError ?? this.#options.waits.error;
  }

  start(): Timer {
    // At once: a node that starts is sent all that it has missed.
    this.#drawUp();
    return this.#options.clock.every(LOOK_INTERVAL_MS, () => this.#look());
  }

  /** Under load, writes would use up the reserves before the next look. */
  appended(): void {
    this.#hasAppended = true;
    const debit_bytes = this.#debit_bytes;
    // Early, because an entry takes room in the WAL too, and an overwrite may take none at all.
    if (debit_bytes > 0 && 2 * debit_bytes > this.#headroom_bytes) this.#drawUp();
    if (debit_bytes <= this.#headroom_bytes && this.#options.wal.spaceError === null) return;
    if (!this.isFull) this.#judge();
    else if (!this.takes(1, Leaves.write)) this.#options.looked();
  }

  /** Whether the node has room for so many bytes beside those `accepted`, and keeps some for what must not wait. */
  takes(bytes: number, leaves: Leaves, accepted = 0): boolean {
    if (this.#isOversized(bytes) && !(this.isFull && leaves === Leaves.removal)) {
      this.#oversized = { bytes, untilLook: this.#looks + OVERSIZED_LOOKS };
      return false;
    }
    // The empty entry with which a term begins counts as a vote: without it the new leader serves no reads.
    if (!this.isFull || bytes === 0) return true;
    return this.#logHas(accepted + bytes, leaves) && (leaves !== Leaves.write || this.#reserveHas(accepted + bytes));
  }

  /**
   * Whether the open batch can be written with so many more bytes, into a file that the log has or can make. One that cannot would stall
   * the log for good: the flush that frees a segment waits for it.
   */
  logTakes(bytes: number): boolean {
    if (this.#logHas(bytes, Leaves.vote)) return true;
    const { wal } = this.#options;
    return !this.#awaitsFirstLook && hasFileFor(this.#ledger, wal.openBytes + bytes, wal.segmentBytes);
  }

  /** The log has no room for votes and terms any more. */
  get isExhausted(): boolean {
    return this.isFull && this.#options.wal.spaceError !== null && !this.#logHas(0, Leaves.vote);
  }

  #logHas(bytes: number, leaves: Leaves): boolean {
    const { roomBytes, segmentBytes } = this.#options.wal;
    return roomBytes - bytes >= leaves * Math.min(LOG_RESERVE_BYTES_MAX, segmentBytes / 4);
  }

  #grantsSegment(): boolean {
    const { segmentBytes } = this.#options.wal;
    const ledger = this.#ledger;
    if (ledger.free_bytes < segmentBytes || balanceOf(ledger) - segmentBytes < KEPT_PART * reserveOf(ledger))
      return false;
    this.#drawn = {
      ...this.#drawn,
      free_bytes: ledger.free_bytes - segmentBytes,
      used_bytes: ledger.used_bytes + segmentBytes,
    };
    this.#headroom_bytes -= segmentBytes;
    assert(unclaimedOf(this.#ledger) >= 0, 'the WAL takes nothing that the store is owed');
    return true;
  }

  #reserveHas(bytes: number): boolean {
    if (this.#debit_bytes + bytes <= this.#headroom_bytes) return true;
    return this.#options.wal.appendedBytes - this.#appendedAtFull + bytes <= GRANTED_PART * reserveOf(this.#drawn);
  }

  #isOversized(bytes: number): boolean {
    const { segmentBytes } = this.#options.wal;
    return 2 * bytes > segmentBytes && bytes > logEntryBytesMax(this.#ledger, segmentBytes);
  }

  #look(): void {
    const { wal, waits, waitingBytes } = this.#options;
    this.#looks += 1;
    this.#peak_bytes *= FALL;
    if (this.#looks % RETRY_LOOKS === 0) {
      if (wal.spaceError !== null) wal.tryAgain();
      waits.wake();
    }
    this.#judge();
    const isAtRest = !this.#hasAppended && this.spareBytes >= AMPLE_BYTES && waitingBytes() === 0;
    if (!isAtRest || this.#looks % RETRY_LOOKS === 0) this.#drawUp();
  }

  #drawUp(): void {
    const { wal, store, waits, waitingBytes } = this.#options;
    if (this.#isLooking || store.freeBytes === undefined) return;
    this.#hasAppended = false;
    this.#isLooking = true;
    // First: a flush that ends meanwhile is then counted twice, instead of not at all.
    const { appendedBytes } = wal;
    const known = {
      owed_bytes: waitingBytes(),
      reusable_bytes: store.reusableBytes?.() ?? 0,
      used_bytes: store.sizeBytes() + wal.fileBytes,
    };
    void store.freeBytes().then((free_bytes) => {
      this.#drawn = { ...known, free_bytes };
      this.#appendedAtLook = appendedBytes;
      this.#isLooking = false;
      this.#hasLooked = true;
      wal.keepSpares(waits.error === null ? spareSegmentsOf(this.#ledger, wal.segmentBytes, this.isFull) : 0);
      this.#judge();
    });
  }

  #judge(): void {
    const { wal, store, logger, looked, changed } = this.#options;
    const wasFull = this.isFull;
    this.reason = this.#error?.message ?? this.#shortage();
    const { reason, isFull } = this;
    if (isFull && !wasFull) this.#appendedAtFull = wal.appendedBytes;
    this.#headroom_bytes = balanceOf(this.#drawn) - reserveOf(this.#drawn) * (isFull ? KEPT_PART : 1);
    assert(isFull || balanceOf(this.#ledger) >= reserveOf(this.#drawn), 'a node that is not full has its reserve');
    store.wantRoom?.(isFull);
    looked();
    if (wasFull === isFull) return;
    if (isFull) logger.error({ reason }, 'no room on the disk: this node takes no writes until there is');
    else logger.info({}, 'there is room on the disk again: this node takes writes');
    changed();
  }

  /** Empty when there is none. */
  #shortage(): string {
    const { bytes, untilLook } = this.#oversized;
    if (this.#looks < untilLook && this.#isOversized(bytes))
      return `the disk is full: no room for a write of ${bytes} bytes; free some space`;
    const ledger = this.#ledger;
    // What is owed is much before each flush and little after it; the disk is not full in turns with that.
    this.#peak_bytes = this.isFull ? Math.max(ledger.owed_bytes, this.#peak_bytes) : ledger.owed_bytes;
    const margin = this.isFull ? Math.min(MARGIN_BYTES_MAX, this.#options.wal.segmentBytes / 2) : 0;
    const needed = Math.ceil(this.#peak_bytes + reserveOf(ledger) + margin);
    const usable = ledger.free_bytes + ledger.reusable_bytes;
    if (usable > needed) return '';
    return `the disk is full: ${usable} bytes may be used, and ${needed} are needed for what waits to be stored and as a reserve; free some space`;
  }
}
