/**
 * Datagrams by node:dgram, for the liveness worker. No name is looked up here: a datagram goes to the address at which TCP has
 * reached the peer, in whichever family, and arrives at the address on which TCP listens.
 */
import { createSocket, type Socket } from 'node:dgram';
import { isIP } from 'node:net';
import { isLoopback } from '../../base/loopback.ts';
import { AddressError } from '../../base/network.ts';
import type { DatagramNetwork, DatagramSocket } from './liveness.ts';

export interface UdpOptions {
  /** What the host to listen on stands for, if it is a name. */
  readonly address: string | undefined;
  /** Fault injection: the share of arriving datagrams that is lost. */
  readonly loss: Float64Array;
  /** The system has begun to refuse datagrams for `host` with that code, or takes them again: then it is empty. */
  readonly onSendError: (host: string, code: string) => void;
}

export function udpNetwork({ address, loss, onSendError }: UdpOptions): DatagramNetwork {
  return {
    async bind(host, port, onDatagram) {
      const receive = (datagram: Buffer): void => {
        if (Math.random() >= (loss[0] as number)) onDatagram(datagram);
      };
      return new UdpSocket(await listen(address ?? host, port, receive), onSendError);
    },
  };
}

class UdpSocket implements DatagramSocket {
  readonly port: number;
  readonly #listening: { readonly socket: Socket; readonly family: number; readonly isLoopback: boolean };
  /** By family, for peers that the listening socket cannot reach. The system chooses their address, as it does for TCP. */
  readonly #outgoing = new Map<number, Socket>();
  /** By host. */
  readonly #errors = new Map<string, string>();
  readonly #onSendError: UdpOptions['onSendError'];
  #isClosed = false;

  constructor(socket: Socket, onSendError: UdpOptions['onSendError']) {
    const { address, port } = socket.address();
    this.port = port;
    this.#listening = { socket, family: isIP(address), isLoopback: isLoopback(address) };
    this.#onSendError = onSendError;
  }

  send(host: string, port: number, bytes: Uint8Array): void {
    const family = isIP(host);
    // Still a name: TCP has not reached that peer.
    if (this.#isClosed || family === 0) return;
    const own = this.#listening;
    const reaches = own.family === family && (!own.isLoopback || isLoopback(host));
    const socket = reaches ? own.socket : (this.#outgoing.get(family) ?? this.#openOutgoing(family, host));
    socket.send(bytes, port, host, (error) => this.#note(host, error));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#listening.socket.close();
    for (const socket of this.#outgoing.values()) socket.close();
  }

  #openOutgoing(family: number, host: string): Socket {
    const socket = socketOf(family);
    // It could not be opened, as on a system without that family. The next datagram tries again.
    socket.on('error', (error) => this.#note(host, error));
    this.#outgoing.set(family, socket);
    return socket;
  }

  #note(host: string, error: NodeJS.ErrnoException | null): void {
    const code = error === null ? '' : (error.code ?? error.message);
    if (this.#isClosed || code === (this.#errors.get(host) ?? '')) return;
    this.#errors.set(host, code);
    this.#onSendError(host, code);
  }
}

function socketOf(family: number): Socket {
  return createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    // The default would put off each datagram to a later tick.
    lookup: (address, _, found) => found(null, address, family),
  });
}

function listen(address: string, port: number, onDatagram: (datagram: Buffer) => void): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = socketOf(isIP(address));
    socket.on('message', onDatagram);
    socket.once('error', (error: NodeJS.ErrnoException) => {
      socket.close();
      reject(new AddressError(error.code ?? 'unknown', address, port, 'UDP', error));
    });
    socket.bind({ port, address, exclusive: true }, () => {
      socket.removeAllListeners('error');
      // ICMP refusals of a peer that is down.
      socket.on('error', () => undefined);
      resolve(socket);
    });
  });
}
