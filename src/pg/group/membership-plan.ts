/**
 * Which members the group should have: decided by the metadata leader, one request at a time and from the present state
 * alone, so that the next leader carries on. Safety does not depend on it (membership-rules.ts); availability does.
 *
 *  1. Nodes with PostgreSQL fill the free places as learners, and become voters when they have caught up.
 *  2. A voter whose node is being removed stays while its replacement is copied, or while commits need it.
 *  3. A primary whose node is being removed hands over first.
 */
import { type Location, spread } from '../../cluster/metadata/placement.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { MemberReport } from './group-calls.ts';
import {
  acknowledgersOf,
  afterChange,
  type GroupRecord,
  hasNode,
  learnersOf,
  VOTERS_MAX,
  type Voter,
} from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';
import { mayChangeMembers, seenOf } from './membership-rules.ts';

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
    const target = keeping.find((node) => isFit(input, node));
    if (target !== undefined) return { type: 'switchover', epoch: record.epoch, target };
  }
  const learners = wantedLearners(input, keeping);
  if (!isSame(idsOf(learners), learnersOf(record))) return { type: 'set-learners', seen, learners };
  const voters = wantedVoters(input, keeping);
  const planned = afterChange(record);
  const isPlanned = isSame(voters, planned.voters) && planned.k === acknowledgersOf(voters.length);
  return isPlanned || !canCommit(input, voters) ? null : { type: 'begin-change', seen, voters };
}

/** Those that are learners already come first: their copy is under way. */
function wantedLearners(input: PlanInput, keeping: readonly NodeId[]): Voter[] {
  const { record, staying, report, locationOf = () => ({ zone: '', host: '' }) } = input;
  const places = Math.max(0, VOTERS_MAX - keeping.length);
  const able = staying.filter(({ node }) => !hasNode(record.voters, node) && report(node)?.mayJoin === true);
  const begun = able.filter(({ node }) => hasNode(learnersOf(record), node)).slice(0, places);
  const others = able.filter((voter) => !begun.includes(voter)).map((voter) => ({ ...locationOf(voter.node), voter }));
  const added = spread(others, places - begun.length, [...keeping, ...idsOf(begun)].map(locationOf));
  return [...begun, ...added.map(({ voter }) => voter)];
}

function wantedVoters(input: PlanInput, keeping: readonly NodeId[]): NodeId[] {
  const { record } = input;
  const learners = idsOf(learnersOf(record));
  const ready = learners.filter((node) => isFit(input, node));
  // With k = 0 the other voters are newcomers. One that fails on its way in must not stop a server that worked alone.
  const mayGoOnAlone = record.k === 0 && keeping.includes(record.primary);
  const kept = keeping.filter((node) => !mayGoOnAlone || isWorking(input, node));
  const voters = [...new Set([record.primary, ...kept, ...ready])].slice(0, VOTERS_MAX);
  const size = keeping.length + learners.length;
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

function idsOf(members: readonly Voter[]): NodeId[] {
  return members.map(({ node }) => node);
}

function isSame(nodes: readonly NodeId[], members: readonly Voter[]): boolean {
  return nodes.length === members.length && nodes.every((node) => hasNode(members, node));
}
