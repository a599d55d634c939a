/**
 * What the group of PostgreSQL servers says to the removal of a node from the cluster. A removal begins only if the
 * remaining voters can work on their own, and ends only when the node is no voter and cannot become one.
 */
import { FolkmootError } from '../../../base/errors.ts';
import type { NodeStanding } from '../../../cluster/membership/removal-guards.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { acknowledgersOf, type GroupRecord, hasNode, membersOf, pledgesNeeded } from '../group-record.ts';
import { mayChangeMembers } from './membership-rules.ts';

const GIVE_UP = 'To do without the SQL databases from now on, save them with pg_dump and use --give-up-postgres.';

/**
 * A request that makes a learner a voter may be on its way, and elections would then wait for a node that cannot come back.
 * That request is void once the learner is dropped or the epoch ends, so a group without a primary holds no learner back.
 */
export function needsNode(record: GroupRecord | null, node: NodeId): boolean {
  return record !== null && hasNode(mayChangeMembers(record) ? membersOf(record) : record.voters, node);
}

/** Throws when the removal of `node` would cost the majority or the last copy. */
export function refuseRemoval(record: GroupRecord | null, node: NodeId, { stays, isAlive }: NodeStanding): void {
  if (record === null || !hasNode(record.voters, node)) return;
  const voters = record.voters.map((voter) => voter.node);
  // With k = 0 the other voters are on their way in, and only the primary is sure to have everything.
  const holders = record.k === 0 ? voters.filter((voter) => voter === record.primary) : voters;
  const remaining = holders.filter((voter) => voter !== node && stays(voter));
  if (remaining.length === 0) {
    throw new FolkmootError(
      'CONFLICT',
      `node ${node} has the last server of the PostgreSQL group, and with it all SQL data`,
      `Let another node with PostgreSQL join, and wait until folkmoot pg status shows it as a standby. ${GIVE_UP}`,
    );
  }
  const left = remaining.filter(isAlive).length;
  // The change takes a primary, which today's voters have to be able to elect.
  const canElect = voters.filter(isAlive).length >= pledgesNeeded(record);
  const needed = canElect ? acknowledgersOf(remaining.length) + 1 : pledgesNeeded(record);
  if (left >= needed) return;
  throw new FolkmootError(
    'CONFLICT',
    `without node ${node} ${left} of ${voters.length} PostgreSQL servers would be left, and ${needed} have to be`,
    `Start the nodes of the group that are down, or remove those first. ${GIVE_UP}`,
  );
}
