/** What the scenes of machines with several processes share. */
import { expect } from 'vitest';
import { METADATA_TABLET, type Metadata } from '../src/cluster/metadata/metadata.ts';
import { nodesOf } from '../src/cluster/metadata/tablet-record.ts';
import type { Machine, NodeProcess } from './cluster/machine.ts';
import type { SimWorld } from './cluster/sim-world.ts';
import { whyNotConverged } from './oracles/convergence.ts';
import { inWorld } from './scene.test-support.ts';
import type { Swarm } from './swarm.ts';

const MIB = 1024 ** 2;

/** The default number of tablets, which are balanced soon, and sizes that spend no events on small pieces. */
const SHAPE: Partial<Swarm> = {
  tablets: 0,
  heartbeat_interval_ms: 150,
  piece_bytes: 0,
  window_bytes: MIB,
  message_bytes: MIB,
  ready_bytes: MIB,
  inFlightBytesMax: MIB,
  retainedLogBytes: MIB,
  messagesInflight: 256,
  chunkEntries: 1_000,
  catalogPause_ms: 1_000_000,
  balanceAfter_ms: 500,
  splitBytes: 1024 ** 3,
};

/** `act` starts the world. */
export function play(
  processes: readonly number[],
  act: (world: SimWorld) => void,
  shape: Partial<Swarm> = {},
): Promise<void> {
  return inWorld(act, { ...SHAPE, nodes: processes.length, processes, ...shape }, 2);
}

export function metadataOf(world: SimWorld): Metadata {
  return (world.leaderOf(METADATA_TABLET) as NodeProcess).cluster.metadata;
}

/** Runs until the cluster is at rest and `holds`. */
export function settle(world: SimWorld, holds: (metadata: Metadata) => boolean = () => true): void {
  const whyNot = (): string | null => whyNotConverged(world) ?? (holds(metadataOf(world)) ? null : 'it is at rest');
  for (const end_ms = world.scheduler.now_ms + 90_000; world.scheduler.now_ms < end_ms;) {
    world.run(world.scheduler.now_ms + 250);
    if (whyNot() === null) return;
  }
  expect(whyNot()).toBeNull();
}

export function kill(machines: readonly Machine[]): void {
  for (const machine of machines) {
    machine.keptDown = true;
    machine.crash(true);
  }
}

/** How many tablets each node is to lead. */
export function leaderCounts({ nodes, tablets }: Metadata): number[] {
  const leaders = [...tablets.values()].map((tablet) => nodesOf(tablet)[0]);
  return [...nodes.keys()].map((node) => leaders.filter((leader) => leader === node).length);
}

export function crossingTablets({ nodes, tablets }: Metadata): number {
  const numberOf = (node: number): number => nodes.get(node)?.sibling?.number ?? 1;
  return [...tablets.values()].filter((tablet) => new Set(nodesOf(tablet).map(numberOf)).size > 1).length;
}

export const machineAt = (world: SimWorld, number: number): Machine => world.machines[number - 1] as Machine;
