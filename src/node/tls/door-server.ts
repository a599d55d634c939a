/**
 * The listening side of a door, with TLS where the node has certificates. One port takes both: the first byte tells a TLS handshake
 * (16) from everything that the doors' protocols begin with. Without certificates this is a plain server and costs nothing.
 */

import { createServer, type Server, type ServerOpts, type Socket } from 'node:net';
import { isProxied, noteCertificate, noteProxied } from '../../base/client-origin.ts';
import { type Acceptance, acceptTls } from '../../base/link/secure.ts';
import { Lobby } from '../../base/lobby.ts';
import type { ProxyGate } from '../proxy-gate.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { certificateOf } from './client-authority.ts';
import { isRevoked } from './revocations.ts';

export const TLS_HANDSHAKE = 0x16;
/** From the first packet to the end of the handshake. */
export const HANDSHAKE_TIMEOUT_MS = 10_000;
/** A door's own limit counts connections only from when it gets them. */
const HANDSHAKES_MAX = 4_096;

const withClusterCertificate = new WeakSet<Socket>();

export type SocketServerFactory = (options: ServerOpts, onSocket: (socket: Socket) => void) => Server;

/**
 * `isRequired`: connections without TLS are closed; `refusal` is what the door's protocol says to them then, if it has words before
 * a greeting. `asksForClusterCertificate` is given for the admin port: while it is true, clients are asked for a certificate of the nodes' authority, and not of the users'.
 */
export function doorServerFactory(
  certificates: CertificateFiles | null,
  isRequired: boolean,
  refusal: Buffer | null = null,
  gate?: ProxyGate,
  asksForClusterCertificate?: () => boolean,
): SocketServerFactory {
  const listen: SocketServerFactory = (options, onSocket) =>
    createServer(options, gate === undefined ? onSocket : (socket) => gate(socket, onSocket));
  if (certificates === null) return listen;
  const isAdmin = asksForClusterCertificate !== undefined;
  const lobby = new Lobby<Socket>();
  return (options, onOpen) =>
    listen(options, (socket) => {
      const address = socket.remoteAddress ?? '';
      if (lobby.size >= HANDSHAKES_MAX) lobby.makeRoomFor(address);
      lobby.enter(socket, address);
      socket.once('close', () => lobby.leave(socket));
      const onSocket = (open: Socket): void => {
        lobby.leave(socket);
        onOpen(open);
      };
      socket.on('error', ignore);
      const deadline = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS);
      socket.once('close', () => clearTimeout(deadline));
      socket.once('readable', () => {
        const first: Buffer | null = socket.read(1);
        if (first === null) return;
        socket.unshift(first);
        if (first[0] === TLS_HANDSHAKE)
          secure(socket, certificates, deadline, onSocket, {
            needsNodeTls: isAdmin,
            isAdmin,
            ofCluster: asksForClusterCertificate?.() ?? false,
          });
        else if (isRequired) {
          clearTimeout(deadline);
          if (refusal === null) socket.destroy();
          else socket.end(refusal, () => socket.destroy());
        } else {
          clearTimeout(deadline);
          socket.off('error', ignore);
          onSocket(socket);
        }
      });
    });
}

/**
 * For a door whose clients ask for TLS in words of its own first (PostgreSQL): takes a socket on which the handshake comes next, and
 * hands on the secured one. `protocol`: what clients that negotiate one (ALPN) must speak.
 */
export function socketUpgrade(
  certificates: CertificateFiles,
  protocol: string,
): (socket: Socket, onSocket: (socket: Socket) => void) => void {
  return (socket, onSocket) => {
    socket.on('error', ignore);
    const deadline = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS);
    socket.once('close', () => clearTimeout(deadline));
    secure(socket, certificates, deadline, onSocket, { protocol });
  };
}

/** Hands the socket on when the handshake is over. */
function secure(
  socket: Socket,
  certificates: CertificateFiles,
  deadline: NodeJS.Timeout,
  onSocket: (socket: Socket) => void,
  {
    ofCluster = false,
    isAdmin = false,
    ...acceptance
  }: Acceptance & { readonly ofCluster?: boolean; readonly isAdmin?: boolean },
): void {
  const { revocations } = certificates.current;
  const ofPort = isAdmin ? certificates.adminContext : certificates.doorContext;
  const context = ofCluster ? certificates.formingContext : ofPort;
  const secured = acceptTls(socket, context, acceptance, (open, shown) => {
    clearTimeout(deadline);
    open.off('error', ignore);
    if (ofCluster && shown.failure === null && !isRevoked(shown.own, revocations)) withClusterCertificate.add(open);
    const certificate = !ofCluster && certificateOf(shown, () => certificates.current.clientAuthority);
    if (certificate) noteCertificate(open, certificate);
    onSocket(open);
  });
  if (secured === socket) return;
  if (isProxied(socket)) noteProxied(secured, { address: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 });
  secured.on('error', ignore);
}

/** Whether the client has shown a valid certificate of the nodes' authority. */
export function hasClusterCertificate(socket: Socket): boolean {
  return withClusterCertificate.has(socket);
}

/** A connection that breaks during its handshake is nobody's yet. */
function ignore(): void {}
