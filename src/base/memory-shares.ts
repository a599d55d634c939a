/**
 * The one table of how a node divides its memory budget (process-memory.ts). A share is a limit, not a reservation: the read cache
 * borrows what the others leave unused (node/cache-sizes.ts). docs/details/resources.md shows this table to operators.
 *
 * From 3 GiB on, writes in flight and arguments have their full default limits (node/system/machine-limits.ts), within the share of the clients.
 */
import { assert } from './assert.ts';
import { memoryBudget_bytes } from './process-memory.ts';

/** What a node does as its measured use rises, in parts of the budget (node/memory-budget.ts). */
export const PRESSURE = {
  /** The read cache borrows up to here. The other half is for the kernel's cache of the store's files, and for bursts. */
  lending: 1 / 2,
  /** The read cache gives back what it has borrowed. The gap keeps it from shrinking at each flush. */
  reclaiming: 9 / 16,
  /** Garbage is collected, and free memory goes back to the system. */
  collecting: 5 / 8,
  /** Caches shrink below their shares. */
  shrinking: 11 / 16,
  /** Large requests wait longer. */
  short: 3 / 4,
  /** The clients that buffer the most are closed. The rest is for the program's code and the kernel's socket buffers. */
  exhausted: 7 / 8,
} as const;

/** What can be held at the same time, in parts of the budget. */
export const SHARES = {
  /** Requests and replies of all connections (doors/common/client-memory.ts). */
  clients: 1 / 4,
  /** Sketches of the vectors that the node leads. */
  vectors: 9 / 64,
  /** Indexes and filters of the store's files. */
  fileIndexes: 1 / 8,
  /** Writes of all tablets that the store does not have yet. */
  unflushed: 1 / 8,
  /** Answers that grow over several turns of the event loop (doors/common/gathering.ts). */
  answers: 1 / 8,
  /** What the read cache has without borrowing. */
  readCache: 1 / 32,
  /** Matches that searches keep between their pieces, and their caches. */
  searches: 1 / 32,
  /** Plans, compiled scripts, tracked keys and all else that doors remember for their clients (doors/common/cache-share.ts). */
  doorCaches: 1 / 32,
  /** Log entries for replicas that lag. */
  keptLog: 1 / 128,
  /** The replies of forwarded writes, for nodes that have lost them. */
  receipts: 1 / 128,
} as const;

export type Share = keyof typeof SHARES;

/** The most that one user of a share may take, in parts of the budget. */
const PORTIONS = {
  /** A reply, a script or the results of a search. */
  request: { part: 1 / 6, of: 'clients' },
  /** The answer to one CQL query, which is copied more often than a reply. */
  cqlAnswer: { part: 1 / 8, of: 'clients' },
  /** The prepared SQL statements of all sessions, and of one. */
  sqlStatements: { part: 1 / 8, of: 'clients' },
  sessionStatements: { part: 1 / 32, of: 'clients' },
  /** The settings of one SQL session, its channels, or the prefixes that one Redis client tracks. */
  sessionState: { part: 1 / 32, of: 'clients' },
  /** The names that clients of all nodes subscribe to, of which each node has a copy. */
  subscriptions: { part: 1 / 8, of: 'clients' },
  /** What a leader keeps for the blocked Redis clients of other nodes. */
  waitTickets: { part: 1 / 16, of: 'clients' },
  /** One argument of a Redis command. */
  argument: { part: 1 / 16, of: 'clients' },
  /** The unfinished writes to one tablet. */
  inflight: { part: 1 / 32, of: 'clients' },
  /** The unsent replies of one CQL connection. */
  cqlOutput: { part: 1 / 32, of: 'clients' },
  /** The buffer that a busy link to another node keeps. */
  peerOutput: { part: 1 / 64, of: 'clients' },
  /** One prepared CQL statement. */
  cqlStatement: { part: 1 / 64, of: 'doorCaches' },
  /** What the doors' caches keep under any pressure: a statement has to last from its PREPARE to its EXECUTE, and a mark from WATCH to EXEC. */
  doorCachesKept: { part: 1 / 128, of: 'doorCaches' },
  tabletUnflushed: { part: 1 / 32, of: 'unflushed' },
  aggregation: { part: 1 / 16, of: 'answers' },
} as const satisfies Record<string, { part: number; of: Share }>;

export type Portion = keyof typeof PORTIONS;

const steps: readonly number[] = Object.values(PRESSURE);
assert(
  steps.every((step, index) => step > (steps[index - 1] ?? 0)),
  'caches shrink before clients are slowed, and clients are slowed before they are closed',
);
assert(
  Object.values(SHARES).reduce((sum, part) => sum + part) <= PRESSURE.exhausted,
  'all shares together stay below the point at which clients are closed',
);
assert(
  Object.values(PORTIONS).every(({ part, of }) => part <= SHARES[of]),
  'a portion fits into its share',
);

export function partOf(name: Share | Portion): number {
  return name in SHARES ? SHARES[name as Share] : PORTIONS[name as Portion].part;
}

/** For a limit that is derived from a portion which an option or a maximum may have changed. */
export function portionsIn(share: Share, portion: Portion): number {
  return SHARES[share] / PORTIONS[portion].part;
}

export function share_bytes(name: Share | Portion): number {
  return Math.floor(memoryBudget_bytes() * partOf(name));
}
