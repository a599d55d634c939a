/** The order in which the parts of a node start, drain and stop, and whether the node is ready meanwhile. */

import { randomBytes } from 'node:crypto';
import type { AdminServer } from '../admin/admin-server.ts';
import type { FirstAccess } from '../admin/admin-source.ts';
import type { ClusterStatus, HealthReport } from '../admin/cluster-status.ts';
import type { Timer } from '../base/clock.ts';
import { FolkmootError, folderError, listenError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { isLoopback } from '../base/loopback.ts';
import { AddressError } from '../base/network.ts';
import { NO_PORTS } from '../base/ports.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import type { Knowledge } from '../cluster/access/posture.ts';
import type { NodePorts } from '../cluster/view.ts';
import { FIRST_GROUP } from '../pg/group/group-record.ts';
import { needsVoter } from '../pg/group/members/suspicion.ts';
import { movePrimaries } from '../pg/planned/primary-mover.ts';
import { makeAdminPort } from './admin-port.ts';
import { form, formWhenAllAreThere } from './forming.ts';
import { honourAccessOptions } from './later-superuser.ts';
import { machineFieldsOf } from './machine/process-options.ts';
import type { MachineProcess } from './machine/supervisor-link.ts';
import { addressOf, announcedOf, nameOf } from './node-address.ts';
import { type Life, NodeAdmin } from './node-admin.ts';
import type { NodeApi, NodeOptions } from './node-api.ts';
import { assembleNode, type LifeCallbacks, type NodeParts } from './node-parts.ts';
import { checkOlderFolder } from './older-folder.ts';
import { makeRoomToStart } from './open-store.ts';
import { untilServing } from './postgres-groups.ts';
import { type FolderLock, lockFolder } from './system/folder-lock.ts';
import { ownAddress, warnOfOtherFamily } from './system/own-name.ts';
import { closeToOthers } from './system/private-folder.ts';

/** How often `start` looks whether everything serves. */
const POLL_MS = 10;
/** Between handing leadership over and closing connections. */
const GRACE_MS = 150;
const DISK_USAGE_INTERVAL_MS = 2_000;
const ACCESS_RETRY_MS = 500;

export class NodeLife implements Life, NodeApi {
  readonly admin: NodeAdmin;
  readonly #options: NodeOptions;
  readonly #log: Logger;
  readonly #parts: NodeParts;
  #diskUsageTimer: Timer | undefined;
  /** They move the primaries of PostgreSQL. */
  #primaryMover: Timer | undefined;
  readonly #adminPort: AdminServer;
  #lock: FolderLock | null = null;
  #listening: Promise<void> | null = null;
  #isLearningUsers = true;
  #stopped = false;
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

  constructor(options: NodeOptions, machine?: MachineProcess) {
    this.#options = options;
    this.#log = options.logger;
    const callbacks: LifeCallbacks = {
      failed: (error) => this.#fail(error),
      removed: (error) => this.#noteRemoved(error),
      closeDoors: (timeout_ms) => this.#closeDoors(timeout_ms),
      knowledge: () => this.#knowledge(),
    };
    this.#parts = assembleNode(options, callbacks, machine);
    this.admin = new NodeAdmin(this.#parts, this);
    this.#adminPort = makeAdminPort(this.#parts, this.admin, callbacks.knowledge);
  }

  async start(): Promise<void> {
    const { cluster, clock, doors, servers, groups } = this.#parts;
    await this.whenListening();
    if (this.#options.join.length === 0) await this.#formAlone();
    else if (this.#options.autoInit) await formWhenAllAreThere(cluster, this.#options, clock, () => this.#stopped);
    await cluster.whenEntered();
    while (!cluster.readiness.serving || !cluster.readiness.hasMetadataVoters || this.#isLearningUsers) {
      if (this.#failure !== null) throw this.#failure;
      if (this.#removal !== null) throw this.#removal;
      if (this.#stopped)
        throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
      await this.#sleep(POLL_MS);
    }
    while (!this.#stopped && cluster.version.isAboutToRise()) await this.#sleep(POLL_MS);
    if (!this.#stopped) await this.#honourAccessOptions();
    for (const door of doors) await door.whenServing();
    if (servers.serverOf(FIRST_GROUP) !== null) await untilServing(groups, clock, this.#log, () => this.#stopped);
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

  async drain(): Promise<void> {
    const { groups, cluster } = this.#parts;
    this.#draining = true;
    this.#primaryMover?.cancel();
    // While the metadata group still has its leader: the change of the primary goes through it.
    await Promise.all(groups.all.map((group) => group.drain(this.#options.drainTimeout_ms)));
    await cluster.drain(this.#options.drainTimeout_ms);
    // Clients that know the cluster are told where the leaders are now, instead of finding a closed connection.
    await this.#sleep(GRACE_MS);
    await this.#closeDoors(this.#options.drainTimeout_ms);
    // A peer that had not heard yet may have handed something back meanwhile.
    await cluster.drain(this.#options.drainTimeout_ms);
  }

  async #closeDoors(timeout_ms: number): Promise<void> {
    this.#draining = true;
    this.#doorsClosed ??= Promise.all(this.#parts.doors.map((door) => door.drain(timeout_ms)));
    await this.#doorsClosed;
  }

  async stop(): Promise<void> {
    const { loopDelay, doors, groups, stopSqlBackups, cluster, certificates, audit } = this.#parts;
    if (this.#stopped) return;
    this.#stopped = true;
    loopDelay.stop();
    this.#parts.memoryBudget.stop();
    this.#primaryMover?.cancel();
    await this.admin.console.recorder.stop();
    for (const door of doors) await door.stop();
    await Promise.all(groups.all.map((group) => group.finishCommits(this.#options.drainTimeout_ms)));
    await Promise.all([stopSqlBackups(), groups.stop()]);
    await this.#parts.conversion.stop();
    await cluster.stop();
    await this.#adminPort.stop();
    certificates?.stop();
    this.#diskUsageTimer?.cancel();
    await audit?.flush();
    await this.#lock?.release();
  }

  whenRemoved(): Promise<void> {
    return this.#removed;
  }

  status(): ClusterStatus {
    return this.admin.status();
  }

  get leadsMetadata(): boolean {
    return this.#parts.cluster.leadsMetadata;
  }

  get adminPort(): number {
    return this.#adminPort.port;
  }

  get hasStarted(): boolean {
    return this.#ready;
  }

  ready(): boolean {
    const { cluster } = this.#parts;
    const isLeaving = this.#draining || cluster.isDrained(cluster.identity.node);
    return this.#ready && !isLeaving && !this.#hasExpired() && cluster.readiness.serving && !cluster.backup.isRestoring;
  }

  whyNodeIsNotReady(): readonly string[] {
    const cluster = this.#parts.cluster;
    if (this.#draining || cluster.isDrained(cluster.identity.node)) return ['this node is drained, or about to stop'];
    if (cluster.backup.isRestoring)
      return [
        cluster.standby.health?.phase === 'copying'
          ? 'the standby is copying its primary'
          : 'a restore is not complete',
      ];
    if (this.#hasExpired())
      return ['the certificate of this node has expired: run `folkmoot cert` again in its folder'];
    const reasons = [...this.healthy().reasons, ...cluster.readiness.whyNotServing()];
    const isStarting = this.#parts.doors.some(({ state }) => state === 'starting');
    return reasons.length === 0 && isStarting ? ['this node is starting'] : reasons;
  }

  #hasExpired(): boolean {
    const { certificates, clock } = this.#parts;
    return certificates !== null && certificates.current.nodeExpires.getTime() < clock.wall_ms();
  }

  healthy(): HealthReport {
    if (this.#failure !== null) return { ok: false, reasons: [this.#failure.message] };
    // A supervisor must not kill a node for a conversion, however long that takes.
    const { percent } = this.#parts.conversion;
    return { ok: true, reasons: percent === null ? [] : [`this node is converting its store: ${percent} % done`] };
  }

  async #listen(): Promise<void> {
    const { liveness, audit, loopDelay, diskUsage, clock, doors, certificates, cluster } = this.#parts;
    const { ports, dataFolder, zone } = this.#options;
    liveness.address = await ownAddress(this.#options.host, this.#log, () => this.#stopped);
    void warnOfOtherFamily(this.#options.host, addressOf(this.#options), this.#log);
    await checkOlderFolder(this.#options);
    if (this.#stopped) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
    // The lock's file needs room too. A node that still runs here can lose a piece of its reserve without harm.
    await makeRoomToStart(dataFolder);
    this.#lock = await lockFolder(dataFolder);
    try {
      await closeToOthers(dataFolder, this.#log);
      await audit?.open();
      loopDelay.start();
      this.#parts.memoryBudget.start();
      diskUsage.refresh();
      this.#diskUsageTimer = clock.every(DISK_USAGE_INTERVAL_MS, () => diskUsage.refresh());
      for (const door of doors) await door.start();
      await this.#adminPort.start();
      void this.#learnUsers();
      certificates?.watch(clock, (seal) => {
        if ((this.#options.peerTls ?? 'require') !== 'require') return;
        // A revoked node has no connection. With support under the old key it would go on leading.
        const earlierKeysFor = cluster
          .view()
          .nodes.filter(({ connected }) => connected)
          .map(({ id }) => id);
        liveness.setSeal({ ...seal, earlierKeysFor });
      });
      const open = { ...NO_PORTS, admin: this.#adminPort.port, peer: ports.peer };
      for (const door of doors) Object.assign(open, door.ports);
      await cluster.listen({
        token: randomBytes(16).toString('hex'),
        redisId: randomBytes(20).toString('hex'),
        name: nameOf(this.#options),
        host: addressOf(this.#options),
        zone,
        ports: open,
        announced: announcedOf(this.#options, open),
        ...machineFieldsOf(this.#parts.machine?.place),
      });
      this.#hasIdentity = true;
      if (!this.#stopped) this.admin.console.recorder.start();
      void cluster.whenEntered().then(() => this.#startGroups());
    } catch (error) {
      const failure = startError(error, dataFolder, ports);
      await this.stop().catch((second: unknown) => this.#log.warn({ error: second }, 'stopping after a failed start'));
      throw failure;
    }
  }

  #knowledge(): Knowledge {
    const { identity, catalog } = this.#parts.cluster;
    const isCurrent = this.#knowsUsers && catalog.lease.state === 'held';
    return { hasIdentity: this.#hasIdentity, clusterId: identity.clusterId, isCurrent };
  }

  /** The node serves while it waits, since a rolling upgrade needs it. It is no more open meanwhile than it was before. */
  async #honourAccessOptions(): Promise<void> {
    const { cluster } = this.#parts;
    const { access, host } = this.#options;
    if (access.auth === 'off' && cluster.access.openness !== 'closed' && !isLoopback(host))
      this.#log.warn({}, 'with --auth=off, whoever reaches this node can join the cluster and read everything');
    const obstacle = await honourAccessOptions(cluster, this.#options);
    if (obstacle === null) return;
    this.#log.warn({}, `the superuser is not added yet: ${obstacle}`);
    const tryAgain = async (): Promise<void> => {
      do await this.#sleep(ACCESS_RETRY_MS);
      while (!this.#stopped && (await honourAccessOptions(cluster, this.#options)) !== null);
    };
    tryAgain().catch((error: Error) => this.#fail(error));
  }

  /** A node that was away may know users that are gone, so it checks no password before it has caught up. */
  async #learnUsers(): Promise<void> {
    const { cluster } = this.#parts;
    // The first node is recorded together with the first users.
    while (!this.#stopped && cluster.view().nodes.length === 0) await this.#sleep(POLL_MS);
    while (!this.#stopped && !(await cluster.catalog.catchUp(ACCESS_SECTION))) await this.#sleep(POLL_MS);
    this.#knowsUsers = !this.#stopped;
    const { access } = cluster;
    if (this.#knowsUsers && access.isRequired) await access.decoySecret.agree();
    this.#isLearningUsers = this.#stopped;
  }

  async #startGroups(): Promise<void> {
    const { groups, servers, cluster, clock } = this.#parts;
    if (this.#stopped) return;
    await groups.start(servers);
    if (this.#stopped) return;
    cluster.keepSupportWhile((node) => groups.all.some((group) => needsVoter(group, node)));
    this.#primaryMover = movePrimaries({ cluster, groups, clock, logger: this.#log });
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
