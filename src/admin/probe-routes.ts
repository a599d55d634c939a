/** The probes that tell this node's readiness from the cluster's health. `/readyz` asks for both at once. */

import { processesOf } from '../cluster/machines.ts';
import type { AdminSource } from './admin-source.ts';
import { type ClusterStatus, postgresGroupsOf } from './cluster-status.ts';
import { cutOffProblem, isCutOff } from './cut-off.ts';
import { siblingProblems } from './machine-probes.ts';
import { json, type Route, type RouteReply } from './route.ts';
import { standbyProblems, standbyProblemsAtStart } from './standby-readiness.ts';

export const PROBE_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'everybody',
    path: '/readyz/node',
    summary:
      'Whether this node can serve and has caught up, whatever the state of the others: 200, or 503 with reasons. For load balancers. With `?standby`, it also waits after a start until its PostgreSQL standbys have caught up, where they have a primary. With `?sessions`, a node that should get no new sessions but still serves those that it has, such as a drained one, answers 404.',
    async answer(source, { search }) {
      const reasons = [...source.whyNodeIsNotReady(), ...(await siblingProblems(source, 'notReady'))];
      if (reasons.length > 0 && search.has('sessions') && keepsSessions(source))
        return json(404, { ok: false, reasons });
      return verdict(reasons.length === 0 && search.has('standby') ? await standbyProblemsAtStart(source) : reasons);
    },
  },
  {
    method: 'GET',
    access: 'everybody',
    path: '/readyz/replicas',
    summary:
      'Whether this node is ready, has room for writes, and its PostgreSQL standbys are caught up now: 200, or 503 with reasons. A node that a group is about to take in is not ready before its standby follows. Stop a node only while all others answer 200.',
    async answer(source) {
      const [ofStandbys, ofSiblings] = await Promise.all([
        standbyProblems(source),
        siblingProblems(source, 'notReady'),
      ]);
      const { nodes, self } = source.status();
      const isFull = processesOf(nodes, self).some(({ diskFull }) => diskFull);
      return verdict([
        ...source.whyNodeIsNotReady(),
        ...ofSiblings,
        ...(isFull ? ['the disk of this node is full'] : []),
        ...ofStandbys,
      ]);
    },
  },
  {
    method: 'GET',
    access: 'everybody',
    path: '/readyz/cluster',
    summary:
      'Whether all nodes are well and all tablets have a leader and their replicas, as this node sees it: 200, or 503 with reasons. For alerts.',
    answer: (source) => verdict(clusterProblems(source.status())),
  },
];

/**
 * A balancer ends the sessions of a node that answers 503, and their writes then have unknown outcomes. So a lapsed lease, for which
 * requests only wait, counts at once only where no majority could renew it.
 */
function keepsSessions(source: AdminSource): boolean {
  const lease = source.leaseState();
  return source.healthy().ok && (lease === 'held' || (lease === 'renewing' && !isCutOff(source.status())));
}

function verdict(reasons: readonly string[]): RouteReply {
  return json(reasons.length === 0 ? 200 : 503, { ok: reasons.length === 0, reasons });
}

function clusterProblems(status: ClusterStatus): string[] {
  const { nodes, tablets, underReplicated, restoring } = status;
  if (tablets.length === 0) return ['the cluster is not formed yet'];
  if (isCutOff(status)) return [cutOffProblem(status)];
  const problems = nodes.flatMap(({ name, alive, sick, diskFull, catalogBehind }) => [
    ...(alive ? [] : [`${name} is dead`]),
    ...(sick === undefined ? [] : [`${name} is degraded: ${sick}`]),
    ...(diskFull ? [`the disk of ${name} is full`] : []),
    ...(catalogBehind ? [`${name} lacks a change of users or schemas`] : []),
  ]);
  const leaderless = tablets.filter(({ leader }) => leader === 0).length;
  if (leaderless > 0) problems.push(`${leaderless} of ${tablets.length} tablets have no known leader`);
  if (underReplicated > 0) problems.push(`${underReplicated} of ${tablets.length} tablets are under-replicated`);
  for (const { id, availability, reason } of postgresGroupsOf(status))
    if (availability === 'unavailable') problems.push(`PostgreSQL${id === 1 ? '' : `, group ${id}`}: ${reason}`);
  if (restoring !== undefined) problems.push(`the restore of ${restoring} is not complete`);
  return problems;
}
