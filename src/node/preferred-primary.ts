/**
 * Brings the primary of PostgreSQL into the preferred zone. A standby there asks for the switchover that an operator would, so it
 * loses no replication slot and waits for what else stands in the way.
 */
import type { Clock, Timer } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeId } from '../cluster/view.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { PostgresGroup } from '../pg/group/postgres-group.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';
import { POSTGRES_PATIENCE_MS } from './postgres-groups.ts';

const LOOK_INTERVAL_MS = 1_000;
/** So long the standby has to be the best one. A server that keeps failing is not made primary at once each time. */
const STEADY_MS = 5_000;
/** After each attempt, and twice as long after each further one, since it holds clients for a moment. */
const REST_MS = 30_000;
const REST_MS_MAX = 30 * 60_000;
/** When no attempt was due for so long after the rest, the last one has lasted, and the rests begin anew. */
const CALM_MS = 2 * 60_000;

interface Watch {
  due_ms: number;
  rest_ms: number;
  triedAt_ms: number;
}

export function watchPreferredZone(cluster: Cluster, groups: PostgresGroups, clock: Clock, logger: Logger): Timer {
  const watches = new WeakMap<PostgresGroup, Watch>();
  let zone: string | undefined;
  const look = (group: PostgresGroup, isNewWish: boolean): void => {
    const now_ms = clock.monotonic_ms();
    const self = cluster.identity.node;
    const watch = (!isNewWish && watches.get(group)) || { due_ms: now_ms + STEADY_MS, rest_ms: 0, triedAt_ms: now_ms };
    watches.set(group, watch);
    if (groups.move !== null || successorOf(cluster, group) !== self) watch.due_ms = now_ms + STEADY_MS;
    if (now_ms < Math.max(watch.due_ms, watch.triedAt_ms + watch.rest_ms)) return;
    const hasRested = now_ms - watch.triedAt_ms > watch.rest_ms + CALM_MS;
    watch.rest_ms = hasRested ? REST_MS : Math.min(REST_MS_MAX, Math.max(REST_MS, 2 * watch.rest_ms));
    watch.triedAt_ms = now_ms;
    logger.info({ group: group.id, zone }, 'taking over as the primary of PostgreSQL, in the preferred zone');
    new PlannedOperations(group, cluster.rpc, clock).switchover(self, POSTGRES_PATIENCE_MS).catch((error: unknown) => {
      logger.warn({ group: group.id, error: String(error) }, 'the primary could not move to the preferred zone');
    });
  };
  return clock.every(LOOK_INTERVAL_MS, () => {
    const before = zone;
    zone = cluster.metadata.cluster?.preferredZone;
    if (zone !== undefined) for (const group of groups.all) look(group, zone !== before);
  });
}

/** The same on every node, so that one of them asks; 0 while nobody should. */
function successorOf(cluster: Cluster, group: PostgresGroup): NodeId {
  const { nodes, cluster: record } = cluster.metadata;
  const isInZone = (node: NodeId): boolean => nodes.get(node)?.zone === record?.preferredZone;
  if (group.record?.phase !== 'serving' || isInZone(group.record.primary) || cluster.backup.isRestoring) return 0;
  const isWell = (node: NodeId): boolean =>
    cluster.balancer.isFit(node) && cluster.health.sicknessOf(node) === '' && nodes.get(node)?.leaving !== true;
  const standbys = group
    .view()
    .servers.filter(({ node, role }) => role === 'standby' && isInZone(node) && isWell(node))
    .filter(({ node }) => group.reportOf(node)?.isFull !== true);
  return group.operations.successorAmong(standbys.map(({ node }) => node).sort((a, b) => a - b)) ?? 0;
}
