/** On a gateway's node: its links to the relays before the servers of one group (relay.ts). */
import { randomUUID } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import type { Connection } from '../../base/network.ts';
import type { NodeId } from '../../cluster/view.ts';
import { ConnectionStream } from './connection-stream.ts';
import { Multiplexer } from './multiplexer.ts';

/** After a link could not be made. */
const RETRY_MS = 1_000;
/** Links, and with them the other nodes' threads, end so long after the last client, or with their last connection. */
const UNUSED_MS = 10_000;

interface Link {
  readonly node: NodeId;
  readonly token: string;
  readonly request: Connection;
  readonly multiplexer: Multiplexer;
  isAttached: boolean;
}

export class GatewayLinks {
  readonly #clock: Clock;
  readonly #request: (node: NodeId, token: string) => Connection;
  /** Those that take new connections. */
  readonly #links = new Map<NodeId, Link>();
  readonly #retryAt_ms = new Map<NodeId, number>();
  #usedAt_ms = Number.NEGATIVE_INFINITY;

  /** `request` opens the tunnel that asks a node for a link. */
  constructor(clock: Clock, request: (node: NodeId, token: string) => Connection) {
    this.#clock = clock;
    this.#request = request;
  }

  /** Null while that node's relay cannot call back. */
  connect(node: NodeId): Duplex | null {
    const link = this.#linkTo(node);
    if (link === null) return null;
    const { multiplexer } = link;
    const { arrivals } = multiplexer;
    return new ConnectionStream(multiplexer.open()).once('close', () => {
      // A network may forget one TCP connection, and tell neither end.
      if (multiplexer.arrivals === arrivals) this.#retire(link);
    });
  }

  /** A relay calls back: who takes its tunnel, or why nobody does. */
  accept(from: NodeId, token: string): ((connection: Connection) => void) | string {
    const link = this.#links.get(from);
    if (link?.token !== token || link.isAttached) return 'this link is not wanted any more';
    return (connection) => {
      link.isAttached = true;
      connection.onData = (chunk) => link.multiplexer.receive(chunk);
      connection.onClose = (error) => this.#end(link, error);
      link.multiplexer.attach(connection);
    };
  }

  /**
   * To be called often, with the other nodes whose servers are alive. While the gateway has clients it keeps a link to each, so that
   * no failover waits for a thread to start. One that comes back gets a new link, since TCP may take long to revive the old one.
   */
  keep(nodes: readonly NodeId[], hasClients: boolean): void {
    if (hasClients) this.#usedAt_ms = this.#clock.monotonic_ms();
    const isUsed = this.#clock.monotonic_ms() - this.#usedAt_ms < UNUSED_MS;
    for (const link of this.#links.values())
      if ((!isUsed && link.multiplexer.size === 0) || !nodes.includes(link.node)) this.#retire(link);
    if (isUsed) for (const node of nodes) this.#linkTo(node);
  }

  #linkTo(node: NodeId): Link | null {
    const known = this.#links.get(node);
    if (known !== undefined) return known;
    if (this.#clock.monotonic_ms() < (this.#retryAt_ms.get(node) ?? 0)) return null;
    const token = randomUUID();
    const request = this.#request(node, token);
    const link = { node, token, request, multiplexer: new Multiplexer(this.#clock), isAttached: false };
    request.onClose = (error) => this.#end(link, error);
    this.#links.set(node, link);
    return link;
  }

  /** Its connections go on, and it ends with the last one. */
  #retire(link: Link): void {
    this.#forget(link);
    if (link.multiplexer.size === 0 || !link.isAttached) link.request.destroy();
    else link.multiplexer.onIdle = () => link.request.destroy();
  }

  #end(link: Link, error: Error | null): void {
    this.#forget(link);
    link.request.destroy();
    link.multiplexer.end(error ?? new Error(`the link to node ${link.node} was closed`));
  }

  #forget(link: Link): void {
    if (this.#links.get(link.node) !== link) return;
    this.#links.delete(link.node);
    if (!link.isAttached) this.#retryAt_ms.set(link.node, this.#clock.monotonic_ms() + RETRY_MS);
  }
}
