/** The link that runs everywhere: libuv reads each socket into one buffer, and output is written at once. TLS is Node's. */
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { CHUNK_BYTES, type Encryption, Link } from './link.ts';
import { descriptorOf, readInto } from './node-handles.ts';

const arrived = Buffer.allocUnsafeSlow(CHUNK_BYTES);

export class PortableLink extends Link {
  /** Negative while output has to go through the stream: with TLS, within the process, and until the socket is connected. */
  #descriptor = -1;

  constructor(socket: Duplex) {
    super(socket);
    if (!(socket instanceof Socket)) return;
    // A socket that dials may try several addresses, each with a handle of its own.
    if (socket.connecting) socket.prependOnceListener('connect', () => this.#adopt(socket));
    else this.#adopt(socket);
  }

  #adopt(socket: Socket): void {
    readInto(socket, arrived, (length) => this.deliver(arrived, 0, length));
    if (!(socket instanceof TLSSocket)) this.#descriptor = descriptorOf(socket);
  }

  get encryption(): Encryption | undefined {
    const { socket } = this;
    if (!(socket instanceof TLSSocket)) return undefined;
    const protocol = socket.getProtocol();
    return protocol === null ? undefined : { protocol, cipher: socket.getCipher().name };
  }

  protected flush(): void {}

  protected take(bytes: Uint8Array, length: number): number {
    if (this.#descriptor < 0) return 0;
    try {
      return writeSync(this.#descriptor, bytes, 0, length);
    } catch {
      // The stream waits for room, or meets the broken connection itself and reports it.
      return 0;
    }
  }
}
