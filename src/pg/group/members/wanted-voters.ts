/**
 * Which nodes are to have the voters of a group, as a pure function. The decision is `chooseMembers`, as for tablets; this file says
 * what a sound server is, and which nodes could take one.
 *
 * The primary is named first, so it stays when servers move apart: whatever its zone, one server belongs there.
 */
import type { Urgency } from '../../../cluster/placement/loads.ts';
import { chooseMembers, coverage, type Site, without } from '../../../cluster/placement/members.ts';
import { crowding } from '../../../cluster/placement/spread.ts';
import { bestSurvival } from '../../../cluster/placement/survival.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { MemberReport } from '../group-calls.ts';
import {
  afterChange,
  type GroupRecord,
  hasNode,
  learnersOf,
  openChange,
  readersOf,
  VOTERS_MAX,
  type Voter,
} from '../group-record.ts';
import { hasCopy } from '../slots/slot-rules.ts';

export interface ServerSite extends Site {
  readonly name: string;
  /** It runs with PostgreSQL, or did when it was last alive. */
  readonly hasPostgres: boolean;
  /** It may be given a server that it does not have to take: alive for a while, not drained, not full. */
  readonly isFit: boolean;
}

export interface PlanInput {
  readonly record: GroupRecord;
  /** The cluster's nodes. Of equally good ones the earlier gets a server. */
  readonly sites: readonly ServerSite[];
  /** Null for a node that is dead or has no PostgreSQL. */
  readonly report: (node: NodeId) => MemberReport | null;
  /** For a copy of the group; null while that is not known. It is asked only when a copy is wanted. */
  readonly hasRoom: (node: NodeId, urgency: Urgency) => boolean | null;
  /** The extension files that the group needs; null while that is not known. It is asked only when a sound server is to be exchanged. */
  readonly hasFiles: (node: NodeId) => boolean | null;
  /** Sound servers may begin to move apart. */
  readonly mayBalance: boolean;
}

/** The group needs a server that none of the `nodes` can take now. */
export interface ServerWait {
  readonly cause: 'no-room' | 'unmeasured' | 'no-extensions' | 'unchecked' | 'no-slots' | 'down';
  readonly nodes: readonly ServerSite[];
}

export interface WantedVoters {
  /** When all copies are made. */
  readonly voters: readonly ServerSite[];
  readonly wait: ServerWait | null;
}

/** Commits may have to wait for a new voter, so it must be able to make up its lag in a moment. */
const LAG_BYTES_MAX = 64n * 1024n * 1024n;

export function wantedVoters(input: PlanInput): WantedVoters {
  const { record, report, hasRoom, hasFiles, mayBalance } = input;
  // An open change counts as complete: the voters that it drops are no surplus that further copies would have to wait for.
  const { members, outsiders, count, best, isAsked } = standingOf(input, afterChange(record).voters);
  const isRepair = isAsked || members.some(({ isLost }) => isLost);
  const mayBegin = isRepair || (mayBalance && members.every(({ isAlive }) => isAlive));
  const isLearner = ({ id }: Site): boolean => hasNode(learnersOf(record), id);
  const needsCopy = (site: Site): boolean => !isLearner(site) && !hasNode(readersOf(record), site.id);
  const rank = (site: Site): number => (isLearner(site) ? 0 : isFitReader(input, site.id) ? 1 : 2);
  const willing = outsiders
    .filter((site) => site.isAlive && (isLearner(site) || (mayBegin && (isAsked || site.isFit))))
    .sort((a, b) => rank(a) - rank(b));
  // A copy that brings servers apart outlasts the restart of a voter.
  const counted = isRepair ? members : members.map((member) => ({ ...member, isAlive: true }));
  const among = (candidates: readonly ServerSite[]): readonly ServerSite[] =>
    chooseMembers({ members: counted, count, candidates, best, maySeparate: !isRepair });
  const isShort = (choice: readonly Site[]): boolean =>
    choice.length < count || choice.some(({ isLeaving, isLost }) => isLeaving || isLost);
  const ideal = among(willing);
  const isFull = ({ id }: Site): boolean => report(id)?.isFull === true;
  const isUnchecked = without(ideal, counted).some((site) => !isLearner(site) || isFull(site));
  if (!isUnchecked && !isShort(ideal)) return { voters: ideal, wait: null };

  const urgency = isAsked ? 'needed' : 'optional';
  const living = outsiders.filter(({ isAlive }) => isAlive);
  const rooms = living.map((site) => !isFull(site) && (!needsCopy(site) || hasRoom(site.id, urgency)));
  const cramped = living.filter((_, at) => rooms[at] === false);
  const unmeasured = living.filter((_, at) => rooms[at] === null);
  const roomy = without(willing, [...cramped, ...unmeasured]);
  // For a repair, a server without them is better than none.
  const files = roomy.map((site) => isRepair || isLearner(site) || hasFiles(site.id));
  const poor = roomy.filter((_, at) => files[at] === false);
  const unchecked = roomy.filter((_, at) => files[at] === null);
  const voters = among(without(roomy, [...poor, ...unchecked]));
  const isSafe = !isShort(voters) && (isRepair || crowding(voters) <= crowding(ideal));
  if (isSafe && (isRepair || coverage(voters) >= coverage(ideal))) return { voters, wait: null };
  const waits: ServerWait[] = [
    { cause: 'no-room', nodes: cramped },
    { cause: 'unmeasured', nodes: unmeasured },
    { cause: 'no-extensions', nodes: poor },
    { cause: 'unchecked', nodes: unchecked },
    { cause: 'down', nodes: outsiders.filter(({ isAlive }) => !isAlive) },
  ];
  // A safe group lacks only a server in a preferred zone.
  const wouldHelp = (site: Site): boolean => !isSafe || coverage([...voters, site]) > coverage(voters);
  const relevant = waits.map(({ cause, nodes }) => ({ cause, nodes: nodes.filter(wouldHelp) }));
  return { voters, wait: relevant.find(({ nodes }) => nodes.length > 0) ?? null };
}

/** The voters that the group can have at once, with the newcomers that have caught up. */
export function nextVoters(input: PlanInput, newcomers: readonly ServerSite[]): readonly ServerSite[] {
  const { members, count, best, isAsked } = standingOf(input, input.record.voters);
  const candidates = newcomers.filter(({ id }) => isFit(input, id));
  const maySeparate = !isAsked && members.every(({ isAlive }) => isAlive);
  return chooseMembers({ members, count, candidates, best, maySeparate });
}

/**
 * The standbys among the `next` voters that have to copy a logical slot first, since it would otherwise have fewer copies than now.
 * A slot that nobody reads may never be copied again, so only its last copy is kept, and so it is for a standby that can copy none.
 * Nothing is waited for when the change drops a voter that is down or full, or ends an earlier change.
 */
export function lackingSlots(input: PlanInput, next: readonly ServerSite[]): ServerSite[] {
  const { record, report } = input;
  const before = record.voters.map(({ node }) => node).filter((node) => node !== record.primary);
  const dropped = before.filter((node) => !next.some(({ id }) => id === node));
  const isChanging = openChange(record) !== null || record.voters.length > VOTERS_MAX;
  if (isChanging || !dropped.every((node) => isWorking(input, node) && report(node)?.isFull !== true)) return [];
  const after = next.filter(({ id }) => id !== record.primary && isWorking(input, id));
  const { slots, slotHolders } = report(record.primary) ?? {};
  const canCopy = after.every(({ id }) => slotHolders?.includes(id) ?? true);
  // The record knows the slots before a new primary has reported them.
  const thinned = (record.slots?.names ?? []).filter((name) => {
    const copies = (nodes: readonly NodeId[]): number =>
      nodes.filter((node) => isWorking(input, node) && hasCopy(report(node), name)).length;
    const isRead = slots?.find((slot) => slot.name === name)?.isActive ?? true;
    return copies(after.map(({ id }) => id)) < (isRead && canCopy ? copies(before) : Math.min(1, copies(before)));
  });
  return after.filter(({ id }) => thinned.some((name) => !hasCopy(report(id), name)));
}

/** The voters, the nodes that could become one, and what is possible with both. */
function standingOf(input: PlanInput, voters: readonly Voter[]) {
  const { record, sites, report } = input;
  const planned = afterChange(record).voters;
  const rank = ({ id }: Site): number =>
    id === record.primary ? 0 : report(id) === null ? 3 : hasNode(planned, id) ? 1 : 2;
  const members = voters.map(({ node }) => memberAt(input, node)).sort((a, b) => rank(a) - rank(b));
  const outsiders = sites
    .filter(({ id, isLeaving, hasPostgres }) => hasPostgres && !isLeaving && !hasNode(record.voters, id))
    .filter(({ id }) => report(id) === null || report(id)?.mayJoin === true)
    .map((site) => ({ ...site, isAlive: report(site.id) !== null }));
  const possible = [...members.filter(({ isLeaving }) => !isLeaving), ...outsiders];
  const count = Math.min(VOTERS_MAX, possible.length);
  const isAsked = count !== members.length || members.some(({ isLeaving }) => isLeaving);
  return { members, outsiders, count, best: bestSurvival(possible, count), isAsked };
}

/** A voter counts as alive while its server works. */
function memberAt(input: PlanInput, id: NodeId): ServerSite {
  const { record, sites, report } = input;
  const site = sites.find((each) => each.id === id);
  const isAlive = isWorking(input, id);
  // With k = 0 the other voters are newcomers. One that fails on its way in must not stop a server that worked alone.
  if (site === undefined || (record.k === 0 && !isAlive))
    return {
      id,
      name: '',
      zone: '',
      host: '',
      hasPostgres: true,
      isFit: false,
      isAlive,
      isLeaving: true,
      isLost: true,
    };
  // Who removes a dead node does not expect it back.
  return { ...site, isAlive, isLost: (site.isLost || site.isLeaving) && report(id) === null };
}

export function isWorking({ record, report }: PlanInput, node: NodeId): boolean {
  return node === record.primary || report(node)?.role === 'standby';
}

/** It has caught up, and has room to go on. */
export function isFit({ record, report }: Pick<PlanInput, 'record' | 'report'>, node: NodeId): boolean {
  const standby = report(node);
  const end = BigInt(report(record.primary)?.replayed ?? 0);
  return standby?.role === 'standby' && standby.isFull !== true && end - BigInt(standby.replayed) <= LAG_BYTES_MAX;
}

export function isFitReader(input: PlanInput, node: NodeId): boolean {
  return hasNode(readersOf(input.record), node) && isFit(input, node);
}

/** Whether a node with PostgreSQL has to expect a place as a voter that it does not have yet: the group is not formed, or is short of one. */
export function isToJoin(record: GroupRecord | null, node: NodeId, own: MemberReport | undefined): boolean {
  if (record === null) return true;
  const coming = [...record.voters, ...learnersOf(record)];
  return coming.length < VOTERS_MAX && !hasNode(coming, node) && own?.mayJoin !== false;
}
