/** Who is alive, who leads what, and the way of an operation to its leader, put together. */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { isRetired } from '../metadata/metadata.ts';
import type { Transport } from '../transport/transport.ts';
import { Channel } from '../transport/types.ts';
import type { NodeId } from '../view.ts';
import { LeaderTable } from './leader-table.ts';
import { LeadershipNews } from './leadership-news.ts';
import { PeerWatch } from './peer-watch.ts';
import { SlotRouter } from './slot-router.ts';
import { SlotTable } from './slot-table.ts';
import { StreamWatch } from './stream-watch.ts';

export interface RoutingOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly liveness: Liveness;
  readonly supportDuration_ms: number;
  readonly requestTimeout_ms: number;
  readonly transport: Transport;
  readonly metadata: MetadataGroup;
  readonly node: { readonly id: NodeId; readonly host: TabletHost | null };
  readonly mayServe: () => boolean;
  readonly viewChanged: () => void;
}

export class Routing {
  readonly leaders: LeaderTable;
  readonly watch: PeerWatch;
  readonly streams: StreamWatch;
  readonly news: LeadershipNews;
  readonly slots: SlotRouter;
  readonly #slotTable = new SlotTable();
  readonly #options: RoutingOptions;

  constructor(options: RoutingOptions) {
    const { clock, logger, liveness, transport, node, mayServe } = options;
    this.#options = options;
    const self = (): NodeId => node.id;
    const leaders = new LeaderTable((tablet) => {
      options.viewChanged();
      this.slots.leaderChanged(tablet);
    });
    this.leaders = leaders;
    this.watch = new PeerWatch({ clock, liveness, leaders, self });
    this.streams = new StreamWatch(transport, liveness, logger, options.supportDuration_ms);
    const send = (bytes: Buffer): void => this.#toEverybody(bytes);
    this.news = new LeadershipNews({ clock, leaders, self, host: () => node.host, send });
    const reachable = (peer: NodeId): boolean => this.watch.isReachable(peer);
    this.slots = new SlotRouter({ clock, self, leaders, reachable, mayServe, patience_ms: options.requestTimeout_ms });
  }

  readonly isAlive = (node: NodeId): boolean => this.watch.isAlive(node);

  /** Whether a node has said that it is to lead nothing. */
  isDrained(node: NodeId): boolean {
    return node === this.#options.node.id ? this.news.draining : this.leaders.isDraining(node);
  }

  /** Whether a node has said that its disk has no room. */
  readonly isFull = (node: NodeId): boolean =>
    node === this.#options.node.id ? this.news.isFull : this.leaders.full.has(node);

  /** Whether a node has said that it lacks a change of users or schemas. */
  isBehind(node: NodeId): boolean {
    return node === this.#options.node.id ? this.news.isBehind : this.leaders.isBehind(node);
  }

  forgetRetiredTablets(): void {
    this.leaders.forget((id) => isRetired(this.#options.metadata.state, id));
  }

  /** What waits in the router runs at once. */
  placesChanged(): void {
    const { metadata, node } = this.#options;
    this.slots.setPlaces(this.#slotTable.of(metadata.state, node.host));
  }

  heardLeaders(from: NodeId, announcement: Buffer): void {
    const { host } = this.#options.node;
    const led = this.leaders.receive(from, announcement);
    if (led === null || host === null) return;
    host.heardLed(from, led);
    host.fullNodes = this.leaders.full;
  }

  tellLeaders(to: NodeId): void {
    this.#options.transport.send(to, Channel.leaders, this.news.announcement());
  }

  #toEverybody(bytes: Buffer): void {
    const { metadata, transport, node } = this.#options;
    for (const peer of metadata.state.nodes.keys()) if (peer !== node.id) transport.send(peer, Channel.leaders, bytes);
  }
}
