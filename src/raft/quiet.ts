/**
 * When a replica needs no ticks. With support between nodes, a group that has nothing to replicate or elect only repeats heartbeats.
 * That stays so until a message, a proposal, or a change of support: the host watches for these.
 */
import type { RaftCore } from './core.ts';
import { ProgressState } from './progress.ts';
import { hasLease, holdsPromise, standsByLeader } from './support.ts';
import { Role } from './types.ts';

export function isQuiet(core: RaftCore): boolean {
  const { log } = core;
  const { support } = core.config;
  if (support === null || log.applied !== log.lastIndex || log.stable !== log.lastIndex) return false;
  if (core.role === Role.follower)
    return core.leader === core.promiseLeader && core.ledTerm === 0 && standsByLeader(core);
  if (!hasLease(core) || core.transferee !== 0 || core.pendingReads.length > 0) return false;
  // A member whose node is gone has no use for heartbeats, however far behind it is.
  return core.tracker.others.every(
    (progress) =>
      support.supportFrom(progress.id) === 0 ||
      (holdsPromise(support, progress) &&
        progress.state === ProgressState.replicate &&
        progress.match === log.lastIndex),
  );
}
