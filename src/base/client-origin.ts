/** What is known of a client before its first word: where it comes from, and which certificate it has shown. */
import type { Socket } from 'node:net';
import type { AuditDoor } from './audit.ts';
import { isLoopback } from './loopback.ts';
import type { Ends } from './network.ts';
import { plainAddress } from './networks.ts';

/** Why a certificate proves nothing. */
export type CertificateFlaw = 'foreign' | 'expired' | 'revoked';

export interface ClientCertificate {
  /** Its common names, and its alternative names for DNS and URIs. Anybody can claim them in a certificate with a flaw. */
  readonly names: readonly string[];
  /** By the node's present files. That it expires while its connection is open is no flaw. */
  flaw(): CertificateFlaw | null;
}

export interface Origin {
  /** Without the port. Behind a balancer, that of the real client. */
  readonly address: string;
  readonly certificate?: ClientCertificate | undefined;
  /** Where it has connected. */
  readonly door?: AuditDoor;
  /** It is not on the node's machine. */
  readonly isRemote?: boolean;
}

/** The far end of a connection. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

const certificates = new WeakMap<object, ClientCertificate>();
const proxied = new WeakSet<object>();
const admitted = new WeakSet<object>();

export function originOf(socket: Socket, door: AuditDoor): Origin {
  const address = socket.remoteAddress ?? '';
  return {
    address,
    certificate: certificates.get(socket),
    door,
    isRemote: !isWithinMachine(socket) && !admitted.has(socket),
  };
}

/** For a socket within the process, whose client the admin port has let in without a login. The doors serve it as one on this machine. */
export function noteAdmitted(socket: object): void {
  admitted.add(socket);
}

/** Over loopback, or from an address of this machine to itself. */
export function isWithinMachine(socket: Ends): boolean {
  const other = plainAddress(socket.remoteAddress);
  return !isProxied(socket) && (isLoopback(other) || (other !== '' && other === plainAddress(socket.localAddress)));
}

export function noteCertificate(socket: Socket, certificate: ClientCertificate): void {
  certificates.set(socket, certificate);
}

/** From now on the socket names that client as its far end, to the rules, the logs and the lists of clients alike. */
export function noteProxied(socket: Socket, { address, port }: Endpoint): void {
  proxied.add(socket);
  Object.defineProperties(socket, { remoteAddress: { value: address }, remotePort: { value: port } });
}

/** Its address is a balancer's word, so it is never a caller on this machine. */
export function isProxied(socket: object): boolean {
  return proxied.has(socket);
}
