/** The rows of `npm run bench -- latency`. */
import { BURST } from './burst.ts';
import { MIXED } from './mixed.ts';
import { REDIS_REMOVALS } from './redis-removals.ts';
import type { LatencyRow } from './row.ts';

export const ROWS: readonly LatencyRow[] = [BURST, MIXED, ...REDIS_REMOVALS];
