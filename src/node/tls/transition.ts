/**
 * How a node reaches its peers. A cluster turns TLS on by three rolling restarts, in each of which a node can talk to
 * those of the step before:
 *
 *   no certificates   takes plain, dials plain
 *   accept            takes both,  dials plain
 *   use               takes both,  dials TLS
 *   require           takes TLS,   dials TLS
 */
import type { Socket } from 'node:net';
import type { Network } from '../../base/network.ts';
import { ClusterSecret, type SecretCopy } from '../../cluster/transport/cluster-secret.ts';
import { type PeerGate, ProvingNetwork } from '../../cluster/transport/proving-network.ts';
import { listenOn, RealNetwork, remoteOf, SocketConnection } from '../system/real-network.ts';
import type { NodeCertificates } from './certificate-folder.ts';
import { HANDSHAKE_TIMEOUT_MS, TLS_HANDSHAKE } from './door-server.ts';
import { type CertificateSource, TlsNetwork } from './peer-network.ts';

export type PeerTls = 'accept' | 'use' | 'require';

/** `secret`: undefined where only certificates count. `gate` is for a node without certificates, since any other is strict. */
export function peerNetwork(
  certificates: CertificateSource | null,
  secret: ClusterSecret | undefined,
  step: PeerTls,
  gate?: PeerGate,
): Network {
  const plain = new RealNetwork();
  if (certificates === null) return secret === undefined ? plain : new ProvingNetwork(plain, secret, gate);
  const tls = new TlsNetwork(certificates);
  if (secret === undefined) return tls;
  const both: Network = {
    connect: (host, port) => plain.connect(host, port),
    listen: (host, port, onConnection) =>
      listenOn(host, port, (socket) =>
        afterFirstByte(socket, (first) => {
          if (first === TLS_HANDSHAKE) tls.accept(socket, onConnection);
          else onConnection(new SocketConnection(socket, remoteOf(socket)));
        }),
      ),
  };
  const proving = new ProvingNetwork(both, secret);
  return {
    listen: (host, port, onConnection) => proving.listen(host, port, onConnection),
    connect: (host, port) => (step === 'use' ? tls : proving).connect(host, port),
  };
}

/** The arguments of `peerNetwork` at one moment, as they can be sent to another thread. */
export interface PeerCredentials {
  readonly certificates: NodeCertificates | undefined;
  readonly secret: SecretCopy | undefined;
  readonly step: PeerTls;
}

export function diallerWith({ certificates, secret, step }: PeerCredentials): Pick<Network, 'connect'> {
  const source = certificates === undefined ? null : { current: certificates, onChange: () => undefined };
  return peerNetwork(source, secret && ClusterSecret.from(secret), step);
}

/** The byte stays to be read. */
function afterFirstByte(socket: Socket, next: (first: number | undefined) => void): void {
  socket.on('error', () => undefined);
  socket.setTimeout(HANDSHAKE_TIMEOUT_MS, () => socket.destroy());
  socket.once('readable', () => {
    const first: Buffer | null = socket.read(1);
    if (first === null) return;
    socket.setTimeout(0);
    socket.unshift(first);
    next(first[0]);
  });
}
