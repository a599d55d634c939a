/**
 * Reads the sockets of all batched links. libuv watches one epoll set of ours in their place. When that is ready, a turn reads all its
 * ready sockets in one system call, hands each its bytes, and then sends what they have put into the outbox.
 *
 * libuv runs ticks and promises after each socket. A turn stops for them only where the next socket's owner may depend on them: after a
 * connection has ended, which its owner hears in a tick, and after many bytes, since the doors check their memory in one.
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
const BYTES_BETWEEN_TICKS = CHUNK_BYTES;
const { EAGAIN, EINTR } = constants.errno;

export interface Reader {
  readonly descriptor: number;
  /** The poller's to set: the turn in which it was read last. */
  turn: number;
  /** The bytes are lent. */
  received(bytes: Buffer, from: number, to: number): void;
  /** Nothing more will come. */
  ended(error?: Error): void;
}

export class Poller {
  readonly outbox: Outbox;
  readonly #transfers: Transfers;
  readonly #epoll: Epoll;
  readonly #area = areaOf(AREA_BYTES + BATCH_MAX * GAP_BYTES);
  readonly #readers = new Map<number, Reader>();
  /** Those of the batch at hand. A descriptor may be closed and given to another while a batch is handed out. */
  readonly #batch = new Array<Reader | undefined>(BATCH_MAX).fill(undefined);
  readonly #results = new Int32Array(BATCH_MAX);
  readonly #watch: Watch;
  #turn = 0;
  /** The rest of the turn under way. */
  #steps: Generator<void> | undefined;
  #bytesUntilTicks = 0;

  /** Throws where the system lacks or forbids one of the calls, and leaves nothing behind then. */
  constructor() {
    using parts = new DisposableStack();
    this.#transfers = parts.use(new Transfers());
    this.#epoll = parts.use(new Epoll());
    this.outbox = new Outbox(this.#transfers);
    const [near, far] = socketPair();
    const sample = new Socket({ fd: near, readable: false, writable: false });
    try {
      this.#tryCalls(near, far);
      this.#watch = watchDescriptor(this.#epoll.descriptor, sample, this.#advance);
    } finally {
      sample.destroy();
      closeSync(far);
    }
    parts.move();
  }

  #tryCalls(near: number, far: number): void {
    const { address } = this.#area;
    this.#transfers.add(Direction.write, near, address, 1);
    this.#transfers.add(Direction.write, far, address, 1);
    this.#transfers.add(Direction.read, far, address, 1);
    const isBatched = this.#transfers.run(this.#results) === 3;
    if (!isBatched || this.#results[0] !== 1) throw new Error('io_submit does not work on sockets');
    this.#epoll.add(near);
    const isReady = this.#epoll.poll() === 1 && this.#epoll.readyAt(0) === near;
    this.#epoll.remove(near);
    if (!isReady) throw new Error('epoll does not report a socket that is ready');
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
    this.#bytesUntilTicks = 0;
    if (this.#readers.size === 0) this.#watch.unref();
  }

  #has(reader: Reader): boolean {
    return this.#readers.get(reader.descriptor) === reader;
  }

  readonly #advance = (): void => {
    const steps = this.#steps ?? this.#serve();
    this.#steps = undefined;
    this.#bytesUntilTicks = BYTES_BETWEEN_TICKS;
    if (steps.next().done) return;
    this.#steps = steps;
    // A promise's job alone would come before the ticks, if this is one already.
    process.nextTick(queueMicrotask, this.#advance);
  };

  /** Yields for ticks and promises. No other callback of the event loop runs before its end. */
  *#serve(): Generator<void> {
    this.#turn += 1;
    this.outbox.hold();
    try {
      for (let batches = 0, count = BATCH_MAX; count === BATCH_MAX && batches < BATCHES_MAX; batches += 1) {
        count = this.#findReady();
        const room = Math.min(CHUNK_BYTES, Math.floor(AREA_BYTES / count));
        this.#readAll(count, room);
        arrivals.isOpen = count > 1;
        for (let index = 0; index < count; index += 1) {
          const reader = this.#batch[index] as Reader;
          this.#batch[index] = undefined;
          const at = index * (room + GAP_BYTES);
          for (let reads = 1, result = this.#results[index] as number; ; reads += 1) {
            this.#handOut(reader, at, result);
            if (this.#bytesUntilTicks <= 0) yield;
            if (result < room || reads === READS_MAX || !this.#has(reader)) break;
            result = this.#transfers.one(Direction.read, reader.descriptor, this.#area.address + at, room);
          }
        }
        arrivals.close();
      }
    } finally {
      arrivals.close();
      this.outbox.flush();
    }
  }

  /** Fills the batch with readers that have not had this turn yet, and returns how many. */
  #findReady(): number {
    let count = 0;
    for (let ready = this.#epoll.poll(), index = 0; index < ready; index += 1) {
      const reader = this.#readers.get(this.#epoll.readyAt(index)) as Reader;
      if (reader.turn === this.#turn) continue;
      reader.turn = this.#turn;
      this.#batch[count++] = reader;
    }
    return count;
  }

  #readAll(count: number, room: number): void {
    for (let index = 0; index < count; index += 1) {
      const { descriptor } = this.#batch[index] as Reader;
      this.#transfers.add(Direction.read, descriptor, this.#area.address + index * (room + GAP_BYTES), room);
    }
    this.#transfers.run(this.#results);
  }

  #handOut(reader: Reader, at: number, result: number): void {
    this.#bytesUntilTicks -= Math.max(0, result);
    if (result > 0) reader.received(this.#area.bytes, at, at + result);
    else if (result === 0) reader.ended();
    else if (result !== -EAGAIN && result !== -EINTR) reader.ended(systemError(result, 'read'));
  }
}
