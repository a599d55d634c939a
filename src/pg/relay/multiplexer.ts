/**
 * Many streams over one connection. What they write within a turn of the event loop leaves in one write, since a write to a TCP
 * socket costs more than all else that a small query needs of a node.
 *
 *   frame:  channel u32 | kind u8 | count u24 | for `data`, that many bytes        (little-endian)
 *
 * Invariants:
 * 1. Only one side opens channels, and no number is used twice. Frames for a closed channel are dropped.
 * 2. The connection is always read, so a slow channel holds up no other. Instead a writer is told to stop when `WINDOW_BYTES` of
 *    its channel have not been taken, and `credit` frames say how much has been.
 * 3. The end of the connection is the end of all channels.
 */
import { type Clock, planFlush } from '../../base/clock.ts';
import type { Connection } from '../../base/network.ts';

const Kind = { open: 1, data: 2, credit: 3, close: 4 } as const;
const HEADER_BYTES = 8;
/** A channel carries this much in a round trip, and a large result puts no more than this ahead of a small one. */
export const WINDOW_BYTES = 1_024 * 1_024;
const CREDIT_BYTES = WINDOW_BYTES / 4;
const OUTPUT_BYTES = 128 * 1_024;

const nothing = (): void => undefined;

export class Multiplexer {
  /** The other side has opened a channel. */
  onChannel: (channel: Channel) => void = (channel) => channel.destroy();
  /** The last channel has closed. */
  onIdle: () => void = nothing;
  /** How many chunks have arrived. */
  arrivals = 0;
  readonly #clock: Pick<Clock, 'endOfTurn' | 'endOfThisTurn'>;
  readonly #channels = new Map<number, Channel>();
  #connection: Connection | null = null;
  /** What was written before there was a connection. */
  readonly #early: Buffer[] = [];
  #lastId = 0;
  #output = Buffer.allocUnsafe(OUTPUT_BYTES);
  #outputStart = 0;
  #outputEnd = 0;
  #isFlushPlanned = false;
  /** The beginning of a header that a chunk has ended with. */
  #cutHeader: Buffer | null = null;
  #dataId = 0;
  #dataLeft_bytes = 0;

  constructor(clock: Pick<Clock, 'endOfTurn' | 'endOfThisTurn'>) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#channels.size;
  }

  /** Its owner passes what the connection brings to `receive` and `end`. */
  attach(connection: Connection): void {
    this.#connection = connection;
    for (const bytes of this.#early.splice(0)) connection.write(bytes);
  }

  /** It can be written to at once, also before `attach`. */
  open(): Channel {
    this.#lastId += 1;
    this.#header(this.#lastId, Kind.open, 0);
    return this.#add(this.#lastId);
  }

  receive(arrived: Buffer): void {
    const chunk = this.#cutHeader === null ? arrived : Buffer.concat([this.#cutHeader, arrived]);
    this.#cutHeader = null;
    this.arrivals += 1;
    for (let at = 0; at < chunk.length;) {
      if (this.#dataLeft_bytes > 0) {
        const end = Math.min(chunk.length, at + this.#dataLeft_bytes);
        this.#dataLeft_bytes -= end - at;
        this.#channels.get(this.#dataId)?.received(chunk.subarray(at, end));
        at = end;
      } else if (chunk.length - at < HEADER_BYTES) {
        this.#cutHeader = chunk.subarray(at);
        return;
      } else {
        const word = chunk.readUInt32LE(at + 4);
        if (!this.#take(chunk.readUInt32LE(at), word & 0xff, word >>> 8)) {
          this.end(new Error('the other node has sent a frame that is not valid'));
          return;
        }
        at += HEADER_BYTES;
      }
    }
  }

  end(error: Error): void {
    this.#connection?.destroy();
    this.onChannel = (channel) => channel.destroy();
    for (const id of [...this.#channels.keys()]) this.#remove(id)?.closed(error);
  }

  // --- for channels

  sendData(id: number, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      this.#makeRoom();
      const length = Math.min(bytes.length - at, OUTPUT_BYTES - this.#outputEnd - HEADER_BYTES);
      this.#header(id, Kind.data, length);
      this.#output.set(length === bytes.length ? bytes : bytes.subarray(at, at + length), this.#outputEnd);
      this.#outputEnd += length;
      at += length;
    }
  }

  sendCredit(id: number): void {
    this.#header(id, Kind.credit, CREDIT_BYTES);
  }

  sendClose(id: number): void {
    this.#header(id, Kind.close, 0);
    this.#remove(id);
  }

  // --- inside

  #take(id: number, kind: number, count: number): boolean {
    if (kind === Kind.data) {
      this.#dataId = id;
      this.#dataLeft_bytes = count;
    } else if (kind === Kind.credit) this.#channels.get(id)?.credited(count);
    else if (kind === Kind.close) this.#remove(id)?.closed(null);
    else if (kind === Kind.open && !this.#channels.has(id)) this.onChannel(this.#add(id));
    else return false;
    return true;
  }

  #add(id: number): Channel {
    const channel = new Channel(this, id);
    this.#channels.set(id, channel);
    return channel;
  }

  #remove(id: number): Channel | undefined {
    const channel = this.#channels.get(id);
    if (this.#channels.delete(id) && this.#channels.size === 0) this.onIdle();
    return channel;
  }

  #header(id: number, kind: number, count: number): void {
    this.#makeRoom();
    this.#output.writeUInt32LE(id, this.#outputEnd);
    this.#output.writeUInt32LE(kind | (count << 8), this.#outputEnd + 4);
    this.#outputEnd += HEADER_BYTES;
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    planFlush(this.#clock, this.#flushAtEndOfTurn);
  }

  /** For a header and at least one byte. */
  #makeRoom(): void {
    if (this.#outputEnd + HEADER_BYTES < OUTPUT_BYTES) return;
    this.#flush();
    if (this.#outputEnd > 0) this.#output = Buffer.allocUnsafe(OUTPUT_BYTES);
    this.#outputStart = 0;
    this.#outputEnd = 0;
  }

  #flush(): void {
    if (this.#outputStart === this.#outputEnd) return;
    const bytes = this.#output.subarray(this.#outputStart, this.#outputEnd);
    if (this.#connection === null) this.#early.push(bytes);
    // Else the connection still needs these bytes.
    else if (this.#connection.write(bytes)) this.#outputEnd = 0;
    this.#outputStart = this.#outputEnd;
  }

  readonly #flushAtEndOfTurn = (): void => {
    this.#isFlushPlanned = false;
    this.#flush();
  };
}

/** One stream of a multiplexer. After `pause`, up to a window of bytes may still arrive. */
export class Channel implements Connection {
  onConnect: () => void = nothing;
  onData: (chunk: Buffer) => void = nothing;
  onDrain: () => void = nothing;
  onClose: (error: Error | null) => void = nothing;
  readonly remote = '';
  readonly #multiplexer: Multiplexer;
  readonly #id: number;
  /** Without credit so far, in each direction. */
  #sent_bytes = 0;
  #received_bytes = 0;
  #isPaused = false;
  #isClosed = false;

  constructor(multiplexer: Multiplexer, id: number) {
    this.#multiplexer = multiplexer;
    this.#id = id;
  }

  get bytesQueued(): number {
    return Math.max(0, this.#sent_bytes - WINDOW_BYTES);
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed) return true;
    this.#multiplexer.sendData(this.#id, bytes);
    this.#sent_bytes += bytes.length;
    return this.#sent_bytes <= WINDOW_BYTES;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#giveCredit();
  }

  end(): void {
    this.destroy();
  }

  /** What was written still arrives. */
  destroy(error?: Error): void {
    if (this.#isClosed) return;
    this.#multiplexer.sendClose(this.#id);
    this.closed(error ?? null);
  }

  // --- for the multiplexer

  received(bytes: Buffer): void {
    this.#received_bytes += bytes.length;
    this.onData(bytes);
    this.#giveCredit();
  }

  credited(count: number): void {
    const wasFull = this.#sent_bytes > WINDOW_BYTES;
    this.#sent_bytes -= count;
    if (wasFull && this.#sent_bytes <= WINDOW_BYTES) this.onDrain();
  }

  closed(error: Error | null): void {
    this.#isClosed = true;
    this.onClose(error);
  }

  #giveCredit(): void {
    while (this.#received_bytes >= CREDIT_BYTES && !this.#isPaused && !this.#isClosed) {
      this.#received_bytes -= CREDIT_BYTES;
      this.#multiplexer.sendCredit(this.#id);
    }
  }
}
