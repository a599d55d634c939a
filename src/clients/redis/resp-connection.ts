/**
 * A small Redis client: one connection, pipelined, RESP2 and RESP3 replies. Nothing is tried again: what was answered, what
 * was not, and whether it left, is all that whoever looks for lost writes wants to know.
 */

import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { messageOf } from '../../base/errors.ts';
import { afterThisTask, clearRealTimeout, setRealTimeout } from '../../base/real-timers.ts';
import { ConnectionLost } from '../connection-lost.ts';
import type { Identity } from '../identity.ts';

export type RespValue = string | number | boolean | null | RespError | readonly RespValue[];

/** An error reply; its text begins with the prefix (MOVED, ERR ...). */
export class RespError {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }

  /** MOVED, CLUSTERDOWN, ERR ... */
  get prefix(): string {
    return this.text.split(' ', 1)[0] ?? '';
  }
}

export class TooManyElements extends RangeError {}

export interface RespConnectionOptions {
  /** A reply with more, at all depths together, closes the connection before they are read. The cause is `TooManyElements`. */
  readonly elements_max?: number;
  /** A command that is not answered within this time closes the connection: what is behind it cannot be answered either. */
  readonly timeout_ms?: number;
  /** With latin1, texts are bytes. Default: utf8. */
  readonly encoding?: BufferEncoding;
  readonly isTls?: boolean;
  /** The authority to trust, in place of the system's. */
  readonly ca?: Buffer | undefined;
  readonly identity?: Identity | undefined;
  /** One that is connecting already, in place of a new one. */
  readonly socket?: Socket;
  readonly onPush?: ((value: RespValue) => void) | undefined;
}

interface Waiter {
  readonly since_ms: number;
  resolve(value: RespValue): void;
  reject(error: ConnectionLost): void;
}

const WATCH_INTERVAL_MS = 50;
const LONG_REPLY_BYTES = 4 * 1_048_576;
const JOINED_CHARS_MAX = 65_536;
const [CR, LF] = [0x0d, 0x0a];
/** A line up to this length is searched and read by a loop, which is faster than calls into native code. */
const SHORT_LINE_BYTES = 16;

export class RespConnection {
  readonly #socket: Socket;
  readonly #waiting: Waiter[] = [];
  /** Replies taken from the front of `#waiting`; it is cut now and then, since `shift` on a long array is slow. */
  #taken = 0;
  readonly #options: RespConnectionOptions;
  /** Its first `#unread` bytes are the start of a reply. */
  #received: Buffer = Buffer.alloc(0);
  #unread = 0;
  /** How long the last try at that reply took, if it is long. Otherwise 0. */
  #tried_ms = 0;
  /** Set while bytes have arrived that wait for the next try. */
  #nextTry: NodeJS.Timeout | undefined;
  #batch: string[] = [];
  #lost = false;
  #connected = false;
  readonly #watch: NodeJS.Timeout | undefined;

  constructor(host: string, port: number, options: RespConnectionOptions = {}) {
    this.#options = options;
    this.#socket =
      options.socket ??
      (options.isTls
        ? connectTls({
            host,
            port,
            ca: options.ca,
            ...options.identity,
            ...(isIP(host) === 0 ? { servername: host } : {}),
          })
        : connect({ host, port, noDelay: true }));
    this.#socket.on('connect', () => {
      this.#connected = true;
    });
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    this.#socket.on('error', (error) => this.#ended(messageOf(error), error));
    this.#socket.on('close', () => this.#ended('the connection was closed'));
    const { timeout_ms } = options;
    if (timeout_ms === undefined) return;
    this.#watch = setInterval(
      () => {
        const oldest = this.#waiting[this.#taken];
        if (oldest !== undefined && performance.now() - oldest.since_ms > timeout_ms) {
          this.#lose(`no answer within ${timeout_ms} ms`);
        }
      },
      Math.min(WATCH_INTERVAL_MS, timeout_ms / 2),
    );
  }

  get lost(): boolean {
    return this.#lost;
  }

  /** Rejects with `ConnectionLost`. Commands of one turn of the event loop leave in one write. */
  send(...args: readonly string[]): Promise<RespValue> {
    if (this.#lost) return Promise.reject(new ConnectionLost(false));
    if (this.#batch.length === 0) afterThisTask(() => this.#flush());
    this.#batch.push(encode(args, this.#options.encoding));
    const since_ms = performance.now();
    return new Promise((resolve, reject) => this.#waiting.push({ since_ms, resolve, reject }));
  }

  close(): void {
    this.#lose('the connection was closed by the client');
  }

  #flush(): void {
    const batch = this.#batch;
    this.#batch = [];
    if (this.#lost) return;
    this.#socket.cork();
    // A write costs more than encoding a small command does.
    let joined = '';
    for (const text of batch) {
      if (joined.length > 0 && joined.length + text.length > JOINED_CHARS_MAX) {
        this.#socket.write(joined, this.#options.encoding);
        joined = '';
      }
      joined += text;
    }
    this.#socket.write(joined, this.#options.encoding);
    this.#socket.uncork();
  }

  /** Replies that have arrived are still given. */
  #ended(reason: string, cause?: unknown): void {
    this.#parseOrLose();
    this.#lose(reason, cause);
  }

  #lose(reason: string, cause?: unknown): void {
    if (this.#lost) return;
    this.#lost = true;
    clearInterval(this.#watch);
    clearRealTimeout(this.#nextTry);
    this.#socket.destroy();
    // A connection that never came about has sent nothing.
    for (const waiter of this.#waiting.splice(this.#taken))
      waiter.reject(new ConnectionLost(this.#connected, reason, cause));
  }

  #receive(chunk: Buffer): void {
    const length = this.#unread + chunk.length;
    if (length > this.#received.length) this.#received = Buffer.concat([this.#received], 2 * length);
    chunk.copy(this.#received, this.#unread);
    this.#unread = length;
    // A reply is parsed from its start at each try. So the tries at a long one take at most half of the time.
    if (this.#tried_ms === 0) this.#parseOrLose();
    else this.#nextTry ??= setRealTimeout(() => this.#parseOrLose(), this.#tried_ms);
  }

  #parseOrLose(): void {
    clearRealTimeout(this.#nextTry);
    this.#nextTry = undefined;
    try {
      if (!this.#lost) this.#parse();
    } catch (error) {
      this.#lose((error as Error).message, error);
    }
  }

  #parse(): void {
    const length = this.#unread;
    const start_ms = length < LONG_REPLY_BYTES ? 0 : performance.now();
    const bytes = this.#received.subarray(0, length);
    const { encoding, elements_max = Number.POSITIVE_INFINITY } = this.#options;
    let at = 0;
    for (;;) {
      const parsed = parseReply(bytes, at, encoding, { elements: elements_max });
      if (parsed === undefined) break;
      at = parsed.end;
      if (parsed.push) this.#options.onPush?.(parsed.value);
      else this.#deliver(parsed.value);
    }
    if (at > 0) bytes.copyWithin(0, at);
    this.#unread = length - at;
    this.#tried_ms = this.#unread < LONG_REPLY_BYTES ? 0 : Math.ceil(performance.now() - start_ms);
  }

  #deliver(value: RespValue): void {
    const waiter = this.#waiting[this.#taken];
    // A message to a subscriber in RESP2 answers no command.
    if (waiter === undefined) return;
    waiter.resolve(value);
    this.#taken += 1;
    if (this.#taken < 1_024) return;
    this.#waiting.splice(0, this.#taken);
    this.#taken = 0;
  }
}

export function encode(args: readonly string[], encoding: BufferEncoding = 'utf8'): string {
  let text = `*${args.length}\r\n`;
  for (const arg of args)
    text += `$${encoding === 'latin1' ? arg.length : Buffer.byteLength(arg, encoding)}\r\n${arg}\r\n`;
  return text;
}

export interface ParsedReply {
  readonly value: RespValue;
  readonly end: number;
  /** Out-of-band data of RESP3, which answers no command. */
  readonly push: boolean;
}

/** What a reply may still have. */
interface Room {
  elements: number;
}

/** The reply that begins at `at`, or undefined while it is not complete. Throws `RangeError` for what is none. */
export function parseReply(
  bytes: Buffer,
  at: number,
  encoding: BufferEncoding = 'utf8',
  room: Room = { elements: Number.POSITIVE_INFINITY },
): ParsedReply | undefined {
  let line = '';
  let lineEnd = at + 1;
  const shortEnd = Math.min(bytes.length, at + SHORT_LINE_BYTES);
  for (; lineEnd < shortEnd && (bytes[lineEnd] as number) < 0x80 && bytes[lineEnd] !== CR; lineEnd += 1)
    line += String.fromCharCode(bytes[lineEnd] as number);
  if (bytes[lineEnd] !== CR || bytes[lineEnd + 1] !== LF) {
    lineEnd = bytes.indexOf('\r\n', at);
    if (lineEnd < 0) return undefined;
    line = bytes.toString('utf8', at + 1, lineEnd);
  }
  const next = lineEnd + 2;
  switch (String.fromCharCode(bytes[at] ?? 0)) {
    case '+':
    case '(':
      return { value: line, end: next, push: false };
    case '-':
      return { value: new RespError(line), end: next, push: false };
    case ':':
      return { value: Number.isSafeInteger(Number(line)) ? Number(line) : line, end: next, push: false };
    case ',':
      return { value: Number(line), end: next, push: false };
    case '#':
      return { value: line === 't', end: next, push: false };
    case '_':
      return { value: null, end: next, push: false };
    case '$':
    case '=':
      return parseBulk(bytes, next, Number(line), encoding);
    case '*':
    case '~':
      return parseElements(bytes, next, Number(line), false, encoding, room);
    case '%':
      return parseElements(bytes, next, 2 * Number(line), false, encoding, room);
    case '>':
      return parseElements(bytes, next, Number(line), true, encoding, room);
    default:
      throw new RangeError('not a RESP reply');
  }
}

function parseBulk(bytes: Buffer, at: number, length: number, encoding: BufferEncoding): ParsedReply | undefined {
  if (length < 0) return { value: null, end: at, push: false };
  const end = at + length;
  if (bytes.length < end + 2) return undefined;
  return { value: bytes.toString(encoding, at, end), end: end + 2, push: false };
}

function parseElements(
  bytes: Buffer,
  from: number,
  length: number,
  push: boolean,
  encoding: BufferEncoding,
  room: Room,
): ParsedReply | undefined {
  if (length < 0) return { value: null, end: from, push };
  room.elements -= length;
  if (room.elements < 0) throw new TooManyElements('the reply has too many elements');
  const value: RespValue[] = [];
  let at = from;
  for (let index = 0; index < length; index++) {
    const element = parseReply(bytes, at, encoding, room);
    if (element === undefined) return undefined;
    value.push(element.value);
    at = element.end;
  }
  return { value, end: at, push };
}
