/**
 * Reads the sockets of all batched links. libuv watches one epoll set of ours in their place. When that is ready, a turn reads all its
 * ready sockets in one system call, hands each its bytes, and then sends what they have put into the outbox.
 */
import { closeSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants } from 'node:os';
import { arrivals } from './arrivals.ts';
import { CHUNK_BYTES } from './link.ts';
import { areaOf, BATCH_MAX, Direction, Epoll, socketPair, systemError, Transfers } from './linux.ts';
import { type Watch, watchDescriptor } from './node-handles.ts';
import { Outbox } from './outbox.ts';

/** A socket has a chunk of it while few are ready, and a quarter of one in a full batch. */
const AREA_BYTES = (BATCH_MAX * CHUNK_BYTES) / 4;
/** Between two sockets' parts, which would otherwise all begin in the same set of the processor's cache. */
const GAP_BYTES = 64;
/** As in libuv, a turn serves up to 1,024 sockets, and reads one up to 32 times. */
const BATCHES_MAX = 8;
const READS_MAX = 32;
const { EAGAIN, EINTR } = constants.errno;

export interface Reader {
  readonly descriptor: number;
  /** The bytes are lent. */
  received(bytes: Buffer, from: number, to: number): void;
  /** Nothing more will come. */
  ended(error?: Error): void;
}

export class Poller {
  readonly #transfers = new Transfers();
  readonly outbox = new Outbox(this.#transfers);
  readonly #epoll = new Epoll();
  readonly #area = areaOf(AREA_BYTES + BATCH_MAX * GAP_BYTES);
  readonly #readers = new Map<number, Reader>();
  /** Those of the batch at hand. A descriptor may be closed and given to another while a batch is handed out. */
  readonly #batch = new Array<Reader | undefined>(BATCH_MAX).fill(undefined);
  readonly #results = new Int32Array(BATCH_MAX);
  readonly #watch: Watch;

  /** Throws where the system lacks or forbids one of the calls. */
  constructor() {
    const [near, far] = socketPair();
    const sample = new Socket({ fd: near, readable: false, writable: false });
    try {
      this.#tryBatch(near, far);
      this.#watch = watchDescriptor(this.#epoll.descriptor, sample, this.#turn);
    } finally {
      sample.destroy();
      closeSync(far);
    }
  }

  #tryBatch(near: number, far: number): void {
    const { address } = this.#area;
    this.#transfers.add(Direction.write, near, address, 1);
    this.#transfers.add(Direction.write, far, address, 1);
    this.#transfers.add(Direction.read, far, address, 1);
    const isBatched = this.#transfers.run(this.#results) === 3;
    if (!isBatched || this.#results[0] !== 1) throw new Error('io_submit does not work on sockets');
  }

  /** Throws where the system has no room for it. */
  add(reader: Reader): void {
    if (this.#has(reader)) return;
    this.#epoll.add(reader.descriptor);
    this.#readers.set(reader.descriptor, reader);
    if (this.#readers.size === 1) this.#watch.ref();
  }

  remove(reader: Reader): void {
    if (!this.#has(reader)) return;
    this.#epoll.remove(reader.descriptor);
    this.#readers.delete(reader.descriptor);
    if (this.#readers.size === 0) this.#watch.unref();
  }

  #has(reader: Reader): boolean {
    return this.#readers.get(reader.descriptor) === reader;
  }

  readonly #turn = (): void => {
    this.outbox.hold();
    try {
      let batches = 1;
      while (this.#serveBatch() === BATCH_MAX && batches < BATCHES_MAX) batches += 1;
    } finally {
      arrivals.close();
      this.outbox.flush();
    }
  };

  /** Returns how many sockets were ready. */
  #serveBatch(): number {
    const count = this.#epoll.poll();
    const batch = this.#batch;
    const room = Math.min(CHUNK_BYTES, Math.floor(AREA_BYTES / count));
    for (let index = 0; index < count; index += 1) {
      const descriptor = this.#epoll.readyAt(index);
      batch[index] = this.#readers.get(descriptor);
      this.#transfers.add(Direction.read, descriptor, this.#area.address + index * (room + GAP_BYTES), room);
    }
    this.#transfers.run(this.#results);
    arrivals.isOpen = count > 1;
    for (let index = 0; index < count; index += 1) {
      const reader = batch[index] as Reader;
      batch[index] = undefined;
      const result = this.#results[index] as number;
      this.#handOut(reader, index * (room + GAP_BYTES), result);
      if (result === room) this.#readOn(reader, index * (room + GAP_BYTES), room);
    }
    arrivals.close();
    return count;
  }

  #readOn(reader: Reader, at: number, room: number): void {
    for (let reads = 1, result = room; result === room && reads < READS_MAX && this.#has(reader); reads += 1) {
      result = this.#transfers.one(Direction.read, reader.descriptor, this.#area.address + at, room);
      this.#handOut(reader, at, result);
    }
  }

  #handOut(reader: Reader, at: number, result: number): void {
    if (result > 0) reader.received(this.#area.bytes, at, at + result);
    else if (result === 0) reader.ended();
    else if (result !== -EAGAIN && result !== -EINTR) reader.ended(systemError(result, 'read'));
  }
}
