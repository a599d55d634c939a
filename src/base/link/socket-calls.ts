/**
 * The system calls that take connections faster than Node.js, which accepts one, or receives one from another process, in a turn of its
 * event loop. They need no batched link. Their constants and structures are the same on Linux for x64 and for ARM64.
 */
import { areaOf, CLOEXEC, koffi, NONBLOCK } from './linux.ts';

export const MAY_HAVE_SOCKET_CALLS = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch);

/** Offsets in bytes: a `struct msghdr`, its one `struct iovec`, a `struct cmsghdr` with one descriptor, and one byte of data. */
const Message = { vector: 16, vectors: 24, control: 32, controlBytes: 40 } as const;
const Vector = { at: 56, length: 64 } as const;
const Control = { at: 72, level: 80, type: 84, descriptor: 88, bytes: 20, paddedBytes: 24 } as const;
const TAG_AT = Control.at + Control.paddedBytes;

const [SOL_SOCKET, SCM_RIGHTS] = [1, 1];
const [MSG_DONTWAIT, MSG_NOSIGNAL, MSG_CMSG_CLOEXEC] = [0x40, 0x4000, 0x4000_0000];

export interface Received {
  readonly tag: number;
  /** Undefined where this process had none free. The system has dropped its share of the connection then. */
  readonly descriptor: number | undefined;
}

/** None of them waits. A `channel` is the descriptor of a Unix socket. */
class SocketCalls {
  readonly #libc = koffi().load(null);
  readonly #accept = this.#libc.func('int accept4(int, uintptr_t, uintptr_t, int)');
  readonly #send = this.#libc.func('intptr_t sendmsg(int, uintptr_t, int)');
  readonly #receive = this.#libc.func('intptr_t recvmsg(int, uintptr_t, int)');
  readonly #message = areaOf(TAG_AT + 1);

  constructor() {
    const { address } = this.#message;
    this.#setLong(Message.vector, address + Vector.at);
    this.#setLong(Message.vectors, 1);
    this.#setLong(Message.control, address + Control.at);
    this.#setLong(Vector.at, address + TAG_AT);
    this.#setLong(Vector.length, 1);
  }

  /** The descriptor of the next connection. Undefined if none waits, and after any failure. */
  accept(listener: number): number | undefined {
    const descriptor: number = this.#accept(listener, 0, 0, NONBLOCK | CLOEXEC);
    return descriptor < 0 ? undefined : descriptor;
  }

  /** Sends a copy of the descriptor, with a `tag` of one byte. False if the channel is full or closed. */
  send(channel: number, descriptor: number, tag: number): boolean {
    const { bytes, address } = this.#message;
    this.#setLong(Message.controlBytes, Control.paddedBytes);
    this.#setLong(Control.at, Control.bytes);
    bytes.writeInt32LE(SOL_SOCKET, Control.level);
    bytes.writeInt32LE(SCM_RIGHTS, Control.type);
    bytes.writeInt32LE(descriptor, Control.descriptor);
    bytes.writeUInt8(tag, TAG_AT);
    return this.#send(channel, address, MSG_DONTWAIT | MSG_NOSIGNAL) === 1;
  }

  /** What one `send` has sent. Undefined if nothing waits. */
  receive(channel: number): Received | undefined {
    const { bytes, address } = this.#message;
    this.#setLong(Message.controlBytes, Control.paddedBytes);
    this.#setLong(Control.at, 0);
    if (this.#receive(channel, address, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) !== 1) return undefined;
    const hasDescriptor = bytes.readUInt32LE(Control.at) === Control.bytes;
    return {
      tag: bytes.readUInt8(TAG_AT),
      descriptor: hasDescriptor ? bytes.readInt32LE(Control.descriptor) : undefined,
    };
  }

  #setLong(at: number, value: number): void {
    this.#message.bytes.writeBigUInt64LE(BigInt(value), at);
  }
}

/** Null once they have failed to load. */
let calls: SocketCalls | null | undefined;

/** Undefined on other systems, and where the FFI does not load. The first call needs a free descriptor. */
export function socketCalls(): SocketCalls | undefined {
  try {
    if (calls === undefined && MAY_HAVE_SOCKET_CALLS) calls = new SocketCalls();
  } catch {
    calls = null;
  }
  return calls ?? undefined;
}
