/**
 * One node's part in the cluster: puts together transport, liveness, tablets and metadata, and is the Router that doors use.
 *
 * Life: `listen` binds the peer port; a node that has an identity enters its cluster at once, another one waits until it is
 * told to form one (`form`) or a formed one takes it in (`Joining`). `drain` hands leadership over, `stop` ends.
 */

import { assert } from '../base/assert.ts';
import type { Timer } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { Connection } from '../base/network.ts';
import { NO_PORTS } from '../base/ports.ts';
import { Scheduler } from '../base/scheduler.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import type { Wal } from '../storage/wal.ts';
import { FILLER_GROUP } from '../storage/wal-format.ts';
import { Outcome, type TabletOperation, type TabletRead, type Transaction } from '../tablet/operation.ts';
import { nodeOf, replicaId } from '../tablet/replica-id.ts';
import type { Tablet } from '../tablet/tablet.ts';
import type { TabletHost } from '../tablet/tablet-host.ts';
import { AccessControl } from './access/access-control.ts';
import type { InitialAccess } from './access/access-records.ts';
import { keepsPeopleOut } from './access/first-users.ts';
import { BackupService } from './backup/backup-service.ts';
import type { Catalog, ClusterCatalog } from './catalog/catalog.ts';
import type { CatalogLease } from './catalog/catalog-lease.ts';
import type { ChangeFencing } from './catalog/change-fencing.ts';
import { makeCatalog } from './catalog/make-catalog.ts';
import type { TabletFences } from './catalog/tablet-fences.ts';
import { ClusterClock } from './cluster-clock.ts';
import { ClusterVersion } from './cluster-version.ts';
import type { NodeHealth } from './health/node-health.ts';
import { Administration } from './membership/administration.ts';
import type { ClusterOptions, OpenedStorage, Self } from './membership/cluster-options.ts';
import { CopyGuard } from './membership/copy-guard.ts';
import { FirstRecords } from './membership/first-records.ts';
import { FormingVotes } from './membership/forming-votes.ts';
import type { Identity } from './membership/identity.ts';
import { IdentityKeeper } from './membership/identity-keeper.ts';
import { Joining, type Membership } from './membership/joining.ts';
import { LeavingDoors } from './membership/leaving-doors.ts';
import type { PeerLineages } from './membership/lineage.ts';
import { MemberAddresses } from './membership/member-addresses.ts';
import { MemberLinks } from './membership/member-links.ts';
import { finishRecovery } from './membership/recovery/recovery-start.ts';
import { SpareKeeper } from './membership/recovery/spare-keeper.ts';
import { RemovalWatch } from './membership/removal-watch.ts';
import { SecretWatch } from './membership/secret-watch.ts';
import { VersionWatch } from './membership/version-watch.ts';
import { MetadataGroup } from './metadata/group.ts';
import { EMPTY_METADATA, FIRST_NODE, METADATA_FOUNDERS, METADATA_TABLET, type Metadata } from './metadata/metadata.ts';
import { BALANCE_AFTER_MS, Balancer, HEAL_AFTER_MS, type NodeState } from './placement/balancer.ts';
import { MetadataController } from './placement/controller.ts';
import { RESERVE_BYTES } from './placement/loads.ts';
import { Readiness } from './readiness.ts';
import { LocalReplicas } from './replicas/local-replicas.ts';
import type { LossyLeaders } from './replicas/lossy-leaders.ts';
import { makeHealth } from './replicas/make-health.ts';
import { makeHost } from './replicas/make-host.ts';
import type { QuorumNeeds } from './replicas/quorum-needs.ts';
import { Rebuild, type RebuildOptions, refuseAlone, refuseStrangers } from './replicas/rebuild.ts';
import { SizeSurvey } from './replicas/size-survey.ts';
import { receiveSnapshot } from './replicas/snapshot-link.ts';
import { TabletDuties } from './replicas/tablet-duties.ts';
import { TabletMembers } from './replicas/tablet-members.ts';
import type { Vacancies } from './replicas/vacancies.ts';
import { MERGE_AFTER_MS, SPLIT_BYTES } from './reshape/policy.ts';
import { Reshaper } from './reshape/reshaper.ts';
import { SourceLeaders } from './reshape/source-leaders.ts';
import { LeaderTable } from './routing/leader-table.ts';
import { LeadershipNews } from './routing/leadership-news.ts';
import { PeerWatch } from './routing/peer-watch.ts';
import { SlotRouter } from './routing/slot-router.ts';
import { rangesOf, SlotTable } from './routing/slot-table.ts';
import { StreamWatch } from './routing/stream-watch.ts';
import { PeerCalls } from './transport/calls.ts';
import type { HostPort } from './transport/peer-addresses.ts';
import { Rpc } from './transport/rpc.ts';
import { Transport } from './transport/transport.ts';
import type { TunnelHandler, TunnelRoute, Tunnels } from './transport/tunnel.ts';
import { Channel, defaultTransportOptions } from './transport/types.ts';
import {
  type ClusterView,
  LOAD_WINDOW_MS,
  type NodeId,
  type RoutedOperation,
  type Router,
  type SectionDivider,
  type Slot,
  type TabletId,
  type TabletWatcher,
} from './view.ts';
import { buildView } from './view-builder.ts';

export type { ClusterOptions, Self } from './membership/cluster-options.ts';

const DIRECTOR_INTERVAL_MS = 50;
const DUTIES_INTERVAL_MS = 250;
const ANNOUNCE_INTERVAL_MS = 1_000;
/** A node that comes back is needed soon, and a refused or failed connection attempt costs little. */
const RECONNECT_MS_MAX = 250;
const LINEAGE_INTERVAL_MS = 1_000;
const SEARCH_INTERVAL_MS = 1_000;

export class Cluster implements Router, Tunnels {
  readonly #options: ClusterOptions;
  readonly #log: Logger;
  readonly #transport: Transport;
  readonly #calls: PeerCalls;
  readonly #metadata: MetadataGroup;
  readonly #leaders: LeaderTable;
  readonly #slots: SlotRouter;
  readonly #slotTable = new SlotTable();
  readonly #catalog: ClusterCatalog;
  readonly #fences: TabletFences;
  readonly #lease: CatalogLease;
  readonly #fencing: ChangeFencing;
  readonly rpc: Rpc;
  readonly scheduler: Scheduler;
  readonly #tabletWatchers: TabletWatcher[] = [];
  /** The time by which data expires; doors tell no other. */
  readonly clock: ClusterClock;
  /** Users of all doors. */
  readonly access: AccessControl;
  readonly backup: BackupService;
  readonly version: VersionWatch;
  readonly health: NodeHealth;
  readonly readiness: Readiness;
  readonly sizes: SizeSurvey;
  readonly reshaper: Reshaper;
  readonly quorumNeeds: QuorumNeeds;
  readonly #sources: SourceLeaders;
  readonly #vacancies: Vacancies;
  readonly #lossyLeaders: LossyLeaders;
  readonly #metadataController: MetadataController;
  readonly balancer: Balancer;
  readonly #administration: Administration;
  readonly #duties: TabletDuties;
  readonly #localReplicas: LocalReplicas;
  readonly #rebuild: Rebuild;
  readonly #firstRecords: FirstRecords;
  readonly #joining: Joining;
  readonly #watch: PeerWatch;
  readonly #streams: StreamWatch;
  readonly #news: LeadershipNews;
  readonly #identity: IdentityKeeper;
  readonly #removal: RemovalWatch;
  readonly #addresses: MemberAddresses;
  readonly #links: MemberLinks;
  readonly #secrets: SecretWatch;
  readonly #copies: CopyGuard;
  readonly #spares: SpareKeeper;
  #self: Self = { token: '', redisId: '', name: '', host: '', zone: '', ports: NO_PORTS };
  /** Behind a port mapping it is not the peer port of `#self`. */
  #listenPort = 0;
  #host: TabletHost | null = null;
  #storage: OpenedStorage | null = null;
  #timers: Timer[] = [];
  #view: ClusterView | null = null;
  #viewVersion = 1;
  readonly #tunnels = new Map<string, TunnelHandler>();
  #onEntered: (() => void)[] = [];
  #stopped = false;
  /** The batch of requests during which this node was last found fit to serve. */
  #servedIn = Number.NaN;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.#log = options.logger;
    const { network, clock, logger, prng } = options;
    this.scheduler = new Scheduler(clock);
    this.#identity = new IdentityKeeper(options);
    this.#transport = new Transport(
      { network, clock, logger, prng: prng.fork() },
      {
        onFrame: (from, channel, payload) => this.#frame(from, channel, payload),
        onPeerUp: (node) => this.#peerUp(node),
        onPeerDown: (node) => this.#peerDown(node),
        onRefused: (peer, reason, verdict) => {
          this.#log.debug({ peer, reason }, 'a peer refused this node');
          this.#removal.refused(this.#transport.triedPlace(peer), verdict);
          this.#copies.refused(this.#transport.triedPlace(peer), verdict);
        },
        isAlive: (node) => this.isAlive(node),
        isBusy: (node) => options.liveness.isBusy(node),
        onPeerRestarted: () => this.#links.tellLiveness(),
        onUnknownMember: () => this.#links.search.step(),
        onGuest: (request, respond, isProven) => this.#administration.guest(request, respond, isProven),
        onTunnel: (from, header) => this.#acceptTunnel(from, header),
        onBulk: (from, header) => receiveSnapshot(this.#host?.receiveSnapshot(from, header) ?? null),
      },
      {
        heldVersion: options.heldVersion,
        reconnect_ms_max: RECONNECT_MS_MAX,
        bulk_bytes_per_second: options.snapshotBytesPerSecond ?? defaultTransportOptions.bulk_bytes_per_second,
      },
    );
    this.#calls = new PeerCalls(this.#transport, logger);
    this.#addresses = new MemberAddresses({
      transport: this.#transport,
      identity: this.#identity,
      listenHost: options.listenHost,
      self: () => this.#self,
      metadata: () => this.metadata,
      configured: () => this.#joining.otherSeeds(),
    });
    const peers = (): NodeId[] => this.#transport.peers().map(({ node }) => node);
    this.clock = new ClusterClock({
      machine: clock,
      calls: this.#calls,
      peers,
      members: () => this.#identity.current.seeds.length,
      voters: () => this.#identity.current.voters.length,
      logger,
    });
    this.#metadata = new MetadataGroup(
      () => this.#host,
      (state) => this.#metadataChanged(state),
    );
    this.#leaders = new LeaderTable((tablet) => {
      this.#viewChanged();
      this.#slots.leaderChanged(tablet);
    });
    const self = (): NodeId => this.#identity.current.node;
    const host = (): TabletHost | null => this.#host;
    const leaders = this.#leaders;
    this.#watch = new PeerWatch({ clock, liveness: options.liveness, leaders, self });
    this.#streams = new StreamWatch(this.#transport, options.liveness, logger, options.supportDuration_ms);
    this.#news = new LeadershipNews({ clock, leaders, self, host, send: (bytes) => this.#toEverybody(bytes) });
    this.#slots = new SlotRouter({
      clock,
      self,
      leaders,
      reachable: (node) => this.#watch.isReachable(node),
      mayServe: () => this.#mayServe(),
      patience_ms: options.requestTimeout_ms,
    });
    this.readiness = new Readiness({
      isConnected: (node) => this.#transport.connected(node),
      leaders,
      node: self,
      host,
      self: () => this.#self,
      metadata: () => this.metadata,
      isAlive: (node) => this.isAlive(node),
      mayServe: () => this.#mayServe(),
    });
    const rpc = new Rpc({ clock, calls: this.#calls, self, versionOf: (node) => this.#transport.versionOf(node) });
    this.rpc = rpc;
    const { catalog, lease, fences, fencing } = makeCatalog({
      clock,
      logger,
      rpc,
      calls: this.#calls,
      metadata: this.#metadata,
      host,
      self,
      leaders,
      isAlive: (node) => this.isAlive(node),
      isConnected: (node) => this.#transport.connected(node),
      hasFences: () => this.version.current >= ClusterVersion.v0_3,
      isWaived: () => this.#hasOlderPeer,
      timeout_ms: options.requestTimeout_ms,
    });
    this.#catalog = catalog;
    this.#lease = lease;
    this.#fences = fences;
    this.#fencing = fencing;
    this.backup = new BackupService(this, this.#catalog, options.overlayBytesMax);
    this.access = new AccessControl({ catalog: this.#catalog, clock: this.clock, logger });
    const hasUsers = (): boolean =>
      keepsPeopleOut({ authentication: this.access.isRequired, roles: this.access.roles.values() });
    this.sizes = new SizeSurvey({
      clock,
      rpc,
      host,
      store: () => this.#storage?.store,
      metadata: () => this.metadata,
      load: this.#slots.load,
      livingNodes: () => [...this.metadata.nodes.keys()].filter((node) => this.isAlive(node)),
    });
    this.balancer = new Balancer({
      clock,
      logger,
      metadata: this.#metadata,
      stateOf: (node) => this.#stateOf(node),
      survey: () => this.sizes.ask(),
      isChanging: (tablet) => this.reshaper.isChanging(tablet),
      after_ms: options.balanceAfter_ms ?? BALANCE_AFTER_MS,
      healAfter_ms: options.healAfter_ms ?? HEAL_AFTER_MS,
      reserve_bytes: options.reserve_bytes ?? RESERVE_BYTES,
    });
    this.#sources = new SourceLeaders({ clock, rpc, host, metadata: () => this.metadata });
    this.reshaper = new Reshaper({
      clock,
      logger,
      rpc,
      leaders,
      metadata: this.#metadata,
      balancer: this.balancer,
      isAlive: (node) => this.isAlive(node),
      isFull: (node) => this.isFull(node),
      isStopped: () => this.#stopped,
      splitBytes: options.splitBytes ?? SPLIT_BYTES,
      mergeAfter_ms: options.mergeAfter_ms ?? MERGE_AFTER_MS,
    });
    const doors = new LeavingDoors(rpc, options.closeDoors);
    this.#metadataController = new MetadataController(
      this.#metadata,
      logger,
      (node) => this.balancer.isGone(node),
      (transaction, node) => this.#administration.isNeeded(transaction, node),
      (node) => !this.isAlive(node) || doors.close(node),
    );
    this.version = new VersionWatch({
      clock,
      logger,
      metadata: this.#metadata,
      identity: () => this.#identity.current,
      heldVersion: options.heldVersion,
      versionOf: (node) => this.#transport.versionOf(node),
    });
    this.#localReplicas = new LocalReplicas(logger, options.failed);
    this.#administration = new Administration({
      clock,
      metadata: this.#metadata,
      identity: () => this.#identity.current,
      host,
      leaderOf: (tablet) => leaders.get(tablet)?.node ?? 0,
      isAlive: (node) => this.isAlive(node),
      balancer: this.balancer,
      isDamaged: () => this.#rebuild.isDamaged,
      heardDamaged: (node) => this.#rebuild.heardDamaged(node),
      identify: (request) => this.#copies.check.answer(request),
      vote: (request) => votes.answer(request),
      calls: this.#calls,
      seeds: () => this.#addresses.seeds(),
      hasUsers,
      hosts: () => this.#addresses.hosts(),
      logger,
    });
    this.#duties = new TabletDuties({
      clock,
      host,
      metadata: () => this.metadata,
      tabletMembers: new TabletMembers({ logger, aliveFor_ms: (node) => this.#watch.aliveFor_ms(node) }),
      watch: this.#watch,
      news: this.#news,
      administration: this.#administration,
      isSick: (node) => this.health.sicknessOf(node) !== '',
      isWell: (node) => this.health.isWell(node),
    });
    const ask: RebuildOptions['ask'] = (seed, request) => this.#administration.ask(this.#transport, seed, request);
    this.#copies = new CopyGuard({
      ...options,
      transport: this.#transport,
      calls: this.#calls,
      identity: this.#identity,
      host,
      durableBatch: () => this.#storage?.wal.durableBatch ?? 0,
      metadata: () => this.metadata,
      ask,
    });
    const { health, needs, vacancies, lossyLeaders } = makeHealth({
      clock,
      logger,
      rpc,
      liveness: options.liveness,
      self,
      peers,
      transport: this.#transport,
      streams: this.#streams,
      metadata: () => this.metadata,
      isAlive: (node) => this.isAlive(node),
      ask,
      isDeaf: (node) => this.#calls.peerSilent(node),
    });
    this.health = health;
    this.quorumNeeds = needs;
    this.#vacancies = vacancies;
    this.#lossyLeaders = lossyLeaders;
    this.#spares = new SpareKeeper(options.spares, logger);
    this.#removal = new RemovalWatch({ identity: this.#identity, ask, removed: options.removed });
    this.#links = new MemberLinks({
      cluster: options,
      transport: this.#transport,
      identity: this.#identity,
      addresses: this.#addresses,
      metadata: () => this.metadata,
      ask: (seed) => ask(seed, { type: 'hello' }),
      foundOther: (place) => this.#copies.askAgain(place),
    });
    this.#rebuild = new Rebuild({
      ...options,
      identity: () => this.#identity.current,
      host,
      metadata: () => this.metadata,
      administration: this.#administration,
      others: () => this.#addresses.others(),
      lostNamed: () => this.#syncReplicas(),
      discardDamaged: () => this.#storage?.discardDamaged() ?? Promise.resolve(),
      ask,
    });
    this.#secrets = new SecretWatch({
      ...options,
      identity: this.#identity,
      hosts: () => this.#addresses.hosts(),
      members: () => this.#addresses.seeds(),
      hasUsers,
      ask: (place) => ask(place, { type: 'hello' }),
      sealChanged: () => this.#links.tellLiveness(),
    });
    this.#firstRecords = new FirstRecords(options, this.#metadata);
    const place = (): HostPort => ({ host: this.#self.host, port: this.#self.ports.peer });
    const votes = new FormingVotes({ clock, identity: this.#identity, join: options.join, self: place, ask });
    this.#joining = new Joining({
      ...options,
      votes,
      identity: () => this.#identity.current,
      self: () => this.#self,
      secrets: this.#secrets,
      ask,
      becomeMember: (membership) => this.#becomeMember(membership),
    });
    options.liveness.onChange = (node, change) => this.#livenessChanged(node, change);
  }

  /** Binds the peer port, opens storage, and enters the cluster if this node already belongs to one. */
  async listen(self: Self): Promise<void> {
    // Bound before anything is written: a port that is taken must leave no trace.
    const { port } = await this.#transport.start(this.#options.listenHost ?? self.host, self.ports.peer);
    this.#listenPort = port;
    this.#self = { ...self, ports: { ...self.ports, peer: self.announced?.ports.peer || port } };
    await this.#identity.beginLife(self.token);
    this.#viewChanged();
    this.#transport.requireVersion(this.version.current);
    await this.#secrets.begin(this.#identity.current);
    this.#self = { ...this.#self, token: this.#identity.current.token };
    await this.#copies.checkIdentity(this.#addresses.others());
    await finishRecovery({
      ...this.#options,
      identity: this.#identity,
      place: { host: self.host, port: this.#self.ports.peer },
      others: this.#addresses.others(),
      ask: (place, request) => this.#administration.ask(this.#transport, place, request),
      isStopped: () => this.#stopped,
    });
    this.#storage = await this.#options.openStorage(this.#addresses.others().length > 0);
    if (this.#identity.current.node !== 0) await this.#enter();
    else this.#joining.lookForCluster();
  }

  get identity(): Identity {
    return this.#identity.current;
  }

  get metadata(): Metadata {
    return this.#metadata?.state ?? EMPTY_METADATA;
  }

  get leadsMetadata(): boolean {
    return this.#metadata.leading;
  }

  /** Whether all initial members have joined. */
  get isComplete(): boolean {
    return this.metadata.tablets.size > 0;
  }

  get hasCurrentCatalog(): boolean {
    return this.#lease.state === 'held';
  }

  get folderHistory(): { clusterId: string; origin: string; rolledBack: number } {
    const { clusterId, cloning } = this.#identity.current;
    return { clusterId, origin: cloning?.origin ?? clusterId, rolledBack: this.#copies.lineage.rolledBackGeneration };
  }

  /** What this node remembers of its peers' folders. */
  get peerLineages(): PeerLineages {
    return this.#copies.lineage.remembered;
  }

  /** For data outside the log. Peers remember the log's last batch, so one without effect is written. */
  noteFolderChanged(): void {
    const wal = this.#storage?.wal;
    if (wal === undefined || this.#stopped || wal.spaceError !== null || this.metadata.nodes.size < 2) return;
    wal.removeGroup(FILLER_GROUP);
    wal.flush();
  }

  get host(): TabletHost | null {
    return this.#host;
  }

  get catalog(): Catalog {
    return this.#catalog;
  }

  get administration(): Administration {
    return this.#administration;
  }

  get leaders(): LeaderTable {
    return this.#leaders;
  }

  get slots(): SlotRouter {
    return this.#slots;
  }

  get storage(): { wal: Wal; store: OrderedStore } | null {
    return this.#storage;
  }

  #mayServe(): boolean {
    const batch = this.#host?.requests.id ?? Number.NaN;
    if (batch === this.#servedIn) return true;
    const mayServe = this.#lease.state === 'held' && (this.clock.isKnown || this.#hasOlderPeer);
    if (mayServe) this.#servedIn = batch;
    return mayServe;
  }

  get #hasOlderPeer(): boolean {
    if (this.version.current >= ClusterVersion.v0_3) return false;
    const versions = this.#transport.peers().map(({ node }) => this.#transport.versionOf(node));
    return versions.some((version) => version !== 0 && version < ClusterVersion.v0_3);
  }

  /** Forms a new cluster with this node as its first. Rejects when this node or one of its seeds belongs to one already. */
  form(access?: InitialAccess): Promise<void> {
    return this.#joining.form(access);
  }

  /** Whether all other initial members answer and belong to no cluster yet. */
  seedsAreReadyToForm(): Promise<boolean> {
    return this.#joining.seedsAreReadyToForm();
  }

  /** Resolves when this node belongs to a cluster. */
  whenEntered(): Promise<void> {
    if (this.#host !== null) return Promise.resolve();
    return new Promise((resolve) => this.#onEntered.push(resolve));
  }

  /** The newest life of a node that this one has heard of. */
  epochOf(node: NodeId): number {
    return this.#options.liveness.epochOf(node);
  }

  isAlive(node: NodeId): boolean {
    return this.#watch.isAlive(node);
  }

  /** Hands every tablet that this node leads to another node. Resolves when that is done or `timeout_ms` is over. */
  drain(timeout_ms: number): Promise<void> {
    return this.#duties.drain(timeout_ms);
  }

  /** Other nodes lead everything from now on; rejects with nothing changed when they cannot. */
  leadNothing(timeout_ms: number): Promise<void> {
    return this.#duties.leadNothing(timeout_ms);
  }

  leadAgain(): void {
    this.#duties.leadAgain();
  }

  /** Whether a node has said that it is to lead nothing. */
  isDrained(node: NodeId): boolean {
    return node === this.#identity.current.node ? this.#duties.isDrained : this.#leaders.isDraining(node);
  }

  /** Whether a node has said that its disk has no room. */
  isFull(node: NodeId): boolean {
    return node === this.#identity.current.node ? this.#news.isFull : this.#leaders.full.has(node);
  }

  #stateOf(node: NodeId): NodeState {
    if (!this.isAlive(node)) return 'dead';
    if (this.isFull(node)) return 'full';
    return this.isDrained(node) ? 'drained' : 'fit';
  }

  /** Whether a node has said that it lacks a change of users or schemas. */
  isBehind(node: NodeId): boolean {
    return node === this.#identity.current.node ? this.#news.isBehind : this.#leaders.isBehind(node);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#joining.stop();
    this.#secrets.stop();
    this.#rebuild.stop();
    this.backup.stop();
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [];
    this.#slots.drain();
    this.#host?.waitNoMore();
    await this.#localReplicas.idle();
    if (this.#host !== null) await this.#host.stop();
    await this.#identity.settled();
    await this.#copies.lineage.stop();
    await this.#options.liveness.stop();
    await this.#transport.stop();
    if (this.#storage !== null) {
      await this.#storage.wal.close();
      await this.#storage.store.close();
    }
  }

  endSupport(node: NodeId): void {
    this.#streams.endSupport(node);
  }

  /** Fault injection: exchanges nothing with `nodes` from now on, and hears nothing of `deafTo`; empty lists heal. */
  block(nodes: readonly NodeId[], deafTo: readonly NodeId[] = []): void {
    this.#transport.block(nodes, deafTo);
    this.#streams.block(nodes, deafTo);
  }

  // Router.

  view(): ClusterView {
    this.#view ??= buildView({
      version: this.#viewVersion,
      identity: this.#identity.current,
      metadata: this.metadata,
      leaders: this.#leaders,
      upgrade: this.version.pending,
      isAlive: (node) => this.isAlive(node),
      isConnected: (node) => node === this.#identity.current.node || this.#transport.connected(node),
    });
    return this.#view;
  }

  submit(operation: RoutedOperation): void {
    this.#slots.submit(operation);
  }

  inBatch(work: () => void): void {
    if (this.#host === null) work();
    else this.#host.requests.run(work);
  }

  readNow(slot: number, read: TabletRead): boolean {
    return this.#slots.readNow(slot, read);
  }

  submitToTablet(tablet: TabletId, operation: TabletOperation): void {
    const replica = this.#host?.get(tablet);
    if (replica === undefined || !this.#mayServe()) operation.complete(Outcome.notLeader);
    else replica.submit(operation, false);
  }

  announceWork(): void {
    this.#host?.work.announce();
  }

  ledTablets(): readonly TabletId[] {
    // The background leaves alone what is being restored.
    return this.backup.isRestoring || !this.#mayServe() ? [] : this.#news.ledTablets();
  }

  holdRemovals(isNeeded: (node: NodeId) => boolean): void {
    this.#administration.holdRemovals(isNeeded);
  }

  leads(tablet: TabletId): boolean {
    return this.#host?.get(tablet)?.serving === true && !this.backup.isRestoring && this.#mayServe();
  }

  watchTablets(watcher: TabletWatcher): void {
    this.#tabletWatchers.push(watcher);
  }

  call(
    node: NodeId,
    service: number,
    request: Uint8Array,
    onReply: (reply: Buffer | null, sent: boolean) => void,
  ): void {
    this.#calls.call(node, service, request, onReply);
  }

  serve(service: number, handler: (from: NodeId, request: Buffer, respond: (reply: Uint8Array) => void) => void): void {
    this.#calls.serve(service, handler);
  }

  openTunnel(node: NodeId, name: string, argument?: string): Connection {
    return this.#transport.openTunnel(node, Buffer.from(argument === undefined ? name : `${name}\0${argument}`));
  }

  tunnelRoute(node: NodeId, name: string, argument: string): TunnelRoute | null {
    return this.#transport.tunnelRoute(node, Buffer.from(`${name}\0${argument}`));
  }

  serveTunnel(name: string, handler: TunnelHandler): void {
    assert(!this.#tunnels.has(name), 'the tunnels of a name have one handler');
    this.#tunnels.set(name, handler);
  }

  serveDivisions(divider: SectionDivider): void {
    this.#sources.divider = divider;
  }

  readLocal(slot: Slot, read: (transaction: Transaction) => void): boolean {
    return this.#slots.place(slot)?.replica?.readLocal(read) ?? false;
  }

  // Entering.

  async #becomeMember(membership: Membership): Promise<void> {
    assert(this.#identity.current.node === 0, 'a node joins one cluster, once');
    await this.#identity.change({ ...membership, vote: undefined });
    await this.#enter();
  }

  async #enter(): Promise<void> {
    const { clock, liveness } = this.#options;
    const self = this.#self;
    const { clusterId, node, epoch, seeds, begun } = this.#identity.current;
    const storage = this.#storage;
    assert(storage !== null, 'storage is open before the node enters its cluster');
    const firstBatch = storage.wal.durableBatch;
    const host = makeHost({
      copies: this.#copies,
      options: { ...this.#options, clock: this.clock },
      identity: this.#identity.current,
      storage,
      transport: this.#transport,
      rangesOf: (tablet, content) => rangesOf(this.metadata, tablet, content),
      leadershipChanged: (tablet) => this.#leadershipChanged(tablet),
      scheduler: this.scheduler,
      applied: (tablet) => {
        for (const watcher of this.#tabletWatchers) watcher.written?.(tablet.id);
        if (tablet.id !== METADATA_TABLET) return;
        this.#metadata.refresh();
        this.#catalog.refresh();
      },
      handOver: (tablet) => this.#duties.handOver(tablet),
      lost: (tablet) => {
        if (tablet === METADATA_TABLET) this.#lease.revoke();
        this.#copies.lineage.step();
        this.#viewChanged();
      },
      roomChanged: () => this.#news.announce(),
      metadata: () => this.metadata,
      isSound: (node) => this.isAlive(node) && !this.isFull(node),
    });
    this.#host = host;
    host.fullNodes = this.#leaders.full;
    // What the log held is in the replicas now.
    this.#storage = { ...storage, recovery: { groups: new Map(), damage: [], tornTail: false } };
    refuseStrangers(host, node);
    if (this.#addresses.others().length === 0) refuseAlone(host, storage.store);
    // Peers dial a newcomer as soon as the metadata names it: it must know them before it does anything slow.
    this.#metadata.refresh();
    this.#links.search.learn(seeds);
    // Also finds damage in a replica that could not be read above, because a snapshot was replacing its state.
    await host.settleDamage();
    // Without the metadata nobody knows which keys are whose, so the node is rebuilt as a whole.
    if (begun && host.get(METADATA_TABLET) === undefined) {
      host.loseAll('the metadata of this node is lost');
      await host.settleDamage();
    }
    await this.#copies.enter(firstBatch);
    const isDamaged = begun && host.get(METADATA_TABLET) === undefined;
    if (this.metadata.nodes.size === 0) this.#links.connect(seeds);
    const place = { host: self.host, port: self.ports.peer };
    this.#transport.setIdentity({ clusterId, nodeId: node, epoch, place });
    const listenHost = this.#options.listenHost ?? self.host;
    const live = liveness.start({ node, epoch, clusterId, host: listenHost, port: this.#listenPort });
    if (isDamaged) {
      await this.#rebuild.restoreMetadata();
      if (this.#stopped) return;
    } else if (host.get(METADATA_TABLET) === undefined) {
      const founders = node === FIRST_NODE ? METADATA_FOUNDERS : null;
      await host.create([{ id: METADATA_TABLET, replica: replicaId(node, 1), founders }]);
    }
    if (!begun) await this.#identity.change({ begun: true });
    // Without liveness a leader would find no support and step down again.
    await live;
    host.start();
    this.#metadata.refresh();
    this.#catalog.refresh();
    this.#timers.push(
      this.clock.start(),
      clock.every(DIRECTOR_INTERVAL_MS, () => {
        this.#lease.step();
        this.#copies.lineage.step();
        this.#direct();
      }),
      clock.every(DUTIES_INTERVAL_MS, () => this.#doDuties()),
      clock.every(LOAD_WINDOW_MS, () => this.#slots.load.nextWindow(clock.monotonic_ms())),
      clock.every(ANNOUNCE_INTERVAL_MS, () => this.#news.repeat()),
      clock.every(LINEAGE_INTERVAL_MS, () => this.#copies.lineage.saveIfChanged()),
      clock.every(SEARCH_INTERVAL_MS, () => this.#links.search.tick(this.#transport.isComplete)),
    );
    if (node === FIRST_NODE && epoch === 1) host.get(METADATA_TABLET)?.raft.campaign();
    this.#log.info({ member: node, epoch, clusterId }, 'member of the cluster');
    for (const entered of this.#onEntered.splice(0)) entered();
  }

  // Following the metadata.

  #metadataChanged(state: Metadata): void {
    if (state.nodes.size > 0) this.#links.connect(this.#addresses.listed());
    const voters = this.#host?.get(METADATA_TABLET)?.confState.voters ?? [];
    this.#identity.rememberMembers(this.#addresses.seeds(), voters.map(nodeOf), this.version.current);
    this.#transport.requireVersion(this.version.current);
    if (state.cluster !== null) this.#identity.forgetFirstAccess();
    this.#removal.metadataChanged(state);
    const nextTablet = state.cluster?.nextTablet ?? 0;
    this.#leaders.forget((id) => id !== METADATA_TABLET && id < nextTablet && !state.tablets.has(id));
    this.#syncReplicas();
    this.#placesChanged();
  }

  /** In this order: what waits in the router runs at once, and looks at the view. */
  #placesChanged(): void {
    this.#viewChanged();
    this.#slots.setPlaces(this.#slotTable.of(this.metadata, this.#host));
    this.#sources.reviewAll();
  }

  #syncReplicas(): void {
    const host = this.#host;
    if (host === null || this.#stopped) return;
    this.#localReplicas.sync(
      host,
      this.#identity.current.node,
      () => this.metadata,
      () => this.#placesChanged(),
    );
  }

  // Leadership and liveness.

  #leadershipChanged(tablet: Tablet): void {
    this.#sources.review(tablet);
    this.#news.changed(tablet);
    this.#vacancies.changed(tablet);
    this.#duties.wake();
    if (tablet.raft.leader !== 0) this.#copies.lineage.noteServed();
    if (!tablet.serving) return;
    this.#fences.noteLeading(tablet);
    this.#slots.leaderChanged(tablet.id);
    if (tablet.id === METADATA_TABLET) this.#direct();
  }

  #toEverybody(bytes: Buffer): void {
    for (const node of this.metadata.nodes.keys()) {
      if (node !== this.#identity.current.node) this.#transport.send(node, Channel.leaders, bytes);
    }
  }

  #livenessChanged(node: NodeId, change: { supported: boolean; epoch: number }): void {
    this.#watch.livenessChanged(node, change.supported);
    this.#log.info({ peer: node, alive: change.supported, epoch: change.epoch }, 'liveness of a node changed');
    this.#host?.supportChanged();
    if (!change.supported) this.#calls.peerSilent(node);
    this.#viewChanged();
  }

  #frame(from: NodeId, channel: number, payload: Buffer): void {
    if (channel === Channel.raft) {
      if (this.#copies.lineage.isTrusted(from)) this.#host?.receive(from, payload);
    } else if (channel === Channel.lineage) this.#copies.lineage.frame(from, payload);
    else if (channel === Channel.calls) this.#calls.frame(from, payload);
    else if (channel === Channel.leaders) this.#heardLeaders(from, payload);
    else this.#log.warn({ from, channel }, 'a frame on an unknown channel was dropped');
  }

  #acceptTunnel(from: NodeId, header: Buffer): ((connection: Connection) => void) | string {
    const [name = '', argument = ''] = header.toString('utf8').split('\0');
    const handler = this.#tunnels.get(name);
    return handler === undefined ? `nobody takes tunnels of the name ${name}` : handler(from, argument);
  }

  #heardLeaders(from: NodeId, announcement: Buffer): void {
    const led = this.#leaders.receive(from, announcement);
    if (led === null || this.#host === null) return;
    this.#host.heardLed(from, led);
    this.#host.fullNodes = this.#leaders.full;
  }

  #peerUp(node: NodeId): void {
    this.#copies.lineage.peerUp(node);
    this.#calls.peerUp(node);
    this.clock.compare();
    this.#watch.connected(node);
    // It may have been found at another address than the one that was known.
    this.#links.tellLiveness();
    this.#transport.send(node, Channel.leaders, this.#news.announcement());
    this.#viewChanged();
  }

  #peerDown(node: NodeId): void {
    this.#watch.disconnected(node);
    this.#copies.lineage.peerDown(node);
    this.#host?.peerDown(node);
    this.#calls.peerDown(node);
    this.#viewChanged();
  }

  #viewChanged(): void {
    this.#viewVersion += 1;
    this.#view = null;
    for (const watcher of this.#tabletWatchers) watcher.viewChanged();
  }

  // Work that repeats.

  #direct(): void {
    const group = this.#host?.get(METADATA_TABLET);
    if (group === undefined || !group.serving) return;
    if (this.#identity.current.node === FIRST_NODE && this.metadata.cluster === null) {
      const { clusterId, firstAccess } = this.#identity.current;
      this.#firstRecords.write(clusterId, this.#self, firstAccess);
    } else this.#metadataController.step(group, (node) => this.isAlive(node));
  }

  #doDuties(): void {
    const record = this.metadata.nodes.get(this.#identity.current.node);
    if (record !== undefined && !this.#news.draining) this.#administration.move(record, this.#self);
    this.#streams.step(DUTIES_INTERVAL_MS);
    this.health.step();
    this.#news.isBehind = this.#lease.isBehind;
    this.#fencing.step(this.#catalog.version);
    this.#duties.step();
    this.#vacancies.step(this.#host?.all() ?? [], DUTIES_INTERVAL_MS);
    this.#lossyLeaders.step(this.#host?.all() ?? [], this.#options.clock.monotonic_ms());
    this.balancer.step();
    this.reshaper.step();
    this.version.step();
    this.#rebuild.step();
    this.#spares.step(this.#identity.current, this.metadata);
    if (this.#identity.current.cloning !== undefined && this.#host?.needsAllVotes === false)
      this.#identity.finishCloning();
  }
}
