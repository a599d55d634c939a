/** Where the servers of a new group go. */
import { type Location, spread } from '../../cluster/placement/spread.ts';
import type { NodeId } from '../../cluster/view.ts';
import { type GroupRecord, membersOf, VOTERS_MAX } from '../group/group-record.ts';

/** The primary first: on a `preferred` node if possible, of those on one that has the fewest primaries, and then the fewest servers. */
export function placeGroup<Node extends Location>(
  nodes: readonly Node[],
  groups: readonly GroupRecord[],
  preferred: readonly NodeId[] = [],
): Node[] {
  const primariesOn = ({ id }: Node): number => groups.filter(({ primary }) => primary === id).length;
  const emptiest = byServers(nodes, groups);
  const rank = ({ id }: Node): number => Number(!preferred.includes(id));
  const [primary] = emptiest.toSorted((a, b) => rank(a) - rank(b) || primariesOn(a) - primariesOn(b));
  if (primary === undefined) return [];
  const others = emptiest.filter((node) => node !== primary);
  return [primary, ...spread(others, VOTERS_MAX - 1, [primary])];
}

/** Those with the fewest servers first. */
export function byServers<Node extends { readonly id: NodeId }>(
  nodes: readonly Node[],
  groups: readonly GroupRecord[],
): Node[] {
  const servers = groups.flatMap(membersOf);
  const serversOn = ({ id }: Node): number => servers.filter(({ node }) => node === id).length;
  return [...nodes].sort((a, b) => serversOn(a) - serversOn(b));
}
