/** Copies of a machine's disks, as snapshots make them: put back in the original's place, or started beside it. */
import { describeError } from '../../src/base/errors.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { mayDamage } from './damage.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';

/** Numbers of machines that run copies; they are not in `SimWorld.machines`. */
const FIRST_COPY = 100;
/** Until the peers have met the restarted node, and the copy has asked them. */
const CALM_MS = 2_000;
const DOWN_MS = 50;

/** Takes a snapshot now, and puts it back after `for_ms`, if the node has acknowledged something since. */
export function rollBack(injector: Injection, machine: Machine, fault: Fault): void {
  const { world } = injector;
  const replicas = [...(machine.process?.cluster.host?.all() ?? [])];
  if (replicas.length === 0) return;
  const snapshot = machine.snapshot();
  const batch = machine.process?.cluster.storage?.wal.durableBatch ?? 0;
  const lastIndexes = new Map(replicas.map(({ id, raft }) => [id, raft.lastIndex]));
  injector.step(fault.for_ms, () => {
    const forgotten = acknowledgedAfter(world, machine, lastIndexes);
    // A node that meets no witness cannot know (docs/internals/copies.md).
    if (forgotten.length === 0 || !injector.isQuiet || !mayDamage(world)) return;
    const isHeard = hasBeenHeard(world, machine, batch);
    const witnessed = forgotten.filter(({ tablet }) => isHeard || world.leaderOf(tablet)?.machine !== machine);
    injector.stayCalm(CALM_MS);
    machine.damaged = true;
    machine.wasDamaged = true;
    machine.crash(true);
    machine.restore(snapshot);
    machine.forgotten.push(...witnessed);
    world.restartLater(machine, DOWN_MS);
    // Then the leader that knows what was acknowledged is gone, and only a follower is left to tell.
    const leader = world.leaderOf(forgotten[0]?.tablet ?? 0)?.machine;
    if (fault.amount % 2 === 0 || leader === undefined || fault.for_ms < world.swarm.supportDuration_ms) return;
    leader.crash(false);
    world.restartLater(leader, CALM_MS / 2);
  });
}

function acknowledgedAfter(
  world: SimWorld,
  machine: Machine,
  lastIndexes: ReadonlyMap<number, number>,
): Machine['forgotten'] {
  return [...lastIndexes].flatMap(([tablet, lastIndex]) => {
    const progress = world.leaderOf(tablet)?.cluster.host?.get(tablet)?.raft.status().progress ?? [];
    const own = progress.find(({ id }) => nodeOf(id) === machine.nodeId);
    return own !== undefined && own.match > lastIndex ? [{ tablet, replica: own.id }] : [];
  });
}

/**
 * Whether a peer knows of a batch after `batch`. A follower's goes ahead of its acknowledgement, but a leader sends an entry before
 * its own copy is durable, and tells of that copy only with a later frame.
 */
function hasBeenHeard(world: SimWorld, { nodeId }: Machine, batch: number): boolean {
  const remembered = world.machines.flatMap(({ process }) => process?.cluster.peerLineages ?? []);
  return remembered.some(({ node, lineage }) => node === nodeId && lineage.batch > batch);
}

/** The copy has to end by itself, without having entered the cluster. */
export function startCopy(injector: Injection, original: Machine): void {
  const { world } = injector;
  const view = original.process?.cluster.view();
  if (view === undefined || view.nodes.length < 2 || view.tablets.length === 0 || !injector.isQuiet) return;
  if (!view.nodes.every(({ connected, leaving }) => connected && !leaving)) return;
  injector.stayCalm(CALM_MS);
  const copy = new Machine(world, FIRST_COPY + world.copies);
  world.copies += 1;
  copy.restore(original.snapshot());
  copy.onStartEnded = (error) => {
    if (describeError(error).code !== 'FOLDER_COPIED') {
      world.fail('copy-accepted', `a copy of machine ${original.number} was not refused: ${String(error)}`);
    }
    injector.later(0, () => copy.crash(true));
  };
  copy.start();
}
