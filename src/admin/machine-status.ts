/** A cluster's status by machines, as operators deal with it. The JSON of `status` lists every process, and these functions sum it up. */
import { byMachine, meantBy, numberOf } from '../cluster/machines.ts';
import type { NodeId } from '../cluster/view.ts';
import type { ClusterStatus, NodeStatus, TabletStatus } from './cluster-status.ts';

/** A node with all its processes. It is alive while any of them is, and drained only when all are. */
export interface MachineStatus extends NodeStatus {
  /** In order of their numbers. */
  readonly processes: readonly NodeStatus[];
}

export function machinesOf(nodes: readonly NodeStatus[]): MachineStatus[] {
  return [...byMachine(nodes).values()].map((unordered) => {
    const processes = unordered.toSorted((a, b) => numberOf(a) - numberOf(b));
    const living = processes.filter(({ alive }) => alive);
    const { drained: _, ...first } = processes[0] as NodeStatus;
    const sick = processes.find((each) => each.sick !== undefined)?.sick;
    return {
      ...first,
      alive: living.length > 0,
      ...((living.length > 0 ? living : processes).every(({ drained }) => drained) && { drained: true }),
      ...(processes.some(({ diskFull }) => diskFull) && { diskFull: true }),
      ...(processes.some(({ catalogBehind }) => catalogBehind) && { catalogBehind: true }),
      ...(sick !== undefined && { sick }),
      processes,
    };
  });
}

/** Such as "4", or "3 of 4 alive, 1 leaving". What holds for the whole machine is left to its state. */
export function processesText({ processes, alive, leaving, drained }: MachineStatus): string {
  const count = (has: (each: NodeStatus) => boolean | undefined): number => processes.filter(has).length;
  const living = count((each) => each.alive);
  const some = [
    [leaving ? 0 : count((each) => each.leaving), 'leaving'],
    [drained ? 0 : count((each) => each.alive && each.drained && !each.leaving), 'drained'],
  ].flatMap(([number, state]) => (number === 0 ? [] : `${number} ${state}`));
  return [
    alive && living < processes.length ? `${living} of ${processes.length} alive` : processes.length,
    ...some,
  ].join(', ');
}

/**
 * The nodes that have a property, with each machine once if all its processes do. A finding then names the machine, as its cure
 * would.
 */
export function nodesThat(nodes: readonly NodeStatus[], has: (node: NodeStatus) => boolean | undefined): NodeStatus[] {
  return machinesOf(nodes).flatMap(({ processes }) =>
    processes.every(has) ? processes.slice(0, 1) : processes.filter(has),
  );
}

export function tabletsLedBy(
  { nodes, tablets }: Pick<ClusterStatus, 'nodes' | 'tablets'>,
  node: NodeId,
): TabletStatus[] {
  const meant = meantBy(nodes, node);
  return tablets.filter(({ leader }) => meant.some(({ id }) => id === leader));
}
