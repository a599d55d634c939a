/** A gap is a time in which a tablet was asked for writes and acknowledged none. */
import type { Write } from './write-load.ts';

/** `writes` are in the order in which they began. A gap that has not ended counts only if `until_ms` is given, and up to then. */
export function longestGap_ms(writes: readonly Write[], from_ms = 0, until_ms?: number): number {
  const tablets = [...new Set(writes.map(({ tablet }) => tablet))];
  const writesOf = (id: number): Write[] => writes.filter(({ tablet }) => tablet === id);
  return Math.max(0, ...tablets.map((id) => longestOfTablet_ms(writesOf(id), from_ms, until_ms)));
}

function longestOfTablet_ms(writes: readonly Write[], from_ms: number, until_ms: number | undefined): number {
  const ends_ms = writes
    .filter(({ outcome, ended_ms }) => outcome === 'acknowledged' && ended_ms > from_ms)
    .map(({ ended_ms }) => ended_ms)
    .sort((a, b) => a - b);
  if (until_ms !== undefined) ends_ms.push(until_ms);
  let longest_ms = 0;
  let last_ms = from_ms;
  // The first write that had not ended at `last_ms`.
  let oldest = 0;
  for (const end_ms of ends_ms) {
    while (hasEnded(writes[oldest], last_ms)) oldest += 1;
    longest_ms = Math.max(longest_ms, end_ms - Math.max(last_ms, writes[oldest]?.began_ms ?? end_ms));
    last_ms = end_ms;
  }
  return longest_ms;
}

function hasEnded(write: Write | undefined, at_ms: number): boolean {
  return write !== undefined && write.ended_ms !== 0 && write.ended_ms <= at_ms;
}
