/** What strikes all processes of a machine at once, and an operator who changes their number. The other faults strike single processes. */
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import type { Fault, ProcessKind } from './fault.ts';
import type { Injection } from './injection.ts';
import { removeNode } from './removal.ts';

/** Of the whole cluster, with those that have been removed. */
const PROCESSES_MAX = 16;

export const PROCESS_FAULTS: Record<ProcessKind, (injector: Injection, machine: Machine, fault: Fault) => void> = {
  loseMachine({ world }, machine, { for_ms }) {
    for (const each of world.processesOf(machine).filter(({ up }) => up)) {
      each.crash(true);
      world.restartLater(each, for_ms);
    }
  },

  isolateMachine(injector, machine, { for_ms }) {
    const inside = injector.world.processesOf(machine);
    const outside = injector.world.machines.filter((other) => !inside.includes(other));
    const links = inside.flatMap((one) => outside.map((other) => [one.number, other.number] as const));
    injector.cut([...links, ...links.map(([from, to]) => [to, from] as const)], for_ms);
  },

  stopMachine(injector, machine, { for_ms }) {
    for (const each of injector.world.processesOf(machine)) injector.drain(each, for_ms);
  },

  addProcess({ world }, machine) {
    addProcess(world, machine.first);
  },

  removeProcess({ world }, machine, fault) {
    const last = world.processesOf(machine).findLast(({ isLeaving }) => !isLeaving);
    if (last !== undefined && last !== machine.first) removeNode(world, last, fault);
  },

  addMachine({ world }, _machine, { amount }) {
    if (world.machines.length >= PROCESSES_MAX) return;
    const first = world.addMachine();
    first.start();
    for (let more = amount % 3; more > 0; more--) addProcess(world, first);
  },

  /** Half of the machines are dead by then. */
  removeMachine(injector, machine, fault) {
    if (fault.amount < 500) PROCESS_FAULTS.loseMachine(injector, machine, fault);
    removeNode(injector.world, machine.first, fault);
  },
};

/** It gets the lowest free number, and so the name and the port of a process that has been removed. */
function addProcess(world: SimWorld, first: Machine): void {
  if (world.machines.length >= PROCESSES_MAX || first.isLeaving) return;
  const taken = world.processesOf(first).map(({ processNumber }) => processNumber);
  let number = 2;
  while (taken.includes(number)) number += 1;
  world.addMachine({ first, number }).start();
}
