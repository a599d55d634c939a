/**
 * Connections between nodes under mutual TLS: both sides show a certificate of a node of the cluster's authority, so a process without
 * one can neither join nor listen. The name in the certificate is not compared with the address: any node of the cluster may be
 * anywhere, and its identity is what the handshake of the transport says.
 */

import {
  createSecureContext,
  createServer,
  type SecureContext,
  type Server,
  type TLSSocket,
  connect as tlsConnect,
} from 'node:tls';
import { type Connection, formatAddress, type Listener, type Network } from '../../base/network.ts';
import { listenOn, remoteOf, SocketConnection } from '../system/real-network.ts';
import { sharedLookup } from '../system/shared-lookup.ts';
import { isOfNode } from './certificate-chain.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { HANDSHAKE_TIMEOUT_MS } from './door-server.ts';
import { type Issued, isRevoked } from './revocations.ts';

export type CertificateSource = Pick<CertificateFiles, 'current' | 'onChange'>;

export class TlsNetwork implements Network {
  readonly #certificates: CertificateSource;
  /** Open connections, with the certificate of the other side. */
  readonly #open = new Map<TLSSocket, Issued>();
  /** For dialling. Making one parses the key and the certificates, which holds the event loop for milliseconds. */
  #context: SecureContext | undefined;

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
    return listenOn(this.server(onConnection), host, port);
  }

  /** One that does not listen yet. */
  server(onConnection: (connection: Connection) => void): Server {
    const server: Server = createServer(
      {
        ...this.#credentials(),
        requestCert: true,
        rejectUnauthorized: true,
        noDelay: true,
        keepAlive: true,
        handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      },
      (socket) => {
        if (this.#admit(socket)) onConnection(new NodeConnection(socket, remoteOf(socket)));
        else socket.destroy();
      },
    );
    // A handshake that fails is the other side's affair; it is told by TLS itself.
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    this.#certificates.onChange(() => server.setSecureContext(this.#credentials()));
    return server;
  }

  connect(host: string, port: number): Connection {
    this.#context ??= createSecureContext(this.#credentials());
    const socket = tlsConnect({
      secureContext: this.#context,
      host,
      port,
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined,
      lookup: sharedLookup,
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 30_000);
    socket.once('secureConnect', () => {
      if (!this.#admit(socket))
        socket.destroy(new Error('the certificate of the other side is revoked, or not that of a node'));
    });
    return new NodeConnection(socket, formatAddress(host, port), 'secureConnect');
  }

  #admit(socket: TLSSocket): boolean {
    const issued = socket.getPeerCertificate();
    if (!socket.authorized || !isOfNode(issued)) return false;
    if (isRevoked(issued, this.#certificates.current.revocations)) return false;
    this.#open.set(socket, issued);
    socket.once('close', () => this.#open.delete(socket));
    return true;
  }

  #credentials() {
    const { ca, certificate, key } = this.#certificates.current;
    return { ca, cert: certificate, key, minVersion: 'TLSv1.2' as const };
  }
}

/** Its owner hears nothing before the certificate of the other side is known to be a node's. */
class NodeConnection extends SocketConnection {
  readonly isProven = true;
}
