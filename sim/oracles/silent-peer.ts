/** What is on its way to a node that falls silent ends when the promise to that node does, not when the connection times out. */
import { Service } from '../../src/cluster/view.ts';
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { EventKind } from '../world/scheduler.ts';

const LOOK_MS = 100;
/** Answered by a refusal. */
const NO_REQUEST = Buffer.from('{}');

/** Has another node call `silent`, which has just been stopped. */
export function checkCallEnds(world: SimWorld, caller: Machine | undefined, silent: Machine): void {
  const process = caller?.process;
  if (process == null || caller === silent || process.main.frozen || !process.cluster.isAlive(silent.nodeId)) return;
  const { cluster, main, worker } = process;
  let isOver = false;
  let deadLooks = 0;
  const look = (): void => {
    // It is the caller's liveness thread that tells of the end.
    if (isOver || worker.frozen) return;
    deadLooks = cluster.isAlive(silent.nodeId) ? 0 : deadLooks + 1;
    if (deadLooks > 3) world.fail('waits-for-the-silent', `a call to machine ${silent.number} outlasts its support`);
    world.scheduler.plan(LOOK_MS, EventKind.oracle, main, look);
  };
  world.scheduler.enter(EventKind.client, main, () => {
    cluster.call(silent.nodeId, Service.catalog, NO_REQUEST, () => {
      isOver = true;
    });
    look();
  });
}
