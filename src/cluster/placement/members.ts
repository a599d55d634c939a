/**
 * The one decision of who is to be in a group, for tablets, metadata voters and PostgreSQL servers alike. It is made anew
 * from the present members each time. The caller says which nodes could take a member now, and carries the change out.
 */
import { hasSiblingAmong } from '../machines.ts';
import { crowding, type Location, spread } from './spread.ts';
import { type Survival, survivalOf, survivesNoLess, type Voter } from './survival.ts';

export interface Site extends Location, Voter {
  /** It is being removed from the cluster. */
  readonly isLeaving: boolean;
  /** Dead for so long that its member is to be replaced. */
  readonly isLost: boolean;
  /** Of its zone, by `preferenceOf`: higher is better. 0 when left out. */
  readonly preference?: number;
}

export interface Group<T extends Site> {
  /** Of equally good ones the earlier stays. */
  readonly members: readonly T[];
  /** How many it is to have. */
  readonly count: number;
  /** Alive, staying, no members, and with room. Of equally good ones the earlier is taken. */
  readonly candidates: readonly T[];
  /** `bestSurvival` of `count` members on all nodes that stay and could have one, whatever their state. */
  readonly best: Survival;
  /** Sound members may be replaced, to bring them further apart. */
  readonly maySeparate: boolean;
}

/**
 * The members to have next, in no order. One that is leaving or lost keeps its place until a candidate can take it, unless
 * it is both. Where every change would make the group survive less, the members stay as they are.
 */
export function chooseMembers<T extends Site>(group: Group<T>): readonly T[] {
  const { members, count, candidates, best, maySeparate } = group;
  const kept = members.filter(({ isLeaving, isLost }) => !isLeaving && !isLost);
  const living = kept.filter(({ isAlive }) => isAlive);
  const staying = kept.length <= count ? kept : [...spread(living, count), ...without(kept, living)].slice(0, count);
  const away = without(staying, living);
  const holding = [
    ...members.filter(({ isLeaving, isLost }) => isLost && !isLeaving),
    ...members.filter(({ isLeaving, isLost }) => isLeaving && !isLost),
  ];
  const filled = (chosen: readonly T[]): T[] =>
    [...chosen, ...holding.filter((site) => !hasSiblingAmong(site, chosen))].slice(0, count);
  const anchors = anchorsAmong(candidates, staying);
  const others = without(candidates, anchors);
  const fewestCopies = filled([...staying, ...spread([...anchors, ...others], count - staying.length, staying)]);
  const before = survivalOf(members);
  const isAllowed = (choice: readonly T[]): boolean =>
    choice.length > 0 && survivesNoLess(before, survivalOf(choice), best);
  if (!maySeparate && isAllowed(fewestCopies)) return fewestCopies;
  const [first, rest] = count > 1 ? [living.slice(0, 1), living.slice(1)] : [[], living];
  const ordered = [...first, ...[...anchors, ...rest].sort(preferredFirst), ...others];
  const furthestApart = filled([...away, ...spread(ordered, count - away.length, away)]);
  const gain = crowding(fewestCopies) - crowding(furthestApart);
  const isWorthIt = gain > 0 || (gain === 0 && coverage(furthestApart) > coverage(fewestCopies));
  return (isWorthIt ? [furthestApart, fewestCopies] : [fewestCopies, furthestApart]).find(isAllowed) ?? members;
}

/** A group is led from the preferred zones, so it needs a member in each: the first candidate of each that it lacks, the best zone first. */
export function anchorsAmong<T extends Site>(candidates: readonly T[], staying: readonly T[]): T[] {
  const anchors: T[] = [];
  let covered = coverage(staying);
  for (const site of candidates) {
    if ((bitOf(site) & ~covered) === 0) continue;
    covered |= bitOf(site);
    anchors.push(site);
  }
  return anchors.sort(preferredFirst);
}

/** Which preferred zones have one of the sites. Higher is better, and a zone outweighs all later ones together. */
export function coverage(sites: readonly Site[]): number {
  return sites.reduce((bits, site) => bits | bitOf(site), 0);
}

function bitOf({ preference = 0 }: Site): number {
  return preference === 0 ? 0 : 1 << preference;
}

export function preferredFirst(a: Site, b: Site): number {
  return (b.preference ?? 0) - (a.preference ?? 0);
}

export function without<T>(all: readonly T[], some: readonly T[]): T[] {
  return all.filter((each) => !some.includes(each));
}
