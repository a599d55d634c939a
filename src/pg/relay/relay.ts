/**
 * Other nodes' clients reach this node's PostgreSQL server through a relay thread, so that they cost its serving thread nothing.
 * Node.js cannot hand an accepted socket to another thread, least of all one with TLS. So the thread calls back:
 *
 *   gateway's node                              server's node
 *   opens the tunnel `REQUEST_TUNNEL`  ──────>  serving thread
 *   takes the tunnel `LINK_TUNNEL`     <──────  relay thread  <──>  PostgreSQL
 *
 * Both go to the usual peer port. The link carries all pooled connections (multiplexer.ts). The request carries nothing, but the
 * link ends with it, and so with whatever ends tunnels: a dead or removed node, a revoked certificate, an injected partition.
 */
import type { TunnelRoute } from '../../cluster/transport/tunnel.ts';

export const REQUEST_TUNNEL = 'postgres-relay';
export const LINK_TUNNEL = 'postgres-link';

export interface RelayRequest {
  readonly route: TunnelRoute;
  readonly socketPath: string;
  /**
   * In shared memory: the monotonic time, in ms, until which statements may be passed to the server. The serving thread, which
   * fences a primary without a lease, keeps moving it. So a primary is not read while that thread stands still.
   */
  readonly deadline: BigInt64Array;
  /** Asked for each new connection to the server, before anything is sent on it. */
  readonly takesClients: () => boolean;
  readonly onEnd: () => void;
}

export interface Relay {
  /** Returns what ends the link. */
  link(request: RelayRequest): () => void;
}
