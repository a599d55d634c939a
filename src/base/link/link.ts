/**
 * The bytes of one connection, past Node's streams while those have nothing queued. A stream allocates 64 KB for each read, and an
 * object and a tick for each write, which together cost more than a GET. The socket stays what it was for all else: its events, its
 * addresses, `pause`, `end`, and the queue of what the other side has not taken yet (docs/internals/link.md).
 *
 * Invariants:
 * 1. Bytes leave in the order of the calls, whether they were given to the link or to its socket.
 * 2. Bytes are lent only while the socket flows and holds none. Otherwise they wait in the socket, as copies.
 * 3. Lent bytes are gone when the call that they were lent to returns.
 */
import type { Duplex } from 'node:stream';
import { copyBytes } from '../copy-bytes.ts';

/** Set in this project's own tests: lent bytes are overwritten, so that whoever keeps them is found out. */
const SPOILS_LENT_BYTES = process.env['TEST_FOLKMOOT_SPOIL_LENT_BYTES'] !== undefined;
const SPOILED = 0xdb;

/** The most that is read, encrypted or copied in one step. */
export const CHUNK_BYTES = 64 * 1024;

/** Where a socket keeps its link. */
export const LINK = Symbol('link');

export type Borrower = (bytes: Buffer, from: number, to: number) => void;
export type WriteCallback = (error?: Error | null) => void;

export interface Encryption {
  /** Such as `TLSv1.3`. */
  readonly protocol: string;
  /** By OpenSSL's name. */
  readonly cipher: string;
}

export abstract class Link<Stream extends Duplex = Duplex> {
  readonly socket: Stream;
  #borrower: Borrower | undefined;

  constructor(socket: Stream) {
    this.socket = socket;
    Object.assign(socket, { [LINK]: this });
  }

  /** Undefined without TLS. */
  abstract get encryption(): Encryption | undefined;

  /** In place of a listener for `data`, whose chunks are copies. */
  lendTo(borrower: Borrower): void {
    this.#borrower = SPOILS_LENT_BYTES ? spoiling(borrower) : borrower;
    this.socket.on('data', (chunk: Buffer) => this.#borrower?.(chunk, 0, chunk.length));
  }

  /** Sends bytes[0, length), at the latest when this turn ends. The caller may change them afterwards. */
  send(bytes: Uint8Array, length: number): void {
    const taken = this.#offer(bytes, length);
    if (taken < length) this.socket.write(copyOf(bytes, taken, length));
  }

  /** As `socket.write`: the bytes must not change any more. */
  write(bytes: Uint8Array): boolean {
    const taken = this.#offer(bytes, bytes.length);
    return taken === bytes.length || this.socket.write(taken === 0 ? bytes : bytes.subarray(taken));
  }

  /** As `write`, without waiting for the end of the turn. The callback is called only if the socket has had to queue something. */
  writeNow(bytes: Uint8Array, whenQueuedIsWritten: WriteCallback): void {
    const taken = this.#offer(bytes, bytes.length);
    this.flush();
    if (taken < bytes.length || this.socket.writableLength > 0)
      this.socket.write(bytes.subarray(taken), whenQueuedIsWritten);
  }

  /** Sends now what would wait for the end of the turn. */
  protected abstract flush(): void;

  #offer(bytes: Uint8Array, length: number): number {
    return this.isQueueEmpty ? this.take(bytes, length) : 0;
  }

  /** The socket is open for writing, and holds nothing back. */
  protected get isQueueEmpty(): boolean {
    const { socket } = this;
    return socket.writableLength === 0 && socket.writableCorked === 0 && socket.writable;
  }

  /** Takes as much of bytes[0, length) as can go past the socket's empty queue, and returns how much. */
  protected abstract take(bytes: Uint8Array, length: number): number;

  /** Passes on what has arrived. False when no more is to be read until the socket asks for it. */
  protected deliver(bytes: Buffer, from: number, to: number): boolean {
    const { socket } = this;
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(copyOf(bytes, from, to));
    if (this.#borrower === undefined) socket.emit('data', copyOf(bytes, from, to));
    else this.#borrower(bytes, from, to);
    return true;
  }
}

/** It lends a copy, since a chunk of a stream within the process may be its writer's own. */
function spoiling(borrower: Borrower): Borrower {
  return (bytes, from, to) => {
    const lent = Buffer.alloc(to - from + 2, SPOILED);
    bytes.copy(lent, 1, from, to);
    borrower(lent, 1, lent.length - 1);
    lent.fill(SPOILED);
  };
}

/** It may be a slice of Node's buffer pool. */
export function copyOf(bytes: Uint8Array, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  copyBytes(bytes, from, to, copy, 0);
  return copy;
}
