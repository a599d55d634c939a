/** Whether a backup has the moment that was asked for, or only an earlier one: it was down then, or `--keep` has thinned it. */
import { FolkmootError } from '../base/errors.ts';
import type { SealRef } from './repository/types.ts';

/** Six seals of the default schedule, and the age at which the manual's alert fires. */
const GAP_MS_MAX = 60_000;

/** In words; null when the seal is close enough. */
export function gapBefore(time_ms: number | undefined, seal: Pick<SealRef, 'time_ms'>): string | null {
  if (time_ms === undefined || time_ms - seal.time_ms <= GAP_MS_MAX) return null;
  const minutes = Math.round((time_ms - seal.time_ms) / 60_000);
  const gap = minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
  return `the backup does not cover ${new Date(time_ms).toISOString()}: the last restore point before it is ${gap} older`;
}

/** For a restore beside live data. To name the seal's own time confirms it. */
export function checkCovered(time_ms: number | undefined, seal: Pick<SealRef, 'time_ms'>): void {
  const gap = gapBefore(time_ms, seal);
  if (gap === null) return;
  throw new FolkmootError(
    'NOT_FOUND',
    gap,
    `To use that restore point, write --time ${new Date(seal.time_ms).toISOString()}`,
  );
}
