/**
 * A lane is the processes that have the same number on the machines of one copyset (copysets.ts). A tablet's replicas lie in one lane
 * where they can: then a process has as few peers for its writes as the node of a small cluster, and its frames and syncs stay full.
 *
 * Two replicas cross lanes if their machines are in different copysets, or if each of their machines has a process with the other's
 * number. So a machine with more processes than the others uses all of them, and one that is in no copyset fits beside any.
 */
import { byMachine, machineOf, numberOf } from '../machines.ts';
import type { NodeId } from '../view.ts';
import type { Copysets } from './copysets.ts';
import { anchorsAmong, type Site, without } from './members.ts';
import { spread } from './spread.ts';

export class Lanes {
  /** By machine, then by number. */
  readonly #processes = new Map<NodeId, Map<number, Site>>();
  /** By machine. */
  readonly #copysets = new Map<NodeId, readonly NodeId[]>();
  readonly #byWeight: (a: Site, b: Site) => number;

  /** `nodes`: those that are to have replicas. */
  constructor(nodes: readonly Site[], copysets: Copysets, weightOf: (node: NodeId) => number) {
    for (const [machine, processes] of byMachine(nodes))
      this.#processes.set(machine, new Map(processes.map((node) => [numberOf(node), node])));
    for (const copyset of copysets) for (const machine of copyset) this.#copysets.set(machine, copyset);
    this.#byWeight = (a, b) => weightOf(a.id) - weightOf(b.id);
  }

  /** The pairs of `members` that cross lanes. */
  crossings(members: readonly Site[]): number {
    return members.reduce((sum, node, at) => sum + this.crossingsOf(node, members.slice(0, at)), 0);
  }

  /** What `node` adds to the crossings of `others`. */
  crossingsOf(node: Site, others: readonly Site[]): number {
    return others.reduce(
      (sum, other) => sum + Number(this.#isAway(node, other) || this.#beside(node, other) !== other),
      0,
    );
  }

  /** The members in their order, of which each that crosses lanes with `lead` is replaced by a process in that one's lane. */
  following(lead: Site, members: readonly Site[]): Site[] {
    const away = members.filter((member) => this.#isAway(lead, member));
    const heirs = away.length === 0 ? [] : this.#mates(lead, without(members, [lead, ...away]), away.length);
    const heirOf = new Map<Site, Site>();
    // A place stays in its zone where it can, since the first is the preferred leader's.
    for (const isZoneKept of [true, false]) {
      for (const member of away.filter((each) => !heirOf.has(each))) {
        const at = heirs.findIndex(({ zone }) => !isZoneKept || zone === member.zone);
        if (at >= 0) heirOf.set(member, heirs.splice(at, 1)[0] as Site);
      }
    }
    return members.map((member) => heirOf.get(member) ?? this.#beside(lead, member));
  }

  /** Up to `count` processes on further machines of the copyset of `lead`: far from those that stay, and then the emptiest. */
  #mates(lead: Site, others: readonly Site[], count: number): Site[] {
    const staying = [lead, ...others];
    const free = without(this.#copysets.get(machineOf(lead)) ?? [], staying.map(machineOf));
    const sites = free
      .flatMap((machine) => {
        const [emptiest] = [...(this.#processes.get(machine)?.values() ?? [])].sort(this.#byWeight);
        return emptiest === undefined ? [] : this.#beside(lead, emptiest);
      })
      .sort(this.#byWeight);
    const anchors = anchorsAmong(sites, staying);
    return spread([...anchors, ...without(sites, anchors)], count, staying);
  }

  #isAway(lead: Site, member: Site): boolean {
    const own = this.#copysets.get(machineOf(lead));
    return own !== undefined && own !== (this.#copysets.get(machineOf(member)) ?? own);
  }

  #beside(lead: Site, member: Site): Site {
    if (numberOf(lead) === numberOf(member) || !this.#processes.get(machineOf(lead))?.has(numberOf(member)))
      return member;
    return this.#processes.get(machineOf(member))?.get(numberOf(lead)) ?? member;
  }
}
