/** Which tablets should be led by another of their replicas, so that all nodes lead about as much. */
import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import type { Sizes } from './loads.ts';

/** Loads are estimates: a handover must close a gap of so many times what it moves. */
const GAP_FACTOR = 1.5;
/** So many requests a second weigh on a leader as much as a tablet by itself. */
const LEADER_RATE = 500;

export interface Handover {
  readonly tablet: TabletRecord;
  readonly from: NodeId;
  readonly heir: ReplicaId;
  readonly weight: number;
}

/** Handovers of which each begins at the node where the one before it ends. */
type Chain = readonly [Handover, ...Handover[]];
type LoadOf = (node: NodeId) => number;

/** How much each node leads, by one survey. */
export class LeaderLoads {
  readonly #loads: Sizes['loads'];
  readonly #led = new Map<NodeId, number>();

  constructor(tablets: Iterable<TabletRecord>, leaderOf: (tablet: TabletRecord) => NodeId, loads: Sizes['loads']) {
    this.#loads = loads;
    for (const tablet of tablets) this.#add(leaderOf(tablet), this.weightOf(tablet));
  }

  readonly of: LoadOf = (node) => this.#led.get(node) ?? 0;

  weightOf({ id }: TabletRecord): number {
    return 1 + (this.#loads?.get(id)?.rate ?? 0) / LEADER_RATE;
  }

  /** Whether the gap between the ends of the chain is wide enough for it. */
  gainsBy(chain: readonly Handover[]): boolean {
    const [first, last] = [chain[0], chain.at(-1)];
    if (first === undefined || last === undefined) return false;
    const weight = Math.max(this.weightOf(first.tablet), this.weightOf(last.tablet));
    return this.of(first.from) - this.of(nodeOf(last.heir)) > GAP_FACTOR * weight;
  }

  move({ tablet, from, heir }: Handover): void {
    this.#add(from, -this.weightOf(tablet));
    this.#add(nodeOf(heir), this.weightOf(tablet));
  }

  #add(node: NodeId, weight: number): void {
    this.#led.set(node, this.of(node) + weight);
  }
}

/**
 * The best handover; or else a chain of them, as short as can be, since a busy node and an idle one may share no tablet. None when
 * nothing gains enough.
 */
export function bestHandovers(possible: readonly Handover[], loadOf: LoadOf): readonly Handover[] {
  const single = best(
    possible.map((handover) => [handover]),
    loadOf,
  );
  if (single !== undefined) return single;
  const ways = lightestWays(possible);
  const least = possible.reduce((load, { heir }) => Math.min(load, loadOf(nodeOf(heir))), Number.POSITIVE_INFINITY);
  for (const from of [...ways.keys()].sort((a, b) => loadOf(b) - loadOf(a))) {
    const chain = shortestChain(from, ways, (loadOf(from) - least) / GAP_FACTOR, loadOf);
    if (chain !== undefined) return chain;
  }
  return [];
}

/** From each node to each other one, the handover that moves least. */
function lightestWays(possible: readonly Handover[]): Map<NodeId, Map<NodeId, Handover>> {
  const ways = new Map<NodeId, Map<NodeId, Handover>>();
  for (const handover of possible) {
    const onward = ways.get(handover.from) ?? new Map<NodeId, Handover>();
    const known = onward.get(nodeOf(handover.heir));
    if (known === undefined || handover.weight < known.weight) onward.set(nodeOf(handover.heir), handover);
    ways.set(handover.from, onward);
  }
  return ways;
}

/** Breadth first, over handovers that are lighter than `weightLimit`. */
function shortestChain(
  from: NodeId,
  ways: ReadonlyMap<NodeId, ReadonlyMap<NodeId, Handover>>,
  weightLimit: number,
  loadOf: LoadOf,
): Chain | undefined {
  const reached = new Set([from]);
  for (let ends: [NodeId, readonly Handover[]][] = [[from, []]]; ends.length > 0;) {
    const longer: [NodeId, Chain][] = [];
    for (const [end, chain] of ends) {
      for (const [next, handover] of ways.get(end) ?? []) {
        if (handover.weight >= weightLimit || reached.has(next)) continue;
        reached.add(next);
        longer.push([next, [...chain, handover] as readonly Handover[] as Chain]);
      }
    }
    const found = best(
      longer.map(([, chain]) => chain),
      loadOf,
    );
    if (found !== undefined) return found;
    ends = longer;
  }
  return undefined;
}

function best(chains: readonly Chain[], loadOf: LoadOf): Chain | undefined {
  let found: Chain | undefined;
  let most = 0;
  for (const chain of chains) {
    const gain = gainOf(chain, loadOf);
    if (gain > most) [found, most] = [chain, gain];
  }
  return found;
}

/** What it takes off the sum of the squared loads; 0 when the gap between its ends is too narrow. */
function gainOf(chain: Chain, loadOf: LoadOf): number {
  const [first] = chain;
  const last = chain.at(-1) ?? first;
  const lastLoad = loadOf(nodeOf(last.heir));
  if (loadOf(first.from) - lastLoad <= GAP_FACTOR * Math.max(first.weight, last.weight)) return 0;
  const less = (load: number, change: number): number => load ** 2 - (load + change) ** 2;
  return chain.reduce(
    (gain, { from, weight }, at) => gain + less(loadOf(from), (chain[at - 1]?.weight ?? 0) - weight),
    less(lastLoad, last.weight),
  );
}
