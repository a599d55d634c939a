/**
 * How the group's record changes: the handler of its section, evaluated by the leader of the metadata group, one request after
 * the other. Every request names the epoch that its sender has seen, so that one that comes late changes nothing.
 *
 * Invariants
 *  1. The epoch goes up with every election, and in one epoch at most one node becomes primary.
 *  2. Nobody is chosen before N - k voters have pledged themselves to the epoch, and then the one with the highest (epoch of its
 *     data, LSN) of them; unless the primary was shut down cleanly for a successor: then that one is, and says itself if it does not
 *     have all that the primary had.
 *  3. `serving` follows only when k voters have the new primary's first record of its epoch, which it says itself.
 *  4. k and the voters are what every acknowledged transaction was acknowledged by, or something weaker (membership-rules.ts).
 */
import { assert } from '../../base/assert.ts';
import { GOOD_STANDING } from '../../cluster/leadership/standing.ts';
import type { NodeId } from '../../cluster/view.ts';
import { chainUpTo, withChoice } from './choices.ts';
import {
  acknowledgersOf,
  CHAIN_MAX,
  type GroupRecord,
  hasNode,
  membersOf,
  openChange,
  type Pledge,
  pledgesAwaited,
  READERS_MAX,
  VOTERS_MAX,
  type Voter,
} from './group-record.ts';
import { changeMembers, type MembershipRequest } from './members/membership-rules.ts';
import { beginRestore, type RestoreRequest } from './restore.ts';
import { applySetting, type SetRequest } from './setting-rules.ts';
import { type SlotsRequest, withSlots } from './slots/slot-rules.ts';
import { electionWinner, type ServerFacts } from './successor.ts';
import { beginUpgrade, type PromotedData, withData } from './upgrade.ts';

export type GroupRequest =
  | MembershipRequest
  | RestoreRequest
  | SlotsRequest
  | { readonly type: 'want-readers'; readonly count: number }
  /** From the metadata group's leader, when it is clear which nodes have PostgreSQL. */
  | { readonly type: 'form'; readonly voters: readonly Voter[]; readonly settings?: GroupRecord['settings'] }
  /** The leader considers the primary (or the node that was to be it) dead. `successor` founds the group if nobody has served yet. */
  | { readonly type: 'suspect'; readonly epoch: number; readonly node: NodeId; readonly successor: NodeId }
  /**
   * From the primary: its server acknowledges nothing any more. `lastRecord`: where the last record begins (decimal LSN) that it has
   * written, when it was shut down cleanly; else empty, and no process of it is left.
   */
  | { readonly type: 'down'; readonly epoch: number; readonly node: NodeId; readonly lastRecord: string }
  /** The former primary's server is confirmed to be gone. */
  | { readonly type: 'released'; readonly epoch: number; readonly node: NodeId }
  | ({ readonly type: 'pledge'; readonly epoch: number } & Pledge)
  /** From the chosen node: it takes writes, which nobody may send yet. `parent`: the epoch that its data was of. */
  | ({
      readonly type: 'promoted';
      readonly epoch: number;
      readonly node: NodeId;
      readonly timeline: number;
      readonly fork: string;
      readonly parent: number;
    } & PromotedData)
  /** `slots`: the logical ones that it has before any consumer can make one anew. */
  | { readonly type: 'open'; readonly epoch: number; readonly node: NodeId; readonly slots?: readonly string[] }
  /** From an operator or a node that stops: another primary, the best one for target 0. */
  | { readonly type: 'switchover'; readonly epoch: number; readonly target: NodeId }
  /** Since version 7, from the only voter: it hands over to nobody, and wins the election that follows. */
  | { readonly type: 'restart'; readonly epoch: number }
  | { readonly type: 'upgrade'; readonly epoch: number; readonly version: number }
  | SetRequest
  | { readonly type: 'will-hide-warnings'; readonly announcement: string }
  /** From an operator, who has been asked twice: goes on with those that have pledged. */
  | { readonly type: 'override'; readonly epoch: number };

const NO_FACTS: ServerFacts = { standingOf: () => GOOD_STANDING, reportOf: () => null };

/**
 * The record after the request; the same object when it changes nothing, a text when it is refused. `facts` only decide between
 * servers whose logs are equally long.
 */
export function changeGroup(
  record: GroupRecord | null,
  request: GroupRequest,
  now_ms: number,
  facts = NO_FACTS,
): GroupRecord | string | null {
  if (request.type === 'form') return record ?? form(request.voters, request.settings);
  if (record === null) return 'there is no group of PostgreSQL servers yet';
  const after = applied(record, request, now_ms, facts);
  if (typeof after !== 'string' && after !== record) assertTransition(record, after);
  return after;
}

/** A record that breaks these must not be stored: every node would act on it. */
function assertTransition(before: GroupRecord, after: GroupRecord): void {
  const { epoch, phase, primary, voters, k } = after;
  assert(epoch === before.epoch || epoch === before.epoch + 1, 'epochs go up one at a time');
  assert(epoch > before.epoch || before.primary === 0 || primary === before.primary, 'an epoch has one primary');
  assert(phase === 'recruiting' ? primary === 0 : hasNode(voters, primary), 'the primary is an elected voter');
  assert(after.hasServed || !before.hasServed, 'a group that has served never forgets it');
  assert(phase !== 'forming' || !after.hasServed, 'a database that was written to is never made again');
  assert(k >= 0 && k < voters.length, 'there are enough voters to acknowledge a commit');
  const members = membersOf(after).map(({ node }) => node);
  assert(new Set(members).size === members.length, 'a node is a member once');
  const incoming = openChange(after)?.voters ?? [];
  assert(
    incoming.every((node) => hasNode(voters, node)),
    'elections count the voters of an open change',
  );
}

function applied(
  record: GroupRecord,
  request: Exclude<GroupRequest, { type: 'form' }>,
  now_ms: number,
  facts: ServerFacts,
): GroupRecord | string {
  if (request.type === 'set') return applySetting(record, request);
  if (request.type === 'will-hide-warnings') return { ...record, willHideWarnings: request.announcement };
  if (request.type === 'upgrade') return beginUpgrade(record, request.epoch, request.version);
  if (request.type === 'restore') return beginRestore(record, request);
  if (request.type === 'want-readers') return wantReaders(record, request.count);
  if ('seen' in request) return changeMembers(record, request);
  if (request.epoch !== record.epoch) return stale(record, request);
  if (record.feed !== undefined && request.type !== 'switchover' && request.type !== 'override') return record;
  switch (request.type) {
    case 'suspect':
      return suspect(record, request.node, request.successor, facts);
    case 'down':
      if (request.node !== record.primary) return record;
      return handedOver(record, request.lastRecord);
    case 'released':
      return request.node === record.deposed && !record.released ? { ...record, released: true } : record;
    case 'pledge': {
      const { node, dataEpoch, lsn, needsAll, hasUnlogged, slots } = request;
      const remarks = { ...(needsAll && { needsAll }), ...(hasUnlogged && { hasUnlogged }), ...(slots && { slots }) };
      return pledge(record, { node, dataEpoch, lsn, ...remarks }, facts);
    }
    case 'promoted':
      return promoted(record, request);
    case 'open':
      if (record.phase !== 'opening' || request.node !== record.primary) return record;
      return {
        ...(request.slots ? withSlots(record, request.slots, now_ms) : record),
        phase: 'serving',
        ...(record.choices && { choices: [] }),
        hasServed: true,
        deposed: 0,
        released: true,
      };
    case 'switchover':
      return switchover(record, request.target);
    case 'restart':
      if (record.phase !== 'serving' || record.voters.length > 1) return record;
      return { ...record, phase: 'switching', target: 0 };
    case 'slots':
      return withSlots(record, request.names, now_ms);
    case 'override':
      return override(record, now_ms, facts);
    default:
      return 'the metadata leader has older software and does not know this request';
  }
}

function form(voters: readonly Voter[], settings: GroupRecord['settings'] = {}): GroupRecord | string {
  const [first] = voters;
  if (first === undefined || voters.length > VOTERS_MAX) return `a group has 1 to ${VOTERS_MAX} servers`;
  return {
    epoch: 1,
    phase: 'forming',
    primary: first.node,
    deposed: 0,
    released: true,
    target: 0,
    lastRecord: '',
    voters: [...voters].sort((a, b) => a.node - b.node),
    k: acknowledgersOf(voters.length),
    chain: [],
    hasServed: false,
    systemIdentifier: '',
    pledges: [],
    settings,
    overrides: [],
  };
}

function wantReaders(record: GroupRecord, count: number): GroupRecord | string {
  if (!Number.isInteger(count) || count < 0 || count > READERS_MAX) return `a group has 0 to ${READERS_MAX} readers`;
  return { ...record, readersWanted: count };
}

/** An operator is told; everybody else looks at the record anyway. */
function stale(record: GroupRecord, request: GroupRequest): GroupRecord | string {
  return request.type === 'switchover' || request.type === 'override'
    ? `the group is in epoch ${record.epoch} by now`
    : record;
}

function suspect(record: GroupRecord, node: NodeId, successor: NodeId, facts: ServerFacts): GroupRecord {
  if (record.phase === 'recruiting') {
    // It is not waited for any more.
    return node !== 0 && node === record.target ? chosen({ ...record, target: 0 }, facts) : record;
  }
  if (node !== record.primary) return record;
  if (!record.hasServed) {
    if (!hasNode(record.voters, successor)) return record;
    // Nobody could write yet: what the founder has made is given up with it.
    return {
      ...record,
      epoch: record.epoch + 1,
      phase: 'forming',
      primary: successor,
      chain: [],
      systemIdentifier: '',
    };
  }
  return beginElection(record, node);
}

function beginElection(record: GroupRecord, node: NodeId): GroupRecord {
  if (!record.hasServed)
    return { ...record, epoch: record.epoch + 1, phase: 'forming', chain: [], systemIdentifier: '' };
  return {
    ...record,
    epoch: record.epoch + 1,
    phase: 'recruiting',
    primary: 0,
    deposed: node,
    released: false,
    target: record.phase === 'switching' ? record.target : 0,
    lastRecord: '',
    pledges: [],
  };
}

/** The primary has ended. Where its data ends may be known: then its successor need not be looked for. */
function handedOver(record: GroupRecord, lastRecord: string): GroupRecord {
  const after = { ...beginElection(record, record.primary), released: true };
  if (after.phase !== 'recruiting' || after.target === 0 || !lastRecord) return after;
  return { ...after, phase: 'promoting', primary: after.target, target: 0, lastRecord };
}

function pledge(record: GroupRecord, given: Pledge, facts: ServerFacts): GroupRecord {
  if (record.phase !== 'recruiting' || !hasNode(record.voters, given.node)) return record;
  const others = record.pledges.filter(({ node }) => node !== given.node);
  return chosen({ ...record, pledges: [...others, given] }, facts);
}

/** The record with a primary, when enough have pledged themselves. */
function chosen(record: GroupRecord, facts: ServerFacts): GroupRecord {
  const { pledges, target } = record;
  if (pledges.length < pledgesAwaited(record)) return record;
  const isWaited = target !== 0 && pledges.length < record.voters.length;
  if (isWaited && !pledges.some(({ node }) => node === target)) return record;
  return withBest(record, facts);
}

function withBest(record: GroupRecord, facts: ServerFacts): GroupRecord {
  const best = electionWinner(record, facts);
  // Servers without data make no database.
  if (best === undefined || best.dataEpoch === 0) return record;
  return withChoice({ ...record, phase: 'promoting', primary: best.node, target: 0 }, best);
}

function promoted(record: GroupRecord, request: GroupRequest & { readonly type: 'promoted' }): GroupRecord {
  const { node, epoch, timeline, fork, parent } = request;
  const isExpected = record.phase === 'promoting' || record.phase === 'forming';
  if (!isExpected || node !== record.primary) return record;
  const next = withData(record, request);
  // Epochs that nobody's data comes from (promoted, and lost before anybody followed) are no part of the history.
  const chain = [...chainUpTo(next, parent), { epoch, timeline, fork }].slice(-CHAIN_MAX);
  return { ...next, phase: 'opening', lastRecord: '', chain };
}

function switchover(record: GroupRecord, target: NodeId): GroupRecord | string {
  if (record.phase === 'switching') return record;
  if (record.phase !== 'serving') return `the group is ${record.phase}; try again when it serves`;
  if (target === record.primary) return `node ${target} is the primary already`;
  if (record.voters.length < 2) return 'the group has no other server';
  if (target !== 0 && !hasNode(record.voters, target)) {
    return `node ${target} is not a server of the group`;
  }
  // Servers that are fed have nothing to hand over.
  if (record.feed !== undefined) return { ...record, epoch: record.epoch + 1, primary: target || record.primary };
  return { ...record, phase: 'switching', target };
}

function override(record: GroupRecord, now_ms: number, facts: ServerFacts): GroupRecord | string {
  const isFed = record.feed !== undefined;
  // Servers that are fed hold no election, so those answer that can be read.
  const pledged = (isFed ? record.voters : record.pledges)
    .map(({ node }) => node)
    .filter((node) => !isFed || (facts.reportOf(node)?.role ?? 'down') !== 'down');
  if (isFed ? pledged.length > record.k : record.phase !== 'recruiting')
    return `the group is ${record.phase}: nobody has to be given up`;
  const decided = isFed ? { ...record, epoch: record.epoch + 1, primary: pledged[0] ?? 0 } : withBest(record, facts);
  if (decided.primary === 0) return 'no server with data has answered';
  // The others are out of the group: they may have what is given up, and must not bring it back.
  const voters = record.voters.filter(({ node }) => pledged.includes(node));
  const entry = { at_ms: now_ms, epoch: decided.epoch, node: decided.primary, pledged };
  return {
    ...decided,
    voters,
    learners: [],
    ...(record.readers && { readers: [] }),
    k: acknowledgersOf(voters.length),
    overrides: [...record.overrides, entry],
  };
}
