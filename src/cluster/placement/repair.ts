/**
 * What one tablet needs, whether or not the cluster is being balanced: copies without a purpose are called off, lost replicas are
 * made anew, and the replicas follow the factor and leave the nodes that are leaving or lost.
 *
 * The tablet's leader removes a voter only when all new replicas have caught up. So a record that keeps the rules keeps them
 * on the way, too.
 */

import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import { hasSiblingAmong } from '../machines.ts';
import { canDoWithout, membershipVersion, withoutDoubtfulSources } from '../metadata/membership-changes.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import {
  awaitingNodes,
  incoming,
  isConfirmed,
  isMember,
  onNodes,
  recallable,
  withoutNode,
  withoutRebuilding,
  withoutRecall,
  withReplica,
} from '../metadata/tablet-record.ts';
import type { Draft } from './draft.ts';
import type { Urgency } from './loads.ts';
import { chooseMembers, type Site, without } from './members.ts';
import { replicasWanted } from './replication-factor.ts';
import { closeness, spread } from './spread.ts';

export function repair(draft: Draft, before: TabletRecord): void {
  const promised = places(before);
  const wanted = isPinned(draft.state, before) ? promised : Math.max(promised, replicasWanted(draft.state, before));
  const isAtRest = isConfirmed(before) && awaitingNodes(before).length === 0;
  const known = isAtRest ? before : withoutDoubtfulSources(draft.state, before);
  const mended = isAtRest ? known : keepOne(draft, rebuild(draft, callOff(draft, known)));
  const tablet = complete(draft, mended, promised, wanted);
  if (tablet === known) return;
  const vacant = Math.max(0, promised - places({ ...tablet, vacant: 0 }));
  draft.change(before, vacant === (tablet.vacant ?? 0) ? tablet : { ...tablet, vacant });
}

/** What an operator has placed is left alone until the members of the cluster change. */
export function isPinned(state: Metadata, { pinnedAt }: TabletRecord): boolean {
  return pinnedAt === membershipVersion(state);
}

function places(tablet: TabletRecord): number {
  return tablet.replicas.length + (tablet.vacant ?? 0) + awaitingNodes(tablet).length;
}

/** The source of a move that is called off stays, so nothing is copied again. */
function callOff(draft: Draft, before: TabletRecord): TabletRecord {
  let tablet = before;
  let sources = recallable(before).filter((source) => !draft.siteOf(nodeOf(source)).isLost);
  // The sources go first to copies that cannot get on. One on a node that is well may be a voter already.
  const copies = incoming(before).sort((a, b) => Number(isWell(draft, a)) - Number(isWell(draft, b)));
  for (const copy of copies) {
    const others = draft.membersOf(tablet).filter(({ id }) => id !== nodeOf(copy));
    const apart = sources.filter((source) => !hasSiblingAmong(draft.siteOf(nodeOf(source)), others));
    const better = isPinned(draft.state, tablet) ? undefined : betterSource(draft, others, copy, apart);
    if (better === undefined && !isHopeless(draft, tablet, draft.siteOf(nodeOf(copy)))) continue;
    const handedOver = better === undefined ? undefined : inLeaversPlace(draft, tablet, copy, better);
    if (handedOver !== undefined) {
      tablet = handedOver;
      sources = sources.filter((other) => other !== better);
      continue;
    }
    const located = apart.map((replica) => ({ ...draft.siteOf(nodeOf(replica)), replica }));
    const present = located.filter(({ id }) => !draft.conditions.isGone(id));
    const source = better ?? spread(present.length > 0 ? present : located, 1, others)[0]?.replica;
    if (source === undefined && tablet.replicas.length === 1 && recallable(tablet).length === 0) continue;
    const position = tablet.replicas.indexOf(copy);
    tablet = withoutRecall(withoutNode(tablet, nodeOf(copy)), nodeOf(copy));
    if (source !== undefined) tablet = { ...tablet, replicas: tablet.replicas.toSpliced(position, 0, source) };
    sources = sources.filter((other) => other !== source);
  }
  return tablet;
}

function isHopeless({ state, conditions }: Draft, tablet: TabletRecord, { id, isLeaving, isLost }: Site): boolean {
  return isLeaving || isLost || (!isPinned(state, tablet) && (conditions.isGone(id) || conditions.isFull(id)));
}

/** A source that is well again, in a zone with fewer of the other replicas than will stay in that of the copy. */
function betterSource(
  draft: Draft,
  others: readonly Site[],
  copy: ReplicaId,
  sources: readonly ReplicaId[],
): ReplicaId | undefined {
  const neighbours = (replica: ReplicaId): Site[] =>
    others.filter(({ zone }) => zone === draft.siteOf(nodeOf(replica)).zone);
  // Only a member that is both leaving and lost is sure to go. Another keeps its place until some node can take it.
  const staying = neighbours(copy).filter(({ isLeaving, isLost }) => !(isLeaving && isLost && isWell(draft, copy)));
  return sources.find((source) => isWell(draft, source) && neighbours(source).length < staying.length);
}

/**
 * Keeps a sound copy beside a leaving node, by giving `source` that node's place and not the copy's. The zones are then the same, and the
 * leaving node's replica need not be copied. It is one step, since a leaving node that is left to `complete` may have to stay beside the copy.
 */
function inLeaversPlace(
  draft: Draft,
  tablet: TabletRecord,
  copy: ReplicaId,
  source: ReplicaId,
): TabletRecord | undefined {
  if (!isWell(draft, copy)) return undefined;
  const [target, recalled] = [draft.siteOf(nodeOf(copy)), draft.siteOf(nodeOf(source))];
  const others = draft.membersOf(tablet).filter(({ id }) => id !== target.id);
  const copying = incoming(tablet).map(nodeOf);
  const leaver = others.find(({ id, zone, isLeaving }) => isLeaving && zone === target.zone && !copying.includes(id));
  if (leaver === undefined) return undefined;
  const kept = [...without(others, [leaver]), recalled];
  // Within one zone, the copy may still share a machine where the leaving node does not.
  if (closeness(target, kept) > closeness(leaver, kept)) return undefined;
  return onNodes(
    tablet,
    [...kept, target].map(({ id }) => id),
  );
}

function isWell(draft: Draft, replica: ReplicaId): boolean {
  const { id, isAlive, isLeaving } = draft.siteOf(nodeOf(replica));
  return isAlive && !isLeaving && !draft.conditions.isFull(id);
}

/** A node whose replica was lost gets another in its place, once the group works without the old one. It had the room. */
function rebuild(draft: Draft, before: TabletRecord): TabletRecord {
  let tablet = before;
  for (const node of awaitingNodes(before)) {
    const { isAlive, isLeaving, isLost } = draft.siteOf(node);
    const isOut = !isMember(tablet, node);
    const isAble = isAlive && !draft.conditions.isFull(node);
    // The lost replica was a copy under way, whose source would be given up for nothing.
    const hasSource = isOut && recallable(tablet).some((source) => isWell(draft, source));
    const isCramped = isOut && isAlive && !isAble && !isPinned(draft.state, tablet);
    if (isLeaving || isLost || isCramped || (hasSource && !isAble) || draft.hasSiblingIn(tablet, node)) {
      tablet = withoutRecall(withoutRebuilding(tablet, node), node);
    } else if (isOut && isAble) {
      const position = tablet.rebuilding?.[node] ?? -1;
      tablet = withReplica(withoutRebuilding(tablet, node), node, position < 0 ? undefined : position);
    }
  }
  return tablet;
}

/** A group cannot shrink to nothing: when its last wanted replica is lost, one that was being given up stays. */
function keepOne(draft: Draft, tablet: TabletRecord): TabletRecord {
  if (tablet.replicas.length > 0) return tablet;
  const sources = recallable(tablet);
  const living = sources.filter((source) => draft.siteOf(nodeOf(source)).isAlive);
  const [kept] = [...living.filter((source) => isWell(draft, source)), ...living, ...sources];
  return kept === undefined ? tablet : { ...tablet, replicas: [kept] };
}

/** Fills the free places, and those of nodes that are leaving or lost. It has had `promised` of the `wanted` places before. */
function complete(draft: Draft, tablet: TabletRecord, promised: number, wanted: number): TabletRecord {
  const members = draft.membersOf(tablet);
  const awaiting = awaitingNodes(tablet).length;
  // A replica that is being given up fills a vacancy without a copy. New places wait until it is gone: Raft may long have removed
  // those that a lower factor gave up, and the record would count them as voters.
  const sources = recallable(tablet).filter((source) => isWell(draft, source));
  const openOf = (places: number): number => Math.min(places, draft.machines) - awaiting;
  const open = openOf(sources.length > 0 ? promised : wanted);
  // The group shrinks only when its lost replicas are back.
  const count = Math.max(1, open, awaiting > 0 ? members.length : members.filter(({ isLeaving }) => !isLeaving).length);
  const isAsked = count !== members.length || members.some(({ isLeaving }) => isLeaving);
  if (!isAsked && !members.some(({ isLost }) => isLost)) {
    noteUnhealed(draft, tablet, members);
    return tablet;
  }
  // Without a majority nothing can be copied, and the nodes that return still have their replicas.
  if (!isAsked && !mayHaveMajority(draft, tablet)) return tablet;
  const urgency = isAsked ? 'needed' : 'optional';
  const takers = draft.candidates(tablet, urgency);
  const candidates = [...sources.map((source) => draft.siteOf(nodeOf(source))), ...takers];
  const best = draft.best(Math.max(count, openOf(wanted)));
  const chosen = chooseMembers({ members, count, candidates, best, maySeparate: false });
  const newcomers = without(chosen, members);
  // Healing waits for the best node, rather than take a worse one and move again.
  if (!isAsked && newcomers.some(({ id }) => draft.isBusy(id))) return tablet;
  if (chosen.length < count || chosen.some(({ isLeaving, isLost }) => isLeaving || isLost)) {
    noteWait(draft, tablet, urgency);
  }
  if (newcomers.length === 0 && chosen.length === members.length) return tablet;
  return onNodes(
    tablet,
    chosen.map(({ id }) => id),
  );
}

/** `confirmed` also has the copies that were called off, which may or may not vote. */
function mayHaveMajority({ conditions }: Draft, tablet: TabletRecord): boolean {
  const { replicas, confirmed } = tablet;
  const living = replicas.filter((replica) => confirmed.includes(replica) && conditions.isAlive(nodeOf(replica)));
  return 2 * living.length > replicas.length || canDoWithout(tablet, (node) => !conditions.isAlive(node));
}

function noteWait(draft: Draft, tablet: TabletRecord, urgency: Urgency): void {
  const unable = draft.outsiders(tablet).filter(({ id }) => !draft.canTake(id, tablet, urgency));
  const { isFull, sizes } = draft.conditions;
  const down = unable.filter(({ id, isAlive }) => !isAlive || sizes.silent?.has(id));
  const cramped = without(unable, down).filter(({ id }) => isFull(id) || !draft.loads.hasRoom(id, tablet, urgency));
  const [cause, sites] = cramped.length > 0 ? (['no-room', cramped] as const) : (['down', down] as const);
  if (sites.length > 0) draft.waits.push({ tablet: tablet.id, cause, nodes: sites.map(({ id }) => id) });
}

/** Where a node could take the place of a member that would be lost, were fewer nodes down. */
function noteUnhealed(draft: Draft, tablet: TabletRecord, members: readonly Site[]): void {
  const nodes = members.map(({ id }) => id).filter(draft.conditions.isLost);
  if (nodes.length > 0 && draft.outsiders(tablet).some(({ isAlive }) => isAlive))
    draft.waits.push({ tablet: tablet.id, cause: 'many-down', nodes });
}
