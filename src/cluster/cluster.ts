/**
 * One node's part in the cluster: joins the parts, each of which its own folder puts together, passes events between them, and is
 * the Router that doors use.
 *
 * Life: `listen` binds the peer port; a node that has an identity enters its cluster at once, another one waits until it is
 * told to form one (`form`) or a formed one takes it in (`Joining`). `drain` hands leadership over, `stop` ends.
 */

import type { Timer } from '../base/clock.ts';
import type { Connection } from '../base/network.ts';
import { Scheduler } from '../base/scheduler.ts';
import type { Overlay } from '../storage/overlay/overlay.ts';
import { FILLER_GROUP } from '../storage/wal/format.ts';
import { Outcome, type TabletOperation, type TabletRead } from '../tablet/operation.ts';
import type { Tablet } from '../tablet/tablet.ts';
import type { TabletHost } from '../tablet/tablet-host.ts';
import { AccessControl } from './access/access-control.ts';
import type { InitialAccess } from './access/access-records.ts';
import { keepsPeopleOut } from './access/first-users.ts';
import { BackupService } from './backup/backup-service.ts';
import type { Catalog } from './catalog/catalog.ts';
import { type CatalogParts, makeCatalog } from './catalog/make-catalog.ts';
import { ClusterClock } from './cluster-clock.ts';
import { ClusterVersion, versionObstacle } from './cluster-version.ts';
import type { NodeHealth } from './health/node-health.ts';
import type { Standing } from './leadership/standing.ts';
import { isFirstProcess } from './machines.ts';
import type { Administration } from './membership/administration.ts';
import { ClusterMembership } from './membership/cluster-membership.ts';
import type { ClusterOptions, OpenedStorage, Self } from './membership/cluster-options.ts';
import type { Identity } from './membership/identity.ts';
import type { PeerLineages } from './membership/lineage.ts';
import { LocalNode } from './membership/local-node.ts';
import type { FinishedUpgrade } from './membership/upgrade-finish.ts';
import type { VersionWatch } from './membership/version-watch.ts';
import { MetadataGroup } from './metadata/group.ts';
import { FIRST_NODE, METADATA_TABLET, type Metadata } from './metadata/metadata.ts';
import type { Balancer } from './placement/balancer.ts';
import { Readiness } from './readiness.ts';
import { NodeReplicas } from './replicas/node-replicas.ts';
import type { SizeSurvey } from './replicas/size-survey.ts';
import { receiveSnapshot } from './replicas/snapshot-link.ts';
import { makePlanning } from './reshape/make-planning.ts';
import type { Reshaper } from './reshape/reshaper.ts';
import type { SourceLeaders } from './reshape/source-leaders.ts';
import type { LeaderTable } from './routing/leader-table.ts';
import { Routing } from './routing/routing.ts';
import type { SlotRouter } from './routing/slot-router.ts';
import { StandbyService } from './standby/standby-service.ts';
import { Peers } from './transport/peers.ts';
import type { ReplyBacklog } from './transport/reply-backlog.ts';
import type { Rpc } from './transport/rpc.ts';
import type { TunnelHandler, TunnelRoute, Tunnels } from './transport/tunnel.ts';
import { Channel } from './transport/types.ts';
import {
  type ClusterView,
  LOAD_WINDOW_MS,
  type NodeId,
  type RoutedOperation,
  type Router,
  type SectionDivider,
  type TabletId,
  type TabletWatcher,
} from './view.ts';
import { buildView } from './view-builder.ts';

export type { ClusterOptions, Self } from './membership/cluster-options.ts';

const DIRECTOR_INTERVAL_MS = 50;
const DUTIES_INTERVAL_MS = 250;
const ANNOUNCE_INTERVAL_MS = 1_000;
const LINEAGE_INTERVAL_MS = 1_000;
const SEARCH_INTERVAL_MS = 1_000;

export class Cluster implements Router, Tunnels {
  readonly rpc: Rpc;
  readonly scheduler: Scheduler;
  /** The time by which data expires; doors tell no other. */
  readonly clock: ClusterClock;
  /** Users of all doors. */
  readonly access: AccessControl;
  readonly backup: BackupService;
  readonly standby: StandbyService;
  readonly version: VersionWatch;
  readonly health: NodeHealth;
  readonly readiness: Readiness;
  readonly sizes: SizeSurvey;
  readonly balancer: Balancer;
  readonly reshaper: Reshaper;
  readonly #node: LocalNode;
  readonly #peers: Peers;
  readonly #metadata: MetadataGroup;
  readonly #routing: Routing;
  readonly #catalog: CatalogParts;
  readonly #sources: SourceLeaders;
  readonly #membership: ClusterMembership;
  readonly #replicas: NodeReplicas;
  readonly #tabletWatchers: TabletWatcher[] = [];
  readonly #timers: Timer[] = [];
  readonly #onEntered: (() => void)[] = [];
  readonly #onLeadingMetadata: (() => void)[] = [];
  #view: ClusterView | null = null;
  #viewVersion = 1;
  /** The batch of requests during which this node was last found fit to serve. */
  #servedIn = Number.NaN;

  constructor(options: ClusterOptions) {
    const { clock, logger } = options;
    const node = new LocalNode(options);
    const self = (): NodeId => node.id;
    const host = (): TabletHost | null => node.host;
    const mayServe = (): boolean => this.#mayServe();
    this.#node = node;
    this.scheduler = new Scheduler(clock);
    const peers = this.#makePeers();
    const { transport, calls, rpc } = peers;
    const isConnected = (peer: NodeId): boolean => transport.connected(peer);
    this.#peers = peers;
    this.rpc = rpc;
    this.clock = new ClusterClock({
      machine: clock,
      calls,
      peers: () => node.identity.otherMachines(peers.ids()),
      members: () => this.identity.seeds.filter(isFirstProcess).length,
      voters: () => this.identity.voters.length,
      logger,
    });
    const metadata = new MetadataGroup(host, (state) => this.#metadataChanged(state));
    this.#metadata = metadata;
    const routing = new Routing({
      ...options,
      transport,
      metadata,
      node,
      mayServe,
      viewChanged: () => this.#viewChanged(),
    });
    const { leaders, isAlive } = routing;
    this.#routing = routing;
    const known = { host, leaders, isAlive, isConnected };
    this.readiness = new Readiness({
      ...known,
      node: self,
      self: () => node.self,
      metadata: () => metadata.state,
      mayServe,
    });
    this.#catalog = makeCatalog({
      ...known,
      clock,
      logger,
      rpc,
      calls,
      metadata,
      self,
      isBelowFloor: () => this.version.isBelowFloor,
      timeout_ms: options.requestTimeout_ms,
    });
    this.backup = new BackupService(this, this.#catalog.catalog, options.overlayBytesMax);
    this.standby = new StandbyService(this.backup, this.#catalog.catalog, routing.slots, () => this.#viewChanged());
    this.access = new AccessControl({
      catalog: this.#catalog.catalog,
      clock: this.clock,
      logger,
      servesEverybody: options.servesEverybody,
      overlapObstacle: () => versionObstacle(this.view(), ClusterVersion.v0_7, 'Overlapping passwords'),
    });
    const { sizes, balancer, reshaper, sources } = makePlanning(node, rpc, metadata, routing);
    this.sizes = sizes;
    this.balancer = balancer;
    this.reshaper = reshaper;
    this.#sources = sources;
    const parts = { node, peers, metadata, routing };
    this.#membership = new ClusterMembership({
      ...parts,
      balancer,
      hasUsers: () => keepsPeopleOut({ authentication: this.access.isRequired, roles: this.access.roles.values() }),
      isDamaged: () => this.#replicas.rebuild.isDamaged,
      readsWell: () => this.#replicas.unread.readsWell,
      heardDamaged: (peer) => this.#replicas.rebuild.heardDamaged(peer),
      rankHeirs: (group, heirs) => this.#replicas.leaders.rank(group, heirs),
      enter: () => this.#enter(),
      viewChanged: () => this.#viewChanged(),
    });
    this.version = this.#membership.version;
    this.#replicas = new NodeReplicas({
      ...parts,
      membership: this.#membership,
      sizes,
      clusterClock: this.clock,
      scheduler: this.scheduler,
      events: {
        leadershipChanged: (tablet) => this.#leadershipChanged(tablet),
        applied: (tablet) => this.#applied(tablet),
        lost: (tablet) => this.#lost(tablet),
        placesChanged: () => this.#placesChanged(),
      },
    });
    this.health = this.#replicas.health;
    options.liveness.onChange = (peer, change) => this.#livenessChanged(peer, change);
  }

  #makePeers(): Peers {
    const node = this.#node;
    return new Peers(node.options, () => node.id, {
      onFrame: (from, channel, payload) => this.#frame(from, channel, payload),
      onPeerUp: (peer) => this.#peerUp(peer),
      onPeerDown: (peer) => this.#peerDown(peer),
      onRefused: (peer, reason, verdict) => this.#membership.refused(peer, reason, verdict),
      isAlive: (peer) => this.isAlive(peer),
      isStarting: () => node.id !== 0 || node.identity.current.epoch === 0,
      isBusy: (peer) => node.options.liveness.isBusy(peer),
      onPeerRestarted: () => this.#membership.links.tellLiveness(),
      onUnknownMember: () => this.#membership.links.search.step(),
      onGuest: (request, respond, isProven) => this.administration.guest(request, respond, isProven),
      onBulk: (from, header) => receiveSnapshot(node.host?.receiveSnapshot(from, header) ?? null),
    });
  }

  /** Binds the peer port, opens storage, and enters the cluster if this node already belongs to one. */
  async listen(self: Self): Promise<void> {
    const node = this.#node;
    const membership = this.#membership;
    await membership.listen(self);
    this.#viewChanged();
    await membership.establish();
    if (node.id !== 0) await this.#enter();
    else membership.joining.lookForCluster();
  }

  get identity(): Identity {
    return this.#node.identity.current;
  }

  /** Resolves when the releases that would not see sorted files durably refuse the folder. */
  markSortedFiles(): Promise<void> {
    return this.#node.identity.change({ hasSortedFiles: true });
  }

  get metadata(): Metadata {
    return this.#metadata.state;
  }

  get leadsMetadata(): boolean {
    return this.#metadata.leading;
  }

  /** Calls `listener` whenever this node has begun to lead the metadata. */
  onLeadingMetadata(listener: () => void): void {
    this.#onLeadingMetadata.push(listener);
  }

  /** Whether all initial members have joined. */
  get isComplete(): boolean {
    return this.metadata.tablets.size > 0;
  }

  get hasCurrentCatalog(): boolean {
    return this.#catalog.lease.state === 'held';
  }

  get folderHistory(): { clusterId: string; origin: string; rolledBack: number; isCloned: boolean } {
    const { clusterId, cloning, clonedAs } = this.#node.identity.current;
    return {
      clusterId,
      origin: cloning?.origin ?? clusterId,
      isCloned: clonedAs === clusterId,
      rolledBack: this.#membership.copies.lineage.rolledBackGeneration,
    };
  }

  /** What this node remembers of its peers' folders. */
  get peerLineages(): PeerLineages {
    return this.#membership.copies.lineage.remembered;
  }

  /** For data outside the log. Peers remember the log's last batch, so one without effect is written. */
  noteFolderChanged(): void {
    const wal = this.#node.storage?.wal;
    if (wal === undefined || this.#node.isStopped || wal.spaceError !== null || this.metadata.nodes.size < 2) return;
    wal.removeGroup(FILLER_GROUP);
    wal.flush();
  }

  get host(): TabletHost | null {
    return this.#node.host;
  }

  get catalog(): Catalog {
    return this.#catalog.catalog;
  }

  /** The names and addresses of the other members, and of those that this node was told to join. */
  get memberHosts(): string[] {
    const { addresses } = this.#membership;
    return [...addresses.seeds(), ...addresses.others()].map(({ host }) => host);
  }

  get administration(): Administration {
    return this.#membership.administration;
  }

  get leaders(): LeaderTable {
    return this.#routing.leaders;
  }

  get slots(): SlotRouter {
    return this.#routing.slots;
  }

  get storage(): Pick<OpenedStorage, 'wal' | 'store'> | null {
    return this.#node.storage;
  }

  #mayServe(): boolean {
    const batch = this.#node.host?.requests.id ?? Number.NaN;
    if (batch === this.#servedIn) return true;
    const mayServe = this.#catalog.lease.state === 'held' && this.clock.isKnown;
    if (mayServe) this.#servedIn = batch;
    return mayServe;
  }

  /** Forms a new cluster with this node as its first. Rejects when this node or one of its seeds belongs to one already. */
  form(access?: InitialAccess): Promise<void> {
    return this.#membership.joining.form(access);
  }

  /** Whether all other initial members answer and belong to no cluster yet. */
  seedsAreReadyToForm(): Promise<boolean> {
    return this.#membership.joining.seedsAreReadyToForm();
  }

  finishUpgrade(): Promise<FinishedUpgrade> {
    return this.#membership.upgradeFinish.run();
  }

  /** Resolves when this node belongs to a cluster. */
  whenEntered(): Promise<void> {
    if (this.#node.host !== null) return Promise.resolve();
    return new Promise((resolve) => this.#onEntered.push(resolve));
  }

  /** The newest life of a node that this one has heard of. */
  epochOf(node: NodeId): number {
    return this.#node.options.liveness.epochOf(node);
  }

  isAlive(node: NodeId): boolean {
    return this.#routing.watch.isAlive(node);
  }

  /** Hands every tablet that this node leads to another node. Resolves when that is done or `timeout_ms` is over. */
  drain(timeout_ms: number): Promise<void> {
    return this.#replicas.drain.beforeStop(timeout_ms);
  }

  /** Other nodes lead everything from now on; rejects when they cannot. */
  leadNothing(timeout_ms: number): Promise<void> {
    return this.#replicas.drain.leadNothing(timeout_ms);
  }

  refuseDrainWithoutHeirs(): void {
    this.#replicas.drain.refuseWithoutHeirs();
  }

  leadAgain(): void {
    this.#replicas.drain.leadAgain();
  }

  standingOf(node: NodeId): Standing {
    return this.#replicas.leaders.standingOf(node);
  }

  /** A sick node keeps its support while a group that is no tablet has no quorum without it. */
  keepSupportWhile(isNeeded: (node: NodeId) => boolean): void {
    this.#replicas.leaders.isNeededElsewhere = isNeeded;
  }

  /** Whether a node has said that it is to lead nothing. */
  isDrained(node: NodeId): boolean {
    return this.#routing.isDrained(node);
  }

  /** Whether a node has said that its disk has no room. */
  isFull(node: NodeId): boolean {
    return this.#routing.isFull(node);
  }

  /** Whether a node has said that it lacks a change of users or schemas. */
  isBehind(node: NodeId): boolean {
    return this.#routing.isBehind(node);
  }

  get isStopped(): boolean {
    return this.#node.isStopped;
  }

  async stop(): Promise<void> {
    this.#node.isStopped = true;
    this.#membership.stop();
    this.backup.stop();
    for (const timer of this.#timers.splice(0)) timer.cancel();
    this.#routing.slots.drain();
    await this.#replicas.stop();
    await this.#node.identity.settled();
    await this.#membership.copies.lineage.stop();
    await this.#node.options.liveness.stop();
    await this.#peers.transport.stop();
    await this.#node.storage?.wal.close();
    await this.#node.storage?.store.close();
  }

  endSupport(node: NodeId): void {
    this.#routing.streams.endSupport(node);
  }

  /** Fault injection: exchanges nothing with `nodes` from now on, and hears nothing of `deafTo`; empty lists heal. */
  block(nodes: readonly NodeId[], deafTo: readonly NodeId[] = []): void {
    this.#peers.transport.block(nodes, deafTo);
    this.#routing.streams.block(nodes, deafTo);
  }

  // Router.

  view(): ClusterView {
    this.#view ??= buildView({
      version: this.#viewVersion,
      identity: this.#node.identity.current,
      metadata: this.metadata,
      leaders: this.#routing.leaders,
      upgrade: this.version.pending,
      isAlive: (node) => this.isAlive(node),
      isConnected: (node) => node === this.#node.id || this.#peers.transport.connected(node),
    });
    return this.#view;
  }

  submit(operation: RoutedOperation): void {
    this.#routing.slots.submit(operation);
  }

  inBatch(work: () => void): void {
    if (this.#node.host === null) work();
    else this.#node.host.requests.run(work);
  }

  inReadRun(work: () => void): void {
    if (this.#node.host === null) work();
    else this.#node.host.requests.runReads(work);
  }

  overlayLedHere(slot: number): Overlay | undefined {
    return this.#routing.slots.overlayLedHere(slot);
  }

  readNow(slot: number, read: TabletRead): boolean {
    return this.#routing.slots.readNow(slot, read);
  }

  cancelCalls(node: NodeId): void {
    this.#peers.calls.cancelCalls(node);
  }

  linkWith(node: NodeId): { readonly isOpen: boolean } | undefined {
    return this.#peers.calls.linkWith(node);
  }

  prefetch(operation: RoutedOperation, keys: readonly string[]): void {
    this.#routing.slots.prefetch(operation, keys);
  }

  submitToTablet(tablet: TabletId, operation: TabletOperation): void {
    const replica = this.#node.host?.get(tablet);
    const { standby } = this.#routing.slots;
    if (replica === undefined || !this.#mayServe() || standby?.hasGap(replica)) operation.complete(Outcome.notLeader);
    else replica.submit(operation, false, standby !== null);
  }

  announceWork(): void {
    this.#node.host?.work.announce();
  }

  ledTablets(): readonly TabletId[] {
    return this.#runsBackground() ? this.#routing.news.ledTablets() : [];
  }

  /** It leaves alone what is being restored, and what is another cluster's. */
  #runsBackground(): boolean {
    return !this.backup.isRestoring && this.#routing.slots.standby === null && this.#mayServe();
  }

  holdRemovals(isNeeded: (node: NodeId) => boolean): void {
    this.#membership.administration.holdRemovals(isNeeded);
  }

  leads(tablet: TabletId): boolean {
    return this.#node.host?.get(tablet)?.serving === true && this.#runsBackground();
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
    this.#peers.calls.call(node, service, request, onReply);
  }

  replyBacklog(node: NodeId): ReplyBacklog | undefined {
    return this.#peers.calls.replyBacklog(node);
  }

  serve(service: number, handler: (from: NodeId, request: Buffer, respond: (reply: Uint8Array) => void) => void): void {
    this.#peers.calls.serve(service, handler);
  }

  openTunnel(node: NodeId, name: string, argument?: string): Connection {
    return this.#peers.openTunnel(node, name, argument);
  }

  tunnelRoute(node: NodeId, name: string, argument: string): TunnelRoute | null {
    return this.#peers.tunnelRoute(node, name, argument);
  }

  serveTunnel(name: string, handler: TunnelHandler): void {
    this.#peers.serveTunnel(name, handler);
  }

  serveDivisions(divider: SectionDivider): void {
    this.#sources.dividers.push(divider);
  }

  // Entering.

  async #enter(): Promise<void> {
    if (this.#node.isStopped) return;
    const host = await this.#replicas.enter();
    if (host === null) return;
    const { clock, logger } = this.#node.options;
    const { clusterId, node, epoch } = this.identity;
    const { copies, links } = this.#membership;
    this.#metadata.refresh();
    this.#catalog.catalog.refresh();
    this.#timers.push(
      this.clock.start(),
      clock.every(DIRECTOR_INTERVAL_MS, () => {
        this.#catalog.lease.step();
        copies.lineage.step();
        this.#membership.direct();
      }),
      clock.every(DUTIES_INTERVAL_MS, () => this.#doDuties()),
      clock.every(LOAD_WINDOW_MS, () => this.#routing.slots.load.nextWindow(clock.monotonic_ms())),
      clock.every(ANNOUNCE_INTERVAL_MS, () => this.#routing.news.repeat()),
      clock.every(LINEAGE_INTERVAL_MS, () => copies.lineage.saveIfChanged()),
      clock.every(SEARCH_INTERVAL_MS, () => links.search.tick(this.#peers.transport.isComplete)),
    );
    if (node === FIRST_NODE && epoch === 1) host.get(METADATA_TABLET)?.raft.campaign();
    logger.info({ member: node, epoch, clusterId }, 'member of the cluster');
    for (const entered of this.#onEntered.splice(0)) entered();
  }

  #doDuties(): void {
    this.#routing.streams.step(DUTIES_INTERVAL_MS);
    this.#routing.news.isBehind = this.#catalog.lease.isBehind;
    this.#catalog.fencing.step(this.#catalog.catalog.version);
    this.#replicas.step();
    this.balancer.step();
    this.reshaper.step();
    this.#membership.step();
  }

  // Following the replicas and the metadata.

  #applied({ id }: Tablet): void {
    for (const watcher of this.#tabletWatchers) watcher.written?.(id);
    if (id !== METADATA_TABLET) return;
    this.#metadata.refresh();
    this.#catalog.catalog.refresh();
  }

  #lost(tablet: TabletId): void {
    if (tablet === METADATA_TABLET) this.#catalog.lease.revoke();
    this.#membership.copies.lineage.step();
    this.#viewChanged();
  }

  #metadataChanged(state: Metadata): void {
    this.#membership.metadataChanged(state);
    this.#routing.forgetRetiredTablets();
    this.#replicas.sync();
    this.#placesChanged();
  }

  /** In this order: what waits in the router runs at once, and looks at the view. */
  #placesChanged(): void {
    this.#viewChanged();
    this.#routing.placesChanged();
    this.#sources.reviewAll();
    this.backup.tabletsChanged();
  }

  // Leadership and liveness.

  #leadershipChanged(tablet: Tablet): void {
    this.#sources.review(tablet);
    this.#routing.news.changed(tablet);
    this.#replicas.leadershipChanged(tablet);
    if (tablet.raft.leader !== 0) this.#membership.copies.lineage.noteServed();
    if (!tablet.serving) return;
    this.#catalog.fences.noteLeading(tablet);
    this.#routing.slots.leaderChanged(tablet.id);
    if (tablet.id !== METADATA_TABLET) return;
    this.#membership.direct();
    for (const listener of this.#onLeadingMetadata) this.#node.options.clock.endOfTurn(listener);
  }

  #livenessChanged(node: NodeId, change: { supported: boolean; epoch: number }): void {
    this.#routing.watch.livenessChanged(node, change.supported);
    this.#node.options.logger.info(
      { peer: node, alive: change.supported, epoch: change.epoch },
      'liveness of a node changed',
    );
    this.#node.host?.supportChanged();
    if (!change.supported) this.#peers.calls.peerSilent(node);
    this.#viewChanged();
  }

  #frame(from: NodeId, channel: number, payload: Buffer): void {
    if (channel === Channel.raft) {
      if (this.#membership.copies.lineage.isTrusted(from)) this.#node.host?.receive(from, payload);
    } else if (channel === Channel.lineage) this.#membership.copies.lineage.frame(from, payload);
    else if (channel === Channel.calls) this.#peers.calls.frame(from, payload);
    else if (channel === Channel.leaders) this.#routing.heardLeaders(from, payload);
    else this.#node.options.logger.warn({ from, channel }, 'a frame on an unknown channel was dropped');
  }

  #peerUp(node: NodeId): void {
    this.#membership.copies.lineage.peerUp(node);
    this.#peers.calls.peerUp(node);
    this.clock.compare();
    this.#routing.watch.connected(node);
    // It may have been found at another address than the one that was known.
    this.#membership.links.tellLiveness();
    this.#routing.tellLeaders(node);
    this.#viewChanged();
  }

  #peerDown(node: NodeId): void {
    this.#routing.watch.disconnected(node);
    this.#membership.copies.lineage.peerDown(node);
    this.#node.host?.peerDown(node);
    this.#peers.calls.peerDown(node);
    this.#viewChanged();
  }

  #viewChanged(): void {
    this.#viewVersion += 1;
    this.#view = null;
    for (const watcher of this.#tabletWatchers) watcher.viewChanged();
  }
}
