/** How this node becomes and stays a member, and what it does for the members while it leads the metadata, put together. */
import { assert } from '../../base/assert.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { FIRST_NODE, METADATA_TABLET, type Metadata } from '../metadata/metadata.ts';
import type { Balancer } from '../placement/balancer.ts';
import { MetadataController, type RankHeirs } from '../placement/controller.ts';
import type { Routing } from '../routing/routing.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { Peers } from '../transport/peers.ts';
import type { NodeId } from '../view.ts';
import { Administration, type AdministrationOptions } from './administration.ts';
import type { ClusterReply, ClusterRequest } from './cluster-messages.ts';
import type { Self } from './cluster-options.ts';
import { CopyGuard } from './copy-guard.ts';
import { FirstRecords } from './first-records.ts';
import { FormingVotes } from './forming-votes.ts';
import type { Identity } from './identity.ts';
import { Joining } from './joining.ts';
import { LeavingDoors } from './leaving-doors.ts';
import type { LocalNode } from './local-node.ts';
import { MemberAddresses } from './member-addresses.ts';
import { MemberLinks } from './member-links.ts';
import { openWhenReadable } from './open-storage.ts';
import { finishRecovery } from './recovery/recovery-start.ts';
import { SpareKeeper } from './recovery/spare-keeper.ts';
import { RemovalWatch } from './removal-watch.ts';
import { SecretWatch } from './secret-watch.ts';
import { UpgradeFinish } from './upgrade-finish.ts';
import { VersionWatch } from './version-watch.ts';

export interface MembershipOptions
  extends Pick<AdministrationOptions, 'hasUsers' | 'isDamaged' | 'readsWell' | 'heardDamaged'> {
  readonly rankHeirs: RankHeirs;
  readonly node: LocalNode;
  readonly peers: Peers;
  readonly metadata: MetadataGroup;
  readonly routing: Routing;
  readonly balancer: Balancer;
  /** The node has just become a member. */
  readonly enter: () => Promise<void>;
  readonly viewChanged: () => void;
}

export class ClusterMembership {
  readonly addresses: MemberAddresses;
  readonly version: VersionWatch;
  readonly upgradeFinish: UpgradeFinish;
  readonly administration: Administration;
  readonly copies: CopyGuard;
  readonly links: MemberLinks;
  readonly joining: Joining;
  readonly #options: MembershipOptions;
  readonly #removal: RemovalWatch;
  readonly #secrets: SecretWatch;
  readonly #spares: SpareKeeper;
  readonly #firstRecords: FirstRecords;
  readonly #controller: MetadataController;

  constructor(parts: MembershipOptions) {
    this.#options = parts;
    const { node, peers, metadata: group, routing, balancer, hasUsers } = parts;
    const { options, identity } = node;
    const { clock, logger } = options;
    const { transport, calls } = peers;
    const { ask } = this;
    const common = {
      ...options,
      transport,
      calls,
      identity,
      ask,
      hasUsers,
      self: () => node.self,
      host: () => node.host,
    };
    const metadata = (): Metadata => group.state;
    const current = (): Identity => identity.current;
    const hello = (place: HostPort): Promise<ClusterReply | null> => ask(place, { type: 'hello' });
    const addresses = new MemberAddresses({
      ...common,
      listenHost: options.listenHost,
      metadata,
      configured: () => this.joining.otherSeeds(),
    });
    this.addresses = addresses;
    const hosts = (): readonly string[] => addresses.hosts();
    const votes = new FormingVotes({ ...common, self: () => this.place });
    this.version = new VersionWatch({
      clock,
      logger,
      metadata: group,
      identity: current,
      heldVersion: options.heldVersion,
      versionOf: (peer) => transport.versionOf(peer),
      epochOf: (peer) => transport.link(peer)?.epoch ?? 0,
      rpc: peers.rpc,
      changed: parts.viewChanged,
    });
    this.upgradeFinish = new UpgradeFinish({
      clock,
      rpc: peers.rpc,
      metadata: group,
      identity,
      version: this.version,
      metadataLeader: () => routing.leaders.get(METADATA_TABLET)?.node ?? 0,
    });
    this.copies = new CopyGuard({ ...common, metadata, durableBatch: () => node.storage?.wal.durableBatch ?? 0 });
    this.administration = new Administration({
      ...parts,
      ...common,
      identity: current,
      leaderOf: (tablet) => routing.leaders.get(tablet)?.node ?? 0,
      isAlive: routing.isAlive,
      identify: (request) => this.copies.check.answer(request),
      vote: (request) => votes.answer(request),
      seeds: () => addresses.seeds(),
      hosts,
    });
    this.links = new MemberLinks({
      ...common,
      cluster: options,
      addresses,
      metadata,
      ask: hello,
      foundOther: (place) => this.copies.askAgain(place),
    });
    this.#secrets = new SecretWatch({
      ...common,
      hosts,
      members: () => addresses.seeds(),
      ask: hello,
      sealChanged: () => this.links.tellLiveness(),
    });
    this.joining = new Joining({
      ...common,
      votes,
      identity: current,
      secrets: this.#secrets,
      becomeMember: async (membership) => {
        assert(node.id === 0, 'a node joins one cluster, once');
        await identity.change({ ...membership, vote: undefined });
        await parts.enter();
      },
    });
    this.#removal = new RemovalWatch(common);
    this.#spares = new SpareKeeper(options.spares, logger);
    this.#firstRecords = new FirstRecords(options, group);
    const doors = new LeavingDoors(peers.rpc, options.closeDoors);
    this.#controller = new MetadataController(
      group,
      logger,
      (peer) => balancer.isGone(peer),
      (transaction, peer) => this.administration.isNeeded(transaction, peer),
      (peer) => !routing.isAlive(peer) || doors.close(peer),
      parts.rankHeirs,
    );
  }

  /** Asks a process at an address as a guest; null when it cannot be reached or does not understand. */
  readonly ask = (place: HostPort, request: ClusterRequest): Promise<ClusterReply | null> =>
    this.administration.ask(this.#options.peers.transport, place, request);

  /** Where others find this node. */
  get place(): HostPort {
    const { host, ports } = this.#options.node.self;
    return { host, port: ports.peer };
  }

  /** Binds the peer port, and begins a new life of the node. */
  async listen(self: Self): Promise<void> {
    const { node, peers } = this.#options;
    // Bound before anything is written: a port that is taken must leave no trace.
    const { port } = await peers.transport.start(node.options.listenHost ?? self.host, self.ports.peer);
    node.listenPort = port;
    node.self = { ...self, ports: { ...self.ports, peer: self.announced?.ports.peer || port } };
    await node.identity.beginLife(self.token);
  }

  /** Rejects when the node is not who its folder says, or lacks the cluster's secret. Finishes a recovery, and opens the storage. */
  async establish(): Promise<void> {
    const { node, peers } = this.#options;
    const { options, identity } = node;
    peers.transport.requireVersion(this.version.requiredOfPeers);
    await this.#secrets.begin(identity.current);
    node.self = { ...node.self, token: identity.current.token };
    await this.copies.checkIdentity(this.addresses.others());
    const { place, ask } = this;
    const others = this.addresses.others();
    const common = { ...options, ask, isStopped: () => node.isStopped };
    await finishRecovery({ ...common, identity, place, others });
    const { clusterId, seeds } = identity.current;
    const machine = identity.machineOf(node.id);
    const members = seeds.map((seed) => seed.node).filter((member) => identity.machineOf(member) !== machine);
    node.storage = await openWhenReadable({
      ...common,
      clusterId,
      members,
      machineOf: identity.machineOf,
      others: this.addresses.elsewhere(),
    });
  }

  metadataChanged(state: Metadata): void {
    const { node, peers, metadata } = this.#options;
    if (state.nodes.size > 0) this.links.connect(this.addresses.listed());
    node.identity.rememberMembers(this.addresses.seeds(), metadata.voters, this.version.current);
    peers.transport.requireVersion(this.version.requiredOfPeers);
    if (state.cluster !== null) node.identity.forgetFirstAccess();
    this.#removal.metadataChanged(state);
  }

  refused(peer: NodeId, reason: string, verdict: number): void {
    const { node, peers } = this.#options;
    node.options.logger.debug({ peer, reason }, 'a peer refused this node');
    this.#removal.refused(peers.transport.triedPlace(peer), verdict);
    this.copies.refused(peers.transport.triedPlace(peer), verdict);
  }

  /** What the leader of the metadata does; to be called often. */
  direct(): void {
    const { node, metadata, routing } = this.#options;
    const group = node.host?.get(METADATA_TABLET);
    if (group === undefined || !group.serving) return;
    if (node.id === FIRST_NODE && metadata.state.cluster === null) {
      this.#firstRecords.write(node.identity.current, node.self);
      return;
    }
    this.#controller.step(group, routing.isAlive);
    this.#controller.form(node.options.clock.monotonic_ms(), node.options.tablets > 0);
  }

  /** To be called a few times a second. */
  step(): void {
    const { node, metadata, routing } = this.#options;
    const record = metadata.state.nodes.get(node.id);
    if (record !== undefined && !routing.news.draining) this.administration.move(record, node.self);
    this.version.step();
    node.identity.saveVersionAgain();
    this.#spares.step(node.identity.current, metadata.state);
    if (node.identity.current.cloning !== undefined && node.host?.needsAllVotes === false)
      node.identity.finishCloning();
  }

  stop(): void {
    this.joining.stop();
    this.#secrets.stop();
  }
}
