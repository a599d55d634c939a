/**
 * One connection of the load client. It finds where replies begin and end and hands out the place of each one; it builds
 * no objects for them. On Node's sockets, all connections of a process read into one buffer: libuv fills it and calls back
 * before it reads from another socket.
 */
import type { Socket } from 'node:net';
import type { Link } from '#built/base/link/link';
import { linkOf } from '#built/base/link/links';
import type { Endpoint } from './client.ts';
import { dial, dialLinked } from './dial.ts';

const CR = 13;
const DOLLAR = 36;
const STAR = 42;
const NULL_LENGTH = -1;
/** From here on the rest of a value is only counted. */
const LARGE_BYTES = 64 * 1024;

const shared = Buffer.allocUnsafeSlow(256 * 1024);

/** `cheap` uses the product's link. `node` uses Node's own sockets, which cost about as much as a fast server and so hide its cost. */
export type LoadKind = 'cheap' | 'node';

export interface ReplyTarget {
  /** A reply begins at `start` (its type byte) and ends before `end`. Valid during the call only. */
  onReply(bytes: Buffer, start: number, end: number): void;
  onLost(reason: string): void;
}

export class LoadConnection {
  readonly #socket: Socket;
  readonly #link: Link | undefined;
  readonly #target: ReplyTarget;
  /** The beginning of a reply whose end has not arrived. */
  #rest: Buffer | undefined;
  /** Bytes of a large reply that have not arrived, and its first line. */
  #missing = 0;
  #head = Buffer.alloc(0);
  readonly opened: Promise<unknown>;

  constructor(endpoint: Endpoint, target: ReplyTarget, kind: LoadKind = 'node') {
    this.#target = target;
    const onread = {
      buffer: shared,
      callback: (count: number, bytes: Uint8Array): boolean => {
        // Node hands back the very buffer it was given.
        this.#read(bytes as Buffer, 0, count);
        return true;
      },
    };
    const { socket, opened } = kind === 'cheap' ? dialLinked(endpoint) : dial(endpoint, { onread });
    this.#socket = socket;
    this.opened = opened;
    // Not every caller waits for it, and `onLost` tells those.
    opened.catch(() => undefined);
    this.#link = kind === 'cheap' ? linkOf(socket) : undefined;
    this.#link?.lendTo((bytes, from, to) => this.#read(bytes, from, to));
    socket.on('error', (error) => target.onLost(error.message));
    socket.on('close', () => target.onLost('closed'));
  }

  /** `bytes` belong to the connection until all replies are there. */
  send(bytes: Buffer): void {
    if (this.#link === undefined) this.#socket.write(bytes);
    else this.#link.send(bytes, bytes.length);
  }

  close(): void {
    this.#socket.removeAllListeners('error').removeAllListeners('close');
    this.#socket.on('error', () => undefined);
    this.#socket.destroy();
  }

  #read(bytes: Buffer, from: number, to: number): void {
    const start = this.#missing > 0 ? from + this.#skip(to - from) : from;
    if (this.#rest === undefined) {
      const end = this.#parse(bytes, start, to);
      if (end < to) this.#keep(bytes.subarray(end, to));
      return;
    }
    const joined = Buffer.concat([this.#rest, bytes.subarray(start, to)]);
    this.#rest = undefined;
    this.#read(joined, 0, joined.length);
  }

  /** The beginning of a reply: kept, or, for a large value, counted, since nobody looks into it. */
  #keep(bytes: Buffer): void {
    const headEnd = bytes.indexOf('\r\n');
    if (bytes[0] === DOLLAR && headEnd > 0) {
      const end = headEnd + 2 + lengthAt(bytes, 1, headEnd) + 2;
      if (end > LARGE_BYTES) {
        this.#head = Buffer.from(bytes.subarray(0, headEnd + 2));
        this.#missing = end - bytes.length;
        return;
      }
    }
    this.#rest = Buffer.from(bytes);
  }

  #skip(count: number): number {
    const used = Math.min(count, this.#missing);
    this.#missing -= used;
    if (this.#missing === 0) this.#target.onReply(this.#head, 0, this.#head.length);
    return used;
  }

  /** Answers where the complete replies end. */
  #parse(bytes: Buffer, from: number, to: number): number {
    let start = from;
    while (start < to) {
      const end = replyEnd(bytes, start, to);
      if (end < 0) return start;
      this.#target.onReply(bytes, start, end);
      start = end;
    }
    return start;
  }
}

/** -1 when the reply is not complete. RESP2. */
function replyEnd(bytes: Buffer, start: number, count: number): number {
  let begin = start;
  for (let replies = 1; replies > 0; replies--) {
    let at = begin + 1;
    while (at < count && bytes[at] !== CR) at++;
    if (at + 1 >= count) return -1;
    const type = bytes[begin];
    const length = type === DOLLAR || type === STAR ? lengthAt(bytes, begin + 1, at) : 0;
    begin = at + 2;
    if (length === NULL_LENGTH) continue;
    if (type === STAR) replies += length;
    else if (type === DOLLAR) begin += length + 2;
    if (begin > count) return -1;
  }
  return begin;
}

function lengthAt(bytes: Buffer, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = (bytes[at] ?? 0) - 48;
    // The only length that does not consist of digits is -1, of a null.
    if (digit < 0) return NULL_LENGTH;
    value = value * 10 + digit;
  }
  return value;
}
