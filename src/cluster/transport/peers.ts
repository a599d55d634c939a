/** The ways to the other nodes, put together: frames, calls, typed procedures, and tunnels by name. */
import { assert } from '../../base/assert.ts';
import type { Connection } from '../../base/network.ts';
import type { NodeId } from '../view.ts';
import { PeerCalls } from './calls.ts';
import { Rpc } from './rpc.ts';
import { Transport } from './transport.ts';
import type { TunnelHandler, TunnelRoute, Tunnels } from './tunnel.ts';
import { defaultTransportOptions, type TransportCallbacks, type TransportWorld } from './types.ts';

/** A node that comes back is needed soon, and a refused or failed connection attempt costs little. */
const RECONNECT_MS_MAX = 250;

export type PeersOptions = TransportWorld & {
  readonly snapshotBytesPerSecond?: number | undefined;
};

export class Peers implements Tunnels {
  readonly transport: Transport;
  readonly calls: PeerCalls;
  readonly rpc: Rpc;
  readonly #tunnels = new Map<string, TunnelHandler>();

  constructor(options: PeersOptions, self: () => NodeId, events: Omit<TransportCallbacks, 'onTunnel'>) {
    const { network, clock, logger, prng, snapshotBytesPerSecond } = options;
    this.transport = new Transport(
      { network, clock, logger, prng: prng.fork() },
      { ...events, onTunnel: (from, header) => this.#acceptTunnel(from, header) },
      {
        reconnect_ms_max: RECONNECT_MS_MAX,
        bulk_bytes_per_second: snapshotBytesPerSecond ?? defaultTransportOptions.bulk_bytes_per_second,
      },
    );
    this.calls = new PeerCalls(this.transport, logger);
    this.rpc = new Rpc({ clock, calls: this.calls, self, versionOf: (node) => this.transport.versionOf(node) });
  }

  ids(): NodeId[] {
    return this.transport.peers().map(({ node }) => node);
  }

  openTunnel(node: NodeId, name: string, argument?: string): Connection {
    return this.transport.openTunnel(node, Buffer.from(argument === undefined ? name : `${name}\0${argument}`));
  }

  tunnelRoute(node: NodeId, name: string, argument: string): TunnelRoute | null {
    return this.transport.tunnelRoute(node, Buffer.from(`${name}\0${argument}`));
  }

  serveTunnel(name: string, handler: TunnelHandler): void {
    assert(!this.#tunnels.has(name), 'the tunnels of a name have one handler');
    this.#tunnels.set(name, handler);
  }

  #acceptTunnel(from: NodeId, header: Buffer): ((connection: Connection) => void) | string {
    const [name = '', argument = ''] = header.toString('utf8').split('\0');
    const handler = this.#tunnels.get(name);
    return handler === undefined ? `nobody takes tunnels of the name ${name}` : handler(from, argument);
  }
}
