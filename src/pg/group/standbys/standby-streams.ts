/**
 * On the primary's node: the connections of its standbys. It listens to what they confirm, and keeps log back from
 * readers until a quorum has it (reader-limit.ts). It also notes how far the log has gone to voters (shipped-position.ts).
 *
 *   from a standby:  start-up packet, then  'd' length 'r' written(8) flushed(8) replayed(8) ...
 *   to a standby:    'd' length 'w' start(8) end of the primary's log(8) time(8) log...
 */
import { type Duplex, Transform, type TransformCallback } from 'node:stream';
import type { NodeId } from '../../../cluster/view.ts';
import { type GroupRecord, hasNode, learnersOf, readersOf, voterName } from '../group-record.ts';
import { type Flushed, readerLimit } from './reader-limit.ts';

const COPY_DATA = 0x64;
const STATUS_UPDATE = 0x72;
const LOG_DATA = 0x77;
const HEADER_BYTES = 5;
/** Header, kind and three numbers, in both directions. */
const HEAD_BYTES = HEADER_BYTES + 1 + 3 * 8;

interface Stream {
  readonly node: NodeId;
  readonly standby: Duplex;
  /** Null for a voter's. */
  readonly gate: LogGate | null;
  name: string;
  flushed: bigint;
  /** Null before it has said. */
  replayed: bigint | null;
  /** A reader's, once all that it had brought along was on a quorum. */
  isReadable: boolean;
}

export class StandbyStreams {
  onConfirmed: () => void = () => undefined;
  /** A standby has left, or has confirmed another position. */
  onChange: () => void = () => undefined;
  readonly #record: () => GroupRecord | null;
  readonly #streams = new Set<Stream>();
  #guestLimit: bigint | null = 0n;
  #shipped = { epoch: 0, lsn: 0n };

  constructor(record: () => GroupRecord | null) {
    this.#record = record;
  }

  get standbys(): Iterable<Flushed> {
    return this.#streams;
  }

  get readers(): NodeId[] {
    return [...this.#streams].filter(({ isReadable, node }) => isReadable && node > 0).map(({ node }) => node);
  }

  /** The furthest that a voter of that epoch was sent or told of; null before any was. */
  shippedIn(epoch: number): bigint | null {
    return this.#shipped.epoch === epoch ? this.#shipped.lsn : null;
  }

  /** The servers of another group get the log exactly up to there; null for all that readers get. */
  limitGuests(lsn: bigint | null): void {
    this.#guestLimit = lsn;
    this.#update();
  }

  /** The end of either side is the end of both. `node`: negative for its server in another group. */
  join(node: NodeId, standby: Duplex, server: Duplex): void {
    const gate = hasNode(this.#record()?.voters ?? [], node) ? null : new LogGate(node < 0);
    const stream: Stream = { node, standby, gate, name: '', flushed: 0n, replayed: null, isReadable: false };
    this.#streams.add(stream);
    const end = (): void => {
      this.#streams.delete(stream);
      for (const each of [standby, server, gate]) each?.destroy();
      this.onChange();
    };
    for (const each of [standby, server]) each.on('error', end).on('close', end);
    this.#update();
    watchLogEnd(server, (lsn) => this.#noteShipped(stream, lsn));
    standby.pipe(server);
    (gate === null ? server : server.pipe(gate)).pipe(standby);
    listenTo(stream, (hasMoved) => {
      // A new copy has log that it was never sent as a voter, and may acknowledge commits with it.
      if (this.#shipped.epoch === this.#record()?.epoch) this.#noteShipped(stream, stream.flushed);
      this.#update();
      if (hasMoved) this.onChange();
      this.onConfirmed();
    });
  }

  recordChanged(): void {
    const record = this.#record();
    for (const { node, gate, standby } of this.#streams) {
      if (gate === null && record !== null && hasNode(readersOf(record), node)) standby.destroy();
    }
    this.#update();
  }

  #noteShipped({ node, name }: Stream, lsn: bigint): void {
    const record = this.#record();
    // Until its promotion, a server may name the end of a partial record, which the new history lacks.
    if (record === null || record.phase === 'promoting' || name !== voterName(node, record.epoch)) return;
    if (this.#shipped.epoch !== record.epoch || lsn > this.#shipped.lsn) this.#shipped = { epoch: record.epoch, lsn };
  }

  #update(): void {
    let limit: bigint | null | undefined;
    for (const stream of this.#streams) {
      const { gate, node, flushed, replayed } = stream;
      const record = gate === null ? null : this.#record();
      if (gate === null || record === null) continue;
      if (limit === undefined) limit = readerLimit(record, this.#streams);
      const isFree = hasNode(record.voters, node) || hasNode(learnersOf(record), node);
      stream.isReadable =
        !isFree &&
        (stream.isReadable || (replayed !== null && (limit === null || (flushed <= limit && replayed <= limit))));
      gate.setLimit(isFree ? null : node < 0 ? lower(limit, this.#guestLimit) : limit);
    }
  }
}

function lower(a: bigint | null, b: bigint | null): bigint | null {
  return a === null || (b !== null && b < a) ? b : a;
}

/** Keeps the stream's name and positions up to date. Other connections than those for replication are left alone. */
function listenTo(stream: Stream, confirmed: (hasMoved: boolean) => void): void {
  let rest: Buffer = Buffer.alloc(0);
  let hasStarted = false;
  const onData = (chunk: Buffer): void => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (bytes.length - at >= HEADER_BYTES) {
      const end = hasStarted ? at + 1 + bytes.readUInt32BE(at + 1) : bytes.readUInt32BE(0);
      if (end > bytes.length) break;
      if (!hasStarted) {
        const words = bytes.toString('utf8', 8, end).split('\0');
        if (!words.includes('replication')) {
          stream.standby.off('data', onData);
          return;
        }
        stream.name = words[words.indexOf('application_name') + 1] ?? '';
        hasStarted = true;
      } else if (bytes[at] === COPY_DATA && bytes[at + HEADER_BYTES] === STATUS_UPDATE && end - at >= HEAD_BYTES) {
        const { flushed, replayed } = stream;
        stream.flushed = bytes.readBigUInt64BE(at + 14);
        stream.replayed = bytes.readBigUInt64BE(at + 22);
        confirmed(stream.flushed !== flushed || stream.replayed !== replayed);
      }
      at = end;
    }
    rest = bytes.subarray(at);
  };
  stream.standby.on('data', onData);
}

/** Tells the end of the primary's log, as each piece of log names it. */
function watchLogEnd(server: Duplex, note: (lsn: bigint) => void): void {
  let rest: Buffer | null = null;
  let left = 0;
  server.on('data', (chunk: Buffer) => {
    const bytes: Buffer = rest === null ? chunk : Buffer.concat([rest, chunk]);
    let at = left;
    while (bytes.length - at >= HEADER_BYTES) {
      const size = 1 + bytes.readUInt32BE(at + 1);
      if (bytes[at] === COPY_DATA && size >= HEAD_BYTES) {
        if (bytes.length - at < HEAD_BYTES) break;
        if (bytes[at + HEADER_BYTES] === LOG_DATA) note(bytes.readBigUInt64BE(at + 14));
      }
      at += size;
    }
    left = Math.max(0, at - bytes.length);
    rest = at < bytes.length ? bytes.subarray(at) : null;
  });
}

/** Passes on what a server says, and stops at a piece of log that ends beyond the limit. */
class LogGate extends Transform {
  readonly #isExact: boolean;
  #limit: bigint | null = 0n;
  #held: Buffer = Buffer.alloc(0);
  /** Bytes of a message that was let through and have not come yet. */
  #left = 0;
  #wantsMore: TransformCallback | null = null;

  /** `isExact`: what such a piece has before the limit is passed on. */
  constructor(isExact: boolean) {
    super();
    this.#isExact = isExact;
  }

  /** Null for none. */
  setLimit(limit: bigint | null): void {
    this.#limit = limit;
    if (this.#wantsMore !== null) this.#pass();
  }

  override _transform(chunk: Buffer, _encoding: BufferEncoding, done: TransformCallback): void {
    this.#held = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk]);
    this.#wantsMore = done;
    this.#pass();
  }

  #pass(): void {
    let bytes = this.#held;
    let at = this.#left;
    let isStopped = false;
    while (bytes.length - at >= HEADER_BYTES) {
      const size = 1 + bytes.readUInt32BE(at + 1);
      if (bytes[at] === COPY_DATA && size >= HEAD_BYTES) {
        if (bytes.length - at < HEAD_BYTES) break;
        const isLog = bytes[at + HEADER_BYTES] === LOG_DATA;
        const allowed = isLog && this.#limit !== null ? Number(this.#limit - bytes.readBigUInt64BE(at + 6)) : size;
        if (allowed < size - HEAD_BYTES) {
          isStopped = !this.#isExact || allowed <= 0;
          if (isStopped || bytes.length - at < HEAD_BYTES + allowed) break;
          bytes = splitPiece(bytes, at, allowed);
          continue;
        }
      }
      at += size;
    }
    const done = isStopped ? null : this.#wantsMore;
    if (!isStopped) this.#wantsMore = null;
    this.#left = Math.max(0, at - bytes.length);
    this.#held = bytes.subarray(at);
    if (at > 0) this.push(bytes.subarray(0, at));
    done?.();
  }
}

/** Makes two pieces of the one at `at`, the first with `length` bytes of log. */
function splitPiece(bytes: Buffer, at: number, length: number): Buffer {
  const second = at + HEAD_BYTES + length;
  const split = Buffer.concat([bytes.subarray(0, second), bytes.subarray(at, at + HEAD_BYTES), bytes.subarray(second)]);
  split.writeUInt32BE(HEAD_BYTES - 1 + length, at + 1);
  split.writeUInt32BE(bytes.readUInt32BE(at + 1) - length, second + 1);
  split.writeBigUInt64BE(bytes.readBigUInt64BE(at + 6) + BigInt(length), second + 6);
  return split;
}
