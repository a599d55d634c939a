import { expect, test } from 'vitest';
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { inWorld } from '../scene.test-support.ts';
import { mayDamage } from './damage.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';
import { PLACEMENT_FAULTS } from './placement.ts';
import { removeNode } from './removal.ts';

const remove = (world: SimWorld) => removeNode(world, world.machines[2] as Machine, { amount: 0 } as Fault);
const changeFactor = (amount: number) => (world: SimWorld) =>
  PLACEMENT_FAULTS.changeFactor({ world } as Injection, { machine: 1, amount } as Fault);

test.each([
  { request: 'the removal of one of three nodes', nodes: 3, ask: remove, isAllowed: false },
  { request: 'the removal of one of four nodes', nodes: 4, ask: remove, isAllowed: true },
  { request: 'a factor of two', nodes: 3, ask: changeFactor(0), isAllowed: false },
  { request: 'a factor of three', nodes: 3, ask: changeFactor(1), isAllowed: true },
])('while $request is on its way, mayDamage says $isAllowed', async ({ nodes, ask, isAllowed }) => {
  const beforeAndAfter = (world: SimWorld) => {
    world.start();
    world.run(5_000);
    const before = mayDamage(world);
    ask(world);
    return [before, mayDamage(world)];
  };
  expect(await inWorld(beforeAndAfter, { nodes }, 2)).toEqual([true, isAllowed]);
});
