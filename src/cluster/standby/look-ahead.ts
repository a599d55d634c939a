/**
 * What a change of role would lose or break, as a pure function of surveys (survey.ts). `doctor` and the commands of `folkmoot standby`
 * all go by this, and docs/details/planned-changes.md shows it as a table.
 *
 * A promotion is refused only where it would make a second primary or an inconsistent one: in a disaster, all else is a warning.
 */
import { listed } from '../../base/listed.ts';
import { notChecked, type Obstacle } from '../../base/obstacles.ts';
import type { StandbyRecord } from '../catalog/standby-record.ts';
import type { StoredNote } from './standby-health.ts';
import type { LackingFile, NodeTargets, Survey, TargetReport } from './survey.ts';
import { nextGeneration, successorOf } from './transitions.ts';

/** How a follower says so. */
export const REPLACED_TEXT = "has been promoted in place of this standby's primary";
/** Ten restore points of a backup with `--seal-every-ms=60000`. */
const STALE_BACKUP_MS = 600_000;

export interface ClusterFacts {
  readonly clusterId: string;
  readonly clusterVersion: number;
  readonly now_ms: number;
  readonly record: StandbyRecord;
  readonly note: StoredNote | undefined;
  readonly survey: Survey;
}

export type Ahead =
  | { readonly step: 'doctor'; readonly standby: ClusterFacts }
  | { readonly step: 'promote'; readonly standby: ClusterFacts; readonly isRehearsal: boolean }
  | { readonly step: 'switch'; readonly standby: ClusterFacts; readonly primary: ClusterFacts }
  | { readonly step: 'follow'; readonly cluster: ClusterFacts };

export function lookAhead(ahead: Ahead): Obstacle[] {
  switch (ahead.step) {
    case 'doctor':
      return [...ownTargetObstacles(ahead.standby), ...ahead.standby.survey.sql.obstacles];
    case 'promote':
      return promotionObstacles(ahead.standby, ahead.isRehearsal);
    case 'switch':
      return switchObstacles(ahead.standby, ahead.primary);
    case 'follow':
      return followObstacles(ahead.cluster);
  }
}

function promotionObstacles(standby: ClusterFacts, isRehearsal: boolean): Obstacle[] {
  const { record, survey } = standby;
  const successor = successorOf(record);
  const obstacles: Obstacle[] = [];
  if (successor !== undefined) {
    const problem = `this cluster has handed over to ${successor}, and has none of the writes that that one may be taking`;
    obstacles.push(refusal(problem, 'Run the switch again to finish it, unless the other cluster is lost.'));
  }
  if (record.phase !== 'following') return [...obstacles, ...successors(standby)];
  if (record.isMixed) {
    const problem = 'a recovery has left this standby at no single moment, and it has not copied anew yet';
    obstacles.push(refusal(problem, 'Wait for the copy, unless the target is lost.'));
  }
  // An independent copy is no second primary, and a promotion that is under way has marked the target itself.
  if (!isRehearsal && successor === undefined && record.promotion === undefined) obstacles.push(...rivals(standby));
  const harmless = [...ownTargetObstacles(standby), ...lackingFiles(survey.sql.lacking)].map(asWarning);
  return [...obstacles, ...harmless, ...survey.sql.obstacles];
}

/** Another standby of the same primary that has been promoted. The follower's last word counts while the target is silent. */
function rivals({ clusterId, record, note, survey }: ClusterFacts): Obstacle[] {
  const mark = survey.nodes
    .map(({ followedMark }) => followedMark)
    .find((each) => each && each.generation > record.generation && each.clusterId !== clusterId);
  const said = note?.failure?.text.includes(REPLACED_TEXT) ? note.failure.text : undefined;
  const problem = mark && record.primaryId !== undefined ? `the cluster ${mark.clusterId} ${REPLACED_TEXT}` : said;
  if (problem === undefined) return [];
  const cure = 'Run "folkmoot standby follow TARGET" with the --backup-to of that cluster, unless it is lost too.';
  return [refusal(`${problem}, so two clusters would take writes`, cure)];
}

/** Of a demoted primary. The target is asked, since the cluster's report of a mark outlasts its deletion. */
function successors({ record, survey }: ClusterFacts): Obstacle[] {
  const reports = survey.nodes.map(({ own }) => own);
  const failure = reports?.find((own) => own?.failure)?.failure;
  if (reports?.length === 0 || (failure && !reports?.some((own) => own?.failure === null))) {
    const problem = 'the target may have the mark of another promotion, so two clusters might take writes';
    const cure = 'Try again when the target answers, unless you know that no standby was promoted.';
    return [refusal(`${problem}: ${failure?.text ?? 'no node has looked there in time'}`, cure)];
  }
  return byNodes(survey, ({ own }) => {
    if (!own?.mark || own.mark.generation <= record.generation) return null;
    return refusal(
      `the cluster ${own.mark.clusterId} has been promoted in place of this one, so two clusters would take writes`,
      `If that one is lost or was a drill, delete its mark, which "folkmoot standby status" names, from ${own.target}.`,
    );
  });
}

function switchObstacles(standby: ClusterFacts, primary: ClusterFacts): Obstacle[] {
  const obstacles = [...ownTargetObstacles(standby), ...wayBackObstacles(standby, primary)];
  if (standby.clusterVersion > primary.clusterVersion) {
    const problem = `the old primary has cluster version ${primary.clusterVersion}, and could not follow backups of version ${standby.clusterVersion}`;
    obstacles.push(refusal(problem, 'Finish the upgrade of the primary first.'));
  }
  // What the primary lacks too is no obstacle, since nothing gets worse.
  const isNew = ({ kind, name }: LackingFile): boolean =>
    !primary.survey.sql.lacking.some((file) => file.kind === kind && file.name === name);
  obstacles.push(...lackingFiles(standby.survey.sql.lacking.filter(isNew)), ...primarySqlObstacles(primary));
  if (standby.survey.sql.isPartial) obstacles.push(notChecked('which extensions it has', "the standby's SQL"));
  return [...obstacles, ...unsurveyed(standby), ...unsurveyed(primary)];
}

/** A switch asks this again once the primary is read-only. Unlike in `pg switchover` silence blocks, since the old data is replaced. */
export function primarySqlObstacles({ survey }: Pick<ClusterFacts, 'survey'>): Obstacle[] {
  const unknown = { ...notChecked('what the switch loses', "the primary's SQL"), isBlocking: true };
  return [...survey.sql.obstacles, ...(survey.sql.isPartial ? [unknown] : [])];
}

/** Whether the backup of a standby will run once it is promoted. */
function ownTargetObstacles({ clusterId, record, survey }: ClusterFacts): Obstacle[] {
  const problemOf = ({ own }: NodeTargets): Obstacle | null => {
    if (own === null) return refusal('the standby has no --backup-to', 'Restart its nodes with a target of their own.');
    const { target, failure, owner, mark } = own;
    if (failure !== null) return refusal(`the standby cannot back up to ${target}: ${failure.text}`, failure.cure);
    const cure = 'Restart the nodes of the standby with an empty folder or prefix as --backup-to.';
    if (owner !== null && owner.clusterId !== clusterId)
      return refusal(`the standby's target ${target} holds the backups of another cluster (${owner.clusterId})`, cure);
    if (mark !== null && mark.generation > nextGeneration(record))
      return refusal(`the standby's target ${target} is marked as replaced by the cluster ${mark.clusterId}`, cure);
    return null;
  };
  return byNodes(survey, problemOf);
}

/**
 * Which path the old primary of a switch follows. A folder may have another path in each region, so its own `--standby-of` counts if it
 * leads to the same place, and only then.
 */
export function wayBack(standby: ClusterFacts, primary: ClusterFacts): 'named' | 'configured' | 'none' | 'unknown' {
  const tokens = standby.survey.nodes.flatMap(({ own }) => own?.token ?? []);
  const nodes = primary.survey.nodes;
  if (tokens.length === 0 || nodes.length === 0) return 'unknown';
  const isSame = (report: TargetReport | null): boolean => tokens.includes(report?.token ?? '');
  if (nodes.every(({ named }) => isSame(named))) return 'named';
  return nodes.every(({ named, configured }) => isSame(configured ?? named)) ? 'configured' : 'none';
}

function wayBackObstacles(standby: ClusterFacts, primary: ClusterFacts): Obstacle[] {
  const delays = byNodes(primary.survey, ({ delay_ms }) =>
    delay_ms === 0 ? null : warning(`the old primary will stay ${delay_ms / 1_000} s behind, by --standby-delay-ms`),
  );
  if (wayBack(standby, primary) !== 'none') return delays;
  const tokens = standby.survey.nodes.map(({ own }) => own?.token);
  const unreachable = byNodes(primary.survey, ({ named }) => {
    if (named === null || (named.token !== null && tokens.includes(named.token))) return null;
    const why = named.failure?.text ?? 'it does not find there what the standby has written';
    const cure = "Give the primary's nodes the keys or the mount for that target, or its path there as --standby-of.";
    return refusal(`the old primary could not follow ${named.target}: ${why}`, cure);
  });
  return [...unreachable, ...delays];
}

function followObstacles(cluster: ClusterFacts): Obstacle[] {
  const { record, survey } = cluster;
  const ownTarget = ownTargetObstacles(cluster).map(asWarning);
  const followed = byNodes(survey, ({ named }) => named && followedTargetObstacle(cluster, named));
  // A cluster that has demoted itself is read-only, so nobody could disable a subscription, and following ends it.
  const ofSql = survey.sql.obstacles.map((each) => (record.phase === 'primary' ? each : asWarning(each)));
  return [...followed, ...ownTarget, ...ofSql, ...unsurveyed(cluster)];
}

function followedTargetObstacle(
  cluster: ClusterFacts,
  { target, failure, owner, mark }: TargetReport,
): Obstacle | null {
  const cure = 'Name the --backup-to of the primary.';
  if (failure !== null) return refusal(`${target} cannot be read: ${failure.text}`, failure.cure);
  if (owner === null) {
    // A promoted cluster marks its own target before its first backup.
    if (mark !== null) return warning(`the first backup of the cluster ${mark.clusterId} is not in ${target} yet`);
    return refusal(`there is no backup in ${target}`, `${cure} If its first backup is under way, wait for that.`);
  }
  if (owner.clusterId === cluster.clusterId) return refusal(`${target} holds this cluster's own backups`, cure);
  if (mark !== null && mark.generation > owner.generation && mark.clusterId !== owner.clusterId) {
    const problem = `the backups in ${target} have ended, since the cluster ${mark.clusterId} was promoted in place of theirs`;
    return refusal(problem, cure);
  }
  if (owner.clusterVersion > cluster.clusterVersion) {
    const problem = `the backups in ${target} are of cluster version ${owner.clusterVersion}, and this cluster has version ${cluster.clusterVersion}`;
    return refusal(problem, 'Upgrade this cluster, and finish its upgrade.');
  }
  if (cluster.now_ms - owner.time_ms <= STALE_BACKUP_MS) return null;
  return warning(`the newest restore point in ${target} is of ${new Date(owner.time_ms).toISOString()}`);
}

/** Only a library blocks: without its control file an extension works, though it cannot be updated. */
function lackingFiles(files: readonly LackingFile[]): Obstacle[] {
  return [...new Set(files.map(({ node }) => node))].map((node) => {
    const own = files.filter((file) => file.node === node);
    return {
      problem: `PostgreSQL on ${node} of the standby lacks ${listed(own.map(({ described }) => described))}`,
      cure: 'Install the same extensions on every machine of both clusters.',
      isBlocking: own.some(({ kind }) => kind === 'library'),
    };
  });
}

function unsurveyed({ survey }: ClusterFacts): Obstacle[] {
  return survey.silent.length === 0 ? [] : [notChecked('whether it can use the targets', listed(survey.silent))];
}

/** Each problem once. It names the nodes unless all have it. */
function byNodes({ nodes }: Survey, problemOf: (node: NodeTargets) => Obstacle | null): Obstacle[] {
  const found = new Map<string, { obstacle: Obstacle; names: string[] }>();
  for (const node of nodes) {
    const obstacle = problemOf(node);
    if (obstacle !== null)
      found.set(obstacle.problem, { obstacle, names: [...(found.get(obstacle.problem)?.names ?? []), node.name] });
  }
  return [...found.values()].map(({ obstacle, names }) =>
    names.length === nodes.length ? obstacle : { ...obstacle, problem: `on ${listed(names)}, ${obstacle.problem}` },
  );
}

function refusal(problem: string, cure: string): Obstacle {
  return { problem, cure, isBlocking: true };
}

function warning(problem: string): Obstacle {
  return { problem, cure: '', isBlocking: false };
}

function asWarning(obstacle: Obstacle): Obstacle {
  return { ...obstacle, isBlocking: false };
}
