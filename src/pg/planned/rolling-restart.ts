/** One step of `folkmoot pg restart`: asks the servers of a group what is pending, and does what restart-rules.ts decides. */
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { NOTHING_CHANGED, type PlannedOptions, passObstacles } from '../../base/obstacles.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { ClusterVersion, versionObstacle } from '../../cluster/cluster-version.ts';
import { askServer } from '../group/ask-server.ts';
import { type GroupRecord, hasNode, voterName } from '../group/group-record.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { outgrownSettings } from './outgrown-settings.ts';
import { PlannedOperations } from './planned-operations.ts';
import { dueOn, nextRestartStep, type RestartServer, type RestartStep } from './restart-rules.ts';

/** A checkpoint that takes longer goes on beside the restart. */
const CHECKPOINT_MS = 5_000;

export interface RestartParts {
  readonly group: PostgresGroup;
  readonly cluster: Pick<Cluster, 'rpc' | 'view' | 'backup'>;
  readonly clock: Clock;
  readonly isMoving: boolean;
  /** For a switchover. */
  readonly patience_ms: number;
}

/** Resolves with the step as soon as the group completes it without the caller. */
export async function takeRestartStep(
  parts: RestartParts,
  taken: readonly string[],
  options: PlannedOptions,
): Promise<Exclude<RestartStep, { do: 'refuse' }>> {
  const { group, cluster, clock, patience_ms } = parts;
  refuseIfUnable(parts);
  const { record } = group;
  const { availability, reason } = group.view();
  if (record === null || availability !== 'serving') return { do: 'wait', why: reason };
  const servers = await askServers(group, record);
  if (group.record?.epoch !== record.epoch) return { do: 'wait', why: 'the primary has changed' };
  const step = nextRestartStep({ primary: record.primary, isFed: record.feed !== undefined, servers, taken });
  if (step.do === 'refuse') throw new FolkmootError('CONFLICT', step.problem, step.cure);
  if (step.do === 'wait' || step.do === 'finish') return step;
  const outgrown = await outgrownSettings(askServer(group, record.primary, clock)).catch(() => null);
  if (outgrown === null) return { do: 'wait', why: 'the primary does not tell whether its data fits the new settings' };
  passObstacles(outgrown, options);
  const planned = new PlannedOperations(group, cluster.rpc, clock);
  if (step.do === 'switchover') {
    await planned.switchover(0, patience_ms, options);
    return step;
  }
  const { node, name } = step.server;
  const endsInSwitchover =
    record.k > 0 && servers.some((each) => each.node === record.primary && dueOn(each).length > 0);
  // What would refuse the switchover at the end refuses the first restart.
  if (endsInSwitchover && taken.length === 0) await planned.checkSwitchover(patience_ms, options);
  if (record.voters.length === 2 && record.feed === undefined && hasNode(record.voters, node))
    options.onWarning?.(`commits wait until PostgreSQL on ${name} is back, since it is the only standby`);
  // A server that starts replays the log since its last checkpoint.
  await group.ask(record.primary, { type: 'checkpoint' }, CHECKPOINT_MS);
  const answer = await group.ask(node, { type: 'restart', epoch: record.epoch });
  return answer?.yes === true ? step : { do: 'wait', why: `PostgreSQL on ${name} cannot be restarted at the moment` };
}

function refuseIfUnable({ cluster, isMoving }: RestartParts): void {
  const obstacle = versionObstacle(cluster.view(), ClusterVersion.v0_7, 'folkmoot pg restart');
  if (obstacle !== null)
    throw new FolkmootError(
      'CONFLICT',
      obstacle,
      'Until then, restart the nodes one by one, that of the primary last.',
    );
  if (isMoving || cluster.backup.isRestoring) {
    const problem = isMoving ? 'a database is being moved' : 'a backup is being restored';
    throw new FolkmootError('CONFLICT', problem, `${NOTHING_CHANGED} Wait until that is done.`);
  }
}

/** Their reports would not do: one may be older than the last setting, or than the last restart. */
async function askServers(group: PostgresGroup, record: GroupRecord): Promise<RestartServer[]> {
  const { servers } = group.view();
  const answers = await Promise.all(
    servers.map(({ node, isAlive }) => (isAlive ? group.ask(node, { type: 'pending' }) : null)),
  );
  const streaming = answers.flatMap((answer) => answer?.streaming ?? []);
  return servers.map(({ node, name, role, isAlive, note }, at) => {
    const isVoter = hasNode(record.voters, node);
    const isCountedOn = isVoter && node !== record.primary && record.feed === undefined;
    const isUp =
      role !== 'down' && role !== 'learner' && (!isCountedOn || streaming.includes(voterName(node, record.epoch)));
    return { node, name, isVoter, isAlive, note, pending: (isUp && answers[at]?.pending) || null };
  });
}
