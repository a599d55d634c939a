/**
 * The account of a node's disk space, from which all that depends on room is derived. It is drawn up at each look at the disk, and
 * what the log is given until the next one is added to what is owed (disk-room.ts).
 */

/** The reserve is this part of the space that the node can use, up to the maximum. */
const RESERVE_PART = 1 / 16;
const RESERVE_BYTES_MAX = 512 * 1024 * 1024;
/** What LMDB's file always has room for at its end. A larger value needs room on the disk, since free pages may not be adjacent. */
const STORE_END_BYTES = 2 * 1024 * 1024;
/** Of a segment, what one entry may take beside the header and the checkpoint. */
const SEGMENT_PART = 7 / 8;
/** Spare segments take at most this part of what is free. */
const SPARES_PART = 1 / 16;
/** A flush of busy tablets frees many segments at once. Removing them stalls some disks, and they would soon be made anew. */
const SPARES_MAX = { busy: 32, idle: 2 };

export interface Ledger {
  /** On the volume, less what is left to others and what the store keeps for its merges. */
  readonly free_bytes: number;
  /** Within the store, and of no use to anything else. */
  readonly reusable_bytes: number;
  /** Of the files of the store and the WAL. */
  readonly used_bytes: number;
  /** What the store has yet to take. */
  readonly owed_bytes: number;
}

/** Before the first look. */
export const UNLIMITED: Ledger = {
  free_bytes: Number.POSITIVE_INFINITY,
  reusable_bytes: 0,
  used_bytes: 0,
  owed_bytes: 0,
};

/** What is left when the store has all that it is owed. */
export function balanceOf({ free_bytes, reusable_bytes, owed_bytes }: Ledger): number {
  return free_bytes + reusable_bytes - owed_bytes;
}

/** For the writes that are in flight when the node says that it is full. */
export function reserveOf({ free_bytes, used_bytes }: Ledger): number {
  return Math.min(RESERVE_BYTES_MAX, RESERVE_PART * (free_bytes + used_bytes));
}

/** The part of the balance that other files than the store's can use. */
export function unclaimedOf(ledger: Ledger): number {
  return Math.min(ledger.free_bytes, balanceOf(ledger));
}

/** An entry that outgrows a segment needs a file of its own, and then its place in the store. Without that room it would stall the log. */
export function logEntryBytesMax(ledger: Ledger, segmentBytes: number): number {
  return Math.max(SEGMENT_PART * segmentBytes, unclaimedOf(ledger) / 2);
}

/** Whether the WAL can count on a new file for a batch. */
export function hasFileFor(ledger: Ledger, batchBytes: number, segmentBytes: number): boolean {
  return segmentBytes <= ledger.free_bytes && batchBytes <= unclaimedOf(ledger) / 2;
}

/** A larger one would keep the node full until it is deleted. */
export function storeEntryBytesMax({ free_bytes }: Ledger): number {
  return free_bytes + STORE_END_BYTES;
}

/**
 * With one spare the log has its next segment while the last one is still being flushed. That goes only when nothing else is left,
 * or when deletions have brought the reserve back within the store, and the node is full for want of its margin.
 */
export function spareSegmentsOf(ledger: Ledger, segmentBytes: number, isFull: boolean): number {
  if (isFull && ledger.owed_bytes === 0 && ledger.reusable_bytes > reserveOf(ledger)) return 0;
  if (balanceOf(ledger) <= 0) return 0;
  const fitting = Math.floor((SPARES_PART * unclaimedOf(ledger)) / segmentBytes);
  return Math.max(1, Math.min(fitting, ledger.owed_bytes > 0 ? SPARES_MAX.busy : SPARES_MAX.idle));
}
