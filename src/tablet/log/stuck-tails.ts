/**
 * Keeps the WAL bounded beside tablets that cannot commit, and beside lost replicas. Segments are freed oldest first, so one entry that is
 * never flushed would hold its segment and all later ones. Such entries are appended again, which replaces them by themselves: in one
 * batch, so that a crash leaves the old copy or the new one.
 */
import type { Clock } from '../../base/clock.ts';
import type { Entry, LogIndex } from '../../raft/types.ts';
import { RECORD_HEADER_BYTES } from '../../storage/wal/format.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { Tablet } from '../tablet.ts';

const LOOK_INTERVAL_MS = 500;
/** With room on the disk, the log may grow by so many segments before a tail is moved. */
const IDLE_SEGMENTS = 2;

export interface StuckTailsOptions {
  readonly clock: Clock;
  readonly wal: Wal;
  readonly tablets: ReadonlyMap<number, Tablet>;
  /** The tails of lost replicas, by tablet. */
  readonly lost: ReadonlyMap<number, readonly Entry[]>;
  /** What the disk has left. */
  readonly freeBytes: () => number;
}

export class StuckTails {
  readonly #options: StuckTailsOptions;
  #lookedAt_ms = 0;
  /** The applied index of the replicas that had a tail at the last look. */
  #applied = new Map<Tablet, number>();

  constructor(options: StuckTailsOptions) {
    this.#options = options;
  }

  /** Called at every tick. */
  tick(): void {
    const { clock, wal, lost, freeBytes } = this.#options;
    if (wal.segmentCount < 2 || clock.monotonic_ms() - this.#lookedAt_ms < LOOK_INTERVAL_MS) return;
    this.#lookedAt_ms = clock.monotonic_ms();
    const tails = new Map(lost);
    for (const tablet of this.#findStuck()) tails.set(tablet.id, entriesAfter(tablet, tablet.raft.appliedIndex));
    const firsts = [...tails].map(([id, [first]]) => [id, first?.index ?? Number.POSITIVE_INFINITY] as const);
    // A move that frees nothing would take the room that removals need.
    if (!wal.isHeldOnlyBy(new Map(firsts))) return;
    const bytes = [...tails.values()].reduce((sum, entries) => sum + bytesOf(entries), 0);
    // Twice the tails: the segments that moving them fills are no reason to move them again.
    const isWorthIt = wal.spaceError !== null || wal.closedBytes >= IDLE_SEGMENTS * wal.segmentBytes + 2 * bytes;
    if (!isWorthIt || 2 * bytes > Math.max(wal.roomBytes, freeBytes())) return;
    for (const [id, entries] of tails) for (const entry of entries) wal.appendEntry(id, entry);
    wal.flush();
  }

  /** Replicas that have applied nothing since the last look, and whose log in memory is the one on the disk. */
  #findStuck(): Tablet[] {
    const before = this.#applied;
    this.#applied = new Map();
    const stuck: Tablet[] = [];
    for (const tablet of this.#options.tablets.values()) {
      const { appliedIndex, stableIndex, lastIndex } = tablet.raft;
      if (appliedIndex >= lastIndex) continue;
      this.#applied.set(tablet, appliedIndex);
      if (before.get(tablet) === appliedIndex && stableIndex === lastIndex) stuck.push(tablet);
    }
    return stuck;
  }
}

function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + RECORD_HEADER_BYTES + data.length, 0);
}

/** What the replica has in memory of its log after `index`. */
export function entriesAfter({ raft }: Tablet, index: LogIndex): Entry[] {
  const entries: Entry[] = [];
  for (let at = Math.max(index + 1, raft.firstIndex); at <= raft.lastIndex; at++) entries.push(raft.entryAt(at));
  return entries;
}
