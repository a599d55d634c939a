/**
 * A client of the native protocol (version 4) that costs as little as it can: every statement prepared, values encoded by whoever
 * sends, answers looked at only as far as it takes to know that they are no errors. It serves both sides of the comparison alike.
 */
import type { Socket } from 'node:net';
import type { Endpoint } from '../load/client.ts';
import { dial } from '../load/dial.ts';

const VERSION = 4;
const HEADER_BYTES = 9;
const Opcode = { error: 0, startup: 1, query: 7, result: 8, prepare: 9, execute: 10, batch: 13 } as const;
const QUORUM = 4;

export type Answered = (error: string | undefined, body: Buffer) => void;

export class BenchClient {
  readonly #socket: Socket;
  readonly #waiting: (Answered | undefined)[] = [];
  readonly #free: number[] = [];
  #out: Buffer[] = [];
  /** The beginning of an answer, and how much is known to be missing of it. */
  #received: Buffer[] = [];
  #missing_bytes = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => this.#end(error.message));
    socket.on('close', () => this.#end('the connection was closed'));
  }

  static async connect(endpoint: Endpoint): Promise<BenchClient> {
    const { socket, opened } = dial(endpoint);
    await opened;
    const client = new BenchClient(socket);
    await client.#ask(Opcode.startup, Buffer.concat([short(1), string('CQL_VERSION'), string('3.0.0')]));
    return client;
  }

  /** For what is said once. */
  query(text: string): Promise<Buffer> {
    return this.#ask(Opcode.query, Buffer.concat([longString(text), short(QUORUM), Buffer.from([0])]));
  }

  /** The id, ready to be sent. */
  async prepare(text: string): Promise<Buffer> {
    const body = await this.#ask(Opcode.prepare, longString(text));
    return Buffer.from(body.subarray(4, 6 + body.readUInt16BE(4)));
  }

  execute(id: Buffer, values: readonly Buffer[], answered: Answered): void {
    this.#send(Opcode.execute, [id, EXECUTE_OPTIONS, short(values.length), ...values, timestamp()], answered);
  }

  /** Unlogged, of one statement with several sets of values. */
  batch(id: Buffer, rows: readonly (readonly Buffer[])[], answered: Answered): void {
    const parts: Buffer[] = [Buffer.from([1]), short(rows.length)];
    const head = Buffer.concat([BY_ID, id, short(rows[0]?.length ?? 0)]);
    for (const values of rows) parts.push(head, ...values);
    parts.push(BATCH_OPTIONS, timestamp());
    this.#send(Opcode.batch, parts, answered);
  }

  close(): void {
    this.#socket.destroy();
  }

  #ask(opcode: number, body: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#send(opcode, [body], (error, answer) => (error === undefined ? resolve(answer) : reject(new Error(error))));
    });
  }

  #send(opcode: number, parts: readonly Buffer[], answered: Answered): void {
    const stream = this.#free.pop() ?? this.#waiting.length;
    this.#waiting[stream] = answered;
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    let length = 0;
    for (const part of parts) length += part.length;
    header[0] = VERSION;
    header[1] = 0;
    header.writeUInt16BE(stream, 2);
    header[4] = opcode;
    header.writeInt32BE(length, 5);
    if (this.#out.length === 0) queueMicrotask(() => this.#flush());
    this.#out.push(header, ...parts);
  }

  #flush(): void {
    this.#socket.write(Buffer.concat(this.#out));
    this.#out = [];
  }

  #receive(chunk: Buffer): void {
    this.#received.push(chunk);
    this.#missing_bytes -= chunk.length;
    if (this.#missing_bytes > 0) return;
    const bytes = this.#received.length === 1 ? chunk : Buffer.concat(this.#received);
    let at = 0;
    while (bytes.length - at >= HEADER_BYTES) {
      const end = at + HEADER_BYTES + bytes.readInt32BE(at + 5);
      this.#missing_bytes = end - bytes.length;
      if (bytes.length < end) break;
      const stream = bytes.readUInt16BE(at + 2);
      const body = bytes.subarray(at + HEADER_BYTES, end);
      const isError = bytes[at + 4] === Opcode.error;
      const answered = this.#waiting[stream];
      this.#waiting[stream] = undefined;
      this.#free.push(stream);
      answered?.(isError ? body.toString('utf8', 6, 6 + body.readUInt16BE(4)) : undefined, body);
      at = end;
    }
    this.#received = at === bytes.length ? [] : [bytes.subarray(at)];
  }

  #end(reason: string): void {
    for (const answered of this.#waiting.splice(0)) answered?.(reason, Buffer.alloc(0));
  }
}

/** Whether a server speaks the protocol there. */
export async function answers(endpoint: Endpoint): Promise<boolean> {
  try {
    (await BenchClient.connect(endpoint)).close();
    return true;
  } catch {
    // Not yet.
    return false;
  }
}

/** Consistency, and that values and a timestamp follow; the description of the columns is left out. */
const EXECUTE_OPTIONS = Buffer.from([0, QUORUM, 0x23]);
const BATCH_OPTIONS = Buffer.from([0, QUORUM, 0x20]);
const BY_ID = Buffer.from([1]);

let lastTimestamp_us = 0;

/** Drivers send one with every request. */
function timestamp(): Buffer {
  lastTimestamp_us = Math.max(lastTimestamp_us + 1, Date.now() * 1_000);
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64BE(BigInt(lastTimestamp_us));
  return bytes;
}

export function textValue(text: string): Buffer {
  const value = Buffer.from(`    ${text}`);
  value.writeInt32BE(value.length - 4);
  return value;
}

export function bytesValue(bytes: Buffer): Buffer {
  return Buffer.concat([int(bytes.length), bytes]);
}

export function intValue(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeInt32BE(value, bytes.writeInt32BE(4));
  return bytes;
}

function short(value: number): Buffer {
  return Buffer.from([value >> 8, value & 0xff]);
}

function int(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeInt32BE(value);
  return bytes;
}

function string(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([short(bytes.length), bytes]);
}

function longString(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([int(bytes.length), bytes]);
}
