/** Where a standby or a restore founds its new tablets. One that is founded on dead nodes may never have a majority. */
import { countMachines, hasSiblingAmong, type OnMachine } from '../machines.ts';
import type { NodeId } from '../view.ts';

/** The living nodes, if they are on enough machines. Otherwise all, but for those that have a living sibling to stand in. */
export function foundingNodes<T extends OnMachine & { readonly leaving?: boolean }>(
  nodes: readonly T[],
  replicationFactor: number,
  isAlive: (node: NodeId) => boolean,
): T[] {
  const living = nodes.filter(({ id, leaving }) => isAlive(id) && leaving !== true);
  if (countMachines(living) >= Math.min(replicationFactor, countMachines(nodes))) return living;
  return nodes.filter((node) => living.includes(node) || !hasSiblingAmong(node, living));
}
