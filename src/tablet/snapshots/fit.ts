/**
 * Snapshots for a node that is short of room: it asks for one of at most so many bytes, and the leader sends none that is larger.
 *
 * A full follower never reaches a deletion in the log, which stands behind the puts that it has no room for. The leader's state has
 * the deletion in it, and takes the place of the follower's as soon as it is the smaller one. Dropping the state without that knowledge
 * would give up a copy of the data, to fill the disk with the same data again.
 */
import type { Clock } from '../../base/clock.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { DiskRoom } from '../room/disk-room.ts';
import { storedBytes } from '../room/stored-bytes.ts';
import type { Tablet } from '../tablet.ts';

/** `context` of a refused append that asks for a snapshot of at most `index` bytes, and of the one that answers it. */
export const SNAPSHOT_FITTING = 2;
/** Of what a replica holds and what is free. The rest is for errors of the estimates. */
export const FITTING_SHARE = 3 / 4;
/** Each question has both sides read a sample of their stores. */
const ASK_INTERVAL_MS = 1_000;

export interface SnapshotFitOptions {
  readonly clock: Clock;
  readonly store: OrderedStore;
  readonly isWaitedFor: (tablet: number) => boolean;
  readonly wal: Wal;
  readonly room: DiskRoom;
  /** `reason` may be another. */
  readonly changed: () => void;
}

export class SnapshotFit {
  readonly #options: SnapshotFitOptions;
  /** Snapshots in a row that have found no room. Each lowers the limit, so that none is copied again and again in vain. */
  readonly #failures = new Map<Tablet, number>();
  readonly #askedAt_ms = new WeakMap<Tablet, number>();

  constructor(options: SnapshotFitOptions) {
    this.#options = options;
  }

  /**
   * Why the node counts as full although its disk has room left; empty while it does not. Or the tablet would count on a voter, and
   * take writes until its other replicas have no room for the deletion; and the planner would never call off the copy to a learner.
   */
  get reason(): string {
    const [tablet] = this.#failures.keys();
    return tablet === undefined ? '' : `the disk is full: no room for a copy of tablet ${tablet.id}; free some space`;
  }

  /** A replica gives up its own state for a snapshot, so it needs to know that it has room. Only the metadata tells a full node what it may remove. */
  takesAnySize(tablet: Tablet): boolean {
    const { room, isWaitedFor } = this.#options;
    return room.spareBytes > 0 || (isWaitedFor(tablet.id) && !room.isExhausted);
  }

  /** Whether the replica names a limit when it asks for a snapshot. The metadata is small, and no node can do without it. */
  isLimited(tablet: Tablet): boolean {
    const { room, isWaitedFor } = this.#options;
    return (room.isFull || this.#failures.has(tablet)) && !isWaitedFor(tablet.id);
  }

  /** Calls `ask` with the limit, unless it was called a moment ago or nothing fits. */
  withLimit(tablet: Tablet, ask: (bytes_max: number) => void): void {
    const now_ms = this.#options.clock.monotonic_ms();
    if (now_ms - (this.#askedAt_ms.get(tablet) ?? Number.NEGATIVE_INFINITY) < ASK_INTERVAL_MS) return;
    this.#askedAt_ms.set(tablet, now_ms);
    void this.bytesOf(tablet).then((own) => {
      const share = FITTING_SHARE ** (this.#failures.get(tablet) ?? 1);
      const bytes_max = Math.floor(share * ((own ?? 0) + this.#roomFor(tablet)));
      if (bytes_max > 0) ask(Math.min(bytes_max, Number.MAX_SAFE_INTEGER));
    });
  }

  /**
   * What the replica may grow by. A log without a next segment gets one when snapshots replace the unapplied entries that hold its oldest,
   * so their tablets share the store's room. A stalled log could not record that, and what a flush can free needs no snapshot.
   */
  #roomFor({ id, overlay }: Tablet): number {
    const { wal, room } = this.#options;
    const holders = wal.spaceError === null || wal.isStalled ? [] : wal.holdersOfOldest;
    const freesLog = holders.includes(id) && overlay.appliedIndex <= overlay.flushedIndex;
    return freesLog ? room.storeRoomBytes / holders.length : room.roomBytes;
  }

  /** About what the replica takes once it is flushed, rather more than less; null when that is not known. */
  async bytesOf(tablet: Tablet): Promise<number | null> {
    // First: a flush that ends meanwhile is then counted twice, instead of not at all.
    const unflushed = tablet.overlay.bytes;
    const stored = await storedBytes(tablet, this.#options.store);
    return stored === null ? null : stored + unflushed;
  }

  foundNoRoom(tablet: Tablet): void {
    this.#failures.set(tablet, (this.#failures.get(tablet) ?? 0) + 1);
    this.#options.changed();
  }

  /** The replica is whole again, or gone. */
  forget(tablet: Tablet): void {
    if (this.#failures.delete(tablet)) this.#options.changed();
  }
}
