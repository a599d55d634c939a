/** An operator splits or merges a tablet, through any node. */
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';

const TABLETS_MAX = 6;

export function reshape(world: SimWorld, { process }: Machine, { amount }: Fault): void {
  if (process === null || process.cluster.host === null) return;
  const { reshaper } = process.cluster;
  const { tablets } = process.cluster.view();
  const isMerge = tablets.length >= TABLETS_MAX || (tablets.length > 1 && amount % 5 < 2);
  const tablet = tablets[amount % (tablets.length - Number(isMerge))];
  if (tablet === undefined) return;
  // Every other split leaves a slot that is in use at the very edge.
  const at =
    amount % 2 === 0 ? undefined : world.slots.find((slot) => tablet.slotFirst < slot && slot <= tablet.slotLast);
  const ask = async () => (isMerge ? reshaper.merge(tablet.id) : reshaper.split(tablet.id, at));
  world.scheduler.enter(EventKind.fault, process.main, () => void ask().catch(() => undefined));
}
