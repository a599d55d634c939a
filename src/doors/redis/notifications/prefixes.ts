/** The prefixes of a BCAST client are kept sorted. None begins with another, unless that is the empty one. */
import { bytesText } from '../../../base/count.ts';
import { share_bytes } from '../../../base/memory-shares.ts';
import { oneLine, replyError } from '../protocol/errors.ts';

/** The head of a text, and its place in the list. */
const PREFIX_BYTES = 30;

/** For one client. Tests lower it. */
export const prefixLimit = { bytes_max: share_bytes('sessionState') };

/** What the prefixes keep in memory. Throws if that is too much. */
export function admitPrefixes(prefixes: ReadonlySet<string>): number {
  const bytes = prefixes.values().reduce((sum, { length }) => sum + PREFIX_BYTES + length, 0);
  if (bytes <= prefixLimit.bytes_max) return bytes;
  throw replyError(
    `ERR the prefixes of this client would take more than ${bytesText(prefixLimit.bytes_max)} of memory; nothing was changed. Use fewer and shorter prefixes, or drop the old ones with CLIENT TRACKING OFF`,
  );
}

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
