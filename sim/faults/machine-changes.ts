/** Machines that come back at other addresses, and a clock that is a day ahead for a moment. */
import type { Machine } from '../cluster/machine.ts';
import { CLOCK_SPIKE_MS, followsSpike } from '../oracles/expiry-time.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';

/** Until restarted nodes have elected leaders and serve. */
const START_MS = 2_000;

/** The first machine gets an unused address; the others unused ones, too, or each that of the one before it. */
export function changeAddresses(injector: Injection, machines: readonly Machine[], fault: Fault): void {
  const { world } = injector;
  // Until a node is a member its address is all that it is known by.
  if (!world.machines.every(({ process, isRemoved }) => isRemoved || process?.cluster.isComplete)) return;
  let vacated: string | undefined;
  for (const machine of machines.filter(({ isRemoved }) => !isRemoved)) {
    machine.crash(true);
    const host = vacated ?? `10.1.${machine.lives}.${machine.number}`;
    if (fault.amount % 2 === 0) vacated = machine.host;
    world.network.addMachine(machine.host, 0);
    machine.host = host;
    world.network.addMachine(host, machine.number);
    world.restartLater(machine, fault.for_ms * machine.prng.fraction());
  }
}

/** Sometimes all machines lose power with it, and one comes back late: the other two then disagree. */
export function spikeClock(injector: Injection, machine: Machine, fault: Fault): void {
  const { world } = injector;
  const { lives } = machine;
  machine.clock.wallError_ms += CLOCK_SPIKE_MS;
  // A node that is alone has only its own clock.
  const members = world.machines.filter(({ process, isLeaving }) => !isLeaving && process?.cluster.isComplete);
  world.hasSpike = members.length === world.machines.length && members.length > 1;
  const cutsPower = fault.amount % 4 <= 1;
  const for_ms = fault.for_ms + (cutsPower ? START_MS : 0);
  if (cutsPower) {
    for (const each of world.machines.filter(({ up }) => up)) {
      each.crash(true);
      world.restartLater(each, each.number === fault.other ? for_ms : 0);
    }
  } else if (machine.up && fault.amount % 2 === 0) {
    machine.crash(false);
    world.restartLater(machine, 0);
  }
  injector.later(for_ms, () => {
    const misled = world.machines.find((other) => (other !== machine || other.lives === lives) && followsSpike(other));
    if (misled !== undefined) world.fail('expiry-follows-one-clock', `machine ${misled.number} is a day ahead`);
    machine.clock.wallError_ms -= CLOCK_SPIKE_MS;
  });
}
