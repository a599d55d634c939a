/**
 * As much of `node:net` as doors and their clients use, on simulated streams. Node's own streams would not do: they call back through
 * `process.nextTick`, which does not run between simulated events.
 */
import { EventEmitter } from 'node:events';
import type { Server, Socket } from 'node:net';
import type { Connection, Listener, Network } from '../../src/base/network.ts';

export function socketOn(connection: Connection): Socket {
  return new SimSocket(connection) as unknown as Socket;
}

export function serverOn(network: Network, onSocket: (socket: Socket) => void): Server {
  return new SimServer(network, onSocket) as unknown as Server;
}

class SimSocket extends EventEmitter {
  readonly writableHighWaterMark = 16 * 1024;
  readonly #connection: Connection;
  /** What was written since `cork`: it leaves in one piece. */
  #corked: Buffer[] | undefined;

  constructor(connection: Connection) {
    super();
    this.#connection = connection;
    connection.onConnect = () => this.emit('connect');
    connection.onData = (chunk) => this.emit('data', chunk);
    connection.onDrain = () => this.emit('drain');
    connection.onClose = () => this.emit('close');
  }

  get writableLength(): number {
    return this.#connection.bytesQueued;
  }

  write(data: string | Uint8Array): boolean {
    if (this.#corked === undefined) return this.#connection.write(typeof data === 'string' ? Buffer.from(data) : data);
    this.#corked.push(Buffer.from(data));
    return true;
  }

  cork(): void {
    this.#corked ??= [];
  }

  uncork(): void {
    if (this.#corked !== undefined) this.#connection.write(Buffer.concat(this.#corked));
    this.#corked = undefined;
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  end(): void {
    this.#connection.end();
  }

  destroy(): void {
    this.#connection.destroy();
  }

  readonly setNoDelay = (): this => this;
}

class SimServer extends EventEmitter {
  readonly #network: Network;
  readonly #onSocket: (socket: Socket) => void;
  #listener: Listener | null = null;

  constructor(network: Network, onSocket: (socket: Socket) => void) {
    super();
    this.#network = network;
    this.#onSocket = onSocket;
  }

  get listening(): boolean {
    return this.#listener !== null;
  }

  address(): Listener | null {
    return this.#listener;
  }

  async listen({ host, port }: { host: string; port: number }, done: () => void): Promise<void> {
    this.#listener = await this.#network.listen(host, port, (connection) => this.#onSocket(socketOn(connection)));
    done();
  }

  close(done?: () => void): void {
    void this.#listener?.close().then(done);
    this.#listener = null;
  }
}
