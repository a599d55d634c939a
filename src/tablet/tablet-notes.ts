/**
 * What other parts of a node note about each tablet. The tablet carries these objects and never changes them: they are read for every
 * write or turn, where a lookup in a Map would cost too much.
 */

/** Which lists of the host hold the tablet. Each field has one writer. */
export class Schedule {
  /** It is handled at the end of this turn (turn-driver.ts). */
  isDirty = false;
  /** It gets no ticks (ticker.ts). */
  isAsleep = true;
  /** The commit index that waits to be told to followers, 0 while none does (commit-news.ts). */
  untoldCommit = 0;
}

/** How the flusher slows down writers while the store is behind them (store-flusher.ts). */
export class Throttle {
  /** How long the answers to writes are held back. */
  delay_ms = 0;
  /** False while all tablets of this node together hold too much for the store: writes are refused. */
  hasMemory = true;
}

/** What a leader may evaluate while disks are full or nearly so (room-rules.ts). */
export class RoomLimit {
  /** False while too many replicas have no room: only removals are evaluated. */
  takesWrites = true;
  /** A larger write or removal is refused. */
  entryBytesMax = Number.POSITIVE_INFINITY;
}

/** What a backup holds back (cluster/backup/). */
export class BackupHold {
  /** While a backup marks its moment, what is evaluated is not proposed. */
  isHeld = false;
  /** A backup has yet to read the log after this index. */
  keepLogAfter = Number.POSITIVE_INFINITY;
}
