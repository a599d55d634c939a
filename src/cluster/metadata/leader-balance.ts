/** Which tablets should be led by another of their replicas, so that all nodes lead about as much. */
import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { NodeId } from '../view.ts';
import type { TabletRecord } from './metadata.ts';

/** Loads are estimates: a handover must close a gap of so many times what it moves. */
const GAP_FACTOR = 1.5;

export interface Handover {
  readonly tablet: TabletRecord;
  readonly from: NodeId;
  readonly heir: ReplicaId;
  readonly weight: number;
}

/**
 * The best handover; or else the best two, by way of a third node, since the busiest node and the idlest may share no tablet. None when
 * nothing gains enough.
 */
export function bestHandovers(possible: readonly Handover[], loadOf: (node: NodeId) => number): readonly Handover[] {
  let best: { handovers: readonly Handover[]; gain: number } = { handovers: [], gain: 0 };
  const consider = (first: Handover, last = first): void => {
    const [from, to] = [loadOf(first.from), loadOf(nodeOf(last.heir))];
    if (from - to <= GAP_FACTOR * Math.max(first.weight, last.weight)) return;
    // What it takes off the sum of the squares.
    const less = (load: number, change: number): number => load ** 2 - (load + change) ** 2;
    const gain =
      less(from, -first.weight) + less(to, last.weight) + less(loadOf(last.from), first.weight - last.weight);
    if (gain > best.gain) best = { handovers: first === last ? [first] : [first, last], gain };
  };
  for (const handover of possible) consider(handover);
  if (best.gain > 0) return best.handovers;
  const fromBusiest = new Map<NodeId, Handover>();
  for (const handover of possible) {
    const known = fromBusiest.get(nodeOf(handover.heir));
    if (known === undefined || loadOf(handover.from) > loadOf(known.from))
      fromBusiest.set(nodeOf(handover.heir), handover);
  }
  for (const last of possible) {
    const first = fromBusiest.get(last.from);
    if (first !== undefined) consider(first, last);
  }
  return best.handovers;
}
