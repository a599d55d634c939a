/**
 * The machines of a cluster. With `--processes`, a machine runs several ordinary nodes. Its first process stands for it: the machine
 * has that node's id, name and ports. The further ones are its siblings (docs/internals/processes.md).
 */

/** As in view.ts, which imports this file. */
type NodeId = number;

/** Says of a node that it is a further process of a machine. It never changes. From cluster version 6. */
export interface Sibling {
  /** The id of the machine's first process. */
  readonly machine: NodeId;
  /** From 2. */
  readonly number: number;
}

/** A node, in any of the shapes that the layers have for it. */
export interface OnMachine {
  readonly id: NodeId;
  readonly sibling?: Sibling | undefined;
}

export function machineOf({ id, sibling }: OnMachine): NodeId {
  return sibling?.machine ?? id;
}

/** All processes of the machine that `node` runs on, in the order of `nodes`. */
export function processesOf<T extends OnMachine>(nodes: readonly T[], node: NodeId): T[] {
  const known = nodes.find(({ id }) => id === node);
  return known === undefined ? [] : nodes.filter((each) => machineOf(each) === machineOf(known));
}

/** The processes of each machine, by the machine's id. */
export function byMachine<T extends OnMachine>(nodes: Iterable<T>): Map<NodeId, T[]> {
  const machines = new Map<NodeId, T[]>();
  for (const node of nodes) {
    const processes = machines.get(machineOf(node));
    if (processes === undefined) machines.set(machineOf(node), [node]);
    else processes.push(node);
  }
  return machines;
}
