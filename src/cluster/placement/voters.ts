/** Which nodes are to vote in the metadata group, as pure functions. */
import { crowding, type Location, metadataVoters, spread } from './spread.ts';

/** Fewer than `metadataVoters` where only so no zone has a majority of them: three of the zones a, a, a, b, c. */
export function voterCount(nodes: readonly Location[]): number {
  const count = metadataVoters(nodes.length);
  return count === 5 && hasZoneMajority(spread(nodes, 5)) && !hasZoneMajority(spread(nodes, 3)) ? 3 : count;
}

/**
 * The voters that are to take the place of `voters`; null when no others are better. `spares` are ready to vote. `count` is
 * `voterCount` of all nodes.
 */
export function betterVoters<T extends Location>(
  voters: readonly T[],
  spares: readonly T[],
  count: number,
  isGone: (voter: T) => boolean,
): T[] | null {
  const present = voters.filter((voter) => !isGone(voter));
  const candidates = [...present, ...spares];
  if (voters.length > count && hasZoneMajority(voters)) {
    const fewer = spread(candidates, count);
    if (fewer.length === count && !hasZoneMajority(fewer)) return fewer;
  }
  const best = spread(candidates, voters.length);
  // A voter that is gone keeps its place while nobody can take it: it may return.
  best.push(...voters.filter(isGone).slice(0, voters.length - best.length));
  const isBetter = best.filter(isGone).length < voters.length - present.length || crowding(best) < crowding(voters);
  return isBetter ? best : null;
}

function hasZoneMajority(nodes: readonly Location[]): boolean {
  return nodes.some(({ zone }) => nodes.filter((other) => other.zone === zone).length * 2 > nodes.length);
}
