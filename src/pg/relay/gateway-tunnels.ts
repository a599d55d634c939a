/**
 * The connections of other nodes' gateways to the server of this one. A node that stands still or has lost its power closes none of them, and
 * PostgreSQL would keep the locks of its clients for ever: so they end when the node is considered dead.
 */
import type { Duplex } from 'node:stream';
import type { NodeId } from '../../cluster/view.ts';

export class GatewayTunnels {
  readonly #byNode = new Map<NodeId, Set<Duplex>>();
  /** One that was never heard may just have started, or this node has. */
  readonly #heard = new Set<NodeId>();

  add(node: NodeId, stream: Duplex): void {
    const streams = this.#byNode.get(node) ?? new Set();
    this.#byNode.set(node, streams);
    streams.add(stream);
    stream.once('close', () => streams.delete(stream));
  }

  /** To be called often. */
  endThoseOfDeadNodes(isAlive: (node: NodeId) => boolean): void {
    for (const [node, streams] of this.#byNode) {
      if (isAlive(node)) this.#heard.add(node);
      else if (this.#heard.delete(node)) for (const stream of streams) stream.destroy();
    }
  }
}
