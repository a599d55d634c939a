import { expect, test } from 'vitest';
import type { Metadata } from '../src/cluster/metadata/metadata.ts';
import { nodeOf } from '../src/tablet/replica-id.ts';
import type { Machine } from './cluster/machine.ts';
import { crossingTablets, kill, leaderCounts, machineAt, metadataOf, play, settle } from './processes.test-support.ts';

// Only computation, whose end `settle` bounds in simulated time.
test('96 nodes on three machines are formed, balanced and healed', { timeout: 0 }, () =>
  play(
    [32, 32, 31],
    (world) => {
      world.start();
      settle(world);
      expect(metadataOf(world).tablets.size).toBe(95);
      const last = world.addMachine({ first: machineAt(world, 3), number: 32 });
      last.start();
      const holds = ({ tablets }: Metadata, { nodeId }: Machine): boolean =>
        [...tablets.values()].some(({ confirmed }) => confirmed.map(nodeOf).includes(nodeId));
      settle(
        world,
        (metadata) => metadata.nodes.size === 96 && holds(metadata, last) && Math.min(...leaderCounts(metadata)) > 0,
      );
      expect(crossingTablets(metadataOf(world))).toBe(0);
      const lost = machineAt(world, 10);
      kill([lost]);
      settle(world, (metadata) => !holds(metadata, lost));
      kill(world.processesOf(machineAt(world, 2)));
      settle(world);
    },
    { tablets: 95, healAfter_ms: 1_000, heartbeat_interval_ms: 500, supportDuration_ms: 2_000, tick_ms: 100 },
  ),
);
