/**
 * Requests about the cluster itself: joining, moving replicas and leaders. Each is carried out by whoever leads what it is about;
 * any other node passes it on once.
 */

import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { LAST_RESORT } from '../../base/last-resort.ts';
import type { Logger } from '../../base/log.ts';
import { isLoopback } from '../../base/loopback.ts';
import { membersOf } from '../../tablet/conf-state-codec.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { cannotRunBeside, FIRST_VERSION, FLOOR_VERSION } from '../cluster-version.ts';
import { meantBy } from '../machines.ts';
import { type MetadataGroup, NotMetadataLeader } from '../metadata/group.ts';
import {
  lostGeneration,
  removedError,
  tabletOf,
  withLostNode,
  withLostReplica,
} from '../metadata/membership-changes.ts';
import {
  METADATA_TABLET,
  type Metadata,
  type NodeRecord,
  putCluster,
  putNode,
  putTablet,
  type TabletRecord,
} from '../metadata/metadata.ts';
import { isConfirmed, placementKey } from '../metadata/tablet-record.ts';
import type { Balancer } from '../placement/balancer.ts';
import type { PeerCalls } from '../transport/calls.ts';
import { GuestCallError } from '../transport/guest.ts';
import { Verdict } from '../transport/handshake.ts';
import type { Transport } from '../transport/transport.ts';
import type { GuestHandler } from '../transport/types.ts';
import { type Announced, type NodeId, Service, type TabletId } from '../view.ts';
import { admit } from './admission.ts';
import {
  type ClusterReply,
  type ClusterRequest,
  type ConfirmRequest,
  decodeReply,
  decodeRequest,
  encode,
  errorOf,
  errorReply,
  type FactorRequest,
  type HelloRequest,
  type IdentifyRequest,
  type InventoryRequest,
  type JoinRequest,
  type MoveRequest,
  type RebuildNodeRequest,
  type RebuildReplicaRequest,
  type RemoveNodeRequest,
  type ReplicaRequest,
  reply,
  type Seed,
  type TransferRequest,
  type VoteRequest,
  type ZoneRequest,
} from './cluster-messages.ts';
import type { Identity } from './identity.ts';
import { samePorts } from './node-ports.ts';
import { type RemovalGuard, RemovalGuards } from './removal-guards.ts';

const GUEST_TIMEOUT_MS = 2_000;
const RETRY_MS = 50;
const TRANSFER_TIMEOUT_MS = 5_000;
const MOVED_PAUSE_MS = 2_000;
const SEE_TABLETS = 'See "folkmoot tablets" and "folkmoot status", and try again.';
/** Every release answers with these words. */
const UNKNOWN_REQUEST = 'the request is not of this version';
/** For the operator of a node that wants to join. */
const strangerTo = (member: string): string =>
  `the nodes of this cluster know a secret, and this one does not: copy the file peer-secret from the data folder of ${member} into this node's; it is taken over within seconds`;

const GUEST_REQUESTS: ReadonlySet<ClusterRequest['type']> = new Set([
  'hello',
  'join',
  'rebuildNode',
  'identify',
  'inventory',
  'vote',
  'returnVote',
]);

type OperatorRequest = ReplicaRequest | TransferRequest | RemoveNodeRequest | FactorRequest | ZoneRequest;
type MetadataRequest = Exclude<
  ClusterRequest,
  HelloRequest | TransferRequest | VoteRequest | IdentifyRequest | InventoryRequest
>;

export interface AdministrationOptions {
  readonly clock: Clock;
  readonly metadata: MetadataGroup;
  readonly identity: () => Identity;
  readonly host: () => TabletHost | null;
  readonly leaderOf: (tablet: TabletId) => NodeId;
  readonly isAlive: (node: NodeId) => boolean;
  readonly balancer: Pick<Balancer, 'grant' | 'record'>;
  /** This node has lost its replica of the metadata group and has no other one yet. */
  readonly isDamaged: () => boolean;
  /** As `ClusterReply.readsWell`. */
  readonly readsWell: () => boolean;
  /** Another node says that of itself. */
  readonly heardDamaged: (node: NodeId) => void;
  readonly vote: (request: VoteRequest) => Promise<ClusterReply>;
  readonly identify: (request: IdentifyRequest) => Promise<ClusterReply>;
  readonly calls: PeerCalls;
  readonly seeds: () => Seed[];
  readonly hasUsers: () => boolean;
  /** Where this node listens, and where others find it. */
  readonly hosts: () => readonly string[];
  readonly logger: Logger;
}

export class Administration {
  readonly #options: AdministrationOptions;
  #confirming = new Set<TabletId>();
  readonly #removalGuards = new RemovalGuards();
  #moving = false;

  constructor(options: AdministrationOptions) {
    this.#options = options;
    options.calls.serve(Service.cluster, (_from, bytes, respond) => {
      const request = decodeRequest(bytes);
      if (request === null) respond(encode(reply({ error: UNKNOWN_REQUEST })));
      else void this.#answer(request, false).then((answer) => respond(encode(answer)));
    });
  }

  /** Has a section of the catalog asked before a node is removed. */
  guardRemoval(section: string, guard: RemovalGuard): void {
    this.#removalGuards.add(section, guard);
  }

  holdRemovals(isNeeded: (node: NodeId) => boolean): void {
    this.#removalGuards.hold(isNeeded);
  }

  /** Whether a door or a section of the catalog still depends on a node that is being removed. */
  isNeeded(transaction: Transaction, node: NodeId): boolean {
    return this.#removalGuards.needs(transaction, node);
  }

  /** A process that is not a member asks. */
  readonly guest: GuestHandler = (bytes, respond, isProven) => {
    const request = decodeRequest(bytes);
    if (request === null || !GUEST_REQUESTS.has(request.type)) {
      respond(encode(reply({ error: 'only members may ask for this' })));
      return;
    }
    if (request.type === 'join' && !isProven && this.#refusesStrangers(request.host)) {
      respond(encode(reply({ error: strangerTo('a node that has it') })));
      return;
    }
    void this.#answer(request, true).then((answer) => respond(encode(answer)));
  };

  /** Who has users does not give everything they may see to whoever knows an address. */
  #refusesStrangers(host: string): boolean {
    const { hasUsers, hosts } = this.#options;
    return hasUsers() && ![host, ...hosts()].every(isLoopback);
  }

  /** Asks a process at an address as a guest; null when it cannot be reached or does not understand. */
  async ask(
    transport: Transport,
    seed: { host: string; port: number },
    request: ClusterRequest,
  ): Promise<ClusterReply | null> {
    try {
      return decodeReply(await transport.guestCall(seed.host, seed.port, encode(request), GUEST_TIMEOUT_MS));
    } catch (error) {
      const verdict = error instanceof GuestCallError && request.type === 'join' ? error.verdict : undefined;
      if (verdict === Verdict.unproven) return reply({ error: strangerTo(seed.host) });
      if (verdict === Verdict.declined) return reply({ error: (error as GuestCallError).message });
      if (verdict === Verdict.version) return reply({ error: cannotRunBeside(`the release on ${seed.host}`) });
      // Seeds that are not up yet are an ordinary sight while a cluster starts.
      this.#options.logger.debug({ seed, error: String(error) }, 'a member could not be asked');
      return null;
    }
  }

  /** Carries out a request of an operator on this node, passing it on as needed. Rejects with the reason. */
  async request(request: OperatorRequest): Promise<void> {
    const { clock } = this.#options;
    const deadline_ms = clock.monotonic_ms() + TRANSFER_TIMEOUT_MS;
    for (;;) {
      const answer = await this.#answer(request, true);
      if (answer.error !== '') throw errorOf(answer);
      if (!answer.again) return;
      // A leader is being elected: what an operator asks for waits for it, as what clients ask for does.
      if (clock.monotonic_ms() > deadline_ms) throw this.#noLeader(request);
      await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
    }
  }

  #noLeader(request: OperatorRequest): FolkmootError {
    const { leaderOf, identity } = this.#options;
    const leader = leaderOf(request.type === 'transfer' ? request.tablet : METADATA_TABLET);
    const known =
      leader === 0
        ? 'this node knows of none'
        : `node ${leader === identity().node ? `${leader}, this one,` : leader} leads as far as this node knows`;
    return new FolkmootError(
      'UNAVAILABLE',
      `no leader has carried this out within ${TRANSFER_TIMEOUT_MS / 1_000} s: ${known}`,
      `Ask another node, or start the nodes that are down. ${LAST_RESORT}`,
    );
  }

  /** A replica of this node is lost. `generation` of the answer is that of the lost one. */
  rebuildReplica(request: RebuildReplicaRequest): Promise<ClusterReply> {
    return this.#answer(request, true);
  }

  /** Makes `node` the leader of the tablet, and the one that leadership returns to; resolves when it is. */
  async transfer(tablet: TabletId, node: NodeId): Promise<void> {
    if (tablet !== METADATA_TABLET && this.#options.isAlive(node)) {
      // What is wrong with tablet or node is said below.
      await this.request({ type: 'chooseLeader', tablet, node }).catch((error: unknown) =>
        this.#options.logger.warn({ tablet, error: String(error) }, 'the chosen leader was not recorded'),
      );
    }
    await this.request({ type: 'transfer', tablet, node });
    const { clock, leaderOf } = this.#options;
    const deadline_ms = clock.monotonic_ms() + TRANSFER_TIMEOUT_MS;
    while (leaderOf(tablet) !== node) {
      if (clock.monotonic_ms() > deadline_ms)
        throw new FolkmootError('TIMED_OUT', 'the node did not become leader in time', SEE_TABLETS);
      await new Promise<void>((resolve) => clock.after(10, resolve));
    }
  }

  /** This node's record says something else than it is now: has it changed, and asks again later if that fails. */
  move(record: NodeRecord, self: Omit<MoveRequest, 'type' | 'node'>): void {
    if (this.#moving || (isSameNode(record, self) && isSameAnnouncement(record.announced, self.announced))) return;
    const { name, host, zone, ports, announced } = self;
    this.#moving = true;
    void this.#answer({ type: 'move', node: record.id, name, host, zone, ports, announced }, true).then((answer) => {
      const isDone = answer.error === '' && !answer.again;
      this.#options.clock.after(isDone ? MOVED_PAUSE_MS : 0, () => {
        this.#moving = false;
      });
    });
  }

  /** The leader of a tablet says that the members are what the metadata asks for. */
  confirm(tablet: TabletId, record: TabletRecord): void {
    if (isConfirmed(record) || this.#confirming.has(tablet)) return;
    this.#confirming.add(tablet);
    const node = this.#options.identity().node;
    const { replicas, confirmed } = record;
    void this.#answer({ type: 'confirm', tablet, node, replicas, confirmed }, true).finally(() =>
      this.#confirming.delete(tablet),
    );
  }

  /** Whether the leader of the metadata has this very record. One that is too old to tell is taken to have it. */
  async isNewest(record: TabletRecord): Promise<boolean> {
    const { error, again } = await this.#answer(
      { type: 'checkRecord', tablet: record.id, key: placementKey(record) },
      true,
    );
    return error === '' ? !again : error === UNKNOWN_REQUEST;
  }

  async #answer(request: ClusterRequest, mayPassOn: boolean): Promise<ClusterReply> {
    if (isVote(request)) return await this.#options.vote(request);
    const { clusterId, node, recovery } = this.#options.identity();
    if (clusterId === '') return reply({ again: true });
    if (request.type === 'hello') return this.#hello(request);
    if (request.type === 'inventory')
      return reply({ clusterId, node, ...(recovery && { inventory: recovery.inventory, plan: recovery.plan }) });
    if (request.type === 'identify') return await this.#options.identify(request);
    if (request.type === 'rebuildNode' && request.clusterId !== clusterId) {
      return reply({ error: `this node belongs to cluster ${clusterId}` });
    }
    try {
      if (request.type === 'transfer') return await this.#transfer(request, mayPassOn);
      if (!this.#options.metadata.leading) return await this.#passOn(METADATA_TABLET, request, mayPassOn);
      return await this.#change(request);
    } catch (error) {
      if (error instanceof NotMetadataLeader) return reply({ again: true });
      return errorReply(error);
    }
  }

  #hello(request: HelloRequest): ClusterReply {
    const { clusterId, node } = this.#options.identity();
    const { state } = this.#options.metadata;
    const damaged = this.#options.isDamaged();
    if (request.damaged !== undefined) this.#options.heardDamaged(request.damaged);
    if (request.node !== undefined && state.removed.has(request.node)) {
      return { ...errorReply(removedError(state, request.node)), clusterId, node };
    }
    return reply({ clusterId, node, damaged, readsWell: this.#options.readsWell(), seeds: this.#options.seeds() });
  }

  /** Carries out a change of the metadata on its leader. */
  async #change(request: MetadataRequest): Promise<ClusterReply> {
    const { balancer, logger } = this.#options;
    switch (request.type) {
      case 'join':
        return await this.#join(request);
      case 'move':
        return await this.#moveNode(request);
      case 'rebuildReplica': {
        const { before } = await balancer.record((state) => withLostReplica(state, request.tablet, request));
        return reply({ generation: lostGeneration(tabletOf(before, request.tablet), request.node) });
      }
      case 'rebuildNode':
        return await this.#rebuildNode(request);
      case 'setReplicationFactor':
        await balancer.grant(request);
        logger.info({ factor: request.factor }, 'the replication factor was changed');
        return reply({});
      case 'removeNode':
        await balancer.grant(request, (transaction, state) => {
          if (request.isForced !== true) this.askGuards(transaction, state, request.node);
        });
        logger.info({ member: request.node }, 'a node is being removed');
        return reply({});
      case 'checkRecord': {
        const key = await this.#options.metadata.write((_, state) => placementKey(tabletOf(state, request.tablet)));
        return reply({ again: key !== request.key });
      }
      case 'confirm':
        return await this.#confirm(request);
      default:
        await balancer.grant(request);
        return reply({});
    }
  }

  /** Throws when a section of the catalog cannot do without the node, or one that would go with it. */
  askGuards(transaction: Transaction, { nodes }: Metadata, node: NodeId): void {
    const isMember = (other: NodeId): boolean => nodes.has(other) && nodes.get(other)?.leaving !== true;
    for (const { id } of meantBy(nodes.values(), node))
      if (isMember(id)) this.#removalGuards.check(transaction, id, { stays: isMember, isAlive: this.#options.isAlive });
  }

  async #rebuildNode(request: RebuildNodeRequest): Promise<ClusterReply> {
    const { after } = await this.#options.balancer.record((state) => withLostNode(state, request.epoch, request));
    const generation = after.nodes.get(request.node)?.metadataGeneration ?? 1;
    const group = this.#options.host()?.get(METADATA_TABLET);
    if (group === undefined) return reply({ again: true });
    const wanted = replicaId(request.node, generation);
    const lostIsGone = [...membersOf(group.confState)].every(
      (replica) => nodeOf(replica) !== request.node || replica === wanted,
    );
    return lostIsGone ? reply({ generation }) : reply({ again: true });
  }

  #passOn(tablet: TabletId, request: ClusterRequest, mayPassOn: boolean): Promise<ClusterReply> {
    const leader = this.#options.leaderOf(tablet);
    if (!mayPassOn || leader === 0 || leader === this.#options.identity().node) {
      return Promise.resolve(reply({ again: true }));
    }
    return new Promise((resolve) => {
      this.#options.calls.call(leader, Service.cluster, encode(request), (bytes) => {
        resolve((bytes === null ? null : decodeReply(bytes)) ?? reply({ again: true }));
      });
    });
  }

  async #join(request: JoinRequest): Promise<ClusterReply> {
    const { metadata, identity, seeds, logger } = this.#options;
    const node = await metadata.write((transaction, state) => {
      const { cluster } = state;
      // The joining node takes a version below the floor for an older release (joining.ts), so it waits for the rise.
      if (cluster === null || (cluster.version ?? FIRST_VERSION) < FLOOR_VERSION) throw new NotMetadataLeader();
      const record = admit(state, cluster, request);
      if (state.nodes.has(record.id)) return record.id;
      putNode(transaction, record);
      putCluster(transaction, { ...cluster, nextNode: Math.max(cluster.nextNode, record.id + 1) });
      return record.id;
    });
    logger.info({ member: node, host: request.host, name: request.name }, 'a node has joined');
    const { clusterId, isStrict = false } = identity();
    const clusterVersion = metadata.state.cluster?.version ?? FIRST_VERSION;
    return reply({ clusterId, node, seeds: seeds(), isStrict, clusterVersion });
  }

  /** A member has come back under another address or with other ports. */
  async #moveNode(request: MoveRequest): Promise<ClusterReply> {
    await this.#options.metadata.write((transaction, state) => {
      const record = state.nodes.get(request.node);
      if (record === undefined) throw new Error(`there is no node ${request.node}`);
      const { name, host, zone, ports, announced } = request;
      putNode(transaction, { ...record, name, host, zone, ports, announced });
    });
    this.#options.logger.info({ member: request.node, host: request.host }, 'a node has a new address');
    return reply({});
  }

  /**
   * What the leader has reached may not be what is wanted any more; then it goes on and says so again. A move that is called off
   * brings an earlier list of replicas back, which a late message must not confirm.
   */
  async #confirm({ tablet, replicas, confirmed }: ConfirmRequest): Promise<ClusterReply> {
    await this.#options.metadata.write((transaction, state) => {
      const record = tabletOf(state, tablet);
      const isCurrent = String(replicas) === String(record.replicas) && String(confirmed) === String(record.confirmed);
      if (isCurrent) putTablet(transaction, { ...record, confirmed: record.replicas });
    });
    return reply({});
  }

  async #transfer(request: TransferRequest, mayPassOn: boolean): Promise<ClusterReply> {
    const tablet = this.#options.host()?.get(request.tablet);
    if (tablet === undefined || !tablet.raft.isLeader) return this.#passOn(request.tablet, request, mayPassOn);
    const to = tablet.confState.voters.find((replica) => nodeOf(replica) === request.node);
    if (to === undefined)
      throw new FolkmootError(
        'CONFLICT',
        `node ${request.node} has no voting replica of tablet ${request.tablet}`,
        SEE_TABLETS,
      );
    if (to === tablet.replica || to === tablet.transferee) return reply({});
    if (!tablet.transferLeadership(to))
      throw new FolkmootError('CONFLICT', 'the tablet cannot be handed over now', SEE_TABLETS);
    this.#options.host()?.markDirty(tablet);
    return reply({});
  }
}

/** Whether the record says what the node says of itself. */
export function isSameNode(record: NodeRecord, self: Omit<MoveRequest, 'type' | 'node'>): boolean {
  const { name, host, zone, ports } = self;
  return record.name === name && record.host === host && record.zone === zone && samePorts(record.ports, ports);
}

function isSameAnnouncement(a: Announced | undefined, b: Announced | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.host === b.host && samePorts(a.ports, b.ports);
}

function isVote(request: ClusterRequest): request is VoteRequest {
  return request.type === 'vote' || request.type === 'returnVote';
}
