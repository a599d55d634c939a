/** Gathers what each command of `folkmoot standby` has to know, and lets cluster/standby/look-ahead.ts judge it. Nothing here changes a cluster. */
import type { Obstacle } from '../../base/obstacles.ts';
import type { Phase } from '../../cluster/catalog/standby-record.ts';
import { type ClusterFacts, lookAhead, primarySqlObstacles, wayBack } from '../../cluster/standby/look-ahead.ts';
import type { SurveyRequest, TargetReport } from '../../cluster/standby/survey.ts';
import { hasOwnData } from '../../cluster/standby/transitions.ts';
import type { StandbyLink } from './standby-link.ts';

const PLANNED_WAIT_MS = 15_000;
/** A promotion is in a hurry, and its targets may be lost with the other region. So it also takes the last trial of its own target. */
const HURRIED = { wait_ms: 2_000, ownAge_ms: 900_000 };

export interface SwitchOutlook {
  readonly obstacles: readonly Obstacle[];
  /** False where the old primary's own `--standby-of` is to count. */
  readonly isTargetNamed: boolean;
}

export async function beforePromotion(link: StandbyLink, phase: Phase, isRehearsal: boolean): Promise<Obstacle[]> {
  const { wait_ms } = HURRIED;
  // A demoted primary is refused if its target is silent, so a slow one gets more time.
  if (phase === 'demoting' || phase === 'demoted')
    return lookAhead({
      step: 'promote',
      standby: await factsOf(link, { targets: { ownAge_ms: 0, wait_ms: PLANNED_WAIT_MS } }),
      isRehearsal,
    });
  if (phase !== 'following') return [];
  const standby = await factsOf(link, {
    targets: { ...HURRIED, readsMark: !isRehearsal },
    sql: { operation: isRehearsal ? 'rehearsal' : 'promotion', listsFiles: true, wait_ms },
  });
  return lookAhead({ step: 'promote', standby, isRehearsal });
}

/** `target`: the standby's `--backup-to`. */
export async function beforeSwitch(own: StandbyLink, other: StandbyLink, target: string): Promise<SwitchOutlook> {
  const wait_ms = PLANNED_WAIT_MS;
  // One after the other, since the primary has to find what the standby writes.
  const standby = await factsOf(own, {
    targets: { ownAge_ms: 0, wait_ms },
    sql: { operation: 'promotion', listsFiles: true, wait_ms },
  });
  const primary = await factsOf(other, {
    targets: { named: target, wait_ms },
    sql: { operation: 'switch', listsFiles: true, wait_ms },
  });
  return {
    obstacles: lookAhead({ step: 'switch', standby, primary }),
    isTargetNamed: wayBack(standby, primary) !== 'configured',
  };
}

/** What has come into being while the operator read the question, or just before the primary became read-only. */
export async function afterDemotion(primary: StandbyLink): Promise<Obstacle[]> {
  const survey = await primary.survey({ sql: { operation: 'switch', listsFiles: false, wait_ms: PLANNED_WAIT_MS } });
  return primarySqlObstacles({ survey });
}

export async function beforeFollowing(
  link: StandbyLink,
  target: string,
): Promise<{ obstacles: Obstacle[]; owner: TargetReport['owner']; now_ms: number }> {
  const wait_ms = PLANNED_WAIT_MS;
  const isPrimary = hasOwnData((await link.state()).record);
  const cluster = await factsOf(link, {
    targets: { ownAge_ms: 0, named: target, wait_ms },
    ...(isPrimary && { sql: { operation: 'follow', listsFiles: false, wait_ms } }),
  });
  const owner = cluster.survey.nodes.find(({ named }) => named?.owner)?.named?.owner ?? null;
  return { obstacles: lookAhead({ step: 'follow', cluster }), owner, now_ms: cluster.now_ms };
}

async function factsOf(link: StandbyLink, request: SurveyRequest): Promise<ClusterFacts> {
  const survey = await link.survey(request);
  const { record, note, now_ms, clusterVersion } = await link.state();
  return { clusterId: link.clusterId, clusterVersion, now_ms, record, note, survey };
}
