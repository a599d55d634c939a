/**
 * The processes that have the same number on their machines form a lane. A tablet's replicas lie in one lane where they can: then a
 * process has as few peers for its writes as the node of a small cluster, and its frames and syncs stay full.
 *
 * Two replicas cross lanes only if each of their machines has a process with the other's number. So a machine with more processes
 * than the others uses all of them.
 */
import { byMachine, machineOf, numberOf, type OnMachine } from '../machines.ts';
import type { NodeId } from '../view.ts';

export class Lanes<T extends OnMachine> {
  /** By machine, then by number. */
  readonly #processes = new Map<NodeId, Map<number, T>>();

  /** `nodes`: those that are to have replicas. */
  constructor(nodes: readonly T[]) {
    for (const [machine, processes] of byMachine(nodes))
      this.#processes.set(machine, new Map(processes.map((node) => [numberOf(node), node])));
  }

  /** The pairs of `members` that cross lanes. */
  crossings(members: readonly T[]): number {
    return members.reduce((sum, node, at) => sum + this.crossingsOf(node, members.slice(0, at)), 0);
  }

  /** What `node` adds to the crossings of `others`. */
  crossingsOf(node: T, others: readonly T[]): number {
    return others.reduce((sum, other) => sum + Number(this.#beside(node, other) !== other), 0);
  }

  /** The members in their order, of which each that crosses lanes with `lead` is replaced by its sibling in that one's lane. */
  following(lead: T, members: readonly T[]): T[] {
    return members.map((member) => this.#beside(lead, member));
  }

  #beside(lead: T, member: T): T {
    if (numberOf(lead) === numberOf(member) || !this.#processes.get(machineOf(lead))?.has(numberOf(member)))
      return member;
    return this.#processes.get(machineOf(member))?.get(numberOf(lead)) ?? member;
  }
}
