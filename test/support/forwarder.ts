/** Stands for a port mapping: passes what comes at its address on to another one. */
import { createSocket, type Socket } from 'node:dgram';
import { connect, createServer, type Server } from 'node:net';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export function forward(from: Endpoint, to: Endpoint): Promise<Server> {
  const server = createServer((client) => {
    const target = connect(to);
    for (const [one, other] of [
      [client, target],
      [target, client],
    ] as const) {
      one.pipe(other);
      one.on('error', () => other.destroy());
      one.on('close', () => other.destroy());
    }
  });
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(from, () => resolve(server));
  });
}

export function forwardDatagrams(from: Endpoint, to: Endpoint): Promise<Socket> {
  const socket = createSocket('udp4', (bytes) => socket.send(bytes, to.port, to.host, () => undefined));
  return new Promise((resolve, reject) => {
    socket.once('error', reject);
    socket.bind(from.port, from.host, () => resolve(socket));
  });
}
