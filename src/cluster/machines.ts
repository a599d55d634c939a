/**
 * The machines of a cluster. With `--processes`, a machine runs several ordinary nodes. Its first process stands for it: the machine
 * has that node's id, name and ports. The further ones are its siblings (docs/internals/processes.md).
 */
import { PROCESSES_MAX } from '../base/process-ports.ts';

/** As in view.ts, which imports this file. */
type NodeId = number;

/** Says of a node that it is a further process of a machine. It never changes. */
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

/** 1 for a machine's first process. */
export function numberOf({ sibling }: OnMachine): number {
  return sibling?.number ?? 1;
}

/** It stands for its machine. Only such a node votes in the metadata. */
export function isFirstProcess({ sibling }: Pick<OnMachine, 'sibling'>): boolean {
  return sibling === undefined;
}

/** Whether one of `others` is another process of the machine that `node` runs on. */
export function hasSiblingAmong(node: OnMachine, others: readonly OnMachine[]): boolean {
  return others.some((other) => other.id !== node.id && machineOf(other) === machineOf(node));
}

export function countMachines(nodes: Iterable<OnMachine>): number {
  const machines = new Set<NodeId>();
  for (const node of nodes) machines.add(machineOf(node));
  return machines.size;
}

/** Whom a removal or a drain of `node` concerns: a first process stands for its machine, and a further one for itself. */
export function meantBy<T extends OnMachine>(nodes: Iterable<T>, node: NodeId): T[] {
  return [...nodes].filter((each) => each.id === node || machineOf(each) === node);
}

/** For a list that operators read: a first process stands for those of its siblings that are in it too. */
export function abridged<T extends OnMachine>(nodes: readonly T[]): T[] {
  return nodes.filter(({ sibling }) => !nodes.some(({ id }) => id === sibling?.machine));
}

/** For what comes from the network or a file. */
export function isSibling(value: unknown): value is Sibling {
  if (typeof value !== 'object' || value === null) return false;
  const { machine, number } = value as Record<string, unknown>;
  return Number.isSafeInteger(machine) && (machine as number) > 0 && isSeveralProcesses(number);
}

export function isSeveralProcesses(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 2 && value <= PROCESSES_MAX;
}
