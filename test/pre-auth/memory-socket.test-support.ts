/** Sockets and listening sides in memory, for doors that are given bytes without a network in between. */
import { EventEmitter } from 'node:events';
import type { Server, ServerOpts, Socket } from 'node:net';
import { Duplex } from 'node:stream';

/** The door's end of a connection; the test plays the client. */
export class MemorySocket extends Duplex {
  readonly remoteAddress = '203.0.113.9';
  readonly remotePort = 50_000;
  readonly localAddress = '203.0.113.1';
  readonly localPort = 1;
  readonly #received: Buffer[] = [];

  /** Everything that the door has said. */
  get received(): Buffer {
    return Buffer.concat(this.#received);
  }

  /** The client sends a chunk; null: it closes its side. */
  deliver(chunk: Buffer | null): void {
    if (!this.destroyed) this.push(chunk);
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    // Doors write from buffers that they use again.
    this.#received.push(Buffer.from(chunk));
    done();
  }

  // What doors ask of a `Socket` beside that.

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }
}

/** Stands for the `Server` of a door. */
export class MemoryListener extends EventEmitter {
  listening = false;
  readonly #isHalfOpen: boolean;
  readonly #onSocket: (socket: Socket) => void;

  constructor(options: ServerOpts, onSocket: (socket: Socket) => void) {
    super();
    this.#isHalfOpen = options.allowHalfOpen === true;
    this.#onSocket = onSocket;
  }

  connect(): MemorySocket {
    const socket = new MemorySocket({ allowHalfOpen: this.#isHalfOpen });
    this.#onSocket(socket as unknown as Socket);
    return socket;
  }

  listen(_options: unknown, onListening: () => void): this {
    this.listening = true;
    setImmediate(onListening);
    return this;
  }

  address(): null {
    return null;
  }

  close(onClosed?: () => void): this {
    this.listening = false;
    if (onClosed !== undefined) setImmediate(onClosed);
    return this;
  }
}

/** What a door takes as `createServer`, and the last one that it has made. */
export class MemoryPort {
  #listener: MemoryListener | null = null;

  readonly createServer = (options: ServerOpts, onSocket: (socket: Socket) => void): Server => {
    this.#listener = new MemoryListener(options, onSocket);
    return this.#listener as unknown as Server;
  };

  connect(): MemorySocket {
    if (this.#listener === null) throw new Error('the door has not opened this port');
    return this.#listener.connect();
  }
}
