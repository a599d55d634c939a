/**
 * The composition root: makes the real clock, disk, network and random numbers, and puts cluster, PostgreSQL groups and
 * doors on top of them. Nothing is started here.
 */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { PrometheusMetrics } from '../admin/prometheus.ts';
import { LinkDelays } from '../base/link-delays.ts';
import type { Network } from '../base/network.ts';
import { parseNetwork } from '../base/networks.ts';
import { BUSY_FLUSH_INTERVAL_MS, FLUSH_INTERVAL_MS } from '../base/options/timing-options.ts';
import { Prng } from '../base/prng.ts';
import { type Knowledge, postureOf } from '../cluster/access/posture.ts';
import { shareLogins } from '../cluster/access/sibling-logins.ts';
import { serveUtilization } from '../cluster/backup/utilization.ts';
import { Cluster } from '../cluster/cluster.ts';
import { FIRST_VERSION, FLOOR_VERSION } from '../cluster/cluster-version.ts';
import type { OpenedStorage } from '../cluster/membership/cluster-options.ts';
import { ClusterSecret } from '../cluster/transport/cluster-secret.ts';
import type { PeerGate } from '../cluster/transport/proving-network.ts';
import { ClientMemory } from '../doors/common/client-memory.ts';
import { ConnectionBudget } from '../doors/common/connection-budget.ts';
import type { Door } from '../doors/common/door.ts';
import { divideOffline } from '../doors/cql/routing/sections/offline.ts';
import type { PostgresDoor } from '../doors/postgres/door.ts';
import type { RedisDoor } from '../doors/redis/door.ts';
import { serveSqlBackups } from '../pg/backup/serve.ts';
import { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import { groupsRemovalGuard } from '../pg/databases/removal-guard.ts';
import { serveInstalledFiles } from '../pg/extensions/installed-files.ts';
import { GROUP_SECTION } from '../pg/group/group-record.ts';
import { Wal } from '../storage/wal/wal.ts';
import { AuditFile } from './audit-file.ts';
import { BlockingReads } from './blocking-reads.ts';
import { makeDoors } from './doors.ts';
import { delayedNetwork } from './faults/delayed-network.ts';
import { LossyNetwork } from './faults/lossy-network.ts';
import type { MachineProcess } from './machine/supervisor-link.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { nameOf, parseMember } from './node-address.ts';
import type { NodeOptions } from './node-api.ts';
import { makeMemoryBudget } from './node-caches.ts';
import { openStore, STORE_FOLDER, type StoreOpening, sparesIn } from './open-store.ts';
import { peerGate } from './peer-gate.ts';
import { LocalServers } from './postgres.ts';
import type { ProxyOptions } from './proxy-gate.ts';
import { recoverSections } from './recover-sections.ts';
import { RelayThreads } from './relay-threads.ts';
import { serveVitals } from './status/checkups.ts';
import { DiskUsage } from './status/disk-usage.ts';
import { LoopDelay } from './status/loop-delay.ts';
import {
  registerCertificateMetrics,
  registerDiskMetrics,
  registerMemoryMetrics,
  registerNodeMetrics,
  registerPostgresMetrics,
} from './status/node-metrics.ts';
import { setupOf } from './status/setup-checkups.ts';
import { UnsentHeartbeats } from './status/unsent-heartbeats.ts';
import { StoreConversion } from './store-conversion.ts';
import { fileSharesHere } from './system/file-limits.ts';
import { clientBuffer_bytes_max } from './system/machine-limits.ts';
import { RealClock } from './system/real-clock.ts';
import { RealDisk } from './system/real-disk.ts';
import { WatchedDisk } from './system/watched-disk.ts';
import { CertificateFiles } from './tls/certificate-files.ts';
import { checkedSecret, SecretFile } from './tls/secret-file.ts';
import { peerNetwork } from './tls/transition.ts';
import { WorkerLiveness } from './worker-liveness.ts';

/** The metadata leader and `folkmoot remove` wait for the doors of a removed node, but not for minutes. */
const REMOVAL_DRAIN_MS_MAX = 10_000;

const worked_ms = (): number => performance.eventLoopUtilization().active;

/** What the parts tell and ask whoever starts and stops them. */
export interface LifeCallbacks {
  readonly failed: (error: Error) => void;
  readonly removed: (error: Error) => void;
  readonly closeDoors: (timeout_ms: number) => Promise<void>;
  readonly knowledge: () => Knowledge;
}

/** Where faults are injected. `network` and `delays` exist only with fault injection. */
interface Faults {
  readonly network: LossyNetwork | null;
  readonly delays: LinkDelays | undefined;
  diskDelay_ms: number;
}

/** What the cluster stands on. */
interface Ground {
  readonly options: NodeOptions;
  readonly machine: MachineProcess | undefined;
  readonly clock: RealClock;
  readonly startedAt_ms: number;
  readonly prng: Prng;
  readonly certificates: CertificateFiles | null;
  /** Undefined where certificates alone count between nodes. */
  readonly secret: ClusterSecret | undefined;
  readonly secretFile: SecretFile;
  readonly liveness: WorkerLiveness;
  readonly network: Network;
  readonly faults: Faults;
}

export interface NodeParts extends Ground {
  readonly loopDelay: LoopDelay;
  readonly metrics: PrometheusMetrics;
  readonly conversion: StoreConversion;
  readonly cluster: Cluster;
  readonly diskUsage: DiskUsage;
  readonly memoryBudget: MemoryBudget;
  readonly clientMemory: ClientMemory;
  readonly audit: AuditFile | null;
  readonly proxies: ProxyOptions;
  readonly servers: LocalServers;
  readonly groups: PostgresGroups;
  readonly doors: readonly Door[];
  readonly redis: RedisDoor;
  readonly gateway: PostgresDoor;
  readonly stopSqlBackups: () => Promise<void>;
}

export function assembleNode(options: NodeOptions, life: LifeCallbacks, machine?: MachineProcess): NodeParts {
  const { logger } = options;
  const gate = peerGate({
    posture: () => postureOf(cluster.access, life.knowledge()),
    servesEverybody: options.access.auth === 'off',
    isLocal: options.access.local,
    memberHosts: () => cluster.memberHosts,
    refused: (from, reason) => cluster.access.noteRefusedConnection(from, undefined, reason),
  });
  const ground = makeGround(options, machine, gate);
  const { clock, prng, certificates, liveness } = ground;
  liveness.onFailed = life.failed;
  const loopDelay = new LoopDelay(clock, worked_ms);
  const metrics = new PrometheusMetrics({ node: nameOf(options) }, () => loopDelay.take());
  const conversion = new StoreConversion(options);
  const blockingReads = new BlockingReads(options);
  const cluster: Cluster = makeCluster(ground, life, conversion, blockingReads);
  const diskUsage = new DiskUsage(options.dataFolder);
  const unsent = new UnsentHeartbeats(logger, () => liveness.peers);
  liveness.onSendError = (address, code) => unsent.note(address, code);
  serveVitals(cluster, diskUsage, certificates, unsent, () => ({
    setup: setupOf(options, certificates, metrics.sinceScrape_ms, blockingReads, cluster.access.openness),
    isSupervisorSilent: ground.machine?.link.isSupervisorSilent,
  }));
  const audit = options.auditLog === undefined ? null : new AuditFile(options.auditLog, nameOf(options), logger);
  cluster.access.audit = audit;
  certificates?.onChange(() => cluster.access.certificatesChanged());
  const proxies: ProxyOptions = {
    networks: (options.proxyNetworks ?? []).map(parseNetwork),
    refused: (from, door, reason) => cluster.access.noteRefusedConnection(from, door, reason),
  };
  shareLogins(cluster.access, cluster.rpc, () => cluster.view());
  const servers = new LocalServers(options, logger);
  serveInstalledFiles(cluster.rpc, (version) => servers.binariesOf(version));
  const groups = makeGroups(ground, cluster);
  const memoryBudget = makeMemoryBudget(clock, options, cluster);
  const clientMemory = new ClientMemory(clock, clientBuffer_bytes_max(options), logger, memoryBudget, {
    isLimitGiven: Boolean(options.clientBuffer_bytes_max),
    window_bytes_min: options.requestWindow_bytes_min,
  });
  const { doors, redis, gateway } = makeDoors({
    options,
    cluster,
    groups,
    clock: cluster.clock,
    budget: new ConnectionBudget(fileSharesHere(options.clients_max).clients, logger),
    memory: clientMemory,
    prng,
    certificates,
    proxies,
    handed: machine?.link,
    knowsUsers: () => life.knowledge().isCurrent,
    findPostgres: () => servers.find(),
  });
  serveUtilization(cluster.backup, worked_ms);
  const stopSqlBackups = serveSqlBackups(cluster.backup, groups, gateway.pause, (group) => servers.serverOf(group));
  groups.gateway = gateway;
  cluster.administration.guardRemoval(GROUP_SECTION, groupsRemovalGuard);
  registerNodeMetrics(metrics, cluster, doors, liveness);
  registerDiskMetrics(metrics, diskUsage, blockingReads);
  registerMemoryMetrics(metrics, clientMemory.window, cluster);
  registerPostgresMetrics(metrics, groups);
  if (certificates !== null) registerCertificateMetrics(metrics, certificates);
  return {
    ...ground,
    loopDelay,
    metrics,
    conversion,
    cluster,
    diskUsage,
    memoryBudget,
    clientMemory,
    audit,
    proxies,
    servers,
    groups,
    doors,
    redis,
    gateway,
    stopSqlBackups,
  };
}

function makeGround(options: NodeOptions, machine: MachineProcess | undefined, gate: PeerGate): Ground {
  const { logger, peerTls = 'require' } = options;
  const clock = new RealClock();
  // The process may be older than this node; what an earlier life promised ran out counted from its end.
  const startedAt_ms = clock.monotonic_ms();
  const prng = new Prng(randomBytes(4).readUInt32LE(0));
  const certificates =
    options.tlsFolder === undefined
      ? null
      : new CertificateFiles(options.tlsFolder, logger, () => secretOf(options).sealKey);
  const secret = certificates === null || peerTls !== 'require' ? secretOf(options) : undefined;
  const delays = options.faultInjection ? new LinkDelays() : undefined;
  const liveness = new WorkerLiveness(
    clock,
    {
      heartbeat_interval_ms: options.heartbeatInterval_ms,
      promise_ms: options.supportDuration_ms,
      sealKey: secret === undefined ? (certificates?.seal.key ?? '') : '',
    },
    delays,
  );
  const secretFile = new SecretFile(machine?.dataFolder ?? options.dataFolder);
  const network = peerNetwork(certificates, secret, peerTls, gate);
  const lossy = delays === undefined ? null : new LossyNetwork(delayedNetwork(network, delays), prng.fork());
  const faults = { network: lossy, delays, diskDelay_ms: 0 };
  return { options, machine, clock, startedAt_ms, prng, certificates, secret, secretFile, liveness, network, faults };
}

function makeCluster(
  ground: Ground,
  life: LifeCallbacks,
  conversion: StoreConversion,
  blockingReads: BlockingReads,
): Cluster {
  const { options, clock, startedAt_ms, prng, certificates, secret, secretFile, liveness, network, faults } = ground;
  const { logger } = options;
  const cluster: Cluster = new Cluster({
    disk: new RealDisk(),
    network: faults.network ?? network,
    secret,
    otherSealKeys: certificates === null ? [] : [certificates.seal.key],
    secretSource: secretFile,
    hasCertificates: certificates !== null,
    servesEverybody: options.access.auth === 'off',
    clock,
    prng: prng.fork(),
    logger,
    liveness,
    openStorage: async (canRebuild, { isChecked = false, givesUpUnread = false } = {}) => {
      const { clusterVersion = FIRST_VERSION } = cluster.identity;
      await conversion.run({
        canRebuild,
        isRecovering: isChecked,
        givesUpUnread,
        clusterVersion,
        markSortedFiles: () => cluster.markSortedFiles(),
      });
      const disk = new WatchedDisk(new RealDisk(), liveness, () => faults.diskDelay_ms);
      const descriptorsMax = fileSharesHere(options.clients_max).store;
      const opening = { isChecked, givesUpUnread, hasThread: true, descriptorsMax };
      const storage = await openStorage(options, disk, prng.fork(), canRebuild, opening);
      blockingReads.check(new RealDisk(), join(options.dataFolder, STORE_FOLDER));
      return storage;
    },
    recoverSections,
    divideOffline,
    spares: sparesIn(options.dataFolder, logger),
    folder: options.dataFolder,
    listenHost: options.host,
    bornAt_ms: startedAt_ms,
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
    // The manual lets a hold stay in the options after its upgrade.
    heldVersion: (options.holdClusterVersion ?? 0) >= FLOOR_VERSION ? options.holdClusterVersion : undefined,
    closeDoors: () => life.closeDoors(Math.min(options.drainTimeout_ms, REMOVAL_DRAIN_MS_MAX)),
    balanceAfter_ms: options.balanceAfter_ms,
    readCacheBytes: options.readCache_bytes,
    failed: life.failed,
    removed: life.removed,
  });
  return cluster;
}

function makeGroups(
  { options, clock, certificates, secret, liveness, faults }: Ground,
  cluster: Cluster,
): PostgresGroups {
  const { logger, peerTls = 'require' } = options;
  return new PostgresGroups({
    cluster,
    clock,
    logger,
    relay: new RelayThreads(
      () => ({ certificates: certificates?.current, secret: secret?.copy, step: peerTls }),
      logger,
      faults.delays,
    ),
    supportFrom: (node) => liveness.supportFrom(node),
    supportFor: (node) => liveness.supportFor(node),
    isSupportEnding: (node) => liveness.isSupportEnding(node),
    epochOf: (node) => liveness.epochOf(node),
    isSupportSteady: (node, for_ms) => liveness.isSupportSteady(node, for_ms),
    mayVote: () => liveness.mayVote(),
  });
}

async function openStorage(
  options: NodeOptions,
  disk: WatchedDisk,
  prng: Prng,
  canRebuild: boolean,
  opening: StoreOpening,
): Promise<OpenedStorage> {
  const { dataFolder, walSegment_bytes, logger } = options;
  const { wal, recovery } = await Wal.open({
    disk,
    folder: join(dataFolder, 'wal'),
    logger,
    prng,
    segmentBytes: walSegment_bytes,
    givesUpUnread: opening.givesUpUnread,
  });
  try {
    const store = await openStore(join(dataFolder, STORE_FOLDER), canRebuild, logger, opening);
    return { wal, recovery, ...store };
  } catch (error) {
    await wal.closeUnwritten();
    throw error;
  }
}

function secretOf({ peerSecret }: NodeOptions): ClusterSecret {
  const secret = new ClusterSecret();
  if (peerSecret !== undefined) secret.take(checkedSecret(peerSecret, 'FOLKMOOT_PEER_SECRET'));
  return secret;
}
