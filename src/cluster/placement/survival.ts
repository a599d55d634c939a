/** What a group of voters survives: a tablet's replicas, the metadata's voters, or the servers of a PostgreSQL group. */
import { type Location, spread } from './spread.ts';

export interface Voter extends Pick<Location, 'zone' | 'host'> {
  readonly isAlive: boolean;
}

/** How many of each may fail, whichever they are, and leave a majority; -1 for a group that has none now. */
export interface Survival {
  readonly living: number;
  readonly nodes: number;
  readonly machines: number;
  readonly zones: number;
}

export function survivalOf(voters: readonly Voter[]): Survival {
  const living = voters.filter(({ isAlive }) => isAlive);
  const spare = living.length - (Math.floor(voters.length / 2) + 1);
  const bearable = (domainOf: (voter: Voter) => string): number => {
    const sizes = new Map<string, number>();
    for (const voter of living) sizes.set(domainOf(voter), (sizes.get(domainOf(voter)) ?? 0) + 1);
    let lost = 0;
    const largestFirst = [...sizes.values()].sort((a, b) => b - a);
    return largestFirst.findIndex((size) => {
      lost += size;
      return lost > spare;
    });
  };
  if (spare < 0) return { living: living.length, nodes: -1, machines: -1, zones: -1 };
  return {
    living: living.length,
    nodes: spare,
    machines: bearable(({ host }) => host),
    zones: bearable(({ zone }) => zone),
  };
}

/** What `count` voters survive on the best of `nodes`, were all alive. */
export function bestSurvival(nodes: readonly Location[], count: number): Survival {
  return survivalOf(spread(nodes, count).map(({ zone, host }) => ({ zone, host, isAlive: true })));
}

/**
 * The rule of every step: a group survives no less than before. It may fall to `best` only, the most that is possible
 * with the nodes and the number of voters that an operator has asked for.
 */
export function survivesNoLess(before: Survival, after: Survival, best: Survival): boolean {
  return (['living', 'nodes', 'machines', 'zones'] as const).every(
    (kind) => after[kind] >= Math.min(before[kind], best[kind]),
  );
}
