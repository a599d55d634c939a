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
  const own = groups.all.filter(({ record }) => record?.primary === cluster.identity.node && record.voters.length > 1);
  const mayTakeOver = ({ node, role, isAlive }: ServerPicture): boolean =>
    role === 'standby' && isAlive && !cluster.isDrained(node);
  const choose = async (group: PostgresGroup): Promise<[PostgresGroup, NodeId]> => {
    if (!group.view().servers.some(mayTakeOver)) {
      throw new FolkmootError(
        'CONFLICT',
        'no other node can become the primary of PostgreSQL: none follows this one that is not drained',
        'Nothing was changed. See folkmoot pg status and folkmoot status.',
      );
    }
    const forcedBy = `folkmoot pg switchover --force${group.id === FIRST_GROUP ? '' : ` --group=${group.id}`}`;
    const planned = new PlannedOperations(group, cluster.rpc, cluster.clock);
    return [group, await planned.checkSwitchover(POSTGRES_PATIENCE_MS, { forcedBy, onWarning })];
  };
  return Promise.all(own.map(choose));
}
