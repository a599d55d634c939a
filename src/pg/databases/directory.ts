/**
 * What the catalog says about several groups, in the section of the first one. A cluster
 * that never adds a group has none of it.
 *
 *   group.N         the record of a further group (group/group-record.ts)
 *   database.NAME   which group has that database; the first one has those that are not listed
 *   move            the last move of a database (move-rules.ts)
 *   abandoned       the groups of moves that were given up, whose folders the nodes delete
 */
import { FIRST_GROUP, GROUP_KEY, type GroupId, type GroupRecord, type Voter } from '../group/group-record.ts';

/** Each costs every node a folder, and ten reports a second to every other node. */
export const GROUPS_MAX = 8;
/** Every group has its own. */
export const STANDARD_DATABASES: readonly string[] = ['postgres', 'template0', 'template1'];

export const DATABASE_PREFIX = 'database.';
export const MOVE_KEY = 'move';
export const ABANDONED_KEY = 'abandoned';

export interface DatabaseEntry {
  readonly group: GroupId;
  /** Another one after every change of the entry. */
  readonly stamp: number;
  /** When the name was reserved for a database that has not been seen yet. */
  readonly reservedAt_ms?: number;
}

export type MovePhase =
  'copying' | 'holding' | 'splitting' | 'opening' | 'cleaning' | 'done' | 'releasing' | 'cancelled';

export interface Move {
  readonly database: string;
  /** The same in both groups, whatever becomes of the name. */
  readonly oid: string;
  readonly from: GroupId;
  readonly to: GroupId;
  /** Of the new group; its primary first. */
  readonly voters: readonly Voter[];
  /** What each of them has to copy. */
  readonly bytes: number;
  /** It waits for no transaction, and passes the obstacles that force can. */
  readonly isForced?: true;
  readonly phase: MovePhase;
  /** Goes up with every hold. */
  readonly attempt: number;
  /** From `opening` on: the oids of the databases that the new group has to drop. What is made later has others. */
  readonly copies?: readonly string[];
  /** The groups that have dropped what is no longer theirs. */
  readonly cleaned: readonly GroupId[];
  /** Why it is given up; empty while it is not. */
  readonly problem: string;
  /** The catalog was recovered, and the lost one may have got further: the copies may be all that is left of the database. */
  readonly keepsCopies?: true;
}

export interface Records {
  get(key: string): unknown;
}

export interface ListedRecords extends Records {
  entries(): Iterable<[key: string, record: unknown]>;
}

/** In order of their ids. */
export function readGroups(records: ListedRecords): [GroupId, GroupRecord][] {
  return [...records.entries()]
    .filter(([key]) => key.split('.')[0] === GROUP_KEY)
    .map(([key, record]): [GroupId, GroupRecord] => [Number(key.split('.')[1] ?? FIRST_GROUP), record as GroupRecord])
    .sort(([a], [b]) => a - b);
}

export function readDatabases(records: ListedRecords): Map<string, DatabaseEntry> {
  const entries = [...records.entries()].filter(([key]) => key.startsWith(DATABASE_PREFIX));
  return new Map(entries.map(([key, entry]) => [key.slice(DATABASE_PREFIX.length), entry as DatabaseEntry]));
}

export function readDatabase(records: Records, name: string): DatabaseEntry | undefined {
  return records.get(DATABASE_PREFIX + name) as DatabaseEntry | undefined;
}

export function lastMove(records: Records): Move | null {
  return (records.get(MOVE_KEY) as Move | undefined) ?? null;
}

export function openMove(records: Records): Move | null {
  const move = lastMove(records);
  return move === null || move.phase === 'done' || move.phase === 'cancelled' ? null : move;
}

export function readAbandoned(records: Records): readonly GroupId[] {
  return (records.get(ABANDONED_KEY) as GroupId[] | undefined) ?? [];
}

/** Whether what is done there to the moving database is lost with the old copy. */
export function hasHandedOver({ from, phase, cleaned }: Move, group: GroupId): boolean {
  return group === from && !cleaned.includes(from) && ['splitting', 'opening', 'cleaning'].includes(phase);
}

/** Gateways begin no transaction in the database, which may be closed. From `opening` on they try the new group until it lets them in. */
export function isHolding({ phase }: Move): boolean {
  return phase === 'holding' || phase === 'splitting' || phase === 'releasing';
}
