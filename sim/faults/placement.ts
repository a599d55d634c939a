/** What gives the planner work: a new factor, a lost zone, a replaced node, a newcomer that dies, and a removal beside a small disk. */
import { incoming } from '../../src/cluster/metadata/tablet-record.ts';
import { RESERVE_BYTES } from '../../src/cluster/placement/loads.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault, PlacementKind } from './fault.ts';
import type { Injection } from './injection.ts';
import { removeNode } from './removal.ts';

export const MACHINES_MAX = 7;
/** Until the node has seen it, and no plan from before is under way. */
const CRAMPED_MS = 3_000;
const FACTORS = [2, 3, 3, 5];

export const PLACEMENT_FAULTS: Record<PlacementKind, (injector: Injection, fault: Fault) => void> = {
  changeFactor({ world }, { machine, amount }) {
    const { process } = world.machines[machine - 1] as Machine;
    if (process === null || world.machines.some(({ damaged }) => damaged)) return;
    const factor = FACTORS[amount % FACTORS.length] as number;
    world.askedFactor = factor;
    world.scheduler.enter(EventKind.fault, process.main, () => {
      // It may be refused.
      process.cluster.administration.request({ type: 'setReplicationFactor', factor }).catch(() => undefined);
    });
  },

  loseZone({ world }, { machine, for_ms }) {
    const { zone } = world.machines[machine - 1] as Machine;
    for (const each of world.machines.filter((other) => other.zone === zone && other.up)) {
      each.crash(true);
      world.restartLater(each, for_ms);
    }
  },

  replaceNode(injector, fault) {
    const { world } = injector;
    const heir = addMachine(world);
    const old = world.machines.find((other) => other !== heir && other.zone === heir?.zone && !other.isLeaving);
    if (old !== undefined) injector.step(fault.for_ms, () => removeNode(world, old, fault));
  },

  loseNewcomer(injector, fault) {
    const { world } = injector;
    const newcomer = addMachine(world);
    if (newcomer === undefined) return;
    injector.watch(({ cluster }) => {
      const copies = [...cluster.metadata.tablets.values()].flatMap(incoming);
      if (!copies.some((replica) => nodeOf(replica) === newcomer.nodeId)) return false;
      injector.step(fault.amount % 100, () => {
        newcomer.crash(true);
        if (fault.amount % 3 === 0) world.restartLater(newcomer, 2 * fault.for_ms);
        else injector.step(fault.for_ms, () => removeNode(world, newcomer, fault));
      });
      return true;
    });
  },

  crampAndRemove(injector, fault) {
    const { world } = injector;
    const { disk } = world.machines[fault.other - 1] as Machine;
    disk.size_bytes = disk.usedBytes + RESERVE_BYTES / 2;
    injector.step(CRAMPED_MS, () => removeNode(world, world.machines[fault.machine - 1] as Machine, fault));
    injector.later(CRAMPED_MS + fault.for_ms, () => {
      disk.size_bytes = Number.POSITIVE_INFINITY;
    });
  },
};

function addMachine(world: SimWorld): Machine | undefined {
  if (world.machines.length >= MACHINES_MAX) return undefined;
  const machine = world.addMachine();
  machine.start();
  return machine;
}
