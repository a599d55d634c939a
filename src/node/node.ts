/** Starts and stops the parts of a node, and serves the admin port with them. */

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { AdminServer } from '../admin/admin-server.ts';
import type { AdminSource, FirstAccess, SqlGroupAdmin, StoreAdmin } from '../admin/admin-source.ts';
import { AdminToken } from '../admin/admin-token.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from '../admin/cluster-status.ts';
import type { Checkup, PostgresCheckup } from '../admin/doctor/checkup.ts';
import type { Timer } from '../base/clock.ts';
import { FolkmootError, folderError, listenError } from '../base/errors.ts';
import { LinkDelays } from '../base/link-delays.ts';
import type { Logger } from '../base/log.ts';
import { AddressError } from '../base/network.ts';
import type { PlannedOptions } from '../base/obstacles.ts';
import { NO_PORTS } from '../base/ports.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import { changeUser, listUsers, type UserChange, type UserRow } from '../cluster/access/users.ts';
import { ClusterVersion, versionObstacle } from '../cluster/cluster-version.ts';
import type { NodeId, NodePorts, TabletId } from '../cluster/view.ts';
import { ConsoleService } from '../console-api/console-service.ts';
import type { SessionFilter } from '../doors/postgres/session-list.ts';
import { FIRST_GROUP } from '../pg/group/group-record.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';
import { pretendFull } from '../storage/free-space.ts';
import { adminUsers } from './admin-users.ts';
import { gatherCheckup } from './checkups.ts';
import { clusterStatus, movesOf } from './cluster-status-of.ts';
import { type FolderLock, lockFolder } from './folder-lock.ts';
import { form, formWhenAllAreThere, stepAfterForming } from './forming.ts';
import { addressOf, announcedOf, nameOf } from './node-address.ts';
import type { NodeApi, NodeOptions } from './node-api.ts';
import { assembleNode, type NodeParts } from './node-parts.ts';
import { ownAddresses, warnOfOtherFamily } from './own-name.ts';
import { NodePlans, refuseFactorBeforeUpgrade } from './plans.ts';
import { checkGroup } from './postgres-checkups.ts';
import { POSTGRES_PATIENCE_MS, successorsOf, untilServing } from './postgres-groups.ts';
import { postgresStatus } from './postgres-status.ts';
import { watchPreferredZone } from './preferred-primary.ts';
import { closeToOthers } from './private-folder.ts';
import { watchSickPrimaries } from './sick-primary.ts';
import { storeAdmin } from './store-admin.ts';
import { doorServerFactory } from './tls/door-server.ts';

/** How often `start` looks whether everything serves. */
const POLL_MS = 10;
/** Between handing leadership over and closing connections. */
const GRACE_MS = 150;
const DISK_USAGE_INTERVAL_MS = 2_000;

export class Node implements NodeApi, AdminSource {
  readonly #options: NodeOptions;
  readonly #log: Logger;
  readonly #parts: NodeParts;
  #diskUsageTimer: Timer | undefined;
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
    this.#parts = assembleNode(options, {
      failed: (error) => this.#fail(error),
      removed: (error) => this.#noteRemoved(error),
      closeDoors: (timeout_ms) => this.#closeDoors(timeout_ms),
      knowsUsers: () => this.#hasCurrentUsers,
    });
    const { logger } = options;
    const { doors, redis, certificates, secret } = this.#parts;
    this.plans = new NodePlans(this.#parts.cluster, this.#parts.groups, () => this.status());
    this.store = storeAdmin(() => this.#parts.cluster.storage?.store, logger);
    this.console = new ConsoleService({
      cluster: this.#parts.cluster,
      doors,
      logger,
      dataFolder: options.dataFolder,
      hasTls: certificates !== null,
      status: () => this.status(),
      hasStarted: () => this.#ready,
      postgresEpoch: () => this.#parts.groups.first.record?.epoch ?? 0,
      checkup: () => this.checkup(),
      moves: () => this.moves(),
      disk: () => this.#parts.diskUsage.space,
      setDrained: (isDrained) => this.setDrained(isDrained),
      onlyReadsRedis: (words) => redis.onlyReads(words),
      queryPostgres: (sql) => this.#parts.servers.inspect(sql),
    });
    this.#admin = new AdminServer({
      host: options.host,
      port: options.ports.admin,
      faultInjection: options.faultInjection,
      createServer: doorServerFactory(certificates, !options.plainClients),
      source: this,
      audit: this.#parts.audit,
      trust: options.adminTrust,
      token: new AdminToken(options.dataFolder),
      users: adminUsers(this.#parts.cluster.access, () => ({
        hasIdentity: this.#hasIdentity,
        clusterId: this.#parts.cluster.identity.clusterId,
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
  }

  async start(): Promise<void> {
    await this.whenListening();
    if (this.#options.join.length === 0) await this.#formAlone();
    else if (this.#options.autoInit)
      await formWhenAllAreThere(this.#parts.cluster, this.#options, this.#parts.clock, () => this.#stopped);
    await this.#parts.cluster.whenEntered();
    while (
      !this.#parts.cluster.readiness.serving ||
      !this.#parts.cluster.readiness.hasMetadataVoters ||
      this.#isLearningUsers
    ) {
      if (this.#failure !== null) throw this.#failure;
      if (this.#removal !== null) throw this.#removal;
      if (this.#stopped)
        throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
      await this.#sleep(POLL_MS);
    }
    while (!this.#stopped && this.#parts.cluster.version.isAboutToRise()) await this.#sleep(POLL_MS);
    for (const door of this.#parts.doors) await door.whenServing();
    if (this.#parts.servers.serverOf(FIRST_GROUP) !== null)
      await untilServing(this.#parts.groups, this.#parts.clock, this.#log, () => this.#stopped);
    this.#ready = true;
  }

  whenListening(): Promise<void> {
    this.#listening ??= this.#listen();
    return this.#listening;
  }

  async init(access: FirstAccess = this.#options.access): Promise<void> {
    await this.whenListening();
    await form(this.#parts.cluster, this.#options, access);
  }

  nextStep(): string {
    return stepAfterForming(this.#options, this.#parts.secretFile);
  }

  async drain(): Promise<void> {
    this.#draining = true;
    for (const watch of this.#primaryWatches) watch.cancel();
    // While the metadata group still has its leader: the change of the primary goes through it.
    await Promise.all(this.#parts.groups.all.map((group) => group.drain(this.#options.drainTimeout_ms)));
    await this.#parts.cluster.drain(this.#options.drainTimeout_ms);
    // Clients that know the cluster are told where the leaders are now, instead of finding a closed connection.
    await this.#sleep(GRACE_MS);
    await this.#closeDoors(this.#options.drainTimeout_ms);
    // A peer that had not heard yet may have handed something back meanwhile.
    await this.#parts.cluster.drain(this.#options.drainTimeout_ms);
  }

  async #closeDoors(timeout_ms: number): Promise<void> {
    this.#draining = true;
    this.#doorsClosed ??= Promise.all(this.#parts.doors.map((door) => door.drain(timeout_ms)));
    await this.#doorsClosed;
  }

  async setDrained(isDrained: boolean): Promise<void> {
    if (!isDrained) {
      this.#parts.cluster.leadAgain();
      return;
    }
    const successors = successorsOf(this.#parts.groups, this.#parts.cluster);
    await this.#parts.cluster.leadNothing(this.#options.drainTimeout_ms);
    try {
      for (const [{ operations }, node] of successors) await operations.switchover(node, POSTGRES_PATIENCE_MS);
    } catch (error) {
      this.#parts.cluster.leadAgain();
      throw error;
    }
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#parts.loopDelay.stop();
    for (const watch of this.#primaryWatches) watch.cancel();
    await this.console.recorder.stop();
    for (const door of this.#parts.doors) await door.stop();
    await Promise.all(this.#parts.groups.all.map((group) => group.finishCommits(this.#options.drainTimeout_ms)));
    await Promise.all([this.#parts.stopSqlBackups(), this.#parts.groups.stop()]);
    await this.#parts.cluster.stop();
    await this.#admin.stop();
    this.#parts.certificates?.stop();
    this.#diskUsageTimer?.cancel();
    await this.#parts.audit?.flush();
    await this.#lock?.release();
  }

  whenRemoved(): Promise<void> {
    return this.#removed;
  }

  status(): ClusterStatus {
    const status = clusterStatus(
      this.#parts.cluster,
      (this.#parts.clock.monotonic_ms() - this.#parts.startedAt_ms) / 1_000,
    );
    return { ...status, ...postgresStatus(this.#parts.groups) };
  }

  get leadsMetadata(): boolean {
    return this.#parts.cluster.leadsMetadata;
  }

  get adminPort(): number {
    return this.#admin.port;
  }

  async checkup(): Promise<Checkup> {
    const [checkup, { waits }] = await Promise.all([
      gatherCheckup(this.#parts.cluster, this.status()),
      this.plans.preview(),
    ]);
    return { ...checkup, waits };
  }

  postgresCheckups(): Promise<readonly PostgresCheckup[]> {
    return Promise.all(
      this.#parts.groups.all.map((group) => checkGroup(group, this.#parts.cluster.rpc, this.#parts.clock)),
    );
  }

  moves(): Promise<readonly MoveStatus[]> {
    return movesOf(this.#parts.cluster);
  }

  ready(): boolean {
    const isLeaving = this.#draining || this.#parts.cluster.isDrained(this.#parts.cluster.identity.node);
    return (
      this.#ready &&
      !isLeaving &&
      !this.#hasExpired() &&
      this.#parts.cluster.readiness.serving &&
      !this.#parts.cluster.backup.isRestoring
    );
  }

  whyNodeIsNotReady(): readonly string[] {
    const cluster = this.#parts.cluster;
    if (this.#draining || cluster.isDrained(cluster.identity.node)) return ['this node is drained, or about to stop'];
    if (cluster.backup.isRestoring) return ['a restore is not complete'];
    if (this.#hasExpired())
      return ['the certificate of this node has expired: run `folkmoot cert` again in its folder'];
    const reasons = [...this.healthy().reasons, ...cluster.readiness.whyNotServing()];
    const isStarting = this.#parts.doors.some(({ state }) => state === 'starting');
    return reasons.length === 0 && isStarting ? ['this node is starting'] : reasons;
  }

  #hasExpired(): boolean {
    return (
      this.#parts.certificates !== null &&
      this.#parts.certificates.current.expires.getTime() < this.#parts.clock.wall_ms()
    );
  }

  healthy(): HealthReport {
    const reasons: string[] = [];
    if (this.#failure !== null) reasons.push(this.#failure.message);
    return { ok: reasons.length === 0, reasons };
  }

  metricsText(): Promise<string> {
    return this.#parts.metrics.text();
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

  removeNode(node: NodeId, isForced = false): Promise<void> {
    return this.#parts.cluster.administration.request({ type: 'removeNode', node, isForced });
  }

  async setReplicationFactor(factor: number): Promise<void> {
    refuseFactorBeforeUpgrade(this.#parts.cluster);
    await this.#parts.cluster.administration.request({ type: 'setReplicationFactor', factor });
  }

  async setPreferredZone(zone: string | null): Promise<void> {
    const obstacle = versionObstacle(this.#parts.cluster.view(), ClusterVersion.v0_4, 'a preferred zone');
    if (obstacle !== null) throw new FolkmootError('WRONG_VERSION', obstacle, 'Nothing was changed.');
    await this.#parts.cluster.administration.request({ type: 'setPreferredZone', zone });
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

  changeUser(change: UserChange): Promise<void> {
    return changeUser(this.#parts.cluster.access, change);
  }

  postgresPools(): readonly object[] {
    return this.#parts.gateway.poolRows();
  }

  postgresSessions(): Promise<readonly object[]> {
    return this.#parts.gateway.sessionList.list();
  }

  postgresTerminate(filter: SessionFilter): Promise<readonly object[]> {
    return this.#parts.gateway.sessionList.terminate(filter);
  }

  postgresGroup(group = FIRST_GROUP): SqlGroupAdmin {
    const { operations } = this.#parts.groups.get(group);
    const planned = new PlannedOperations(this.#parts.groups.get(group), this.#parts.cluster.rpc, this.#parts.clock);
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
    return this.#parts.groups.operations;
  }

  setDiskFull(isFull: boolean): void {
    pretendFull(this.#options.dataFolder, isFull);
  }

  slowDisk(delay_ms: number): void {
    this.#parts.faults.diskDelay_ms = delay_ms;
  }

  dropPackets(share: number): void {
    this.#parts.liveness.dropDatagrams(share);
    if (this.#parts.faults.network !== null) this.#parts.faults.network.share = share;
  }

  delayLink(node: NodeId, roundTrip_ms: number): void {
    const peer = this.#parts.cluster.metadata.nodes.get(node);
    if (peer === undefined) throw new FolkmootError('NOT_FOUND', `there is no node ${node}`, 'See folkmoot status.');
    this.#parts.faults.delays?.set(LinkDelays.keyOf(peer.host, peer.ports.peer), roundTrip_ms / 2);
    this.#parts.liveness.delayDatagrams(node, roundTrip_ms / 2);
  }

  shiftClock(by_ms: number): void {
    this.#parts.clock.shiftWall(by_ms);
  }

  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void {
    this.#parts.cluster.block(nodes, deafTo);
  }

  async #listen(): Promise<void> {
    const { ports, dataFolder, zone } = this.#options;
    this.#parts.liveness.addresses = await ownAddresses(this.#options.host, this.#log, () => this.#stopped);
    void warnOfOtherFamily(this.#options.host, addressOf(this.#options), this.#log);
    if (this.#stopped) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
    this.#lock = await lockFolder(dataFolder);
    try {
      await closeToOthers(dataFolder, this.#log);
      await this.#parts.audit?.open();
      this.#parts.loopDelay.start();
      this.#parts.diskUsage.refresh();
      this.#diskUsageTimer = this.#parts.clock.every(DISK_USAGE_INTERVAL_MS, () => this.#parts.diskUsage.refresh());
      for (const door of this.#parts.doors) await door.start();
      await this.#admin.start();
      void this.#learnUsers();
      this.#parts.certificates?.watch(this.#parts.clock, (seal) => {
        if ((this.#options.peerTls ?? 'require') !== 'require') return;
        // A revoked node has no connection. With support under the old key it would go on leading.
        const earlierKeysFor = this.#parts.cluster
          .view()
          .nodes.filter(({ connected }) => connected)
          .map(({ id }) => id);
        this.#parts.liveness.setSeal({ ...seal, earlierKeysFor });
      });
      const open = { ...NO_PORTS, admin: this.#admin.port, peer: ports.peer };
      for (const door of this.#parts.doors) Object.assign(open, door.ports);
      await this.#parts.cluster.listen({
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
      void this.#parts.cluster.whenEntered().then(() => this.#startGroups());
    } catch (error) {
      const failure = startError(error, dataFolder, ports);
      await this.stop().catch((second: unknown) => this.#log.warn({ error: second }, 'stopping after a failed start'));
      throw failure;
    }
  }

  get #hasCurrentUsers(): boolean {
    return this.#knowsUsers && this.#parts.cluster.catalog.lease.state === 'held';
  }

  /** A node that was away may know users that are gone, so it checks no password before it has caught up. */
  async #learnUsers(): Promise<void> {
    // The first node is recorded together with the first users.
    while (!this.#stopped && this.#parts.cluster.view().nodes.length === 0) await this.#sleep(POLL_MS);
    while (!this.#stopped && !(await this.#parts.cluster.catalog.catchUp(ACCESS_SECTION))) await this.#sleep(POLL_MS);
    this.#knowsUsers = !this.#stopped;
    const { access } = this.#parts.cluster;
    if (this.#knowsUsers && access.isRequired) await access.decoySecret.agree();
    this.#isLearningUsers = this.#stopped;
  }

  async #startGroups(): Promise<void> {
    if (this.#stopped) return;
    await this.#parts.groups.start(this.#parts.servers);
    if (this.#parts.servers.serverOf(FIRST_GROUP) === null || this.#stopped) return;
    this.#primaryWatches = [watchSickPrimaries, watchPreferredZone].map((watch) =>
      watch(this.#parts.cluster, this.#parts.groups, this.#parts.clock, this.#log),
    );
  }

  async #formAlone(): Promise<void> {
    if (this.#parts.cluster.identity.node === 0) await form(this.#parts.cluster, this.#options, this.#options.access);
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
    return new Promise((resolve) => this.#parts.clock.after(delay_ms, resolve));
  }
}

/** The error in words for an operator, with its cure. */
function startError(error: unknown, folder: string, ports: NodePorts): unknown {
  if (error instanceof FolkmootError) return error;
  if (error instanceof AddressError) return listenError(error, error.host, error.port || ports.peer, 'peer-port');
  return folderError(error, folder);
}
