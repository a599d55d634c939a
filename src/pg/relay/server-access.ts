/**
 * The ways between gateways and the servers of one group, at both ends. This node's own server is reached by its Unix socket. Clients'
 * connections to another node share a link to its relay (relay.ts). The gateway's own few connections take a tunnel each.
 */
import { type Duplex, PassThrough } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { connectLinked } from '../../base/link/links.ts';
import type { Connection } from '../../base/network.ts';
import type { Tunnels } from '../../cluster/transport/tunnel.ts';
import type { NodeId, Router } from '../../cluster/view.ts';
import type { LocalServer } from '../server/local-server.ts';
import { ConnectionStream, join } from './connection-stream.ts';
import { GatewayLinks } from './gateway-links.ts';
import { GatewayTunnels } from './gateway-tunnels.ts';
import { LINK_TUNNEL, REQUEST_TUNNEL, type Relay } from './relay.ts';

const TUNNEL = 'postgres';
const NO_SERVER = 'no PostgreSQL runs on this node';
const NOT_READY = 'the PostgreSQL server of this node is not ready';

export interface AccessOptions {
  readonly cluster: Tunnels & Pick<Router, 'view'>;
  readonly clock: Clock;
  readonly relay: Relay;
  /** The name of a tunnel in this group. */
  readonly nameOf: (tunnel: string) => string;
  readonly server: () => Pick<LocalServer, 'state' | 'socketPath'> | null;
  readonly hasClients: () => boolean;
  readonly isAlive: (node: NodeId) => boolean;
}

export class ServerAccess {
  readonly #options: AccessOptions;
  readonly #tunnels = new GatewayTunnels();
  readonly #links: GatewayLinks;
  readonly #deadline = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
  /** The nodes to which links lead. */
  #linked: readonly NodeId[] = [];

  constructor(options: AccessOptions) {
    const { cluster, clock, nameOf } = options;
    this.#options = options;
    this.#links = new GatewayLinks(clock, (node, token) => cluster.openTunnel(node, nameOf(REQUEST_TUNNEL), token));
    cluster.serveTunnel(nameOf(TUNNEL), (from) => this.#acceptTunnel(from));
    cluster.serveTunnel(nameOf(REQUEST_TUNNEL), (from, token) => this.#acceptRequest(from, token));
    cluster.serveTunnel(nameOf(LINK_TUNNEL), (from, token) => this.#links.accept(from, token));
  }

  connect(node: NodeId): Duplex {
    const { cluster, nameOf } = this.#options;
    const server = node === cluster.view().self ? this.#options.server() : null;
    if (server === null) return new ConnectionStream(cluster.openTunnel(node, nameOf(TUNNEL)));
    if (!takesClients(server))
      return new PassThrough().destroy(new FolkmootError('NOT_READY', NOT_READY, 'Try again.'));
    return connectLinked(server.socketPath);
  }

  connectPooled(node: NodeId): Duplex {
    return (this.#linked.includes(node) ? this.#links.connect(node) : null) ?? this.connect(node);
  }

  /** To be called often, with the living nodes that have a server of the group. */
  update(members: readonly NodeId[]): void {
    const view = this.#options.cluster.view();
    this.#linked = members.filter((node) => node !== view.self);
    this.#links.keep(this.#linked, this.#options.hasClients());
    this.#tunnels.endThoseOfDeadNodes(this.#options.isAlive);
  }

  /** This node's server will not have to be fenced before that monotonic time. */
  relayUntil(time_ms: number): void {
    Atomics.store(this.#deadline, 0, BigInt(Math.floor(time_ms)));
  }

  #acceptTunnel(from: NodeId): ((connection: Connection) => void) | string {
    const server = this.#options.server();
    if (server === null) return NO_SERVER;
    if (!takesClients(server)) return NOT_READY;
    return (connection) => join(this.#adopt(from, connection), connectLinked(server.socketPath));
  }

  #acceptRequest(from: NodeId, token: string): ((connection: Connection) => void) | string {
    const { cluster, relay, nameOf } = this.#options;
    const server = this.#options.server();
    if (server === null) return NO_SERVER;
    const route = cluster.tunnelRoute(from, nameOf(LINK_TUNNEL), token);
    if (route === null) return `node ${from} cannot be reached`;
    return (connection) => {
      const request = this.#adopt(from, connection);
      const endLink = relay.link({
        route,
        socketPath: server.socketPath,
        deadline: this.#deadline,
        takesClients: () => takesClients(server),
        onEnd: () => request.destroy(),
      });
      request.on('error', endLink).on('close', endLink).resume();
    };
  }

  #adopt(from: NodeId, connection: Connection): Duplex {
    const stream = new ConnectionStream(connection);
    this.#tunnels.add(from, stream);
    return stream;
  }
}

/** A server that starts takes connections before it shows all that it has shown in its life before. */
function takesClients({ state }: Pick<LocalServer, 'state'>): boolean {
  return state === 'standby' || state === 'primary';
}
