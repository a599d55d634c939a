/** Which nodes are to vote in the metadata group, as pure functions. */
import { isFirstProcess } from '../machines.ts';
import type { NodeRecord } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import { chooseMembers, type Site, without } from './members.ts';
import { type Location, metadataVoters } from './spread.ts';
import { bestSurvival, survivalOf } from './survival.ts';

/** Fewer than `metadataVoters` where only so they survive the loss of a zone: three of the zones a, a, a, b, c. */
export function voterCount(nodes: readonly Location[]): number {
  const machines = nodes.filter(isFirstProcess);
  const count = metadataVoters(machines.length);
  return count === 5 && bestSurvival(machines, 5).zones < bestSurvival(machines, 3).zones ? 3 : count;
}

/** A node as the metadata group sees it. A further process gets no vote, and gives up one that a recovery has left it. */
export function electorOf(node: NodeRecord, isAlive: boolean, isGone: (node: NodeId) => boolean): Site {
  const { id, zone, host } = node;
  const isLeaving = node.leaving === true || !isFirstProcess(node);
  return { id, zone, host, isAlive, isLeaving, isLost: !isAlive && (isLeaving || isGone(id)) };
}

export interface Electorate<T extends Site> {
  /** The leader first. */
  readonly voters: readonly T[];
  /** Learners that have caught up. */
  readonly ready: readonly T[];
  /** Learners that have a part of the log. */
  readonly begun: readonly T[];
  /** All nodes that are not being removed. */
  readonly staying: readonly Location[];
  readonly count: number;
}

/** The voters to have next. They change in one step, since a group on the way from five to three may not survive a zone. */
export function chooseVoters<T extends Site>({ voters, ready, begun, staying, count }: Electorate<T>): readonly T[] {
  const best = bestSurvival(staying, count);
  const among = (candidates: readonly T[], wanted: number): readonly T[] =>
    chooseMembers({ members: voters, count: wanted, candidates, best, maySeparate: true });
  const chosen = among(ready, count);
  const isAsked = voters.some(({ isLeaving }) => isLeaving);
  const after = survivalOf(chosen);
  // Fewer voters may survive fewer nodes, which only the survival of a zone is worth.
  if (!isAsked && after.nodes < survivalOf(voters).nodes && after.zones < best.zones)
    return among(ready, voters.length);
  // Two voters stand still when either dies. Three do not, though one of them still gets the log.
  const isHalfWay = chosen.length > voters.length && chosen.length < count && chosen.length % 2 === 0;
  return isHalfWay ? among([...ready, ...begun.slice(0, 1)], count) : chosen;
}

/** The dead nodes for which a leaving voter keeps its vote: those that could take it, or else those that `chosen` needs for a majority. */
export function awaitedHeirs<T extends Site>(voters: readonly T[], chosen: readonly T[], staying: readonly T[]): T[] {
  if (!voters.some(({ isLeaving }) => isLeaving)) return [];
  const dead = staying.filter(({ isAlive }) => !isAlive);
  if (!chosen.some(({ isLeaving }) => isLeaving))
    return survivalOf(chosen).nodes < 0 ? dead.filter((site) => chosen.includes(site)) : [];
  const heirs = without(dead, voters);
  return heirs.length > 0 ? heirs : dead;
}
