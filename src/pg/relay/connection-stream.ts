/** A connection of the cluster's network as a stream of Node.js, and two streams made one. */
import { Duplex } from 'node:stream';
import type { Connection } from '../../base/network.ts';

export class ConnectionStream extends Duplex {
  readonly #connection: Connection;
  #written: ((error?: Error | null) => void) | null = null;
  #owesDrain = false;
  /** During `_read`, Node.js 26 may hold a chunk that `readableLength` no longer counts. */
  #isInRead = false;

  constructor(connection: Connection) {
    super({ allowHalfOpen: false });
    this.#connection = connection;
    connection.onConnect = () => this.emit('connect');
    connection.onData = (chunk) => {
      const isNext = this.readableLength === 0 && !this.#isInRead;
      if (isNext && this.readableFlowing === true && !this.destroyed) this.emit('data', chunk);
      else if (!this.push(detached(chunk))) connection.pause();
    };
    connection.onDrain = () => {
      const written = this.#written;
      this.#written = null;
      written?.();
      if (!this.#owesDrain) return;
      this.#owesDrain = false;
      this.emit('drain');
    };
    connection.onClose = (error) => {
      if (error !== null) this.destroy(error);
      else this.push(null);
    };
  }

  /** Past the stream's own bookkeeping, which costs a tick for each write, while nothing is queued. */
  override write(chunk: unknown, encoding?: unknown, callback?: (error?: Error | null) => void): boolean {
    const isPlain = chunk instanceof Uint8Array && encoding === undefined && callback === undefined;
    if (!isPlain || this.writableLength > 0 || !this.writable)
      return super.write(chunk, encoding as BufferEncoding, callback);
    if (this.#connection.write(chunk) || this.#connection.bytesQueued < this.writableHighWaterMark) return true;
    this.#owesDrain = true;
    return false;
  }

  override _read(): void {
    this.#isInRead = true;
    this.#connection.resume();
    this.#isInRead = false;
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, written: (error?: Error | null) => void): void {
    if (this.#connection.write(chunk)) written();
    else this.#written = written;
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#connection.end();
    done();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#connection.destroy();
    done(error);
  }
}

/** A small slice that waits in a queue would keep all that arrived with it in memory. */
function detached(chunk: Buffer): Buffer {
  return 2 * chunk.length > chunk.buffer.byteLength ? chunk : Buffer.from(new Uint8Array(chunk).buffer);
}

/** What one side says the other one hears; the end of either is the end of both. */
export function join(a: Duplex, b: Duplex): void {
  const end = (): void => {
    a.destroy();
    b.destroy();
  };
  for (const stream of [a, b]) {
    stream.on('error', end);
    stream.on('close', end);
  }
  a.pipe(b);
  b.pipe(a);
}
