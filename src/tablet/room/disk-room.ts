/**
 * Whether this node's disk has room for what it is given, looked at before anything needs it: the log's next segment, and what waits
 * in memory for the store. What has found no room is told here to try again.
 *
 *   isFull       others are to lead, and to know it; what is led here is refused when too few replicas have room
 *   takes(n)     what is left of the log's segments has room for n more bytes, whatever the disk has
 *
 * The end of the log is a reserve: a quarter of it for the writes that were in flight when a majority filled up, a quarter more each for
 * removals and for the metadata, and an eighth more for votes and terms. The last eighth is for the way out: a segment is used again
 * only after the log has said that nothing in it is needed.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { RoomWaits } from './room-waits.ts';

const LOOK_INTERVAL_MS = 250;
/** What has failed for want of room is tried again so often. */
const RETRY_LOOKS = 4;
/** With so much free and nothing to write, the disk is asked no more often than that, either. */
const AMPLE_BYTES = 2 * 1024 ** 3;
/** Once full, a disk must have half a segment more than is needed, up to this: what frees a little takes it again. */
const MARGIN_BYTES_MAX = 8 * 1024 * 1024;
/** The decay of what was needed, with each look. */
const FALL = 0.95;
const LOG_RESERVE_BYTES_MAX = 8 * 1024 * 1024;
/** The part of the log's reserve that each kind of entry leaves. */
export const Leaves = { write: 1, lastWrites: 3 / 4, removal: 1 / 2, metadata: 1 / 4, vote: 1 / 8 } as const;
export type Leaves = (typeof Leaves)[keyof typeof Leaves];
/** An entry of more may need a file of its own in the log, and then its place in the store. */
const LARGE_BYTES = 1024 * 1024;
/** So many looks a disk counts as full after a large entry did not fit: whoever has it sends it again and again. */
const LOOKS_AFTER_REFUSAL = 20;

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
  #free_bytes = Number.POSITIVE_INFINITY;
  #needed_bytes = 0;
  #isLooking = false;
  #hasAppended = true;
  #looks = 0;
  #refused = { bytes: 0, look: 0 };

  constructor(options: DiskRoomOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    return this.reason !== '';
  }

  /** What others than log and store may use. */
  get spareBytes(): number {
    return this.isFull ? 0 : Math.max(0, this.#free_bytes - this.#needed_bytes);
  }

  /** What more replicas could take, on the disk and within the store. */
  get roomBytes(): number {
    return this.isFull ? 0 : this.spareBytes + (this.#options.store.reusableBytes?.() ?? 0);
  }

  start(): Timer {
    return this.#options.clock.every(LOOK_INTERVAL_MS, () => this.#look());
  }

  /** Under load, writes would use up the log's last segment and its reserve before the next look. */
  appended(): void {
    this.#hasAppended = true;
    if (this.#options.wal.spaceError === null) return;
    if (!this.isFull) this.#judge();
    else if (!this.#logHas(0, Leaves.write)) this.#options.looked();
  }

  /** The largest entry that the disk has room for, in the log and in the store. */
  get entryBytesMax(): number {
    return Math.max(LARGE_BYTES, this.#free_bytes / 2);
  }

  /** Whether the log has room for so many bytes beside those `accepted`, and keeps some for what must not wait. */
  takes(bytes: number, leaves: Leaves, accepted = 0): boolean {
    if (bytes > this.entryBytesMax && !(this.isFull && leaves === Leaves.removal)) {
      this.#refused = { bytes, look: this.#looks };
      return false;
    }
    // The empty entry with which a term begins counts as a vote: without it the new leader serves no reads.
    return !this.isFull || bytes === 0 || this.#logHas(accepted + bytes, leaves);
  }

  /** The log has no room for votes and terms any more. */
  get isExhausted(): boolean {
    return this.isFull && this.#options.wal.spaceError !== null && !this.#logHas(0, Leaves.vote);
  }

  #logHas(bytes: number, leaves: Leaves): boolean {
    const { roomBytes, segmentBytes } = this.#options.wal;
    return roomBytes - bytes >= leaves * Math.min(LOG_RESERVE_BYTES_MAX, segmentBytes / 4);
  }

  /** A large entry needs room on the disk itself. */
  #reusableBytes(): number {
    return this.#refused.bytes > 0 ? 0 : (this.#options.store.reusableBytes?.() ?? 0);
  }

  #look(): void {
    const { wal, store, waits } = this.#options;
    this.#looks += 1;
    if (this.#looks % RETRY_LOOKS === 0) {
      if (wal.spaceError !== null) wal.tryAgain();
      waits.wake();
    }
    this.#judge();
    if (this.#isLooking || store.freeBytes === undefined) return;
    const isAtRest = !this.#hasAppended && this.spareBytes >= AMPLE_BYTES && this.#options.waitingBytes() === 0;
    if (isAtRest && this.#looks % RETRY_LOOKS !== 0) return;
    this.#hasAppended = false;
    this.#isLooking = true;
    void store.freeBytes().then((bytes) => {
      this.#free_bytes = bytes;
      this.#isLooking = false;
      this.#judge();
    });
  }

  #judge(): void {
    const { wal, waits, logger, waitingBytes, looked, changed } = this.#options;
    if (this.#looks - this.#refused.look > LOOKS_AFTER_REFUSAL) this.#refused.bytes = 0;
    // What waits for the store is much before each flush and little after it; the disk is not full in turns with that.
    this.#needed_bytes = Math.max(waitingBytes(), 2 * this.#refused.bytes, this.#needed_bytes * FALL);
    const margin = this.isFull ? Math.min(MARGIN_BYTES_MAX, wal.segmentBytes / 2) : 0;
    const needed = Math.ceil(this.#needed_bytes) + margin;
    const error = wal.spaceError ?? waits.error;
    let reason = '';
    if (error !== null) reason = error.message;
    else if (this.#free_bytes <= needed && this.#free_bytes + this.#reusableBytes() <= needed) {
      reason = `the disk is full: ${this.#free_bytes} bytes may be used, and ${needed} are needed for what waits to be stored; free some space`;
    }
    const wasFull = this.isFull;
    this.reason = reason;
    looked();
    if (wasFull === this.isFull) return;
    if (this.isFull) logger.error({ reason }, 'no room on the disk: this node takes no writes until there is');
    else logger.info({}, 'there is room on the disk again: this node takes writes');
    changed();
  }
}
