/**
 * Connections between nodes under mutual TLS: both sides show a certificate of a node of the cluster's authority, so a process without
 * one can neither join nor listen. The name in the certificate is not compared with the address: any node of the cluster may be
 * anywhere, and its identity is what the handshake of the transport says.
 */

import type { Socket } from 'node:net';
import { acceptTls, dialTls } from '../../base/link/secure.ts';
import type { Shown } from '../../base/link/shown.ts';
import type { TlsContext } from '../../base/link/tls-context.ts';
import { type Connection, formatAddress, type Listener, type Network } from '../../base/network.ts';
import { dialOptions, listenOn, remoteOf, SocketConnection } from '../system/real-network.ts';
import { isOfNode } from './certificate-chain.ts';
import { type CertificateFiles, nodesContext } from './certificate-files.ts';
import { HANDSHAKE_TIMEOUT_MS } from './door-server.ts';
import { type Issued, isRevoked } from './revocations.ts';

export type CertificateSource = Pick<CertificateFiles, 'current' | 'onChange'>;

export class TlsNetwork implements Network {
  readonly #certificates: CertificateSource;
  /** Open connections, with the certificate of the other side. */
  readonly #open = new Map<Socket, Issued>();
  #context: TlsContext | undefined;

  constructor(certificates: CertificateSource) {
    this.#certificates = certificates;
    certificates.onChange(() => {
      this.#context = undefined;
      for (const [socket, issued] of this.#open) {
        if (isRevoked(issued, certificates.current.revocations)) socket.destroy();
      }
    });
  }

  listen(host: string, port: number, onConnection: (connection: Connection) => void): Promise<Listener> {
    return listenOn(host, port, (socket) => this.accept(socket, onConnection));
  }

  /** Takes a socket on which the handshake comes next. One that fails is the other side's affair. */
  accept(socket: Socket, onConnection: (connection: Connection) => void): void {
    const deadline = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS);
    socket.on('error', () => undefined).once('close', () => clearTimeout(deadline));
    const secured = acceptTls(socket, this.#currentContext(), {}, (open, shown) => {
      clearTimeout(deadline);
      if (this.#admit(open, shown)) onConnection(new NodeConnection(open, remoteOf(open)));
    });
    secured.on('error', () => secured.destroy());
  }

  connect(host: string, port: number): Connection {
    const socket = dialTls(dialOptions(host, port), this.#currentContext(), (open, shown) => {
      if (this.#admit(open, shown)) connection.onConnect();
    });
    const connection = new NodeConnection(socket, formatAddress(host, port));
    return connection;
  }

  /** Destroys the socket unless the other side is a node. */
  #admit(socket: Socket, { own, failure }: Shown): boolean {
    if (failure !== null || !isOfNode(own) || isRevoked(own, this.#certificates.current.revocations)) {
      socket.destroy(new Error(failure?.text ?? 'the certificate of the other side is revoked, or not that of a node'));
      return false;
    }
    this.#open.set(socket, own);
    socket.once('close', () => this.#open.delete(socket));
    return true;
  }

  #currentContext(): TlsContext {
    this.#context ??= nodesContext(this.#certificates.current);
    return this.#context;
  }
}

/** Its owner hears nothing before the certificate of the other side is known to be a node's. */
class NodeConnection extends SocketConnection {
  readonly isProven = true;

  protected override connected(): void {}
}
