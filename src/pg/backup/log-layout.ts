/**
 * A backup keeps the write-ahead log as one run of bytes, addressed by LSN, whatever timelines it has passed through. That
 * works because a timeline's first segment begins with a copy of what its parent had in that segment.
 */
import { FolkmootError } from '../../base/errors.ts';
import { parseHistory } from '../server/timeline-history.ts';
import type { SourceServer } from './calls.ts';

/** The timeline whose segment files hold `lsn`, and where the next one's files take over (null for the newest). */
export function timelineAt(
  { timeline, history, segmentBytes }: Pick<SourceServer, 'timeline' | 'history' | 'segmentBytes'>,
  lsn: bigint,
): { readonly timeline: number; readonly until: bigint | null } {
  const ancestors = parseHistory(history);
  if (ancestors === null) {
    throw new FolkmootError('DATA_DAMAGED', `the history of timeline ${timeline} is damaged`, 'Switch the primary.');
  }
  for (const ancestor of ancestors) {
    const until = segmentStart(ancestor.end, segmentBytes);
    if (lsn < until) return { timeline: ancestor.timeline, until };
  }
  return { timeline, until: null };
}

export function segmentStart(lsn: bigint, segmentBytes: number): bigint {
  return lsn - (lsn % BigInt(segmentBytes));
}
