/** The one place that moves living primaries without an operator. It gathers the facts for group/primary-rule.ts, and acts. */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { mayLead } from '../../cluster/leadership/standing.ts';
import { zonesText } from '../../cluster/metadata/zone-order.ts';
import { isFit } from '../group/members/wanted-voters.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { type Attempt, dueAttempt, type PrimaryMove, primaryMove, type Reason } from '../group/primary-rule.ts';
import { serverStanding } from '../group/successor.ts';
import { PlannedOperations } from './planned-operations.ts';

const LOOK_MS = 250;
/** After that the others elect without a sick node (group/members/suspicion.ts). */
const URGENT_PATIENCE_MS = 1_000;
const PATIENCE_MS = 20_000;

const MESSAGES: Record<Reason, { readonly level: 'info' | 'warn'; readonly begun: string; readonly failed: string }> = {
  full: {
    level: 'warn',
    begun: 'the primary of PostgreSQL has a full disk, and hands over',
    failed: 'the switchover from a full disk has not begun',
  },
  sick: {
    level: 'warn',
    begun: 'the primary of PostgreSQL is on a degraded node; switching over to this one',
    failed: 'the switchover from a degraded node is not complete',
  },
  leaving: {
    level: 'info',
    begun: 'taking the primary of PostgreSQL off a node that is being removed',
    failed: 'the PostgreSQL primary of a node that is being removed has not handed over yet',
  },
  misplaced: {
    level: 'info',
    begun: 'taking over as the primary of PostgreSQL, in the preferred zone',
    failed: 'the primary could not move to the preferred zone',
  },
};

export interface MoverOptions {
  readonly cluster: Cluster;
  readonly groups: { readonly all: readonly PostgresGroup[]; readonly move: object | null };
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Watch {
  wanted: { readonly reason: Reason; readonly since_ms: number } | null;
  /** New preferred zones do not wait for the rest after a move to the old ones. */
  zone: string;
  readonly attempts: Map<Reason, Attempt>;
  /** An urgent move does not wait for one that waits for slots. */
  readonly running: Set<Reason>;
}

export function movePrimaries(options: MoverOptions): Timer {
  const watches = new WeakMap<PostgresGroup, Watch>();
  return options.clock.every(LOOK_MS, () => {
    for (const group of options.groups.all) {
      const watch = watches.get(group) ?? { wanted: null, zone: '', attempts: new Map(), running: new Set() };
      watches.set(group, watch);
      look(options, group, watch);
    }
  });
}

function look(options: MoverOptions, group: PostgresGroup, watch: Watch): void {
  const { cluster, clock, logger } = options;
  const zone = zonesText(cluster.metadata.cluster);
  if (zone !== watch.zone) watch.attempts.delete('misplaced');
  watch.zone = zone;
  const move = decide(options, group);
  if (move?.reason !== watch.wanted?.reason) watch.wanted = null;
  if (move === null) return;
  const { reason } = move;
  const now_ms = clock.monotonic_ms();
  watch.wanted ??= { reason, since_ms: now_ms };
  const attempt = dueAttempt(reason, watch.wanted.since_ms, watch.attempts.get(reason), now_ms);
  if (attempt === null || watch.running.has(reason)) return;
  watch.attempts.set(reason, attempt);
  watch.running.add(reason);
  const { level, begun, failed } = MESSAGES[reason];
  const primary = group.record?.primary ?? 0;
  const symptom = cluster.health.sicknessOf(primary);
  logger[level]({ group: group.id, primary, to: move.to, ...(zone && { zone }), ...(symptom && { symptom }) }, begun);
  carryOut(options, group, move)
    .catch((error: unknown) => logger.warn({ group: group.id, error: String(error) }, failed))
    .finally(() => watch.running.delete(reason));
}

function decide({ cluster, groups }: MoverOptions, group: PostgresGroup): PrimaryMove | null {
  const { record } = group;
  if (record?.phase !== 'serving' || !cluster.isAlive(record.primary)) return null;
  const report = group.reportOf.bind(group);
  return primaryMove({
    self: cluster.identity.node,
    leadsMetadata: cluster.leadsMetadata,
    primary: { ...serverStanding(cluster.standingOf(record.primary), report(record.primary)), node: record.primary },
    standbys: group.operations.successors().map((standby) => ({
      ...standby,
      isCaughtUp: isFit({ record, report }, standby.node),
      isSettled: cluster.balancer.isFit(standby.node),
    })),
    hasHeir: record.voters
      .map(({ node }) => serverStanding(cluster.standingOf(node), report(node)))
      .some((voter) => mayLead(voter) && !voter.isLeaving),
    k: record.k,
    isBusy: groups.move !== null || cluster.backup.isRestoring,
  });
}

/** Clients suffer while the primary is full or sick, so those moves wait for no copy of a slot. */
function carryOut(
  { cluster, clock }: MoverOptions,
  group: PostgresGroup,
  { reason, to }: PrimaryMove,
): Promise<unknown> {
  switch (reason) {
    case 'full':
      return group.operations.beginSwitchover(to);
    case 'sick':
      return group.operations.switchover(to, URGENT_PATIENCE_MS);
    case 'leaving':
      return group.operations.plannedSwitchover(to, PATIENCE_MS);
    case 'misplaced':
      return new PlannedOperations(group, cluster.rpc, clock).switchover(to, PATIENCE_MS);
  }
}
