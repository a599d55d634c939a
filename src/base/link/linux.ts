/**
 * The system calls of the batched link, on x64. `io_submit` is Linux's older way to ask for many reads or writes in one call. The
 * default profiles of Docker and containerd allow it, unlike io_uring, and on sockets that do not block it works at once.
 */
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { assert } from '../assert.ts';
import { lazyPackage } from '../lazy-package.ts';

/** The build's copy of koffi's JavaScript (scripts/build-package.js). */
export const koffi = lazyPackage<typeof import('koffi')>('#koffi');

/** Of one call. All processes of a machine share `fs.aio-max-nr`, which is 65,536 by default. */
export const BATCH_MAX = 128;
/** A batch takes two calls, so up to here plain ones are no more. */
const PLAIN_CALLS_MAX = 2;

const Syscall = { setUp: 206, destroy: 207, getEvents: 208, submit: 209 } as const;
export const Direction = { read: 0, write: 1 } as const;
export type Direction = (typeof Direction)[keyof typeof Direction];

/** Sizes and fields of `struct iocb`, `struct io_event` and the packed `struct epoll_event`, in words of 32 bits. */
const Block = { words: 16, tag: 0, direction: 4, descriptor: 5, addressLow: 6, addressHigh: 7, length: 8 } as const;
const Completion = { words: 8, tag: 0, result: 4 } as const;
const Readiness = { words: 3, events: 0, descriptor: 1 } as const;

export const CLOEXEC = 0x8_0000;
export const NONBLOCK = 0x800;
const [AF_UNIX, SOCK_STREAM] = [1, 1];
const [EPOLL_CTL_ADD, EPOLL_CTL_DEL, EPOLLIN] = [1, 2, 1];

/** Memory that the kernel or OpenSSL is told of by its address, which is cheaper to pass than a buffer. Whoever keeps it keeps it in place. */
export interface Area {
  readonly bytes: Buffer;
  readonly address: number;
}

export function areaOf(length: number): Area {
  const memory = new ArrayBuffer(length);
  return { bytes: Buffer.from(memory), address: Number(koffi().address(memory)) };
}

/** A result below zero is a negative `errno`, as in libuv. */
export function systemError(result: number, syscall: string): NodeJS.ErrnoException {
  const code = getSystemErrorName(result);
  return Object.assign(new Error(`${syscall} ${code}`), { errno: result, code, syscall });
}

function checked(result: number, syscall: string): number {
  if (result < 0) throw systemError(-koffi().errno(), syscall);
  return result;
}

function wasInterrupted(result: number): boolean {
  return result < 0 && koffi().errno() === constants.errno.EINTR;
}

function wordsOf({ bytes }: Area): Int32Array {
  return new Int32Array(bytes.buffer);
}

/** Two descriptors of sockets that are connected and do not block. */
export function socketPair(): [number, number] {
  const ends = new Int32Array(2);
  const socketpair = koffi().load(null).func('int socketpair(int, int, int, void *)');
  checked(socketpair(AF_UNIX, SOCK_STREAM | NONBLOCK | CLOEXEC, 0, ends), 'socketpair');
  return [ends[0] as number, ends[1] as number];
}

/** Tells which of its sockets can be read. Its own descriptor can be read while there is one. */
export class Epoll {
  readonly #libc = koffi().load(null);
  readonly #control = this.#libc.func('int epoll_ctl(int, int, int, uintptr_t)');
  readonly #wait = this.#libc.func('int epoll_wait(int, uintptr_t, int, int)');
  readonly #asked = areaOf(4 * Readiness.words);
  readonly #askedWords = wordsOf(this.#asked);
  readonly #ready = areaOf(4 * Readiness.words * BATCH_MAX);
  readonly #readyWords = wordsOf(this.#ready);
  readonly descriptor = checked(this.#libc.func('int epoll_create1(int)')(CLOEXEC), 'epoll_create1');

  /** Throws where the system has no room for it. */
  add(descriptor: number): void {
    this.#askedWords[Readiness.events] = EPOLLIN;
    this.#askedWords[Readiness.descriptor] = descriptor;
    checked(this.#control(this.descriptor, EPOLL_CTL_ADD, descriptor, this.#asked.address), 'epoll_ctl');
  }

  /** Before it is closed: a child that is just being started would keep it in the set. */
  remove(descriptor: number): void {
    checked(this.#control(this.descriptor, EPOLL_CTL_DEL, descriptor, this.#asked.address), 'epoll_ctl');
  }

  /** How many can be read now, up to BATCH_MAX. */
  poll(): number {
    const count: number = this.#wait(this.descriptor, this.#ready.address, BATCH_MAX, 0);
    return wasInterrupted(count) ? 0 : checked(count, 'epoll_wait');
  }

  [Symbol.dispose](): void {
    closeSync(this.descriptor);
  }

  readyAt(index: number): number {
    return this.#readyWords[index * Readiness.words + Readiness.descriptor] as number;
  }
}

/** Reads or writes of sockets that do not block. A result is a number of bytes, or a negative `errno`. */
export class Transfers {
  readonly #libc = koffi().load(null);
  readonly #syscall = this.#libc.func('long syscall(long, uintptr_t, uintptr_t, uintptr_t, uintptr_t, uintptr_t)');
  readonly #read = this.#libc.func('intptr_t read(int, uintptr_t, size_t)');
  readonly #write = this.#libc.func('intptr_t write(int, uintptr_t, size_t)');
  readonly #blocks = areaOf(4 * Block.words * BATCH_MAX);
  readonly #blockWords = wordsOf(this.#blocks);
  readonly #pointers = areaOf(8 * BATCH_MAX);
  readonly #completions = areaOf(4 * Completion.words * BATCH_MAX);
  readonly #completionWords = wordsOf(this.#completions);
  readonly #context: number;
  #count = 0;

  /** Throws where the system refuses batches. */
  constructor() {
    const pointers = this.#pointers;
    checked(this.#syscall(Syscall.setUp, BATCH_MAX, pointers.address, 0, 0, 0), 'io_setup');
    this.#context = Number(pointers.bytes.readBigUInt64LE(0));
    for (let index = 0; index < BATCH_MAX; index += 1) {
      pointers.bytes.writeBigUInt64LE(BigInt(this.#blocks.address + 4 * Block.words * index), 8 * index);
      this.#blockWords[index * Block.words + Block.tag] = index;
    }
  }

  [Symbol.dispose](): void {
    this.#syscall(Syscall.destroy, this.#context, 0, 0, 0, 0);
  }

  one(direction: Direction, descriptor: number, address: number, length: number): number {
    const result = (direction === Direction.read ? this.#read : this.#write)(descriptor, address, length);
    return result < 0 ? -koffi().errno() : result;
  }

  /** To the next batch, which may have one for each socket: a second write could pass what the first has left. */
  add(direction: Direction, descriptor: number, address: number, length: number): void {
    assert(this.#count < BATCH_MAX, 'the batch has room');
    const words = this.#blockWords;
    const at = this.#count * Block.words;
    words[at + Block.direction] = direction;
    words[at + Block.descriptor] = descriptor;
    words[at + Block.addressLow] = address;
    words[at + Block.addressHigh] = address / 2 ** 32;
    words[at + Block.length] = length;
    this.#count += 1;
  }

  /** Does what was added, and leaves the results in that order. Returns how many of them went in one call. */
  run(results: Int32Array): number {
    const count = this.#count;
    this.#count = 0;
    const submitted = count > PLAIN_CALLS_MAX ? this.#submit(count, results) : 0;
    const words = this.#blockWords;
    for (let index = submitted, at = index * Block.words; index < count; index += 1, at += Block.words) {
      const address =
        (words[at + Block.addressHigh] as number) * 2 ** 32 + ((words[at + Block.addressLow] as number) >>> 0);
      const direction = words[at + Block.direction] as Direction;
      results[index] = this.one(
        direction,
        words[at + Block.descriptor] as number,
        address,
        words[at + Block.length] as number,
      );
    }
    return submitted;
  }

  /** The kernel may take only the first few. */
  #submit(count: number, results: Int32Array): number {
    const submitted = Math.max(0, this.#syscall(Syscall.submit, this.#context, count, this.#pointers.address, 0, 0));
    const words = this.#completionWords;
    for (let left = submitted; left > 0;) {
      const done: number = this.#syscall(Syscall.getEvents, this.#context, left, left, this.#completions.address, 0);
      if (wasInterrupted(done)) continue;
      left -= checked(done, 'io_getevents');
      for (let at = 0; at < done * Completion.words; at += Completion.words)
        results[words[at + Completion.tag] as number] = words[at + Completion.result] as number;
    }
    return submitted;
  }
}
