/** An operator's drain of a machine, which its first process carries out: itself, and then the others. */
import type { ClusterStatus } from '../../admin/cluster-status.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import { NOTHING_CHANGED } from '../../base/obstacles.ts';
import { meantBy } from '../../cluster/machines.ts';
import type { NodeId } from '../../cluster/view.ts';

export interface Drains {
  own(isDrained: boolean): Promise<void>;
  other(node: NodeId, isDrained: boolean): Promise<unknown>;
}

/**
 * The first process goes first, since its PostgreSQL gives the most reasons to refuse. If another one fails, all that this call has
 * drained lead again. A process that is down leads nothing, and is left out.
 */
export async function setMachineDrained(status: ClusterStatus, isDrained: boolean, drains: Drains): Promise<void> {
  const { self } = status;
  const processes = meantBy(status.nodes, self).filter(({ alive }) => alive);
  const siblings = processes.filter(({ id }) => id !== self);
  await drains.own(isDrained);
  const results = await Promise.allSettled(siblings.map(({ id }) => drains.other(id, isDrained)));
  const at = results.findIndex((result) => result.status === 'rejected');
  if (at < 0) return;
  const { code, text, cure } = describeError((results[at] as PromiseRejectedResult).reason);
  const undone = isDrained ? processes.filter(({ drained }) => !drained) : [];
  await Promise.allSettled(undone.map(({ id }) => (id === self ? drains.own(false) : drains.other(id, false))));
  const state = undone.length > 0 ? 'The machine had begun to hand over, and leads again. ' : '';
  throw new FolkmootError(
    code,
    `${siblings[at]?.name}: ${text}`,
    `${state}${cure.replace(NOTHING_CHANGED, '').trim()}`,
  );
}
