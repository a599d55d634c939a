/** Faults that wait for a snapshot: by chance alone they would come at the one moment that matters in hardly any seed. */
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { NodeProcess } from '../cluster/machine.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';

/** Enough for the others to elect another leader. */
const FORSAKEN_MS = 2_000;

function installing(process: NodeProcess): Tablet | undefined {
  for (const tablet of process.cluster.host?.all() ?? []) {
    if (tablet.installing && tablet.id !== METADATA_TABLET) return tablet;
  }
  return undefined;
}

/**
 * In the middle of the next snapshot its receiver stands still, and the replica that sends it is moved elsewhere. Nothing is written
 * afterwards, because what is would need another snapshot, which makes good what is missing.
 */
export function moveSenderOnce(injector: Injection, fault: Fault): void {
  const { world } = injector;
  let left = 1 + (fault.amount % 8);
  injector.watch((process) => {
    const tablet = installing(process);
    if (tablet === undefined || freeNode(injector, tablet.id) === undefined) return false;
    left -= 1;
    if (left > 0) return false;
    world.scheduler.plan(0, EventKind.fault, null, () => {
      if (!process.alive || !tablet.installing || injector.healed) return;
      injector.freeze([process.main, process.worker], 3_500 + fault.for_ms);
      injector.keepCalm(fault, 3_500);
      world.loadIsOver = true;
      moveReplica(injector, tablet.id);
    });
    return true;
  });
}

/** The leader loses its power for good while a voter takes the next snapshot. */
export function vanishWhileSending(injector: Injection, fault: Fault): void {
  injector.world.transitionWatchers.add((transition, tablet) => {
    if (transition !== 'installBegun' || !tablet.confState.voters.includes(tablet.replica)) return false;
    const leader = injector.world.leaderOf(tablet.id);
    if (leader !== undefined) injector.step(fault.amount % 10, () => injector.vanish(leader.machine));
    return true;
  });
}

/** One that has no replica of the tablet. */
function freeNode(injector: Injection, tablet: number): number | undefined {
  const metadata = injector.world.leaderOf(tablet)?.cluster.metadata;
  const holders = metadata?.tablets.get(tablet)?.replicas.map(nodeOf);
  if (metadata === undefined || holders === undefined) return undefined;
  for (const { id, leaving } of metadata.nodes.values()) if (leaving !== true && !holders.includes(id)) return id;
  return undefined;
}

/** Moves the replica of node `from`, or that of the leader, to a node that has none. False when there is no such node. */
export function moveReplica(injector: Injection, tablet: number, from?: number): boolean {
  const process = injector.world.leaderOf(tablet);
  const node = freeNode(injector, tablet);
  if (process === undefined || node === undefined) return false;
  const { administration, identity } = process.cluster;
  const ignore = (): undefined => undefined;
  injector.world.scheduler.enter(EventKind.fault, process.main, () => {
    administration
      .request({ type: 'addReplica', tablet, node })
      .then(() => administration.request({ type: 'removeReplica', tablet, node: from ?? identity.node }))
      .then(ignore, ignore);
  });
  return true;
}

/**
 * When a voter has taken the next snapshot, its streams to and from the leader hang, while datagrams pass, and the leader is cut off
 * from everybody else.
 */
export function forsakeOnce(injector: Injection, fault: Fault): void {
  const { world } = injector;
  const begun = new Set<Tablet>();
  injector.watch((process) => {
    const now = installing(process);
    if (now !== undefined) begun.add(now);
    for (const tablet of begun) {
      if (tablet.installing || process.cluster.host?.get(tablet.id) !== tablet) continue;
      begun.delete(tablet);
      const leader = injector.world.leaderOf(tablet.id)?.machine.number;
      if (leader === undefined || !tablet.confState.voters.includes(tablet.replica)) continue;
      world.scheduler.plan(0, EventKind.fault, null, () => {
        injector.keepCalm(fault, FORSAKEN_MS);
        if (!injector.healed) forsake(injector, leader, process.machine.number, FORSAKEN_MS + fault.for_ms);
      });
      return true;
    }
    return false;
  });
}

function forsake(injector: Injection, leader: number, follower: number, for_ms: number): void {
  const { machines } = injector.world;
  injector.clog(leader, follower, for_ms);
  injector.clog(follower, leader, for_ms);
  const others = machines.map(({ number }) => number).filter((other) => other !== leader && other !== follower);
  const directions = others.flatMap((other): [number, number][] => [
    [other, leader],
    [leader, other],
  ]);
  injector.cut(directions, for_ms);
}
