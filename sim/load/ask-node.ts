/** One request of a command to the backup service of a node, which may die or stand still meanwhile. */
import { type Answer, type AskOptions, unavailable } from '../../src/cluster/backup/messages.ts';
import type { NodeProcess } from '../cluster/machine.ts';
import { EventKind, type Scheduler } from '../world/scheduler.ts';

const PATIENCE_MS = 1_500;

export function askNode<Result>(
  scheduler: Scheduler,
  process: NodeProcess,
  [name, args, options]: readonly [string, unknown, AskOptions | undefined],
): Promise<Answer<Result>> {
  return new Promise((resolve, reject) => {
    const timeout = scheduler.plan(PATIENCE_MS, EventKind.client, null, () => reject(unavailable('no answer')));
    scheduler.plan(0, EventKind.client, process.main, () => {
      process.cluster.backup
        .ask<Result>(name, args, options)
        .finally(() => timeout.cancel())
        .then(resolve, reject);
    });
  });
}
