/**
 * How a database moves to a new group. The new group's servers copy and follow the whole source group; then one of them
 * is promoted, and each side drops what is not its.
 *
 *   copying -> holding -> splitting -> opening -> cleaning -> done
 *      ^  \       |           |
 *      |   \      v           |
 *      +----\- releasing <----+
 *            v    |
 *          cancelled
 *
 * Invariants
 *  1. The database is closed in the source from `splitting` on, and is opened there again only in `releasing`.
 *  2. It is opened in the new group only from `opening` on, from where there is no way back. All others are closed there before.
 *  3. The new group's record is made only when all its voters have the source's log up to one place behind the closing,
 *     and get no more (guest-feed.ts). So any of them can be promoted and followed without an election.
 *  4. Only the primary of a group changes its databases (move-duties.ts), one step at a time. What it reports counts only
 *     in its epoch, and for the phase and attempt in which it began.
 *  5. Databases are dropped by oids that the move has recorded, so a late repetition of `cleaning` finds nothing.
 */
import { assert } from '../../base/assert.ts';
import type { CatalogRecords } from '../../cluster/catalog/catalog-store.ts';
import { acknowledgersOf, type GroupId, type GroupRecord, groupKey, readGroup } from '../group/group-record.ts';
import {
  ABANDONED_KEY,
  DATABASE_PREFIX,
  MOVE_KEY,
  type Move,
  type MovePhase,
  openMove,
  type Records,
  readAbandoned,
} from './directory.ts';

/** Clients wait during each. */
const HOLDS_MAX = 3;

export type Changes = Pick<CatalogRecords, 'get' | 'put' | 'delete' | 'nextVersion'>;

export type MoveOutcome =
  /** `end`: of the log that was handed over (decimal LSN). */
  | ({ readonly is: 'done'; readonly end?: string } & Pick<Move, 'copies'>)
  /** `isFinal`: another attempt would fare no better. */
  | { readonly is: 'failed'; readonly problem: string; readonly isFinal: boolean };

/** From the primary of `group`: what came of its duty in that phase. */
export interface MoveReport {
  readonly type: 'move-report';
  readonly to: GroupId;
  readonly phase: MovePhase;
  readonly attempt: number;
  readonly group: GroupId;
  readonly epoch: number;
  readonly outcome: MoveOutcome;
}

export function applyReport(records: Changes, report: MoveReport): void {
  const move = openMove(records);
  const group = readGroup(records, report.group);
  if (move?.to !== report.to || move.phase !== report.phase || move.attempt !== report.attempt) return;
  // So the database can be opened, and gateways can connect to it, while the new primary waits for its standbys.
  const isEarly = report.group === move.to && move.phase === 'splitting' && group?.phase === 'opening';
  if (group?.epoch !== report.epoch || (group.phase !== 'serving' && !isEarly)) return;
  const { outcome } = report;
  if (outcome.is === 'done')
    advance(records, { ...move, ...(outcome.copies && { copies: outcome.copies }) }, report.group, group, outcome.end);
  else turnBack(records, move, outcome.isFinal || move.attempt >= HOLDS_MAX ? outcome.problem : '');
}

/** From an operator; a text when it is refused. */
export function cancelMove(records: Changes): string | null {
  const move = openMove(records);
  if (move === null) return 'no database is being moved';
  if (move.phase === 'opening' || move.phase === 'cleaning') return `"${move.database}" is in group ${move.to} already`;
  turnBack(records, move, 'it was cancelled');
  return null;
}

function advance(records: Changes, move: Move, id: GroupId, group: GroupRecord, end?: string): void {
  const put = (change: Partial<Move>): void => records.put(MOVE_KEY, { ...move, ...change });
  switch (move.phase) {
    case 'copying':
      put({ phase: 'holding', attempt: move.attempt + 1 });
      return;
    case 'holding':
      assert(end !== undefined, 'the source says where it has ended the log');
      records.put(groupKey(move.to), splitOff(group, move, end));
      put({ phase: 'splitting' });
      return;
    case 'splitting':
      assert(id === move.to, 'only the new group knows that it is ready');
      giveToNewGroup(records, move);
      return;
    case 'opening':
      put({ phase: 'cleaning' });
      return;
    case 'cleaning': {
      const cleaned = [...new Set([...move.cleaned, id])];
      put({ cleaned, phase: cleaned.length === 2 ? 'done' : 'cleaning' });
      return;
    }
    default:
      if (move.problem === '') put({ phase: 'copying' });
      else abandon(records, move);
  }
}

export function giveToNewGroup(records: Changes, move: Move): void {
  records.put(DATABASE_PREFIX + move.database, { group: move.to, stamp: records.nextVersion });
  records.put(MOVE_KEY, { ...move, phase: 'opening' });
}

/** Without a `problem` it is tried again. */
function turnBack(records: Changes, move: Move, problem: string): void {
  assert(move.phase !== 'opening' && move.phase !== 'cleaning', 'a database that may have been written to stays');
  assert(problem !== '' || move.phase === 'holding', 'servers that have left the source do not follow it again');
  if (move.phase === 'copying') abandon(records, { ...move, problem });
  else {
    records.delete(groupKey(move.to));
    if (move.phase === 'splitting') noteAbandoned(records, move);
    records.put(MOVE_KEY, { ...move, phase: 'releasing', problem });
  }
}

function abandon(records: Changes, move: Move): void {
  noteAbandoned(records, move);
  records.put(MOVE_KEY, { ...move, phase: 'cancelled' });
}

function noteAbandoned(records: Changes, { to, keepsCopies }: Move): void {
  if (!keepsCopies) records.put(ABANDONED_KEY, [...new Set([...readAbandoned(records), to])]);
}

/** What a new group shares with its source: the history, and what tells its data from any other. */
function heritageOf(source: GroupRecord): GroupRecord {
  const { readers: _r, readersWanted: _w, learners: _l, change: _c, slots: _s, lostSlots: _o, ...heritage } = source;
  return { ...heritage, pledges: [], overrides: [] };
}

/** The new group begins as a switchover ends: in the source's next epoch, but among other voters. */
function splitOff(source: GroupRecord, { voters }: Move, end: string): GroupRecord {
  const epoch = source.epoch + 1;
  return {
    ...heritageOf(source),
    epoch,
    phase: 'promoting',
    primary: voters[0]?.node ?? 0,
    deposed: 0,
    released: true,
    target: 0,
    lastRecord: String(BigInt(end) - 1n),
    choices: [{ epoch, parent: source.epoch, fork: end }],
    voters: [...voters].sort((a, b) => a.node - b.node),
    k: acknowledgersOf(voters.length),
  };
}

/** The move whose servers follow its source. After a recovery they do not: they may have gone on alone. */
export function guestsOf(records: Records): Move | null {
  const move = openMove(records);
  if (move === null || move.keepsCopies || readAbandoned(records).includes(move.to)) return null;
  return readGroup(records, move.to) === null ? move : null;
}

/**
 * The record that the new group's servers act on until they have one: they are readers of the source. A node may have a
 * server in both groups, so the source's servers have negative ids in it.
 */
export function asGuests(source: GroupRecord, { voters }: Move): GroupRecord {
  return {
    ...heritageOf(source),
    primary: -source.primary || 0,
    deposed: -source.deposed || 0,
    target: -source.target || 0,
    voters: source.voters.map((voter) => ({ ...voter, node: -voter.node })),
    readers: voters,
    isForeign: true,
  };
}
