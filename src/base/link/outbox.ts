/**
 * The output of a turn, for all batched links: it is copied here, and leaves in one system call.
 *
 * Invariants:
 * 1. A sender has at most one parcel, so nothing can pass the rest of a short send.
 * 2. A sender's descriptor is open while it has a parcel: it flushes before it closes, since the number is used again.
 */
import { assert } from '../assert.ts';
import { copyBytes } from '../copy-bytes.ts';
import { CHUNK_BYTES } from './link.ts';
import { areaOf, BATCH_MAX, Direction, type Transfers } from './linux.ts';

/** What is added at once, at most: a chunk, with what TLS adds to it. */
export const PARCEL_BYTES_MAX = CHUNK_BYTES + 1_024;
const AREA_BYTES = 8 * CHUNK_BYTES;
export const NO_PARCEL = -1;

export interface Sender {
  readonly descriptor: number;
  /** The outbox's to set. */
  parcel: number;
  /** Earlier bytes still wait for room in the kernel. */
  readonly isBehind: boolean;
  /** The kernel has not taken these. They are lent. It must not use the outbox. */
  keep(bytes: Buffer, from: number, to: number): void;
}

export class Outbox {
  readonly #transfers: Transfers;
  readonly #area = areaOf(AREA_BYTES);
  /** By parcel; undefined for one that has left or moved. */
  readonly #senders = new Array<Sender | undefined>(BATCH_MAX).fill(undefined);
  readonly #starts = new Int32Array(BATCH_MAX);
  readonly #ends = new Int32Array(BATCH_MAX);
  readonly #results = new Int32Array(BATCH_MAX);
  #count = 0;
  #used = 0;
  /** Somebody is going to call `flush`. */
  #isDue = false;

  constructor(transfers: Transfers) {
    this.#transfers = transfers;
  }

  /** Copies bytes[0, length) behind what the sender has here. */
  add(sender: Sender, bytes: Uint8Array, length: number): void {
    assert(length <= PARCEL_BYTES_MAX, 'a parcel fits into the outbox');
    if (this.#heldFor(sender) + length > PARCEL_BYTES_MAX) this.flushOne(sender);
    if (this.#count === BATCH_MAX || this.#used + this.#heldFor(sender) + length > AREA_BYTES) this.#sendAll();
    if (sender.parcel === NO_PARCEL || sender.parcel !== this.#count - 1) this.#makeLast(sender);
    this.#used = copyBytes(bytes, 0, length, this.#area.bytes, this.#used);
    this.#ends[sender.parcel] = this.#used;
    if (this.#isDue) return;
    this.#isDue = true;
    process.nextTick(this.flush);
  }

  /** The caller is going to call `flush`, which saves a tick. */
  hold(): void {
    this.#isDue = true;
  }

  readonly flush = (): void => {
    this.#isDue = false;
    this.#sendAll();
  };

  flushOne(sender: Sender): void {
    const { parcel, descriptor } = sender;
    if (parcel === NO_PARCEL) return;
    const address = this.#area.address + (this.#starts[parcel] as number);
    const result = sender.isBehind
      ? 0
      : this.#transfers.one(Direction.write, descriptor, address, this.#heldFor(sender));
    this.#settle(parcel, result);
    if (parcel !== this.#count - 1) return;
    this.#count = parcel;
    this.#used = this.#starts[parcel] as number;
  }

  #heldFor({ parcel }: Sender): number {
    return parcel === NO_PARCEL ? 0 : (this.#ends[parcel] as number) - (this.#starts[parcel] as number);
  }

  /** Gives the sender the parcel at the end, which can grow, and moves there what it had. */
  #makeLast(sender: Sender): void {
    const earlier = sender.parcel;
    const start = this.#used;
    if (earlier !== NO_PARCEL) {
      this.#area.bytes.copyWithin(start, this.#starts[earlier] as number, this.#ends[earlier] as number);
      this.#used += this.#heldFor(sender);
      this.#senders[earlier] = undefined;
    }
    sender.parcel = this.#count;
    this.#senders[this.#count] = sender;
    this.#starts[this.#count] = start;
    this.#count += 1;
  }

  #sendAll(): void {
    const count = this.#count;
    const senders = this.#senders;
    for (let parcel = 0; parcel < count; parcel += 1) if (senders[parcel]?.isBehind) this.#settle(parcel, 0);
    for (let parcel = 0; parcel < count; parcel += 1) {
      const sender = senders[parcel];
      if (sender === undefined) continue;
      const address = this.#area.address + (this.#starts[parcel] as number);
      this.#transfers.add(Direction.write, sender.descriptor, address, this.#heldFor(sender));
    }
    this.#transfers.run(this.#results);
    for (let parcel = 0, sent = 0; parcel < count; parcel += 1)
      if (senders[parcel] !== undefined) this.#settle(parcel, this.#results[sent++] as number);
    this.#count = 0;
    this.#used = 0;
  }

  /** After an error the sender keeps all: its next write waits for room, or meets the broken connection and reports it. */
  #settle(parcel: number, result: number): void {
    const sender = this.#senders[parcel] as Sender;
    this.#senders[parcel] = undefined;
    sender.parcel = NO_PARCEL;
    const from = (this.#starts[parcel] as number) + Math.max(0, result);
    const to = this.#ends[parcel] as number;
    if (from < to) sender.keep(this.#area.bytes, from, to);
  }
}
