/** The account of a node's disk space, and the limits that follow from it. disk-room.ts draws it up at each poll of the disk. */

/**
 * A node counts as full while it still has this part of its space, up to the maximum. Its peers hear of that late, and without this headroom the
 * store would have no room for the writes that arrive meanwhile. Those would then hold the log's segments, and with them the room for deletions.
 */
const HEADROOM_PART = 1 / 16;
const HEADROOM_BYTES_MAX = 512 * 1024 * 1024;
/** Of a segment, what one entry can take beside the header, the checkpoint and the reserve. */
const ENTRY_PART = 5 / 8;
/** Spare segments take at most this part of the balance. */
const SPARES_PART = 1 / 16;
/** A flush of busy tablets frees many segments at once. Removing them stalls some disks, and they would soon be made anew. */
const SPARES_MAX = { busy: 32, idle: 2 };

export interface Ledger {
  /** On the volume, less what is left to other programs and what the store's reserve lacks. */
  readonly free_bytes: number;
  /** Of the files of the store and the WAL. */
  readonly used_bytes: number;
  /** What the store has yet to take. */
  readonly owed_bytes: number;
}

/** What is left when the store has all that it is owed. */
export function balanceOf({ free_bytes, owed_bytes }: Ledger): number {
  return free_bytes - owed_bytes;
}

export function headroomOf({ free_bytes, used_bytes }: Ledger): number {
  return Math.min(HEADROOM_BYTES_MAX, HEADROOM_PART * (free_bytes + used_bytes));
}

/** What further writes and new segments may take. They leave half of the headroom, because what is owed is an estimate. */
export function spendableOf(ledger: Ledger): number {
  return balanceOf(ledger) - headroomOf(ledger) / 2;
}

/** The largest write that fits. One that outgrows a segment needs a file of its own, and then its place in the store. */
export function writeBytesMax(ledger: Ledger, segmentBytes: number): number {
  return Math.min(spendableOf(ledger), Math.max(ENTRY_PART * segmentBytes, balanceOf(ledger) / 2));
}

/** Whether the WAL can count on a new file for a batch. */
export function hasFileFor(ledger: Ledger, batchBytes: number, segmentBytes: number): boolean {
  return segmentBytes <= ledger.free_bytes && 2 * batchBytes <= balanceOf(ledger);
}

/** With one spare the log has its next segment while the last one is still being flushed, so that one goes only when nothing else is left. */
export function spareSegmentsOf(ledger: Ledger, segmentBytes: number): number {
  if (balanceOf(ledger) <= 0) return 0;
  const fitting = Math.floor((SPARES_PART * balanceOf(ledger)) / segmentBytes);
  return Math.max(1, Math.min(fitting, ledger.owed_bytes > 0 ? SPARES_MAX.busy : SPARES_MAX.idle));
}
