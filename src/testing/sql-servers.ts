import { type ClusterStatus, postgresGroupsOf } from '../admin/cluster-status.ts';
import { VOTERS_MAX } from '../pg/group/group-record.ts';

/**
 * Whether each standby of PostgreSQL has its copy. Nodes are ready before that, but a server that is still being copied answers no
 * election. The servers of a standby cluster wait for a backup, so they do not count.
 */
export function hasAllSqlServers(status: ClusterStatus): boolean {
  if (status.standby !== undefined) return true;
  const wanted = Math.min(VOTERS_MAX, status.nodes.filter(({ sibling }) => sibling === undefined).length);
  return postgresGroupsOf(status).every(
    ({ availability, servers }) =>
      availability === 'off' || servers.filter(({ role }) => role === 'primary' || role === 'standby').length >= wanted,
  );
}
