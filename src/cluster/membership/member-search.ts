/**
 * A member may know the others only as they were: when it was taken in, when it was stopped, or before they moved to other addresses. If
 * each of two has an old address of the other, or the metadata group is led by one that came later, neither would speak to
 * the other, and the newer metadata would never come. So a member asks those that it can reach, and the initial ones, who else
 * is there: when somebody calls who says that it is a member and whom this node does not know, and while a member is missing.
 */

import type { HostPort } from '../transport/peer-addresses.ts';
import type { NodeId } from '../view.ts';
import type { ClusterReply, Seed } from './cluster-messages.ts';

/** While a member is missing, it is searched for after 1, 2, 4 ... ticks: it may be gone for good. */
const TICKS_MAX = 16;

type Place = HostPort & Pick<Seed, 'sibling'>;

export interface MemberSearchOptions {
  readonly clusterId: () => string;
  readonly self: () => NodeId;
  /** Whom to ask beside those that were heard of: where members are, may be, or were at first. */
  readonly addresses: () => readonly Place[];
  readonly ask: (address: HostPort) => Promise<ClusterReply | null>;
  /** Members, and where each may be; a node may be among them more than once. */
  readonly found: (members: readonly Seed[]) => void;
  /** A node of another cluster is where a member may be: the cluster may have been recovered without this node. */
  readonly foundOther?: (address: HostPort) => void;
}

export class MemberSearch {
  readonly #options: MemberSearchOptions;
  readonly #known = new Map<number, Seed>();
  #asking = false;
  #ticks = 0;
  #pause_ticks = 1;
  #turn = 0;

  constructor(options: MemberSearchOptions) {
    this.#options = options;
  }

  /** What the node was told when it was taken in. */
  learn(members: readonly Seed[]): void {
    for (const member of members) this.#known.set(member.node, member);
  }

  /** Called again and again; `isComplete`: all members are connected. */
  tick(isComplete: boolean): void {
    if (isComplete) {
      this.#ticks = 0;
      this.#pause_ticks = 1;
      return;
    }
    this.#ticks += 1;
    if (this.#ticks < this.#pause_ticks) return;
    this.#ticks = 0;
    this.#pause_ticks = Math.min(2 * this.#pause_ticks, TICKS_MAX);
    this.step();
  }

  /** Asks every machine once; does nothing while that is under way. */
  step(): void {
    if (this.#asking) return;
    this.#asking = true;
    // Metadata that is still on its way may name fewer members than were heard of, and only such as are gone.
    const heardOf = [...this.#known.values()].filter(({ node }) => node !== this.#options.self());
    this.#turn += 1;
    const addresses = whomToAsk([...heardOf, ...this.#options.addresses()], this.#turn);
    void Promise.all(addresses.map((address) => this.#askOne(address))).finally(() => {
      this.#asking = false;
    });
  }

  async #askOne(address: HostPort): Promise<void> {
    const { clusterId, ask, found, foundOther } = this.#options;
    const answer = await ask(address);
    if (answer === null || answer.clusterId === '') return;
    if (answer.clusterId !== clusterId()) return foundOther?.(address);
    const self = { ...answer.seeds.find(({ node }) => node === answer.node), node: answer.node, ...address };
    const others = answer.seeds.filter(({ node }) => node !== answer.node);
    this.learn([...others, self]);
    found([...this.#known.values(), ...others, self]);
  }
}

/**
 * Each address once. Of further processes only one, in turn: they know what their first ones know, and each answer names all members.
 * Were all asked, the work of a cluster that starts would grow with the cube of its processes.
 */
export function whomToAsk(places: readonly Place[], turn: number): HostPort[] {
  const keyOf = ({ host, port }: HostPort): string => `${host} ${port}`;
  const further = [...new Set(places.filter(({ sibling }) => sibling !== undefined).map(keyOf))];
  const addresses = new Map(places.map(({ host, port }) => [keyOf({ host, port }), { host, port }]));
  for (const [at, key] of further.entries()) if (at !== turn % further.length) addresses.delete(key);
  return [...addresses.values()];
}
