/**
 * Plays the primary for one connection of a WAL receiver: the part of PostgreSQL's streaming replication protocol that a standby without
 * a slot uses. It sends staged log up to a limit, so the server cannot replay beyond it, and hears how far the replay is.
 */
import type { Duplex } from 'node:stream';
import { formatLsn, parseLsn } from '../../postgres-rules/lsn.ts';
import { LOG_AT } from '../server/log-stream.ts';
import { historyFileName, historyUpTo, parseHistory } from '../server/timeline-history.ts';
import { type Message, MessageReader, zeroEnded } from '../server/wire-messages.ts';
import type { LogSource } from './sql-point.ts';

export interface SenderOptions {
  readonly source: () => LogSource;
  /** It never falls. */
  readonly limit: () => bigint;
  readonly read: (from: bigint, to: bigint) => Promise<Buffer>;
  /** Called at least once a second while the receiver works. */
  readonly onReplayed: (lsn: bigint) => void;
}

const SEND_BYTES = 1024n * 1024n;
/** In a standby's status message. */
const [REPLAYED_AT, REPLY_WANTED_AT] = [17, 33];
const KEEPALIVE_BYTES = 18;
const POSTGRES_EPOCH_MS = Date.UTC(2000, 0);
const TEXT_COLUMN = Buffer.from('6300' + '000000000000' + '00000019' + 'ffffffffffff' + '0000', 'hex');

export class LogSender {
  readonly #stream: Duplex;
  readonly #options: SenderOptions;
  readonly #reader = new MessageReader();
  #hasBegun = false;
  #copy: { readonly timeline: number; sent: bigint; isDone: boolean } | null = null;
  #isSending = false;

  constructor(stream: Duplex, options: SenderOptions) {
    this.#stream = stream;
    this.#options = options;
    // The startup packet is a message without a type.
    this.#reader.read(Buffer.from('?'));
    stream.on('error', () => undefined);
    stream.on('drain', () => this.wake());
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const message of this.#reader.read(chunk)) this.#take(message);
      } catch {
        stream.destroy();
      }
    });
  }

  /** The limit may have risen. */
  wake(): void {
    if (!this.#isSending) this.#sendLog().catch(() => this.#stream.destroy());
  }

  #take({ type, body }: Message): void {
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      this.#send('R', Buffer.alloc(4));
      this.#send('S', zeroEnded('server_version'), zeroEnded(`${this.#options.source().version}.0`));
      this.#send('Z', Buffer.from('I'));
    } else if (type === 'Q') this.#command(body.toString('utf8', 0, body.length - 1));
    else if (type === 'c') this.#endCopy();
    else if (type !== 'd') this.#stream.destroy();
    else if (body.toString('latin1', 0, 1) === 'r') {
      this.#options.onReplayed(body.readBigUInt64BE(REPLAYED_AT));
      if (body[REPLY_WANTED_AT] === 1 && this.#copy?.isDone === false)
        this.#send('d', header('k', KEEPALIVE_BYTES, this.#copy.sent));
    }
  }

  #command(text: string): void {
    const { systemIdentifier, timeline, history } = this.#options.source();
    const [name = '', first = '', , last] = text.split(' ');
    const from = parseLsn(first);
    if (name === 'IDENTIFY_SYSTEM')
      this.#answer([systemIdentifier, String(timeline), formatLsn(this.#options.limit()), ''], name);
    else if (name === 'TIMELINE_HISTORY')
      this.#answer([historyFileName(Number(first)), historyUpTo(history, Number(first))], name);
    else if (name === 'START_REPLICATION' && from !== null) {
      this.#copy = { timeline: Number(last), sent: from, isDone: false };
      this.#send('W', Buffer.alloc(3));
      this.wake();
    } else this.#stream.destroy();
  }

  async #sendLog(): Promise<void> {
    this.#isSending = true;
    for (let copy = this.#copy; copy?.isDone === false && this.#isWritable; copy = this.#copy) {
      const fork = this.#forkOf(copy.timeline);
      const limit = this.#options.limit();
      const to = [fork?.at ?? limit, copy.sent + SEND_BYTES].reduce((a, b) => (a < b ? a : b), limit);
      if (fork !== null && copy.sent >= fork.at) {
        copy.isDone = true;
        this.#send('c');
      }
      if (to <= copy.sent) break;
      const log = await this.#options.read(copy.sent, to);
      if (copy === this.#copy) this.#send('d', header('w', LOG_AT, copy.sent, limit), log);
      copy.sent = to;
    }
    this.#isSending = false;
  }

  get #isWritable(): boolean {
    return !this.#stream.destroyed && !this.#stream.writableNeedDrain;
  }

  /** A receiver ends the copy only after the sender has, at the end of a timeline. */
  #endCopy(): void {
    const fork = this.#copy?.isDone ? this.#forkOf(this.#copy.timeline) : null;
    this.#copy = null;
    if (fork === null) this.#stream.destroy();
    else this.#answer([String(fork.next), formatLsn(fork.at)], 'START_STREAMING', 'START_REPLICATION');
  }

  /** Null for the newest timeline. */
  #forkOf(timeline: number): { readonly at: bigint; readonly next: number } | null {
    const source = this.#options.source();
    if (timeline === source.timeline) return null;
    const [own, next] = (parseHistory(source.history) ?? []).filter((each) => each.timeline >= timeline);
    if (own?.timeline !== timeline) throw new Error(`timeline ${timeline} is not in the primary's history`);
    return { at: own.end, next: next?.timeline ?? source.timeline };
  }

  #answer(row: readonly string[], ...tags: readonly string[]): void {
    const count = Buffer.from([0, row.length]);
    this.#send('T', count, ...row.map(() => TEXT_COLUMN));
    this.#send('D', count, ...row.flatMap((value) => [int32(Buffer.byteLength(value)), Buffer.from(value)]));
    for (const tag of tags) this.#send('C', zeroEnded(tag));
    this.#send('Z', Buffer.from('I'));
  }

  #send(type: string, ...parts: readonly Buffer[]): void {
    const length = parts.reduce((sum, part) => sum + part.length, 4);
    this.#stream.write(Buffer.concat([Buffer.from(type), int32(length), ...parts]));
  }
}

/** A letter, the positions, and the time in microseconds. */
function header(kind: string, bytes: number, ...positions: readonly bigint[]): Buffer {
  const head = Buffer.alloc(bytes);
  head.write(kind, 'latin1');
  for (const [at, value] of [...positions, BigInt(Date.now() - POSTGRES_EPOCH_MS) * 1000n].entries())
    head.writeBigInt64BE(value, 1 + 8 * at);
  return head;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
