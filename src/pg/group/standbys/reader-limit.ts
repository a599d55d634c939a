/**
 * How much of the log readers may get. A voter that shows a commit is itself a copy that an election finds. A reader is
 * not, so it could show a commit that the next primary lacks.
 */
import { afterChange, type GroupRecord, synchronousNames } from '../group-record.ts';

export interface Flushed {
  /** The standby's application name. */
  readonly name: string;
  readonly flushed: bigint;
}

/** Null: all of it, since the primary alone is the quorum. */
export function readerLimit(record: GroupRecord, standbys: Iterable<Flushed>): bigint | null {
  // Before the epoch's first record is on a quorum, older log may still lose an election, as in Raft.
  if (record.phase !== 'serving' && record.phase !== 'switching') return 0n;
  // A voter that is on its way out does not count: the barrier of the change covers only what came before it.
  const next = afterChange(record);
  if (next.k === 0) return null;
  const all = [...standbys];
  const positions = synchronousNames(next).map((name) =>
    all.reduce((most, each) => (each.name === name && each.flushed > most ? each.flushed : most), 0n),
  );
  return positions.sort((a, b) => Number(b - a))[next.k - 1] ?? 0n;
}

/** How many of the record's voters have flushed up to `lsn`; -1 for null. */
export function flushedBy(record: GroupRecord, standbys: Iterable<Flushed>, lsn: bigint | null): number {
  if (lsn === null) return -1;
  const all = [...standbys];
  return synchronousNames(record).filter((name) => all.some((each) => each.name === name && each.flushed >= lsn))
    .length;
}
