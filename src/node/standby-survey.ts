/** Gathers a survey (cluster/standby/survey.ts) from all living nodes and all groups of SQL. It needs no quorum. */

import type { Obstacle } from '../base/obstacles.ts';
import { inTime } from '../cluster/backup/requests.ts';
import { standbyRecordOf } from '../cluster/catalog/standby-record.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { clusterVersionOf } from '../cluster/cluster-version.ts';
import { lookAhead } from '../cluster/standby/look-ahead.ts';
import {
  isNodeTargets,
  isSurveyRequest,
  isTargetsRequest,
  type NodeTargets,
  type SqlSurvey,
  type Survey,
  type SurveyRequest,
  type TargetsRequest,
  type TryTargets,
} from '../cluster/standby/survey.ts';
import { isFollowing } from '../cluster/standby/transitions.ts';
import type { Procedure } from '../cluster/transport/rpc.ts';
import { askAll } from '../console-api/ask-all.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import { surveyGroup } from '../pg/planned/group-survey.ts';

const TRY_TARGETS: Procedure<TargetsRequest, NodeTargets> = {
  name: 'standby.try-targets',
  argument: isTargetsRequest,
  result: isNodeTargets,
};
/** Beyond the wait for the targets themselves. */
const ANSWER_MS = 2_000;
const NO_TARGETS: NodeTargets = { own: null, named: null, configured: null, followedMark: null, delay_ms: 0 };
const UNANSWERED: SqlSurvey = { obstacles: [], lacking: [], isPartial: true };
/** Any user may ask for `doctor`, so it does not reach the target each time. It lists lacking files by itself. */
const FOR_DOCTOR: SurveyRequest = {
  targets: { ownAge_ms: 5_000, wait_ms: 5_000 },
  sql: { operation: 'promotion', listsFiles: false, wait_ms: 5_000 },
};

export class StandbySurvey {
  readonly #cluster: Cluster;
  readonly #groups: PostgresGroups;
  #tryTargets: TryTargets = async () => NO_TARGETS;

  constructor(cluster: Cluster, groups: PostgresGroups) {
    this.#cluster = cluster;
    this.#groups = groups;
    cluster.rpc.serve(TRY_TARGETS, (request) => this.#tryTargets(request));
    cluster.backup.serve('standby-survey', isSurveyRequest, async (request) => ({ result: await this.#take(request) }));
  }

  offer(tryTargets: TryTargets): void {
    this.#tryTargets = tryTargets;
  }

  /** What a switch to this standby, or its promotion, would meet. Nothing for a primary. */
  async obstacles(): Promise<Obstacle[]> {
    const cluster = this.#cluster;
    const record = standbyRecordOf(cluster.catalog);
    if (record === undefined || !isFollowing(record)) return [];
    const survey = await this.#take(FOR_DOCTOR);
    const view = cluster.view();
    const known = {
      clusterId: view.clusterId,
      clusterVersion: clusterVersionOf(view),
      now_ms: cluster.clock.wall_ms(),
    };
    return lookAhead({ step: 'doctor', standby: { ...known, record, note: undefined, survey } });
  }

  async #take({ targets, sql }: SurveyRequest): Promise<Survey> {
    const [ofNodes, ofSql] = await Promise.all([this.#askNodes(targets), this.#askSql(sql)]);
    return { ...ofNodes, sql: ofSql };
  }

  async #askNodes(request: SurveyRequest['targets']): Promise<Omit<Survey, 'sql'>> {
    if (request === undefined) return { nodes: [], silent: [] };
    const { answers, missing } = await askAll(this.#cluster, TRY_TARGETS, request, request.wait_ms + ANSWER_MS);
    const living = this.#cluster.view().nodes.filter(({ alive }) => alive);
    return {
      nodes: answers.map(({ name, result }) => ({ name, ...result })),
      silent: missing.filter((missed) => living.some(({ name }) => name === missed)),
    };
  }

  async #askSql(request: SurveyRequest['sql']): Promise<SqlSurvey> {
    if (request === undefined) return { ...UNANSWERED, isPartial: false };
    const { rpc, clock } = this.#cluster;
    const surveys = await Promise.all(
      this.#groups.all
        .filter(({ record }) => record !== null)
        .map((group) =>
          inTime(clock, request.wait_ms, 'SQL', surveyGroup(group, rpc, clock, request)).catch(() => UNANSWERED),
        ),
    );
    return {
      obstacles: surveys.flatMap(({ obstacles }) => obstacles),
      lacking: surveys.flatMap(({ lacking }) => lacking),
      isPartial: surveys.some(({ isPartial }) => isPartial),
    };
  }
}
