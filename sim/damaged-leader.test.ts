/** A leader finds its replica damaged. From that moment on, nobody may count on it. */
import { expect, test } from 'vitest';
import { METADATA_TABLET } from '../src/cluster/metadata/metadata.ts';
import { DamagedError } from '../src/storage/errors.ts';
import type { Tablet } from '../src/tablet/tablet.ts';
import type { Machine, NodeProcess } from './cluster/machine.ts';
import type { SimWorld } from './cluster/sim-world.ts';
import { whyNotConverged } from './oracles/convergence.ts';
import { inWorld } from './scene.test-support.ts';
import { EventKind } from './world/scheduler.ts';

const TABLET = METADATA_TABLET + 1;

function play<T>(act: (world: SimWorld, leader: NodeProcess) => T): Promise<T> {
  const formAndAct = (world: SimWorld): T => {
    world.start();
    world.run(3_000);
    return act(world, world.leaderOf(TABLET) as NodeProcess);
  };
  return inWorld(formAndAct, {}, 2);
}

function findDamage({ scheduler }: SimWorld, { machine, main, cluster }: NodeProcess): Tablet {
  const tablet = cluster.host?.get(TABLET) as Tablet;
  machine.wasDamaged = true;
  const read = (): never => {
    throw new DamagedError('a block has a wrong checksum');
  };
  scheduler.enter(EventKind.fault, main, () => tablet.readLocal(read));
  return tablet;
}

function replicaOn({ process }: Machine): Tablet | undefined {
  return process?.cluster.host?.get(TABLET);
}

test('its successor is elected at once and without its vote, and never hears from it', async () => {
  const seen = await play((world, leader) => {
    const { scheduler, machines } = world;
    const begin_ms = scheduler.now_ms;
    const { replica } = findDamage(world, leader);
    const others = machines.filter((machine) => machine !== leader.machine);
    world.run(begin_ms + 1_000, () => others.some((machine) => replicaOn(machine)?.serving));
    const gap_ms = scheduler.now_ms - begin_ms;
    const hasAnswered = (): boolean =>
      others.some((machine) => replicaOn(machine)?.raft.followers.some(({ id, match }) => id === replica && match > 0));
    world.run(begin_ms + 1_000, hasAnswered);
    return { gap_ms, hasAnswered: hasAnswered() };
  });
  expect(seen.hasAnswered).toBe(false);
  // Less than an election timeout of simulated time.
  expect(seen.gap_ms).toBeLessThan(150);
});

test('with one other voter cut off, it elects nobody', async () => {
  const leaders = await play((world, leader) => {
    const { scheduler, machines, links } = world;
    const [one, other] = machines.filter((machine) => machine !== leader.machine) as [Machine, Machine];
    links.block(one.number, other.number);
    links.block(other.number, one.number);
    findDamage(world, leader);
    const leading = (): Machine[] => [one, other].filter((machine) => replicaOn(machine)?.raft.isLeader);
    world.run(scheduler.now_ms + 500, () => leading().length > 0);
    return leading().map(({ number }) => number);
  });
  expect(leaders).toEqual([]);
});

test('it is rebuilt', async () => {
  await play((world, leader) => {
    const { replica } = findDamage(world, leader);
    world.run(world.scheduler.now_ms + 8_000);
    expect(whyNotConverged(world)).toBeNull();
    expect(replicaOn(leader.machine)?.replica).toBeGreaterThan(replica);
  });
});
