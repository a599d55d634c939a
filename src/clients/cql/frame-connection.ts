/** A client's connection in version 4 of Cassandra's native protocol: start-up, log-in, and many requests at a time. */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { messageOf } from '../../base/errors.ts';
import { afterThisTask } from '../../base/real-timers.ts';
import { ByteReader } from '../../doors/cql/protocol/byte-reader.ts';
import { ByteWriter } from '../../doors/cql/protocol/byte-writer.ts';
import { type Frame, FrameFlag, FrameParser, HEADER_BYTES } from '../../doors/cql/protocol/frames.ts';
import { Opcode } from '../../doors/cql/protocol/messages.ts';
import { ConnectionLost } from '../connection-lost.ts';
import type { Identity } from '../identity.ts';

export class CqlServerError {
  readonly code: number;
  readonly text: string;
  constructor(code: number, text: string) {
    this.code = code;
    this.text = text;
  }
}

export interface CqlConnectionOptions {
  /** A request that is not answered within this time closes the connection. */
  readonly timeout_ms?: number;
  readonly user: string;
  readonly password: string;
  readonly isTls?: boolean;
  /** The authority to trust, in place of the system's. */
  readonly ca?: Buffer | undefined;
  readonly identity?: Identity | undefined;
  /** One that is connecting already, in place of a new one. */
  readonly socket?: Socket;
}

export interface Answer {
  readonly opcode: number;
  readonly warnings: readonly string[];
  readonly body: ByteReader;
}

interface Waiter {
  readonly since_ms: number;
  /** Whether the request may change something: not a preparation. */
  readonly acts: boolean;
  resolve(answer: Answer): void;
  reject(error: ConnectionLost): void;
}

const NO_WARNINGS: readonly string[] = [];
const VERSION = 4;
const STREAMS = 32_768;
const WATCH_INTERVAL_MS = 50;

export class FrameConnection {
  readonly #socket: Socket;
  readonly #parser = new FrameParser();
  readonly #out = new ByteWriter();
  readonly #waiting = new Map<number, Waiter>();
  /** With the error, if the server refuses the start or the log-in. */
  protected readonly ready: Promise<CqlServerError | undefined>;
  readonly #watch: NodeJS.Timeout | undefined;
  #flushing = false;
  #stream = 0;
  #lost: ConnectionLost | undefined;

  constructor(host: string, port: number, options: CqlConnectionOptions) {
    this.#socket =
      options.socket ??
      (options.isTls
        ? connectTls({ host, port, ca: options.ca, ...options.identity })
        : connect({ host, port })
      ).setNoDelay();
    this.#socket.on('data', (chunk: Buffer) => {
      try {
        this.#receive(chunk);
      } catch (error) {
        this.#lose('the answer is not in the protocol of Cassandra', error);
      }
    });
    this.#socket.on('error', (error) => this.#lose(messageOf(error), error));
    this.#socket.on('close', () => this.#lose('the connection was closed'));
    this.ready = this.#start(options);
    // Whoever sends hears of it.
    this.ready.catch(() => undefined);
    const { timeout_ms } = options;
    if (timeout_ms === undefined) return;
    this.#watch = setInterval(() => this.#watchTime(timeout_ms), Math.min(WATCH_INTERVAL_MS, timeout_ms / 2));
  }

  get lost(): boolean {
    return this.#lost !== undefined;
  }

  close(): void {
    this.#lose('the connection was closed by the client');
  }

  async #start({ user, password }: CqlConnectionOptions): Promise<CqlServerError | undefined> {
    const hello = await this.ask(Opcode.startup, false, (writer) => {
      writer.short(1);
      writer.string('CQL_VERSION');
      writer.string('3.0.0');
    });
    if (hello.opcode === Opcode.error) return readError(hello.body);
    if (hello.opcode === Opcode.ready) return undefined;
    const welcome = await this.ask(Opcode.authResponse, false, (writer) =>
      writer.bytes(Buffer.from(`\0${user}\0${password}`)),
    );
    return welcome.opcode === Opcode.error ? readError(welcome.body) : undefined;
  }

  protected ask(opcode: number, acts: boolean, body: (writer: ByteWriter) => void): Promise<Answer> {
    if (this.#lost !== undefined) return Promise.reject(new ConnectionLost(false, this.#lost.message));
    do this.#stream = (this.#stream + 1) % STREAMS;
    while (this.#waiting.has(this.#stream));
    writeRequest(this.#out, this.#stream, opcode, body);
    if (!this.#flushing) {
      this.#flushing = true;
      afterThisTask(() => this.#flush());
    }
    const since_ms = performance.now();
    return new Promise((resolve, reject) => this.#waiting.set(this.#stream, { since_ms, acts, resolve, reject }));
  }

  #flush(): void {
    this.#flushing = false;
    if (!this.lost) this.#socket.write(this.#out.take());
  }

  #receive(chunk: Buffer): void {
    this.#parser.push(chunk);
    for (let frame = this.#parser.next(); frame !== undefined; frame = this.#parser.next()) {
      const waiter = this.#waiting.get(frame.stream);
      this.#waiting.delete(frame.stream);
      waiter?.resolve(answerOf(frame));
    }
  }

  #watchTime(timeout_ms: number): void {
    const now_ms = performance.now();
    for (const { since_ms } of this.#waiting.values()) {
      if (now_ms - since_ms <= timeout_ms) continue;
      this.#lose(`no answer within ${timeout_ms} ms`);
      return;
    }
  }

  #lose(reason: string, cause?: unknown): void {
    if (this.#lost !== undefined) return;
    this.#lost = new ConnectionLost(false, reason, cause);
    clearInterval(this.#watch);
    this.#socket.destroy();
    for (const { acts, reject } of this.#waiting.values()) reject(new ConnectionLost(acts, reason, cause));
    this.#waiting.clear();
  }
}

function writeRequest(writer: ByteWriter, stream: number, opcode: number, body: (writer: ByteWriter) => void): void {
  const start = writer.length;
  writer.byte(VERSION);
  writer.byte(0);
  writer.short(stream);
  writer.byte(opcode);
  writer.int(0);
  body(writer);
  writer.intAt(start + HEADER_BYTES - 4, writer.length - start - HEADER_BYTES);
}

function answerOf({ opcode, flags, body }: Frame): Answer {
  const reader = new ByteReader(body);
  const warnings = (flags & FrameFlag.warnings) === 0 ? NO_WARNINGS : reader.stringList();
  return { opcode, warnings, body: reader };
}

export function readError(body: ByteReader): CqlServerError {
  const code = body.int();
  return new CqlServerError(code, body.string());
}
