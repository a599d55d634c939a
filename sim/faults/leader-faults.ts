/** Faults of several steps around the leader of one tablet. Other faults may go on meanwhile, so any step may come to nothing. */
import { Outcome } from '../../src/tablet/operation.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { Machine, NodeProcess } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { ClientAttempt } from '../load/client.ts';
import { encodeVersion, type SlotOperation, slotPrefix, versionKey } from '../load/slot-operation.ts';
import { FRAME_BYTES_MAX } from '../swarm.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';
import { moveReplica, moveSenderOnce } from './install-events.ts';

/** Where logs are short, a replica that was away for so long needs a snapshot. */
export const LEFT_BEHIND_MS = 400;
const BURST_WRITES = 20;
const BURST_STEP_MS = 5;
const OVERSIZED = Buffer.alloc(FRAME_BYTES_MAX + 1);

/** A slot that is in use, with the replica that serves it. */
interface Target {
  readonly slot: number;
  readonly process: NodeProcess;
  readonly tablet: Tablet;
}

const FAULTS = {
  lagAndBreak,
  deposeTwice,
  failedTransfer,
  restartSupporter,
  pauseLeader,
  leaveBehind,
  moveSender,
  oversizedWrite,
  vanishAfterChange,
};

export function strikeLeader(injector: Injection, kind: keyof typeof FAULTS, fault: Fault): void {
  const { slots, machines } = injector.world;
  const slot = slots[fault.amount % slots.length] as number;
  for (const { process } of machines) {
    if (process === null) continue;
    for (const { id, slotFirst, slotLast } of process.cluster.metadata.tablets.values()) {
      const tablet = process.cluster.host?.get(id);
      if (slot < slotFirst || slot > slotLast || tablet?.serving !== true) continue;
      FAULTS[kind](injector, { slot, process, tablet }, fault);
      return;
    }
  }
}

/**
 * A follower's disk lags until the leader's log no longer reaches back to what it has confirmed. Then the other disks lag, too, and
 * its connection breaks: it is offered a snapshot that ends before entries which only its acknowledgement commits.
 */
function lagAndBreak(injector: Injection, target: Target, fault: Fault): void {
  const { for_ms, amount } = fault;
  const { world } = injector;
  const [slow, ...others] = followersOf(world, target.tablet);
  if (slow === undefined) return;
  const lag_ms = 400 + for_ms;
  injector.keepCalm(fault, lag_ms + 1_000);
  injector.stallDisk(slow, lag_ms + 100 + amount);
  const stallOthers = (stall_ms: number): void => {
    for (const other of others) injector.stallDisk(other, stall_ms);
  };
  injector.step(lag_ms - 50, () => {
    // One write gets through while the connection is broken: the follower does not hear that it is committed.
    stallOthers(55);
    injector.step(55, () => stallOthers(1_200));
    burst(injector, target);
  });
  injector.step(lag_ms, () => world.network.breakConnections(target.process.machine.number, slow.number));
}

/** A leader is cut off with writes in flight, leads again before its log has grown past them, and is cut off once more. */
function deposeTwice(injector: Injection, target: Target, fault: Fault): void {
  const { world } = injector;
  const { process, tablet } = target;
  const cut_ms = world.swarm.supportDuration_ms + 700 + fault.for_ms;
  const depose = (): void => {
    injector.isolate(process.machine.number, cut_ms);
    burst(injector, target);
  };
  if (world.scheduler.now_ms < world.loadRestsUntil_ms) return;
  world.loadRestsUntil_ms = world.scheduler.now_ms + cut_ms + 1_000;
  injector.keepCalm(fault, 2 * cut_ms + 1_000);
  depose();
  injector.step(cut_ms + 400, () => {
    const heir = world.leaderOf(tablet.id);
    if (heir === undefined || heir === process) return;
    world.scheduler.enter(EventKind.fault, heir.main, () => {
      heir.cluster.host?.get(tablet.id)?.transferLeadership(tablet.replica);
    });
    injector.step(200, depose);
  });
}

/** The heir is killed while the word that it is to take over is on its way. */
function failedTransfer(injector: Injection, { process, tablet }: Target, fault: Fault): void {
  const { world } = injector;
  const replica = tablet.confState.voters.find((voter) => voter !== tablet.replica);
  const heir = world.machines.find(({ nodeId }) => nodeId === nodeOf(replica ?? 0));
  if (replica === undefined || heir?.up !== true) return;
  injector.keepCalm(fault, 3_000);
  world.scheduler.enter(EventKind.fault, process.main, () => tablet.transferLeadership(replica));
  heir.crash(false);
  world.restartLater(heir, fault.for_ms);
}

/** The leader's lease comes to rest on one follower, which restarts out of its reach and has forgotten its promise. */
function restartSupporter(injector: Injection, { process, tablet }: Target, fault: Fault): void {
  const { world } = injector;
  const [supporter, ...others] = followersOf(world, tablet);
  if (supporter === undefined) return;
  const leader = process.machine.number;
  const lapse_ms = world.swarm.supportDuration_ms + 100;
  injector.keepCalm(fault, 2 * lapse_ms);
  for (const { number } of others) injector.cut([[leader, number]], 2 * lapse_ms);
  injector.step(lapse_ms, () => {
    supporter.crash(false);
    world.restartLater(supporter, fault.for_ms);
    // Not before it has its replicas: a starting node waits for a silent member for longer than a promise lasts.
    injector.watch(({ machine, cluster }) => {
      if (machine !== supporter || cluster.host === null) return false;
      injector.cut([[leader, supporter.number]], lapse_ms);
      return true;
    });
  });
}

/** A leader stands still until its successor has taken writes. The first that it hears when it goes on is a read. */
function pauseLeader(injector: Injection, { slot, process, tablet }: Target, fault: Fault): void {
  const { world } = injector;
  const pause_ms = world.swarm.supportDuration_ms + 500 + fault.for_ms;
  injector.keepCalm(fault, pause_ms);
  injector.freeze([process.main, process.worker], pause_ms);
  injector.isolate(process.machine.number, pause_ms + 50);
  injector.step(pause_ms - 120, () => {
    const heir = world.machines.find(
      (other) => other !== process.machine && other.process?.cluster.host?.get(tablet.id)?.serving,
    );
    if (heir !== undefined) send(world, heir, slot, 'add', 0);
  });
  injector.step(pause_ms - 20, () => send(world, process.machine, slot, 'get', 0));
}

/** A follower misses writes of so many keys that its snapshot has more chunks than the network holds. */
function leaveBehind(injector: Injection, target: Target, fault: Fault): void {
  const [follower] = followersOf(injector.world, target.tablet);
  if (follower?.up !== true) return;
  injector.keepCalm(fault, LEFT_BEHIND_MS + 500);
  follower.crash(false);
  injector.world.restartLater(follower, LEFT_BEHIND_MS);
  burst(injector, target, BURST_WRITES);
}

function moveSender(injector: Injection, target: Target, fault: Fault): void {
  leaveBehind(injector, target, fault);
  moveSenderOnce(injector, fault);
}

/** Writes more than a frame between nodes takes. What it has written before that must never be seen. */
function oversizedWrite({ world }: Injection, { slot, process, tablet }: Target): void {
  world.scheduler.enter(EventKind.fault, process.main, () =>
    tablet.submit({
      execute: (transaction) => {
        transaction.put(versionKey(slot), encodeVersion({ number: -1, attempt: -1 }));
        transaction.put(`${slotPrefix(slot)}z`, OVERSIZED);
      },
      complete: (outcome) => {
        if (outcome === Outcome.done) world.fail('oversized-write', 'a write longer than a frame was acknowledged');
      },
    }),
  );
}

/** A follower is moved. The voters that stay do not hear that the change is complete, and soon afterwards the leader is gone. */
function vanishAfterChange(injector: Injection, { process, tablet }: Target, fault: Fault): void {
  const { world } = injector;
  const [moved] = followersOf(world, tablet);
  if (moved === undefined) return;
  if (!moveReplica(injector, tablet.id, moved.nodeId)) return;
  injector.keepCalm(fault, 1_500);
  world.transitionWatchers.add((transition, replica) => {
    if (transition !== 'jointLeft' || replica !== tablet) return false;
    for (const { number } of followersOf(world, tablet)) injector.clog(process.machine.number, number, 1_000);
    injector.keepCalm(fault, 1_000);
    injector.step(800, () => injector.vanish(process.machine));
    return true;
  });
}

function followersOf({ machines }: SimWorld, { confState, replica }: Tablet): Machine[] {
  const nodes = confState.voters.filter((voter) => voter !== replica).map(nodeOf);
  return machines.filter(({ nodeId }) => nodes.includes(nodeId));
}

/** Writes of clients that do not wait for each other. */
function burst(injector: Injection, { slot, process }: Target, keys = 1): void {
  for (let i = 0; i < BURST_WRITES; i += 1) {
    injector.step(i * BURST_STEP_MS, () => send(injector.world, process.machine, slot, 'add', i % keys));
  }
}

function send(world: SimWorld, machine: Machine, slot: number, kind: SlotOperation['kind'], key: number): void {
  const operation = { kind, key, other: 0, value: '', reverse: false };
  new ClientAttempt(world, slot, operation, machine.number, world.swarm.clientTimeout_ms, () => undefined);
}
