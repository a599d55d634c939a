/** What a node does with its groups of PostgreSQL servers as a whole: at its start, when it is drained, and before it stops. */
import type { Clock } from '../base/clock.ts';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeId } from '../cluster/view.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { ServerPicture } from '../pg/group/group-picture.ts';
import { FIRST_GROUP } from '../pg/group/group-record.ts';
import type { PostgresGroup } from '../pg/group/postgres-group.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';

/** For a start, and for a switchover. */
export const POSTGRES_PATIENCE_MS = 20_000;
const POLL_MS = 10;

/** Not for ever: the other doors serve without it, and the status says why it does not. */
export async function untilServing(
  groups: PostgresGroups,
  clock: Clock,
  logger: Logger,
  isStopped: () => boolean,
): Promise<void> {
  const end_ms = clock.monotonic_ms() + POSTGRES_PATIENCE_MS;
  while (!isStopped()) {
    const late = groups.all.find((group) => group.view().availability !== 'serving');
    if (late === undefined) return;
    if (clock.monotonic_ms() > end_ms) {
      logger.warn({ reason: late.view().reason }, 'PostgreSQL does not serve yet');
      return;
    }
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
  }
}

/**
 * For each group whose primary this node is, unless it has the only server: who is to take its place. Rejects as a switchover of any
 * of them would, before anything has changed.
 */
export function successorsOf(
  groups: PostgresGroups,
  cluster: Cluster,
  onWarning: (warning: string) => void = () => undefined,
): Promise<[PostgresGroup, NodeId][]> {
  const isStandby = ({ role, isAlive }: ServerPicture): boolean => role === 'standby' && isAlive;
  const choose = async (group: PostgresGroup): Promise<[PostgresGroup, NodeId]> => {
    if (group.view().servers.some((server) => isStandby(server) && !cluster.isDrained(server.node))) {
      const planned = new PlannedOperations(group, cluster.rpc, cluster.clock);
      const successor = await planned.checkSwitchover(POSTGRES_PATIENCE_MS, { forcedBy: forcedBy(group), onWarning });
      if (!cluster.isDrained(successor)) return [group, successor];
    }
    throw new FolkmootError(
      'CONFLICT',
      'no other node can become the primary of PostgreSQL: none follows this one that is not drained and has its libraries',
      'Nothing was changed. See folkmoot pg status and folkmoot status.',
    );
  };
  return Promise.all(groups.all.filter((group) => mustHandOver(group, cluster)).map(choose));
}

/** Primaries may have moved, and slots may have been made, since the successors were chosen. */
export async function handOverTo(
  successors: readonly [PostgresGroup, NodeId][],
  groups: PostgresGroups,
  cluster: Cluster,
  onWarning: (warning: string) => void,
): Promise<void> {
  for (const [group, node] of successors) {
    if (!mustHandOver(group, cluster)) continue;
    await group.operations.plannedSwitchover(node, POSTGRES_PATIENCE_MS, { forcedBy: forcedBy(group), onWarning });
  }
  if (groups.all.some((group) => mustHandOver(group, cluster)))
    throw new FolkmootError('CONFLICT', 'this node has become a primary of PostgreSQL meanwhile', 'Drain it again.');
}

function mustHandOver({ record }: PostgresGroup, cluster: Cluster): boolean {
  return record?.primary === cluster.identity.node && record.voters.length > 1;
}

function forcedBy({ id }: PostgresGroup): string {
  return `folkmoot pg switchover --force${id === FIRST_GROUP ? '' : ` --group=${id}`}`;
}
