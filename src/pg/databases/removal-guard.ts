/** What all groups, and a move, say to the removal of a node (group/members/removal.ts). */
import { FolkmootError } from '../../base/errors.ts';
import type { RemovalGuard } from '../../cluster/membership/removal-guards.ts';
import type { NodeId } from '../../cluster/view.ts';
import { hasNode } from '../group/group-record.ts';
import { needsNode, refuseRemoval } from '../group/members/removal.ts';
import { openMove, type Records, readGroups } from './directory.ts';

export const groupsRemovalGuard: RemovalGuard = {
  check(records, node, standing) {
    for (const [, record] of readGroups(records)) refuseRemoval(record, node, standing);
    if (!isMovedTo(records, node)) return;
    const cure = 'Wait for the move, or give it up with folkmoot pg cancel-move.';
    throw new FolkmootError('CONFLICT', `a database is being moved to node ${node}`, cure);
  },
  needs: (records, node) => isMovedTo(records, node) || readGroups(records).some(([, each]) => needsNode(each, node)),
};

function isMovedTo(records: Records, node: NodeId): boolean {
  return hasNode(openMove(records)?.voters ?? [], node);
}
