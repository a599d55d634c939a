/**
 * The link on Linux: the poller reads its socket, and its output leaves with that of the others (poller.ts, outbox.ts). It takes the
 * place of the socket's own `_read`, `_write` and their kin, so whatever is given to the socket passes here, and is encrypted if the
 * link is. What the kernel does not take at once is left to libuv, which waits for room.
 *
 * Invariants:
 * 1. Output passes the socket's queue, TLS, the outbox and libuv's queue in this order, and skips one only while that is empty.
 * 2. With TLS, nothing is delivered or sent for the socket's owner before `onSecure` has returned and left the socket open.
 * 3. The descriptor is neither polled nor written once the socket is destroyed.
 */
import { Socket } from 'node:net';
import { assert } from '../assert.ts';
import { CHUNK_BYTES, copyOf, type Encryption, LINK, Link, type WriteCallback } from './link.ts';
import { descriptorOf, stopReading } from './node-handles.ts';
import { NO_PARCEL, type Sender } from './outbox.ts';
import type { Poller, Reader } from './poller.ts';
import type { Shown } from './shown.ts';
import type { TlsSession, Wire } from './tls-session.ts';

/** A long write is encrypted as the other side takes it, and no more than this in one turn of the event loop. */
const SEALED_BYTES_PER_TURN = 64 * CHUNK_BYTES;
/** What TLS may answer by itself, after the handshake, to a side that does not read. */
const UNREAD_ANSWER_BYTES_MAX = CHUNK_BYTES;

interface Piece {
  readonly chunk: Buffer | string;
  readonly encoding: BufferEncoding;
}

/** A write of the socket that is being encrypted. */
interface Sealing {
  /** The last one comes first. */
  readonly chunks: Buffer[];
  readonly done: WriteCallback;
}

type LinkedSocket = Socket & { readonly [LINK]: BatchedLink };
const own = Socket.prototype as Required<Socket>;
/** What a stream names as the encoding of a chunk that is no text. */
const AS_BYTES = 'buffer' as BufferEncoding;
const NOTHING = Buffer.alloc(0);

export class BatchedLink extends Link<Socket> implements Reader, Sender, Wire {
  /** Negative until the socket is connected. */
  descriptor = -1;
  parcel = NO_PARCEL;
  turn = 0;
  readonly #poller: Poller;
  /** Writes that libuv has now, of what the kernel has not taken from the outbox. */
  #queued = 0;
  /** Such bytes, on their way through the socket's `write`. */
  #rest: Buffer | undefined;
  #hasEnded = false;
  #tls: TlsSession | undefined;
  /** Set during the handshake. */
  #onSecure: ((shown: Shown) => void) | undefined;
  #sealing: Sealing | undefined;
  #unreadAnswerBytes = 0;

  static readonly #hooks = {
    _read(this: LinkedSocket): void {
      this[LINK].#read();
    },
    _write(this: LinkedSocket, chunk: Buffer | string, encoding: BufferEncoding, done: WriteCallback): void {
      const link = this[LINK];
      if (chunk === link.#rest) link.#queue(chunk, done);
      else if (link.#tls !== undefined) link.#seal([{ chunk, encoding }], done);
      // An empty write does not show in `writableLength`, so the link has to count it.
      else if (this.writableLength === 0) link.#queue(NOTHING, done);
      else {
        link.flush();
        own._write.call(this, chunk, encoding, done);
      }
    },
    _writev(this: LinkedSocket, pieces: Piece[], done: WriteCallback): void {
      const link = this[LINK];
      if (link.#tls !== undefined) link.#seal(pieces, done);
      else if (this.writableLength === 0) link.#queue(NOTHING, done);
      else {
        link.flush();
        own._writev.call(this, pieces, done);
      }
    },
    _final(this: LinkedSocket, done: WriteCallback): void {
      const link = this[LINK];
      if (link.#onSecure === undefined) link.#tls?.sayGoodbye();
      link.flush();
      own._final.call(this, done);
    },
    _destroy(this: LinkedSocket, error: Error | null, done: (error?: Error | null) => void): void {
      this[LINK].#close();
      own._destroy.call(this, error, done);
    },
  };

  constructor(socket: Socket, poller: Poller) {
    super(socket);
    this.#poller = poller;
    Object.assign(socket, BatchedLink.#hooks);
    // A socket that dials may try several addresses, each with a descriptor of its own.
    if (socket.connecting) socket.prependOnceListener('connect', () => this.#adopt());
    else this.#adopt();
  }

  #adopt(): void {
    stopReading(this.socket);
    this.descriptor = descriptorOf(this.socket);
    this.#read();
    if (this.#tls !== undefined) this.#open(NOTHING, 0, 0);
  }

  get encryption(): Encryption | undefined {
    return this.socket.destroyed ? undefined : this.#tls?.encryption;
  }

  /** All that is read and written from now on is of that session, and so is what the socket holds unread. */
  secure(session: TlsSession, onSecure: (shown: Shown) => void): void {
    const { socket } = this;
    assert(this.#tls === undefined && !socket.destroyed, 'an open link is secured once');
    this.#tls = session;
    this.#onSecure = onSecure;
    // Its bytes would be encrypted, although they were written before.
    if (socket.writableLength > 0) socket.destroy(new Error('the other side has not read what came before TLS'));
    for (let held: Buffer | null = socket.read(); held !== null; held = socket.read())
      for (let at = 0; at < held.length; at += CHUNK_BYTES)
        this.received(held, at, Math.min(held.length, at + CHUNK_BYTES));
    // As on a new socket, the first listener for `data` starts the flow.
    Object.assign(socket, { readableFlowing: null });
    if (this.#hasEnded) this.ended();
    else this.#read();
  }

  // --- input

  #read(): void {
    if (this.descriptor < 0 || this.#hasEnded) return;
    try {
      this.#poller.add(this);
    } catch (error) {
      this.socket.destroy(error as Error);
    }
  }

  received(bytes: Buffer, from: number, to: number): void {
    if (this.socket.destroyed) return;
    if (this.#tls !== undefined) this.#open(bytes, from, to);
    else if (!this.deliver(bytes, from, to)) this.#poller.remove(this);
  }

  #open(bytes: Buffer, from: number, to: number): void {
    const { socket } = this;
    if (socket.destroyed) return;
    const tls = this.#tls as TlsSession;
    const onSecure = this.#onSecure;
    const length = tls.open(bytes, from, to);
    if (onSecure === undefined && this.isBehind) this.#unreadAnswerBytes += tls.answeredBytes;
    if (tls.failure !== undefined) socket.destroy(tls.failure);
    else if (this.#unreadAnswerBytes > UNREAD_ANSWER_BYTES_MAX)
      socket.destroy(new Error('the other side does not read'));
    if (socket.destroyed) return;
    if (onSecure !== undefined && tls.isEstablished) {
      onSecure(tls.shown());
      this.#onSecure = undefined;
      this.#sealOn();
    }
    if (length > 0 && !socket.destroyed && !this.deliver(tls.opened, 0, length)) this.#poller.remove(this);
    if (tls.hasHeardGoodbye) this.ended();
  }

  ended(error?: Error): void {
    const { socket } = this;
    if (socket.destroyed) return;
    this.#hasEnded = true;
    this.#poller.remove(this);
    if (error !== undefined) socket.destroy(error);
    else if (this.#onSecure !== undefined)
      socket.destroy(Object.assign(new Error('the connection ended during the TLS handshake'), { code: 'ECONNRESET' }));
    else {
      socket.push(null);
      socket.read(0);
    }
  }

  // --- output

  get isBehind(): boolean {
    return this.#queued > 0;
  }

  protected take(bytes: Uint8Array, length: number): number {
    if (length > CHUNK_BYTES || this.descriptor < 0 || this.isBehind || this.#onSecure !== undefined) return 0;
    if (this.#tls === undefined) this.put(bytes, length);
    else this.#encrypt(this.#tls, bytes, length);
    return length;
  }

  put(bytes: Uint8Array, length: number): void {
    if (this.descriptor < 0) return;
    this.#poller.outbox.add(this, bytes, length);
  }

  protected flush(): void {
    this.#poller.outbox.flushOne(this);
  }

  keep(bytes: Buffer, from: number, to: number): void {
    const { socket } = this;
    if (socket.destroyed) return;
    const rest = copyOf(bytes, from, to);
    // By way of an idle socket they count in `writableLength`, by which its owner knows that it is behind. A busy one says so already.
    if (!this.isQueueEmpty || this.isBehind || this.#sealing !== undefined) this.#queue(rest);
    else {
      this.#rest = rest;
      socket.write(rest);
      assert(this.#rest === undefined, 'an idle socket passes a write on at once');
    }
  }

  #queue(rest: Buffer, done?: WriteCallback): void {
    this.#rest = undefined;
    this.#queued += 1;
    own._write.call(this.socket, rest, AS_BYTES, (error) =>
      // Node may call back at once, in the middle of the outbox's work.
      process.nextTick(() => {
        this.#queued -= 1;
        if (error) this.socket.destroy(error);
        else this.#sealOn();
        done?.(error);
      }),
    );
  }

  #encrypt(tls: TlsSession, bytes: Uint8Array, length: number): void {
    tls.seal(bytes, length);
    if (tls.failure !== undefined) this.socket.destroy(tls.failure);
  }

  #seal(pieces: readonly Piece[], done: WriteCallback): void {
    const chunks = pieces.map(({ chunk, encoding }) =>
      typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
    );
    this.#sealing = { chunks: chunks.reverse(), done };
    this.#sealOn();
  }

  #sealOn(): void {
    const sealing = this.#sealing;
    if (sealing === undefined || this.#onSecure !== undefined) return;
    const { chunks } = sealing;
    for (let sealed = 0; chunks.length > 0 && !this.isBehind && !this.socket.destroyed;) {
      if (sealed >= SEALED_BYTES_PER_TURN) return void setImmediate(() => this.#sealOn());
      const chunk = chunks.pop() as Buffer;
      const length = Math.min(chunk.length, CHUNK_BYTES);
      if (length < chunk.length) chunks.push(chunk.subarray(length));
      this.#encrypt(this.#tls as TlsSession, chunk, length);
      sealed += length;
    }
    this.flush();
    if (this.isBehind || this.socket.destroyed) return;
    this.#sealing = undefined;
    sealing.done();
  }

  #close(): void {
    this.flush();
    this.#poller.remove(this);
    this.descriptor = -1;
    this.#tls?.free();
    const sealing = this.#sealing;
    this.#sealing = undefined;
    if (sealing !== undefined)
      process.nextTick(sealing.done, new Error('the connection was closed before all was sent'));
  }
}
