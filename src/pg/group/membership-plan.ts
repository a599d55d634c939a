/**
 * Which members the group should have: decided by the metadata leader, one request at a time and from the present state
 * alone, so that the next leader carries on. Safety does not depend on it (membership-rules.ts); availability does.
 *
 *  1. Nodes with PostgreSQL fill the free places as learners, and become voters when they have caught up.
 *  2. A voter whose node is being removed stays while its replacement is copied, or while commits need it.
 *  3. A primary whose node is being removed hands over first.
 *  4. Other nodes become readers, as many as are wanted. A reader that has caught up fills a free place without a copy.
 */
import { type Location, spread } from '../../cluster/placement/spread.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { MemberReport } from './group-calls.ts';
import {
  acknowledgersOf,
  afterChange,
  type GroupRecord,
  hasNode,
  learnersOf,
  readersOf,
  VOTERS_MAX,
  type Voter,
} from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';
import { mayChangeMembers, seenOf } from './membership-rules.ts';
import { bestSuccessor, reportedSlots } from './successor.ts';

export interface PlanInput {
  readonly record: GroupRecord;
  /** The cluster's nodes that are not being removed, dead or alive. */
  readonly staying: readonly Voter[];
  /** Left out: all nodes are equally far apart. */
  readonly locationOf?: (node: NodeId) => Location;
  /** Null for a node that is dead or has no PostgreSQL. */
  readonly report: (node: NodeId) => MemberReport | null;
}

/** Commits may have to wait for a new voter, so it must be able to make up its lag in a moment. */
const LAG_BYTES_MAX = 64n * 1024n * 1024n;

/** What to ask for next; null when the members are as they should be, or nothing can be done about it now. */
export function planMembers(input: PlanInput): GroupRequest | null {
  const { record, staying, report } = input;
  const primary = report(record.primary);
  // A primary with older software would never complete a change.
  if (!mayChangeMembers(record) || primary?.role !== 'primary' || primary.mayJoin === undefined) return null;
  const seen = seenOf(record);
  const keeping = idsOf(record.voters).filter((node) => hasNode(staying, node));
  if (!keeping.includes(record.primary) && record.phase === 'serving') {
    const fit = keeping.filter((node) => isFit(input, node));
    const target = bestSuccessor(fit, reportedSlots(primary), report);
    if (target !== undefined) return { type: 'switchover', epoch: record.epoch, target };
  }
  const newcomers = wantedNewcomers(input, keeping);
  // A learner gets log that no quorum has, and gateways may be reading a reader that has caught up.
  const learners = newcomers.filter(({ node }) => !isFitReader(input, node));
  const readers = wantedReaders(input, newcomers);
  if (!isSame(idsOf(readers), readersOf(record))) return { type: 'set-learners', seen, learners, readers };
  if (!isSame(idsOf(learners), learnersOf(record))) return { type: 'set-learners', seen, learners };
  const voters = wantedVoters(input, keeping, idsOf(newcomers));
  const planned = afterChange(record);
  const isPlanned = isSame(voters, planned.voters) && planned.k === acknowledgersOf(voters.length);
  return isPlanned || !canCommit(input, voters) ? null : { type: 'begin-change', seen, voters };
}

/** For the free places among the voters. Those that are learners already come first: their copy is under way. */
function wantedNewcomers(input: PlanInput, keeping: readonly NodeId[]): Voter[] {
  const { record } = input;
  const places = Math.max(0, VOTERS_MAX - keeping.length);
  const able = ableOf(input);
  const begun = able.filter(({ node }) => hasNode(learnersOf(record), node)).slice(0, places);
  const others = able
    .filter((voter) => !begun.includes(voter))
    .sort((a, b) => Number(isFitReader(input, b.node)) - Number(isFitReader(input, a.node)));
  return [...begun, ...placed(input, others, places - begun.length, [...keeping, ...idsOf(begun)])];
}

/** A reader that is away keeps its place, and the log that it needs, while no other node can take it. */
function wantedReaders(input: PlanInput, newcomers: readonly Voter[]): Voter[] {
  const { record, staying, report } = input;
  const count = record.readersWanted ?? 0;
  const free = ableOf(input).filter(({ node }) => !hasNode(newcomers, node));
  const kept = free.filter(({ node }) => hasNode(readersOf(record), node));
  const others = free.filter((voter) => !kept.includes(voter) && report(voter.node)?.isFull !== true);
  const added = placed(input, others, count - kept.length, idsOf([...record.voters, ...newcomers, ...kept]));
  const away = readersOf(record).filter(({ node }) => hasNode(staying, node) && report(node) === null);
  const promoted = newcomers.filter(({ node }) => isFitReader(input, node));
  return [...promoted, ...[...kept, ...added, ...away].slice(0, count)];
}

function ableOf({ record, staying, report }: PlanInput): Voter[] {
  return staying.filter(({ node }) => !hasNode(record.voters, node) && report(node)?.mayJoin === true);
}

function placed(input: PlanInput, candidates: readonly Voter[], count: number, beside: readonly NodeId[]): Voter[] {
  const { locationOf = () => ({ zone: '', host: '' }) } = input;
  const located = candidates.map((voter) => ({ ...locationOf(voter.node), voter }));
  return spread(located, count, beside.map(locationOf)).map(({ voter }) => voter);
}

function wantedVoters(input: PlanInput, keeping: readonly NodeId[], newcomers: readonly NodeId[]): NodeId[] {
  const { record } = input;
  const ready = newcomers.filter((node) => isFit(input, node));
  // With k = 0 the other voters are newcomers. One that fails on its way in must not stop a server that worked alone.
  const mayGoOnAlone = record.k === 0 && keeping.includes(record.primary);
  const kept = keeping.filter((node) => !mayGoOnAlone || isWorking(input, node));
  const voters = [...new Set([record.primary, ...kept, ...ready])].slice(0, VOTERS_MAX);
  const size = keeping.length + newcomers.length;
  for (const { node } of record.voters) {
    const isNeeded = voters.length < size || !canCommit(input, voters);
    if (isNeeded && voters.length < VOTERS_MAX && !voters.includes(node) && isWorking(input, node)) voters.push(node);
  }
  return voters;
}

function canCommit(input: PlanInput, voters: readonly NodeId[]): boolean {
  return voters.filter((node) => isWorking(input, node)).length > acknowledgersOf(voters.length);
}

function isWorking({ record, report }: PlanInput, node: NodeId): boolean {
  return node === record.primary || report(node)?.role === 'standby';
}

/** It has caught up, and has room to go on. */
function isFit({ record, report }: PlanInput, node: NodeId): boolean {
  const standby = report(node);
  const end = BigInt(report(record.primary)?.replayed ?? 0);
  return standby?.role === 'standby' && standby.isFull !== true && end - BigInt(standby.replayed) <= LAG_BYTES_MAX;
}

function isFitReader(input: PlanInput, node: NodeId): boolean {
  return hasNode(readersOf(input.record), node) && isFit(input, node);
}

function idsOf(members: readonly Voter[]): NodeId[] {
  return members.map(({ node }) => node);
}

function isSame(nodes: readonly NodeId[], members: readonly Voter[]): boolean {
  return nodes.length === members.length && nodes.every((node) => hasNode(members, node));
}
