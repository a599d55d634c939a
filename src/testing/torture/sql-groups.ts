/** PostgreSQL's groups as the faults and the mover of a run see and command them. */
import {
  type ClusterStatus,
  type PostgresGroupStatus,
  type PostgresStatus,
  postgresGroupsOf,
} from '../../admin/cluster-status.ts';
import { FolkmootError } from '../../base/errors.ts';
import { VOTERS_MAX } from '../../pg/group/group-record.ts';
import type { Cluster } from '../cluster.ts';
import type { ClusterNode } from '../cluster-node.ts';
import { adminOf } from './admin-of.ts';

/** Of the workloads in a run with groups: `postgres` cannot move. */
export const MOVING_DATABASE = 'torture';
/** For work that includes a copy of PostgreSQL's data. */
export const BOUND_MS = 240_000;
/** A standby that asks for log that is gone counts as one for a moment, until it is copied anew. */
const LAG_BYTES_MAX = 8 * 1024 * 1024;

/** The new group of a move is listed, and `postgres@N` does not lead to it yet. */
const LATE_PHASES = ['splitting', 'opening', 'cleaning'];
/** With the defaults, the logs of several groups and their copies would fill a node's small disk. */
export const LOG_OF_GROUPS = { wal_keep_size: '64MB', max_slot_wal_keep_size: '256MB', max_wal_size: '128MB' };

export function groupOfWorkloads(status: ClusterStatus): PostgresGroupStatus | undefined {
  const groups = postgresGroupsOf(status);
  return groups.find(({ databases }) => databases.includes(MOVING_DATABASE)) ?? groups[0];
}

export function isMoving({ postgresMove }: ClusterStatus): boolean {
  return postgresMove !== undefined && postgresMove.phase !== 'done' && postgresMove.phase !== 'cancelled';
}

/** Resolves when all serve and their places are filled: with that of the workloads, or nothing in a cluster without PostgreSQL. */
export async function untilGroupsAreWhole(cluster: Cluster): Promise<PostgresGroupStatus | undefined> {
  const voters = Math.min(VOTERS_MAX, cluster.nodes.length);
  const isWhole = ({ availability, servers, readersWanted = 0 }: PostgresStatus): boolean => {
    const roles = servers.filter(({ lag_bytes }) => lag_bytes < LAG_BYTES_MAX).map(({ role }) => role);
    return (
      availability === 'serving' &&
      roles.filter((role) => role === 'standby').length === voters - 1 &&
      roles.filter((role) => role === 'reader').length >= Math.min(readersWanted, cluster.nodes.length - voters)
    );
  };
  const options = { timeout_ms: BOUND_MS, what: 'whole groups of PostgreSQL servers' };
  const areWhole = (status: ClusterStatus): boolean =>
    !LATE_PHASES.includes(status.postgresMove?.phase ?? '') && postgresGroupsOf(status).every(isWhole);
  return groupOfWorkloads(await cluster.waitFor(areWhole, options));
}

/** Also in a group that a move makes meanwhile, which begins with the settings of its source. Null takes one back. */
export async function setInAllGroups(cluster: Cluster, settings: Record<string, string | null>): Promise<void> {
  const areSet = async (status: ClusterStatus): Promise<boolean> => {
    const node = cluster.nodes.find(({ running }) => running) as ClusterNode;
    const orders = postgresGroupsOf(status).flatMap((group) =>
      Object.entries(settings)
        .filter(([name, value]) => (group.settings[name] ?? null) !== value)
        .map(([name, value]) => ({ group: group.id, name, value })),
    );
    for (const order of orders) await askPostgres(node, 'set', order);
    return orders.length === 0;
  };
  await cluster.waitFor(areSet, { timeout_ms: BOUND_MS, what: 'the settings of all groups' });
}

/** Resolves with why it was refused or not answered; empty when it was accepted. */
export async function askPostgres(
  node: ClusterNode,
  action: string,
  body: Record<string, unknown>,
  timeout_ms = BOUND_MS,
): Promise<string> {
  try {
    await adminOf(node, timeout_ms).call('POST', `/api/postgres/${action}`, body);
    return '';
  } catch (error) {
    if (!(error instanceof FolkmootError)) throw error;
    return error.message;
  }
}

/** A node that a database is being moved to cannot be removed, so that move is given up. */
export async function removeNode(cluster: Cluster, node: ClusterNode): Promise<void> {
  for (;;) {
    try {
      return await cluster.removeNode(node, { timeout_ms: BOUND_MS });
    } catch (error) {
      if (!(error instanceof FolkmootError && error.message.includes('is being moved to'))) throw error;
    }
    const other = cluster.nodes.find((each) => each !== node && each.running) as ClusterNode;
    const isOver = async (status: ClusterStatus): Promise<boolean> => {
      if (isMoving(status)) await askPostgres(other, 'cancel-move', {});
      return !isMoving(status);
    };
    await cluster.waitFor(isOver, { timeout_ms: BOUND_MS, what: `the end of the move to ${node.name}` });
  }
}
