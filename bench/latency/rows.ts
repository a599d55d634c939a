/** The rows of `npm run bench -- latency`. */

import { BLOCKED_WORKERS } from './blocked-workers.ts';
import { BURST } from './burst.ts';
import { CONNECTIONS } from './connections.ts';
import { CQL_QUEUE } from './cql-queue.ts';
import { CQL_REMOVALS } from './cql-removal.ts';
import { MIXED, STEADY } from './mixed.ts';
import { IDLE, START, WARM_UP } from './new-and-idle.ts';
import { NEW_CONNECTIONS } from './new-connections.ts';
import { REDIS_REMOVALS } from './redis-removals.ts';
import type { LatencyRow } from './row.ts';

export const ROWS: readonly LatencyRow[] = [
  BURST,
  MIXED,
  STEADY,
  ...REDIS_REMOVALS,
  CQL_QUEUE,
  ...CQL_REMOVALS,
  START,
  WARM_UP,
  IDLE,
  CONNECTIONS,
  BLOCKED_WORKERS,
  NEW_CONNECTIONS,
];
