/** An operator removes a node for good. Its machine is switched off when the cluster says that it is gone, or the process ends by itself. */
import { FolkmootError } from '../../src/base/errors.ts';
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';

const LOOK_MS = 10;

export function removeNode(world: SimWorld, machine: Machine, fault: Fault): void {
  const { machines, scheduler, swarm } = world;
  const node = machine.nodeId;
  // New nodes know the founders' addresses only.
  const founders = machines.slice(0, swarm.nodes).filter(({ isLeaving }) => !isLeaving);
  if (
    machine.isLeaving ||
    (machine === machine.first && founders.length < 2) ||
    (machine !== machine.first && node === 0)
  )
    return;
  // Giving up replicas while another one is damaged may leave no majority of whole ones.
  if (machines.some(({ damaged }) => damaged)) return;
  const asked = machines.find(
    (other) => other !== machine && other.first !== machine && other.up && !other.isLeaving,
  )?.process;
  // Tablets are made when all founders are there.
  if (asked == null || asked.cluster.metadata.tablets.size === 0) return;
  machine.isAskedToLeave = true;
  scheduler.enter(EventKind.fault, asked.main, () => {
    asked.cluster.administration.request({ type: 'removeNode', node }).catch((error: unknown) => {
      // Without an answer it may happen all the same.
      if (error instanceof FolkmootError && error.code === 'CONFLICT') machine.isAskedToLeave = false;
    });
  });
  const look = (): void => {
    if (machine.isRemoved || !machine.isLeaving) return;
    if (machines.some(({ process }) => process?.cluster.metadata.removed.has(node))) world.switchOff(machine);
    else scheduler.plan(LOOK_MS, EventKind.fault, null, look);
  };
  if (fault.amount % 2 === 0) look();
}
