/**
 * What the group of PostgreSQL servers says to the removal of a node from the cluster. Its members are fixed when it is formed: the place
 * of one that leaves stays empty, so too many of them must not go.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { RemovalGuard } from '../../cluster/membership/removal-guards.ts';
import type { NodeId } from '../../cluster/view.ts';
import { GROUP_KEY, type GroupRecord, pledgesNeeded } from './group-record.ts';

export const groupRemovalGuard: RemovalGuard = {
  check: (records, node, { stays, isAlive }) =>
    refuseRemoval(
      (records.get(GROUP_KEY) as GroupRecord | undefined) ?? null,
      node,
      (other) => stays(other) && isAlive(other),
    ),
  needs: () => false,
};

/** Throws when too few servers would be left without `node`. `stays`: whether a node is alive and not to be removed, too. */
export function refuseRemoval(record: GroupRecord | null, node: NodeId, stays: (node: NodeId) => boolean): void {
  if (record === null || !record.voters.some((voter) => voter.node === node)) return;
  const left = record.voters.filter((voter) => voter.node !== node && stays(voter.node));
  // To acknowledge a transaction, and to find it after the primary's end.
  const needed = Math.max(record.k + 1, pledgesNeeded(record));
  if (left.length >= needed) return;
  const total = record.voters.length;
  throw new FolkmootError(
    'CONFLICT',
    left.length === 0
      ? `node ${node} has the last server of the PostgreSQL group, and with it all SQL data`
      : `without node ${node} ${left.length} of ${total} PostgreSQL servers would be left, and ${needed} have to be`,
    'Start the nodes of the group that are down; removed ones are not replaced there. To do without the SQL databases from now on, save them with pg_dump and use --give-up-postgres.',
  );
}
