/**
 * The composition root: the only place that makes the real clock, disk, network and random numbers, and puts cluster, doors
 * and admin port on top of them. One node is one process; embedding it in another program is fine, two in one process too.
 */

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { AdminServer } from '../admin/admin-server.ts';
import type { AdminSource, FirstAccess, SqlGroupAdmin, StoreAdmin } from '../admin/admin-source.ts';
import { AdminToken } from '../admin/admin-token.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from '../admin/cluster-status.ts';
import type { Checkup, PostgresCheckup } from '../admin/doctor/checkup.ts';
import { PrometheusMetrics } from '../admin/prometheus.ts';
import type { Timer } from '../base/clock.ts';
import { FolkmootError, folderError, listenError } from '../base/errors.ts';
import { LinkDelays } from '../base/link-delays.ts';
import type { Logger } from '../base/log.ts';
import { AddressError } from '../base/network.ts';
import type { PlannedOptions } from '../base/obstacles.ts';
import { BUSY_FLUSH_INTERVAL_MS, FLUSH_INTERVAL_MS } from '../base/options/timing-options.ts';
import { NO_PORTS } from '../base/ports.ts';
import { Prng } from '../base/prng.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import { changeUser, listUsers, type UserChange, type UserRow } from '../cluster/access/users.ts';
import { serveUtilization } from '../cluster/backup/utilization.ts';
import { Cluster } from '../cluster/cluster.ts';
import { ClusterVersion, versionObstacle } from '../cluster/cluster-version.ts';
import type { OpenedStorage } from '../cluster/membership/cluster-options.ts';
import { ClusterSecret } from '../cluster/transport/cluster-secret.ts';
import type { NodeId, NodePorts, TabletId } from '../cluster/view.ts';
import { ConsoleService } from '../console-api/console-service.ts';
import { ClientMemory } from '../doors/common/client-memory.ts';
import { ConnectionBudget } from '../doors/common/connection-budget.ts';
import type { Door } from '../doors/common/door.ts';
import { divideOffline } from '../doors/cql/routing/sections/offline.ts';
import type { PostgresDoor } from '../doors/postgres/door.ts';
import type { SessionFilter } from '../doors/postgres/session-list.ts';
import { serveSqlBackups } from '../pg/backup/serve.ts';
import { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import { groupsRemovalGuard } from '../pg/databases/removal-guard.ts';
import { serveInstalledFiles } from '../pg/extensions/installed-files.ts';
import { FIRST_GROUP, GROUP_SECTION } from '../pg/group/group-record.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';
import { pretendFull } from '../storage/free-space.ts';
import { Wal } from '../storage/wal/wal.ts';
import { adminUsers } from './admin-users.ts';
import { AuditFile } from './audit-file.ts';
import { gatherCheckup, serveVitals } from './checkups.ts';
import { clusterStatus, movesOf } from './cluster-status-of.ts';
import { delayedNetwork } from './delayed-network.ts';
import { DiskUsage } from './disk-usage.ts';
import { makeDoors } from './doors.ts';
import { type FolderLock, lockFolder } from './folder-lock.ts';
import { form, formWhenAllAreThere, stepAfterForming } from './forming.ts';
import { LoopDelay } from './loop-delay.ts';
import { LossyNetwork } from './lossy-network.ts';
import { clientBuffer_bytes_max, clientFiles_max } from './machine-limits.ts';
import { addressOf, announcedOf, nameOf, parseMember } from './node-address.ts';
import type { NodeApi, NodeOptions } from './node-api.ts';
import {
  registerCertificateMetrics,
  registerDiskMetrics,
  registerNodeMetrics,
  registerPostgresMetrics,
} from './node-metrics.ts';
import { openStore, sparesIn, storeThreadCode } from './open-store.ts';
import { ownAddresses, warnOfOtherFamily } from './own-name.ts';
import { NodePlans, refuseFactorBeforeUpgrade } from './plans.ts';
import { LocalServers } from './postgres.ts';
import { checkGroup } from './postgres-checkups.ts';
import { POSTGRES_PATIENCE_MS, successorsOf, untilServing } from './postgres-groups.ts';
import { postgresStatus } from './postgres-status.ts';
import { watchPreferredZone } from './preferred-primary.ts';
import { closeToOthers } from './private-folder.ts';
import { RealClock } from './real-clock.ts';
import { RealDisk } from './real-disk.ts';
import { recoverSections } from './recover-sections.ts';
import { RelayThreads } from './relay-threads.ts';
import { watchSickPrimaries } from './sick-primary.ts';
import { storeAdmin } from './store-admin.ts';
import { CertificateFiles } from './tls/certificate-files.ts';
import { doorServerFactory } from './tls/door-server.ts';
import { checkedSecret, SecretFile } from './tls/secret-file.ts';
import { peerNetwork } from './tls/transition.ts';
import { UnsentHeartbeats } from './unsent-heartbeats.ts';
import { WatchedDisk } from './watched-disk.ts';
import { WorkerLiveness } from './worker-liveness.ts';

/** How often `start` looks whether everything serves. */
const POLL_MS = 10;
/** Between handing leadership over and closing connections. */
const GRACE_MS = 150;
/** The metadata leader and `folkmoot remove` wait for the doors of a removed node, but not for minutes. */
const REMOVAL_DRAIN_MS_MAX = 10_000;

const DISK_USAGE_INTERVAL_MS = 2_000;
const worked_ms = (): number => performance.eventLoopUtilization().active;

export class Node implements NodeApi, AdminSource {
  readonly #options: NodeOptions;
  readonly #log: Logger;
  readonly #clock = new RealClock();
  readonly #loopDelay = new LoopDelay(this.#clock, worked_ms);
  readonly #startedAt_ms: number;
  readonly #certificates: CertificateFiles | null;
  readonly #secretFile: SecretFile;
  readonly #metrics: PrometheusMetrics;
  readonly #liveness: WorkerLiveness;
  readonly #cluster: Cluster;
  readonly #doors: readonly Door[];
  readonly #groups: PostgresGroups;
  readonly #servers: LocalServers;
  readonly #postgres: PostgresDoor;
  readonly #stopSqlBackups: () => Promise<void>;
  /** Only with fault injection. */
  readonly #lossyNetwork: LossyNetwork | null;
  readonly #delays: LinkDelays | undefined;
  readonly #diskUsage: DiskUsage;
  #diskUsageTimer: Timer | undefined;
  readonly #audit: AuditFile | null;
  #diskDelay_ms = 0;
  /** They move the primaries of PostgreSQL. */
  #primaryWatches: readonly Timer[] = [];
  readonly #admin: AdminServer;
  #lock: FolderLock | null = null;
  #listening: Promise<void> | null = null;
  #isLearningUsers = true;
  #stopped = false;
  readonly store: StoreAdmin;
  readonly console: ConsoleService;
  readonly plans: AdminSource['plans'];
  #draining = false;
  #doorsClosed: Promise<unknown> | null = null;
  #hasIdentity = false;
  #knowsUsers = false;
  #ready = false;
  #failure: Error | null = null;
  #removal: Error | null = null;
  #tellRemoved: () => void = () => undefined;
  readonly #removed = new Promise<void>((resolve) => {
    this.#tellRemoved = resolve;
  });

  constructor(options: NodeOptions) {
    this.#options = options;
    this.#log = options.logger;
    // The process may be older than this object; what an earlier life promised ran out counted from its end.
    this.#startedAt_ms = this.#clock.monotonic_ms();
    const seed = randomBytes(4).readUInt32LE(0);
    const clock = this.#clock;
    const logger = options.logger;
    this.#metrics = new PrometheusMetrics({ node: nameOf(options) }, () => this.#loopDelay.take());
    this.#certificates =
      options.tlsFolder === undefined
        ? null
        : new CertificateFiles(options.tlsFolder, logger, () => secretOf(options).sealKey);
    const certificates = this.#certificates;
    const { peerTls = 'require' } = options;
    const secret = certificates === null || peerTls !== 'require' ? secretOf(options) : undefined;
    const delays = options.faultInjection ? new LinkDelays() : undefined;
    this.#delays = delays;
    this.#liveness = new WorkerLiveness(
      clock,
      {
        heartbeat_interval_ms: options.heartbeatInterval_ms,
        promise_ms: options.supportDuration_ms,
        sealKey: secret === undefined ? (certificates?.seal.key ?? '') : '',
      },
      delays,
    );
    this.#liveness.onFailed = (error) => this.#fail(error);
    const prng = new Prng(seed);
    this.#secretFile = new SecretFile(options.dataFolder);
    const network = peerNetwork(certificates, secret, peerTls);
    this.#lossyNetwork = delays === undefined ? null : new LossyNetwork(delayedNetwork(network, delays), prng.fork());
    this.#cluster = new Cluster({
      disk: new RealDisk(),
      network: this.#lossyNetwork ?? network,
      secret,
      otherSealKeys: certificates === null ? [] : [certificates.seal.key],
      secretSource: this.#secretFile,
      hasCertificates: certificates !== null,
      clock,
      prng: prng.fork(),
      logger,
      liveness: this.#liveness,
      openStorage: (canRebuild) => this.#openStorage(prng.fork(), canRebuild),
      recoverSections,
      divideOffline,
      spares: sparesIn(options.dataFolder, logger),
      folder: options.dataFolder,
      listenHost: options.host,
      bornAt_ms: this.#startedAt_ms,
      join: options.join.map((member) => parseMember(member, options.ports.peer)),
      replicationFactor: options.replicationFactor,
      tablets: options.tablets,
      supportDuration_ms: options.supportDuration_ms,
      tick_ms: options.tick_ms,
      electionTicks: options.electionTicks,
      flushInterval_ms: options.flushInterval_ms,
      busyFlushInterval_ms: options.flushInterval_ms === FLUSH_INTERVAL_MS ? BUSY_FLUSH_INTERVAL_MS : undefined,
      requestTimeout_ms: options.requestTimeout_ms,
      inFlightBytesMax: options.inflight_bytes_max,
      overlayBytesMax: options.unflushed_bytes_max,
      worked_ms,
      snapshotBytesPerSecond: options.snapshot_bytes_per_second,
      healAfter_ms: options.healAfter_ms,
      splitBytes: options.split_bytes,
      mergeAfter_ms: options.mergeAfter_ms,
      heldVersion: options.holdClusterVersion,
      closeDoors: () => this.#closeDoors(Math.min(options.drainTimeout_ms, REMOVAL_DRAIN_MS_MAX)),
      balanceAfter_ms: options.balanceAfter_ms,
      readCacheBytes: options.readCache_bytes,
      failed: (error) => this.#fail(error),
      removed: (error) => this.#noteRemoved(error),
    });
    this.#diskUsage = new DiskUsage(options.dataFolder);
    const unsent = new UnsentHeartbeats(logger, () => this.#liveness.peers);
    this.#liveness.onSendError = (address, code) => unsent.note(address, code);
    serveVitals(this.#cluster, this.#diskUsage, certificates, unsent);
    this.#audit = options.auditLog === undefined ? null : new AuditFile(options.auditLog, nameOf(options), logger);
    this.#cluster.access.audit = this.#audit;
    this.#servers = new LocalServers(options, logger);
    serveInstalledFiles(this.#cluster.rpc, (version) => this.#servers.binariesOf(version));
    this.#groups = new PostgresGroups({
      cluster: this.#cluster,
      clock,
      logger,
      relay: new RelayThreads(
        () => ({ certificates: certificates?.current, secret: secret?.copy, step: peerTls }),
        logger,
        delays,
      ),
      supportFrom: (node) => this.#liveness.supportFrom(node),
      supportFor: (node) => this.#liveness.supportFor(node),
      isSupportEnding: (node) => this.#liveness.isSupportEnding(node),
      isSupportSteady: (node, for_ms) => this.#liveness.isSupportSteady(node, for_ms),
      mayVote: () => this.#liveness.mayVote(),
    });
    const { doors, redis, gateway } = makeDoors({
      options,
      cluster: this.#cluster,
      groups: this.#groups,
      clock: this.#cluster.clock,
      budget: new ConnectionBudget(clientFiles_max(), logger),
      memory: new ClientMemory(clientBuffer_bytes_max(options), logger),
      prng,
      certificates,
      knowsUsers: () => this.#hasCurrentUsers,
      findPostgres: () => this.#servers.find(),
    });
    this.#doors = doors;
    this.#postgres = gateway;
    serveUtilization(this.#cluster.backup, worked_ms);
    this.#stopSqlBackups = serveSqlBackups(this.#cluster.backup, this.#groups, gateway.pause, (group) =>
      this.#servers.serverOf(group),
    );
    this.#groups.gateway = this.#postgres;
    this.#cluster.administration.guardRemoval(GROUP_SECTION, groupsRemovalGuard);
    this.plans = new NodePlans(this.#cluster, this.#groups, () => this.status());
    this.store = storeAdmin(() => this.#cluster.storage?.store, logger);
    this.console = new ConsoleService({
      cluster: this.#cluster,
      doors,
      logger,
      dataFolder: options.dataFolder,
      hasTls: certificates !== null,
      status: () => this.status(),
      hasStarted: () => this.#ready,
      postgresEpoch: () => this.#groups.first.record?.epoch ?? 0,
      checkup: () => this.checkup(),
      moves: () => this.moves(),
      disk: () => this.#diskUsage.space,
      setDrained: (isDrained) => this.setDrained(isDrained),
      onlyReadsRedis: (words) => redis.onlyReads(words),
      queryPostgres: (sql) => this.#servers.inspect(sql),
    });
    this.#admin = new AdminServer({
      host: options.host,
      port: options.ports.admin,
      faultInjection: options.faultInjection,
      createServer: doorServerFactory(certificates, !options.plainClients),
      source: this,
      audit: this.#audit,
      trust: options.adminTrust,
      token: new AdminToken(options.dataFolder),
      users: adminUsers(this.#cluster.access, () => ({
        hasIdentity: this.#hasIdentity,
        clusterId: this.#cluster.identity.clusterId,
        isCurrent: this.#hasCurrentUsers,
        peersKey: certificates?.seal.key ?? secret?.sealKey ?? '',
      })),
      names: new Set(
        [
          options.host,
          options.announce?.host ?? options.host,
          nameOf(options),
          hostname(),
          ...(options.adminNames ?? []),
        ].map((n) => n.toLowerCase()),
      ),
      logger,
    });
    registerNodeMetrics(this.#metrics, this.#cluster, doors, this.#liveness);
    registerDiskMetrics(this.#metrics, this.#diskUsage);
    registerPostgresMetrics(this.#metrics, this.#groups);
    if (certificates !== null) registerCertificateMetrics(this.#metrics, certificates);
  }

  async start(): Promise<void> {
    await this.whenListening();
    if (this.#options.join.length === 0) await this.#formAlone();
    else if (this.#options.autoInit)
      await formWhenAllAreThere(this.#cluster, this.#options, this.#clock, () => this.#stopped);
    await this.#cluster.whenEntered();
    while (!this.#cluster.readiness.serving || !this.#cluster.readiness.hasMetadataVoters || this.#isLearningUsers) {
      if (this.#failure !== null) throw this.#failure;
      if (this.#removal !== null) throw this.#removal;
      if (this.#stopped)
        throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
      await this.#sleep(POLL_MS);
    }
    while (!this.#stopped && this.#cluster.version.isAboutToRise()) await this.#sleep(POLL_MS);
    for (const door of this.#doors) await door.whenServing();
    if (this.#servers.serverOf(FIRST_GROUP) !== null)
      await untilServing(this.#groups, this.#clock, this.#log, () => this.#stopped);
    this.#ready = true;
  }

  whenListening(): Promise<void> {
    this.#listening ??= this.#listen();
    return this.#listening;
  }

  async init(access: FirstAccess = this.#options.access): Promise<void> {
    await this.whenListening();
    await form(this.#cluster, this.#options, access);
  }

  nextStep(): string {
    return stepAfterForming(this.#options, this.#secretFile);
  }

  async drain(): Promise<void> {
    this.#draining = true;
    for (const watch of this.#primaryWatches) watch.cancel();
    // While the metadata group still has its leader: the change of the primary goes through it.
    await Promise.all(this.#groups.all.map((group) => group.drain(this.#options.drainTimeout_ms)));
    await this.#cluster.drain(this.#options.drainTimeout_ms);
    // Clients that know the cluster are told where the leaders are now, instead of finding a closed connection.
    await this.#sleep(GRACE_MS);
    await this.#closeDoors(this.#options.drainTimeout_ms);
    // A peer that had not heard yet may have handed something back meanwhile.
    await this.#cluster.drain(this.#options.drainTimeout_ms);
  }

  async #closeDoors(timeout_ms: number): Promise<void> {
    this.#draining = true;
    this.#doorsClosed ??= Promise.all(this.#doors.map((door) => door.drain(timeout_ms)));
    await this.#doorsClosed;
  }

  async setDrained(isDrained: boolean): Promise<void> {
    if (!isDrained) {
      this.#cluster.leadAgain();
      return;
    }
    const successors = successorsOf(this.#groups, this.#cluster);
    await this.#cluster.leadNothing(this.#options.drainTimeout_ms);
    try {
      for (const [{ operations }, node] of successors) await operations.switchover(node, POSTGRES_PATIENCE_MS);
    } catch (error) {
      this.#cluster.leadAgain();
      throw error;
    }
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#loopDelay.stop();
    for (const watch of this.#primaryWatches) watch.cancel();
    await this.console.recorder.stop();
    for (const door of this.#doors) await door.stop();
    await Promise.all(this.#groups.all.map((group) => group.finishCommits(this.#options.drainTimeout_ms)));
    await Promise.all([this.#stopSqlBackups(), this.#groups.stop()]);
    await this.#cluster.stop();
    await this.#admin.stop();
    this.#certificates?.stop();
    this.#diskUsageTimer?.cancel();
    await this.#audit?.flush();
    await this.#lock?.release();
  }

  whenRemoved(): Promise<void> {
    return this.#removed;
  }

  status(): ClusterStatus {
    const status = clusterStatus(this.#cluster, (this.#clock.monotonic_ms() - this.#startedAt_ms) / 1_000);
    return { ...status, ...postgresStatus(this.#groups) };
  }

  get leadsMetadata(): boolean {
    return this.#cluster.leadsMetadata;
  }

  get adminPort(): number {
    return this.#admin.port;
  }

  async checkup(): Promise<Checkup> {
    const [checkup, { waits }] = await Promise.all([gatherCheckup(this.#cluster, this.status()), this.plans.preview()]);
    return { ...checkup, waits };
  }

  postgresCheckups(): Promise<readonly PostgresCheckup[]> {
    return Promise.all(this.#groups.all.map((group) => checkGroup(group, this.#cluster.rpc, this.#clock)));
  }

  moves(): Promise<readonly MoveStatus[]> {
    return movesOf(this.#cluster);
  }

  ready(): boolean {
    const isLeaving = this.#draining || this.#cluster.isDrained(this.#cluster.identity.node);
    return (
      this.#ready &&
      !isLeaving &&
      !this.#hasExpired() &&
      this.#cluster.readiness.serving &&
      !this.#cluster.backup.isRestoring
    );
  }

  whyNodeIsNotReady(): readonly string[] {
    const cluster = this.#cluster;
    if (this.#draining || cluster.isDrained(cluster.identity.node)) return ['this node is drained, or about to stop'];
    if (cluster.backup.isRestoring) return ['a restore is not complete'];
    if (this.#hasExpired())
      return ['the certificate of this node has expired: run `folkmoot cert` again in its folder'];
    const reasons = [...this.healthy().reasons, ...cluster.readiness.whyNotServing()];
    const isStarting = this.#doors.some(({ state }) => state === 'starting');
    return reasons.length === 0 && isStarting ? ['this node is starting'] : reasons;
  }

  #hasExpired(): boolean {
    return this.#certificates !== null && this.#certificates.current.expires.getTime() < this.#clock.wall_ms();
  }

  healthy(): HealthReport {
    const reasons: string[] = [];
    if (this.#failure !== null) reasons.push(this.#failure.message);
    return { ok: reasons.length === 0, reasons };
  }

  metricsText(): Promise<string> {
    return this.#metrics.text();
  }

  transfer(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#cluster.administration.transfer(tablet, node);
  }

  get reshaper(): AdminSource['reshaper'] {
    return this.#cluster.reshaper;
  }

  addReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#cluster.administration.request({ type: 'addReplica', tablet, node });
  }

  removeReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#cluster.administration.request({ type: 'removeReplica', tablet, node });
  }

  removeNode(node: NodeId, isForced = false): Promise<void> {
    return this.#cluster.administration.request({ type: 'removeNode', node, isForced });
  }

  async setReplicationFactor(factor: number): Promise<void> {
    refuseFactorBeforeUpgrade(this.#cluster);
    await this.#cluster.administration.request({ type: 'setReplicationFactor', factor });
  }

  async setPreferredZone(zone: string | null): Promise<void> {
    const obstacle = versionObstacle(this.#cluster.view(), ClusterVersion.v0_4, 'a preferred zone');
    if (obstacle !== null) throw new FolkmootError('WRONG_VERSION', obstacle, 'Nothing was changed.');
    await this.#cluster.administration.request({ type: 'setPreferredZone', zone });
  }

  finishUpgrade(): ReturnType<AdminSource['finishUpgrade']> {
    return this.#cluster.finishUpgrade();
  }

  backupRequest(name: string, message: Buffer): Promise<Buffer> {
    return this.#cluster.backup.answerCommand(name, message);
  }

  users(): readonly UserRow[] {
    return listUsers(this.#cluster.access);
  }

  changeUser(change: UserChange): Promise<void> {
    return changeUser(this.#cluster.access, change);
  }

  postgresPools(): readonly object[] {
    return this.#postgres.poolRows();
  }

  postgresSessions(): Promise<readonly object[]> {
    return this.#postgres.sessionList.list();
  }

  postgresTerminate(filter: SessionFilter): Promise<readonly object[]> {
    return this.#postgres.sessionList.terminate(filter);
  }

  postgresGroup(group = FIRST_GROUP): SqlGroupAdmin {
    const { operations } = this.#groups.get(group);
    const planned = new PlannedOperations(this.#groups.get(group), this.#cluster.rpc, this.#clock);
    return {
      switchover: (target, options) => planned.switchover(target, POSTGRES_PATIENCE_MS, options),
      upgrade: (version, options) => planned.upgrade(version, options),
      reinit: (node) => operations.reinit(node),
      set: (name, value) => operations.set(name, value),
      setReaders: (count) => operations.setReaders(count),
      override: (epoch) => operations.override(epoch),
    };
  }

  /** This method and the next four act on the first group. */
  postgresSwitchover(target: NodeId, options?: PlannedOptions): Promise<NodeId> {
    return this.postgresGroup().switchover(target, options);
  }

  postgresUpgrade(version: number, options?: PlannedOptions): Promise<number> {
    return this.postgresGroup().upgrade(version, options);
  }

  postgresReinit(node: NodeId): Promise<void> {
    return this.postgresGroup().reinit(node);
  }

  postgresSet(name: string, value: string | null): Promise<readonly string[]> {
    return this.postgresGroup().set(name, value);
  }

  postgresOverride(epoch: number): Promise<void> {
    return this.postgresGroup().override(epoch);
  }

  get postgresGroups(): AdminSource['postgresGroups'] {
    return this.#groups.operations;
  }

  setDiskFull(isFull: boolean): void {
    pretendFull(this.#options.dataFolder, isFull);
  }

  slowDisk(delay_ms: number): void {
    this.#diskDelay_ms = delay_ms;
  }

  dropPackets(share: number): void {
    this.#liveness.dropDatagrams(share);
    if (this.#lossyNetwork !== null) this.#lossyNetwork.share = share;
  }

  delayLink(node: NodeId, roundTrip_ms: number): void {
    const peer = this.#cluster.metadata.nodes.get(node);
    if (peer === undefined) throw new FolkmootError('NOT_FOUND', `there is no node ${node}`, 'See folkmoot status.');
    this.#delays?.set(LinkDelays.keyOf(peer.host, peer.ports.peer), roundTrip_ms / 2);
    this.#liveness.delayDatagrams(node, roundTrip_ms / 2);
  }

  shiftClock(by_ms: number): void {
    this.#clock.shiftWall(by_ms);
  }

  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void {
    this.#cluster.block(nodes, deafTo);
  }

  async #listen(): Promise<void> {
    const { ports, dataFolder, zone } = this.#options;
    this.#liveness.addresses = await ownAddresses(this.#options.host, this.#log, () => this.#stopped);
    void warnOfOtherFamily(this.#options.host, addressOf(this.#options), this.#log);
    if (this.#stopped) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
    this.#lock = await lockFolder(dataFolder);
    try {
      await closeToOthers(dataFolder, this.#log);
      await this.#audit?.open();
      this.#loopDelay.start();
      this.#diskUsage.refresh();
      this.#diskUsageTimer = this.#clock.every(DISK_USAGE_INTERVAL_MS, () => this.#diskUsage.refresh());
      for (const door of this.#doors) await door.start();
      await this.#admin.start();
      void this.#learnUsers();
      this.#certificates?.watch(this.#clock, (seal) => {
        if ((this.#options.peerTls ?? 'require') !== 'require') return;
        // A revoked node has no connection. With support under the old key it would go on leading.
        const earlierKeysFor = this.#cluster
          .view()
          .nodes.filter(({ connected }) => connected)
          .map(({ id }) => id);
        this.#liveness.setSeal({ ...seal, earlierKeysFor });
      });
      const open = { ...NO_PORTS, admin: this.#admin.port, peer: ports.peer };
      for (const door of this.#doors) Object.assign(open, door.ports);
      await this.#cluster.listen({
        token: randomBytes(16).toString('hex'),
        redisId: randomBytes(20).toString('hex'),
        name: nameOf(this.#options),
        host: addressOf(this.#options),
        zone,
        ports: open,
        announced: announcedOf(this.#options, open),
      });
      this.#hasIdentity = true;
      if (!this.#stopped) this.console.recorder.start();
      void this.#cluster.whenEntered().then(() => this.#startGroups());
    } catch (error) {
      const failure = startError(error, dataFolder, ports);
      await this.stop().catch((second: unknown) => this.#log.warn({ error: second }, 'stopping after a failed start'));
      throw failure;
    }
  }

  get #hasCurrentUsers(): boolean {
    return this.#knowsUsers && this.#cluster.catalog.lease.state === 'held';
  }

  /** A node that was away may know users that are gone, so it checks no password before it has caught up. */
  async #learnUsers(): Promise<void> {
    // The first node is recorded together with the first users.
    while (!this.#stopped && this.#cluster.view().nodes.length === 0) await this.#sleep(POLL_MS);
    while (!this.#stopped && !(await this.#cluster.catalog.catchUp(ACCESS_SECTION))) await this.#sleep(POLL_MS);
    this.#knowsUsers = !this.#stopped;
    const { access } = this.#cluster;
    if (this.#knowsUsers && access.isRequired) await access.decoySecret.agree();
    this.#isLearningUsers = this.#stopped;
  }

  async #openStorage(prng: Prng, canRebuild: boolean): Promise<OpenedStorage> {
    const { dataFolder, walSegment_bytes } = this.#options;
    const { wal, recovery } = await Wal.open({
      disk: new WatchedDisk(new RealDisk(), this.#liveness, () => this.#diskDelay_ms),
      folder: join(dataFolder, 'wal'),
      logger: this.#log,
      prng,
      segmentBytes: walSegment_bytes,
    });
    try {
      const store = await openStore(join(dataFolder, 'store'), canRebuild, this.#log, {
        threadCode: storeThreadCode(this.#log),
      });
      return { wal, recovery, ...store };
    } catch (error) {
      await wal.close();
      throw error;
    }
  }

  async #startGroups(): Promise<void> {
    if (this.#stopped) return;
    await this.#groups.start(this.#servers);
    if (this.#servers.serverOf(FIRST_GROUP) === null || this.#stopped) return;
    this.#primaryWatches = [watchSickPrimaries, watchPreferredZone].map((watch) =>
      watch(this.#cluster, this.#groups, this.#clock, this.#log),
    );
  }

  async #formAlone(): Promise<void> {
    if (this.#cluster.identity.node === 0) await form(this.#cluster, this.#options, this.#options.access);
  }

  #noteRemoved(error: Error): void {
    if (this.#removal !== null) return;
    this.#removal = error;
    this.#log.warn({}, `${error.message}; it stops`);
    this.#tellRemoved();
  }

  #fail(error: Error): void {
    if (this.#failure !== null || this.#stopped) return;
    this.#failure = error;
    this.#log.error({ error }, 'the node has to end');
    // Whoever runs the process decides how it ends; that it ends is not open to discussion (crash over corruption).
    setImmediate(() => {
      throw error;
    });
  }

  #sleep(delay_ms: number): Promise<void> {
    return new Promise((resolve) => this.#clock.after(delay_ms, resolve));
  }
}

function secretOf({ peerSecret }: NodeOptions): ClusterSecret {
  const secret = new ClusterSecret();
  if (peerSecret !== undefined) secret.take(checkedSecret(peerSecret, 'FOLKMOOT_PEER_SECRET'));
  return secret;
}

/** The error in words for an operator, with its cure. */
function startError(error: unknown, folder: string, ports: NodePorts): unknown {
  if (error instanceof FolkmootError) return error;
  if (error instanceof AddressError) return listenError(error, error.host, error.port || ports.peer, 'peer-port');
  return folderError(error, folder);
}
