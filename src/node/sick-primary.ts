/**
 * Takes the primary of PostgreSQL off a sick node by an ordinary switchover. A standby on a well node asks for it, since the sick
 * one may not get a word through. If that takes long, or the node's network is bad, the others elect without it (pg/group/members/suspicion.ts).
 */
import type { Clock, Timer } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeId } from '../cluster/view.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import { needsVoter } from '../pg/group/members/suspicion.ts';
import type { PostgresGroup } from '../pg/group/postgres-group.ts';

const LOOK_INTERVAL_MS = 250;
/** By then the metadata group has left the node, too. */
const SICK_FOR_MS = 750;
const SWITCHOVER_TIMEOUT_MS = 1_000;
const RETRY_MS = 5_000;

export function watchSickPrimaries(cluster: Cluster, groups: PostgresGroups, clock: Clock, logger: Logger): Timer {
  cluster.quorumNeeds.ofOtherGroups = (node) => groups.all.some((group) => needsVoter(group, node));
  const due_ms = new WeakMap<PostgresGroup, number>();
  const look = (group: PostgresGroup): void => {
    const now_ms = clock.monotonic_ms();
    const self = cluster.identity.node;
    const { primary = 0, phase } = group.record ?? {};
    const symptom = phase === 'serving' && cluster.isAlive(primary) ? cluster.health.sicknessOf(primary) : '';
    if (symptom === '') due_ms.set(group, now_ms + SICK_FOR_MS);
    if (now_ms < (due_ms.get(group) ?? 0) || successorOf(cluster, group) !== self) return;
    due_ms.set(group, now_ms + RETRY_MS);
    logger.warn({ primary, symptom }, 'the primary of PostgreSQL is on a degraded node; switching over to this one');
    group.operations.switchover(self, SWITCHOVER_TIMEOUT_MS).catch((error: unknown) => {
      logger.warn({ error }, 'the switchover from a degraded node is not complete');
    });
  };
  return clock.every(LOOK_INTERVAL_MS, () => groups.all.forEach(look));
}

/** The same on every well node, so that one of them asks. */
function successorOf(cluster: Cluster, group: PostgresGroup): NodeId {
  const standbys = group.view().servers.filter(({ role, isAlive }) => role === 'standby' && isAlive);
  const fit = standbys.filter(({ node }) => cluster.health.sicknessOf(node) === '' && !cluster.isDrained(node));
  return group.operations.successorAmong(fit.map(({ node }) => node).sort((a, b) => a - b)) ?? 0;
}
