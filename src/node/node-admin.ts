/** What the admin port and the console can ask of a node. */

import type { AdminSource, FirstAccess, ProcessProbe, SqlGroupAdmin, StoreAdmin } from '../admin/admin-source.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from '../admin/cluster-status.ts';
import type { Checkup, LoginCheckup, PostgresCheckup } from '../admin/doctor/checkup.ts';
import { mergeMetrics } from '../admin/merge-metrics.ts';
import { FolkmootError } from '../base/errors.ts';
import { socketBackend, socketObstacle } from '../base/link/links.ts';
import { LinkDelays } from '../base/link-delays.ts';
import type { Obstacle } from '../base/obstacles.ts';
import { memoryBudget_bytes, usedMemory_bytes } from '../base/process-memory.ts';
import { changeUser, listUsers, setsRule, type UserChange, type UserRow } from '../cluster/access/users.ts';
import type { LeaseState } from '../cluster/catalog/catalog-lease.ts';
import type { NodeId, TabletId } from '../cluster/view.ts';
import { ConsoleService } from '../console-api/console-service.ts';
import type { SessionFilter } from '../doors/postgres/gateway-peers.ts';
import { FIRST_GROUP } from '../pg/group/group-record.ts';
import { isToJoin } from '../pg/group/members/wanted-voters.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';
import { takeRestartStep } from '../pg/planned/rolling-restart.ts';
import { pretendFull } from '../storage/free-space.ts';
import { checkRuleCanHold } from './admin-users.ts';
import { stepAfterForming } from './forming.ts';
import { setMachineDrained } from './machine/machine-drain.ts';
import type { SupervisorLink } from './machine/supervisor-link.ts';
import { NodeDrain } from './node-drain.ts';
import type { NodeParts } from './node-parts.ts';
import { NodePlans } from './plans.ts';
import { POSTGRES_PATIENCE_MS } from './postgres-groups.ts';
import { restartProgress } from './restart-progress.ts';
import { StandbySurvey } from './standby-survey.ts';
import { gatherCheckup } from './status/checkups.ts';
import { clusterStatus, movesOf } from './status/cluster-status-of.ts';
import { workingsOf } from './status/node-workings.ts';
import { PostgresCheckups } from './status/postgres-checkups.ts';
import { postgresStatus } from './status/postgres-status.ts';
import { checkLogins } from './status/setup-checkups.ts';
import { storeAdmin } from './store-admin.ts';

/** The answers that depend on how far the node is with starting or stopping. */
export interface Life extends Pick<AdminSource, 'init' | 'ready' | 'whyNodeIsNotReady' | 'healthy'> {
  readonly hasStarted: boolean;
}

export class NodeAdmin implements AdminSource {
  readonly #parts: NodeParts;
  readonly #life: Life;
  readonly #drain: NodeDrain;
  readonly #postgresCheckups: PostgresCheckups;
  readonly plans: AdminSource['plans'];
  readonly store: StoreAdmin;
  readonly console: ConsoleService;
  readonly survey: StandbySurvey;

  constructor(parts: NodeParts, life: Life) {
    this.#parts = parts;
    this.#postgresCheckups = new PostgresCheckups(parts.cluster.rpc, parts.clock);
    this.#life = life;
    const { options, cluster, groups, doors, redis, servers, certificates, diskUsage } = parts;
    const { logger } = options;
    this.#drain = new NodeDrain(cluster, groups, options.drainTimeout_ms);
    this.plans = new NodePlans(cluster, groups, this.#drain, () => this.status());
    this.survey = new StandbySurvey(cluster, groups);
    this.store = storeAdmin(() => cluster.storage?.store, logger);
    this.console = new ConsoleService({
      cluster,
      doors,
      logger,
      dataFolder: options.dataFolder,
      hasTls: certificates !== null,
      status: () => this.status(),
      hasStarted: () => life.hasStarted,
      postgresEpoch: () => groups.first.record?.epoch ?? 0,
      checkup: () => this.checkup(),
      postgresCheckups: (databasesAge_ms) => this.postgresCheckups(databasesAge_ms),
      takeoverObstacles: () => this.standbyCheckup(),
      moves: () => this.moves(),
      disk: () => diskUsage.space,
      workings: () => workingsOf(cluster, groups.all),
      setDrained: (isDrained, onWarning) => this.setDrained(isDrained, onWarning),
      redisDatabases: () => redis.databases(),
      onlyReadsRedis: (words) => redis.onlyReads(words),
      queryPostgres: (sql) => servers.inspect(sql),
    });
  }

  init(access?: FirstAccess): Promise<void> {
    return this.#life.init(access);
  }

  ready(): boolean {
    return this.#life.ready();
  }

  groupsToJoin(): readonly number[] {
    const { groups, servers, cluster } = this.#parts;
    const self = cluster.identity.node;
    if (servers.serverOf(FIRST_GROUP) === null || cluster.standingOf(self).isLeaving) return [];
    return groups.all.filter(({ record, member }) => isToJoin(record, self, member?.report())).map(({ id }) => id);
  }

  whyNodeIsNotReady(): readonly string[] {
    return this.#life.whyNodeIsNotReady();
  }

  leaseState(): LeaseState {
    return this.#parts.cluster.catalog.lease.state;
  }

  healthy(): HealthReport {
    return this.#life.healthy();
  }

  status(): ClusterStatus {
    const { cluster, clock, startedAt_ms, groups, clientMemory } = this.#parts;
    const status = clusterStatus(cluster, (clock.monotonic_ms() - startedAt_ms) / 1_000);
    const waitingClients = clientMemory.window.waitingCount;
    const memory = { used_bytes: usedMemory_bytes(), budget_bytes: memoryBudget_bytes(), waitingClients };
    const sockets = { backend: socketBackend(), obstacle: socketObstacle() };
    return { ...status, memory, sockets, ...postgresStatus(groups) };
  }

  async checkup(): Promise<Checkup> {
    const [checkup, { waits }] = await Promise.all([
      gatherCheckup(this.#parts.cluster, this.status()),
      this.plans.preview(),
    ]);
    return { ...checkup, waits, redisDatabases: this.#parts.redis.databases() };
  }

  postgresCheckups(databasesAge_ms = 0): Promise<readonly PostgresCheckup[]> {
    return Promise.all(this.#parts.groups.all.map((group) => this.#postgresCheckups.check(group, databasesAge_ms)));
  }

  standbyCheckup(): Promise<readonly Obstacle[]> {
    return this.survey.obstacles();
  }

  async loginCheckup(): Promise<LoginCheckup> {
    return checkLogins(this.#parts.cluster.access);
  }

  moves(): Promise<readonly MoveStatus[]> {
    return movesOf(this.#parts.cluster);
  }

  async probeSiblings(): Promise<readonly ProcessProbe[]> {
    if (this.#siblings === undefined) return [];
    const reasons = ['the supervisor of the processes does not answer'];
    return (await this.#siblings.askSiblings('probe')) ?? [{ notReady: reasons, unhealthy: reasons }];
  }

  async metricsText(): Promise<string> {
    const [own, others] = await Promise.all([this.#parts.metrics.text(), this.#siblings?.askSiblings('metrics')]);
    return others ? mergeMetrics([own, ...others]) : own;
  }

  /** Only the first process speaks for its machine. */
  get #siblings(): SupervisorLink | undefined {
    const { machine } = this.#parts;
    return machine?.place.number === 1 ? machine.link : undefined;
  }

  async setDrained(isDrained: boolean, onWarning?: (warning: string) => void, force = false): Promise<void> {
    const own = async (isNow: boolean): Promise<void> => {
      if (isNow) for (const warning of await this.#drain.drain(force)) onWarning?.(warning);
      else this.#drain.undo();
    };
    const other = (node: NodeId, isNow: boolean): Promise<unknown> => this.console.setDrained(node, isNow, onWarning);
    await setMachineDrained(this.status(), isDrained, { own, other });
    // The other processes have handed over, but this one may not have heard of their successors yet.
    if (isDrained && this.#siblings !== undefined) await this.console.countLed(true);
  }

  nextStep(): string {
    const { options, secretFile, cluster } = this.#parts;
    const hasLogins = cluster.identity.firstAccess?.authentication ?? cluster.access.isRequired;
    return stepAfterForming(options, secretFile, hasLogins);
  }

  transfer(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#parts.cluster.administration.transfer(tablet, node);
  }

  get reshaper(): AdminSource['reshaper'] {
    return this.#parts.cluster.reshaper;
  }

  addReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#parts.cluster.administration.request({ type: 'addReplica', tablet, node });
  }

  removeReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#parts.cluster.administration.request({ type: 'removeReplica', tablet, node });
  }

  async removeNode(node: NodeId, isForced = false): Promise<void> {
    const { cluster, groups, clock } = this.#parts;
    for (const group of groups.all) {
      if (isForced || group.record?.primary !== node || !cluster.isAlive(node)) continue;
      const forcedBy = `folkmoot pg switchover --force --group=${group.id} first`;
      await new PlannedOperations(group, cluster.rpc, clock).checkRemoval({ forcedBy });
    }
    await cluster.administration.request({ type: 'removeNode', node, isForced });
  }

  async setReplicationFactor(factor: number): Promise<void> {
    await this.#parts.cluster.administration.request({ type: 'setReplicationFactor', factor });
  }

  async setPreferredZones([zone, ...fallbacks]: readonly string[]): Promise<void> {
    await this.#parts.cluster.administration.request({
      type: 'setPreferredZone',
      zone: zone ?? null,
      ...(fallbacks.length > 0 && { fallbacks }),
    });
  }

  redisSettings(): Record<string, string> {
    return this.#parts.redis.settings.stored;
  }

  resetRedisSetting(name: string): Promise<void> {
    return this.#parts.redis.settings.reset(name);
  }

  finishUpgrade(): ReturnType<AdminSource['finishUpgrade']> {
    return this.#parts.cluster.finishUpgrade();
  }

  backupRequest(name: string, message: Buffer): Promise<Buffer> {
    return this.#parts.cluster.backup.answerCommand(name, message);
  }

  users(): readonly UserRow[] {
    return listUsers(this.#parts.cluster.access);
  }

  async changeUser(change: UserChange): Promise<boolean> {
    const { cluster, certificates } = this.#parts;
    if (setsRule(change)) checkRuleCanHold(change, cluster, certificates);
    return await changeUser(cluster.access, change);
  }

  postgresPools(): readonly object[] {
    return this.#parts.gateway.poolRows();
  }

  postgresSessions(): Promise<readonly object[]> {
    return this.#parts.gateway.clusterSessions.list();
  }

  postgresTerminate(filter: SessionFilter): Promise<readonly object[]> {
    return this.#parts.gateway.clusterSessions.terminate(filter);
  }

  postgresGroup(group = FIRST_GROUP): SqlGroupAdmin {
    const { groups, cluster, clock } = this.#parts;
    const { operations } = groups.get(group);
    const planned = new PlannedOperations(groups.get(group), cluster.rpc, clock);
    return {
      switchover: (target, options) => planned.switchover(target, POSTGRES_PATIENCE_MS, options),
      restart: async (taken, options = {}) => {
        const parts = { group: groups.get(group), cluster, clock, isMoving: groups.move !== null };
        return restartProgress(await takeRestartStep({ ...parts, patience_ms: POSTGRES_PATIENCE_MS }, taken, options));
      },
      upgrade: (version, options) => planned.upgrade(version, options),
      reinit: (node) => operations.reinit(node),
      set: (name, value) => operations.set(name, value),
      setReaders: (count) => operations.setReaders(count),
      override: (epoch) => operations.override(epoch),
    };
  }

  get postgresGroups(): AdminSource['postgresGroups'] {
    return this.#parts.groups.operations;
  }

  setDiskFull(isFull: boolean): void {
    pretendFull(this.#parts.options.dataFolder, isFull);
  }

  slowDisk(delay_ms: number): void {
    this.#parts.faults.diskDelay_ms = delay_ms;
  }

  dropPackets(share: number): void {
    const { liveness, faults } = this.#parts;
    liveness.dropDatagrams(share);
    if (faults.network !== null) faults.network.share = share;
  }

  delayLink(node: NodeId, roundTrip_ms: number): void {
    const { cluster, faults, liveness } = this.#parts;
    const peer = cluster.metadata.nodes.get(node);
    if (peer === undefined) throw new FolkmootError('NOT_FOUND', `there is no node ${node}`, 'See folkmoot status.');
    faults.delays?.set(LinkDelays.keyOf(peer.host, peer.ports.peer), roundTrip_ms / 2);
    liveness.delayDatagrams(node, roundTrip_ms / 2);
  }

  shiftClock(by_ms: number): void {
    this.#parts.clock.shiftWall(by_ms);
  }

  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void {
    this.#parts.cluster.block(nodes, deafTo);
  }
}
