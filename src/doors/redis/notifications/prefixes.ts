/** The prefixes of a BCAST client are kept sorted. None begins with another, unless that is the empty one. */
import { oneLine, replyError } from '../protocol/errors.ts';

/** Whatever begins with a prefix follows it directly. */
export function refuseOverlaps(sorted: readonly string[]): void {
  for (let at = 1; at < sorted.length; at += 1) {
    const [other, prefix] = [sorted[at - 1] as string, sorted[at] as string];
    if (!prefix.startsWith(other)) continue;
    throw replyError(
      oneLine(`ERR Prefix '${prefix}' overlaps with prefix '${other}'. Prefixes for a single client must not overlap.`),
    );
  }
}

export function hasPrefixOf(sorted: readonly string[], key: string): boolean {
  if (sorted[0] === '') return true;
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) <= key) low = middle + 1;
    else high = middle;
  }
  return low > 0 && key.startsWith(sorted[low - 1] as string);
}
