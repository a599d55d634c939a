/** Scenes of machines with several processes. The oracles of the seeds watch them too. */
import { expect, test } from 'vitest';
import { METADATA_TABLET } from '../src/cluster/metadata/metadata.ts';
import { incoming } from '../src/cluster/metadata/tablet-record.ts';
import { PROCESS_PATIENCE_MS } from '../src/cluster/placement/forming.ts';
import type { Machine, NodeProcess } from './cluster/machine.ts';
import type { SimWorld } from './cluster/sim-world.ts';
import { crossingTablets, kill, leaderCounts, machineAt, metadataOf, play, settle } from './processes.test-support.ts';
import { EventKind } from './world/scheduler.ts';

function remove(world: SimWorld, machine: Machine): void {
  const { main, cluster } = world.leaderOf(METADATA_TABLET) as NodeProcess;
  machine.isAskedToLeave = true;
  world.scheduler.enter(EventKind.fault, main, () =>
    world.spawn(cluster.administration.request({ type: 'removeNode', node: machine.nodeId })),
  );
}

test('a new cluster has four tablets for each process, each in one lane', () =>
  play([2, 2, 2], (world) => {
    world.start();
    settle(world);
    expect([leaderCounts(metadataOf(world)), crossingTablets(metadataOf(world))]).toEqual([[4, 4, 4, 4, 4, 4], 0]);
  }));

test('a process that does not come holds a new cluster up only for a while, and gets its share later', () =>
  play([2], (world) => {
    world.restartLater(machineAt(world, 1), 0);
    world.run(PROCESS_PATIENCE_MS - 1_000);
    expect(metadataOf(world).tablets.size).toBe(0);
    world.run(PROCESS_PATIENCE_MS + 1_000);
    expect(metadataOf(world).tablets.size).toBe(4);
    machineAt(world, 2).start();
    settle(world, (metadata) => String(leaderCounts(metadata)) === '4,4');
  }));

test('the only machine gives up a process, whose name and port a new one takes at once', () =>
  play([3], (world) => {
    world.start();
    settle(world);
    const third = machineAt(world, 3);
    remove(world, third);
    world.run(world.scheduler.now_ms + 20_000, () => third.isRemoved);
    world.addMachine({ first: third.first, number: 3 }).start();
    settle(world, (metadata) => String(leaderCounts(metadata)) === '4,4,4');
    expect([...metadataOf(world).nodes.values()].map(({ id, name }) => `${id} ${name}`)).toContain('4 node-1/3');
  }));

test.each([true, false])('a machine is removed with its first process, which goes last; alive: %s', (isAlive) =>
  play(
    [2, 2, 2, 3],
    (world) => {
      world.start();
      settle(world);
      const leaving = world.processesOf(machineAt(world, 4));
      if (!isAlive) kill(leaving);
      world.run(world.scheduler.now_ms + 2_000);
      remove(world, machineAt(world, 4));
      let left: number[] = [];
      world.watchers.add(({ cluster: { metadata } }) => {
        left = [...new Set([...left, ...metadata.removed.keys()])];
        return false;
      });
      settle(world, ({ nodes }) => nodes.size === 6);
      expect([left.length, left.at(-1), crossingTablets(metadataOf(world))]).toEqual([3, 4, 0]);
    },
    { tablets: 9 },
  ),
);

test('a machine that is drained while replicas move between its processes leads nothing', () =>
  play([3, 1, 1], (world) => {
    world.start();
    settle(world);
    const processes = world.processesOf(machineAt(world, 1));
    remove(world, processes[2] as Machine);
    const isMoving = (): boolean => [...metadataOf(world).tablets.values()].flatMap(incoming).length > 0;
    world.run(world.scheduler.now_ms + 5_000, isMoving);
    let drained = 0;
    for (const { process } of processes) {
      const { main, cluster } = process as NodeProcess;
      world.scheduler.enter(EventKind.fault, main, () => world.spawn(cluster.leadNothing(5_000).then(() => drained++)));
    }
    world.run(world.scheduler.now_ms + 6_000);
    const leaders = [METADATA_TABLET, ...metadataOf(world).tablets.keys()].map(
      (id) => world.leaderOf(id)?.machine.number,
    );
    expect([drained, new Set(leaders)]).toEqual([3, new Set([2, 3])]);
  }));

test('a machine with many processes outvotes neither the clocks nor the health of two with one', () =>
  play([8, 1, 1], (world) => {
    const [large, small] = [machineAt(world, 1), machineAt(world, 2)];
    const day_ms = 86_400_000;
    large.clock.wallError_ms += day_ms;
    world.start();
    settle(world);
    for (const { process } of world.machines)
      expect(Math.abs((process as NodeProcess).cluster.clock.wall_ms() - small.clock.wall_ms())).toBeLessThan(
        day_ms / 2,
      );
    // The two that are left also find the time after a restart.
    kill(world.processesOf(large));
    small.crash(false);
    small.start();
    settle(world);
    const health = (small.process as NodeProcess).cluster.health;
    expect([health.sicknessOf(2), health.sicknessOf(3), health.hasBadNetwork]).toEqual(['', '', false]);
  }));

test('a tablet that moves to another copyset never has two votes in one zone', () =>
  play(
    [1, 1, 1],
    (world) => {
      world.start();
      settle(world);
      const counts = new Set<number>();
      world.watchers.add(({ cluster: { metadata, host } }) => {
        for (const id of metadata.tablets.keys()) counts.add(host?.get(id)?.confState.voters.length ?? 0);
        return false;
      });
      for (let count = 0; count < 3; count++) world.addMachine().start();
      settle(world, (metadata) => String(leaderCounts(metadata)) === '1,1,1,1,1,1');
      expect([metadataOf(world).cluster?.copysets?.length, Math.max(...counts)]).toEqual([2, 3]);
    },
    { zones: 'abc', tablets: 6, splitBytes: 0 },
  ));
