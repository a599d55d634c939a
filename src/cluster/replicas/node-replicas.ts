/** This node's replicas, put together: they are made, led, rebuilt and removed as the metadata and the nodes' health say. */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Scheduler } from '../../base/scheduler.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { NodeHealth } from '../health/node-health.ts';
import { isSteady } from '../leadership/standing.ts';
import { TabletDrain } from '../leadership/tablet-drain.ts';
import { TabletLeaders } from '../leadership/tablet-leaders.ts';
import type { ClusterMembership } from '../membership/cluster-membership.ts';
import type { LocalNode } from '../membership/local-node.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { FIRST_NODE, METADATA_FOUNDERS, METADATA_TABLET, type Metadata } from '../metadata/metadata.ts';
import type { Routing } from '../routing/routing.ts';
import { rangesOf } from '../routing/slot-table.ts';
import type { Peers } from '../transport/peers.ts';
import type { TabletId } from '../view.ts';
import { LocalReplicas } from './local-replicas.ts';
import { makeHost } from './make-host.ts';
import { Rebuild, refuseAlone, refuseStrangers } from './rebuild.ts';
import type { SizeSurvey } from './size-survey.ts';
import { TabletDuties } from './tablet-duties.ts';
import { TabletMembers } from './tablet-members.ts';
import { UnreadReplicas } from './unread-replicas.ts';

/** More than a jumbo frame. */
const PROBE_BYTES = 10_000;

export interface ReplicaEvents {
  readonly leadershipChanged: (tablet: Tablet) => void;
  readonly applied: (tablet: Tablet) => void;
  readonly lost: (tablet: TabletId) => void;
  /** Replicas have been made or removed. */
  readonly placesChanged: () => void;
}

export interface NodeReplicasOptions {
  readonly node: LocalNode;
  readonly peers: Peers;
  readonly metadata: MetadataGroup;
  readonly routing: Routing;
  readonly membership: ClusterMembership;
  readonly sizes: SizeSurvey;
  readonly clusterClock: Clock;
  readonly scheduler: Scheduler;
  readonly events: ReplicaEvents;
}

export class NodeReplicas {
  readonly health: NodeHealth;
  readonly leaders: TabletLeaders;
  readonly drain: TabletDrain;
  readonly rebuild: Rebuild;
  readonly unread: UnreadReplicas;
  readonly #options: NodeReplicasOptions;
  readonly #local: LocalReplicas;
  readonly #duties: TabletDuties;

  constructor(parts: NodeReplicasOptions) {
    this.#options = parts;
    const { node, peers, routing, membership } = parts;
    const { options } = node;
    const { rpc, transport } = peers;
    const { administration, ask } = membership;
    const common = { ...options, administration, ask, host: () => node.host, metadata: () => parts.metadata.state };
    this.#local = new LocalReplicas(options.logger, options.failed, parts.sizes);
    const own = { ...common, rpc, self: () => node.id, machineOf: node.identity.machineOf };
    this.health = new NodeHealth({
      ...own,
      peers: () => peers.ids(),
      nameOf: (peer) => parts.metadata.state.nodes.get(peer)?.name ?? `node ${peer}`,
      isConnected: (peer) => transport.connected(peer),
      readsFailedFor_ms: () => node.host?.failedReads.lasted_ms ?? 0,
      isDeaf: (peer) => peers.calls.peerSilent(peer),
      probe: async (peer) => {
        const place = transport.triedPlace(peer);
        return place !== undefined && (await ask(place, { type: 'hello', padding: ' '.repeat(PROBE_BYTES) })) !== null;
      },
    });
    const leaders = new TabletLeaders({ ...own, routing, health: this.health });
    const members = new TabletMembers({
      logger: options.logger,
      isSteady: (peer) => isSteady(leaders.standingOf(peer)),
      handOver: (tablet, heirs) => leaders.handOver(tablet, 'unfit', heirs),
      machineOf: own.machineOf,
      locationOf: (peer) => parts.metadata.state.nodes.get(peer) ?? { zone: '', host: '' },
      isNewest: (record) => administration.isNewest(record),
    });
    this.leaders = leaders;
    this.drain = new TabletDrain({ ...own, leaders, news: routing.news });
    this.#duties = new TabletDuties({ ...own, leaders, members });
    this.unread = new UnreadReplicas(own);
    this.rebuild = new Rebuild({
      ...common,
      identity: () => node.identity.current,
      others: () => membership.addresses.others(),
      lostNamed: () => this.sync(),
      discardDamaged: () => node.storage?.discardDamaged() ?? Promise.resolve(),
    });
  }

  /** Opens the replicas, meets the peers, and starts. Null when the node was stopped meanwhile. */
  async enter(): Promise<TabletHost | null> {
    const { node, peers, metadata, membership } = this.#options;
    const { liveness, listenHost = node.self.host } = node.options;
    const { clusterId, epoch, seeds, begun } = node.identity.current;
    const firstBatch = node.storage?.wal.durableBatch ?? 0;
    const host = this.#open();
    // Peers dial a newcomer as soon as the metadata names it: it must know them before it does anything slow.
    metadata.refresh();
    membership.links.search.learn(seeds);
    // Also finds damage in a replica that could not be read above, because a snapshot was replacing its state.
    await host.settleDamage();
    // Without the metadata nobody knows which keys are whose, so the node is rebuilt as a whole.
    if (begun && host.get(METADATA_TABLET) === undefined) {
      host.loseAll('the metadata of this node is lost');
      await host.settleDamage();
    }
    await membership.copies.enter(firstBatch);
    const isDamaged = begun && host.get(METADATA_TABLET) === undefined;
    if (metadata.state.nodes.size === 0) membership.links.connect(seeds);
    peers.transport.setIdentity({ clusterId, nodeId: node.id, epoch, place: membership.place });
    const live = liveness.start({ node: node.id, epoch, clusterId, host: listenHost, port: node.listenPort });
    if (isDamaged) {
      await this.rebuild.restoreMetadata();
      if (node.isStopped) return null;
    } else if (host.get(METADATA_TABLET) === undefined) {
      const founders = node.id === FIRST_NODE ? METADATA_FOUNDERS : null;
      await host.create([{ id: METADATA_TABLET, replica: replicaId(node.id, 1), founders }]);
    }
    if (!begun) await node.identity.change({ begun: true });
    // Without liveness a leader would find no support and step down again.
    await live;
    host.start();
    return host;
  }

  #open(): TabletHost {
    const { node, peers, routing, membership, clusterClock, scheduler, events } = this.#options;
    const { storage } = node;
    assert(storage !== null, 'storage is open before the node enters its cluster');
    const metadata = (): Metadata => this.#options.metadata.state;
    const host = makeHost({
      ...events,
      copies: membership.copies,
      options: { ...node.options, clock: clusterClock },
      identity: node.identity.current,
      storage,
      transport: peers.transport,
      scheduler,
      metadata,
      rangesOf: (tablet, content) => rangesOf(metadata(), tablet, content),
      handOver: (tablet) => this.leaders.handOver(tablet, 'unfit'),
      hasHeir: (tablet) => this.leaders.hasHeir(tablet),
      roomChanged: () => {
        routing.news.announce();
        // A full leader that waited for the next step would use up its log meanwhile, and then give writes back.
        clusterClock.endOfTurn(() => node.isStopped || this.#duties.step());
      },
      isSound: (peer) => routing.isAlive(peer) && !routing.isFull(peer),
    });
    node.host = host;
    host.fullNodes = routing.leaders.full;
    // What the log held is in the replicas now.
    node.storage = { ...storage, recovery: { groups: new Map(), damage: [], tornTail: false } };
    refuseStrangers(host, node.id);
    if (membership.addresses.elsewhere().length === 0) refuseAlone(host, storage.store);
    return host;
  }

  /** Makes and removes replicas as the metadata says. */
  sync(): void {
    const { node, metadata, events } = this.#options;
    if (node.host !== null && !node.isStopped)
      this.#local.sync(node.host, node.id, () => metadata.state, events.placesChanged);
  }

  leadershipChanged(tablet: Tablet): void {
    this.leaders.changed(tablet);
    this.#duties.wake();
  }

  /** To be called a few times a second. */
  step(): void {
    this.health.step();
    this.#duties.step();
    this.leaders.reviewSupport();
    this.unread.step();
    this.rebuild.step();
  }

  async stop(): Promise<void> {
    const { host } = this.#options.node;
    this.rebuild.stop();
    host?.waitNoMore();
    await this.#local.idle();
    await this.#options.node.host?.stop();
  }
}
