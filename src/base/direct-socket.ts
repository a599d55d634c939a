/**
 * Reads and writes of a plain socket that go past Node's streams while those have nothing queued. A stream allocates 64 KB for each
 * read, and an object and a tick for each write, which together cost more than a GET.
 *
 * Node offers a reused read buffer (`onread`) only to sockets that dial, and no socket's file descriptor. This is the one file that
 * reaches for them. Where they are not found as expected, and for TLS, the socket stays an ordinary stream.
 */
import { writeSync } from 'node:fs';
import { connect, Socket, type SocketConstructorOpts } from 'node:net';
import { Duplex } from 'node:stream';

interface Handle {
  readonly fd?: number;
  /** Each look at `fd` is a call into Node's C++. It stays the same until the socket lets go of its handle. */
  knownFd?: number;
  useUserBuffer?(buffer: Buffer): void;
}

const arrivedMemory = new ArrayBuffer(64 * 1024);
const arrived = Buffer.from(arrivedMemory);
const ONREAD = findOnread();

/** From now on the chunks of `data` events may be slices of Node's buffer pool. False when nothing has changed. */
export function readDirectly(socket: Socket): boolean {
  const handle = handleOf(socket);
  if (ONREAD === undefined || handle?.useUserBuffer === undefined) return false;
  const onRead = (length: number): boolean => {
    const chunk = Buffer.allocUnsafe(length);
    chunk.set(new Uint8Array(arrivedMemory, 0, length));
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(chunk);
    socket.emit('data', chunk);
    return true;
  };
  // With `onread` the socket's own three start and stop the reading, whatever the stream has queued.
  const { pause, resume, read } = Duplex.prototype;
  Object.assign(socket, { [ONREAD.buffer]: arrived, [ONREAD.callback]: onRead, pause, resume, read });
  handle.useUserBuffer(arrived);
  return true;
}

/** To a Unix socket. */
export function connectDirectly(path: string): Socket {
  const socket = connect(path, () => readDirectly(socket));
  return socket;
}

/** Writes as much of bytes[0, length) as the system takes at once, and returns how much. The rest is for `socket.write`. */
export function writeDirectly(socket: Socket, bytes: Uint8Array, length: number): number {
  const handle = handleOf(socket);
  if (!handle || socket.writableLength > 0 || !socket.writable || socket.connecting) return 0;
  handle.knownFd ??= handle.fd ?? -1;
  const fd = handle.knownFd;
  if (fd < 0) return 0;
  try {
    return writeSync(fd, bytes, 0, length);
  } catch {
    // The stream waits for room, or meets the broken connection itself and reports it.
    return 0;
  }
}

/** As `socket.write`. */
export function writeTo(socket: Socket, bytes: Uint8Array, whenQueuedIsWritten?: (error?: Error | null) => void): void {
  const written = writeDirectly(socket, bytes, bytes.length);
  if (written < bytes.length) socket.write(written === 0 ? bytes : bytes.subarray(written), whenQueuedIsWritten);
}

function handleOf(socket: Socket): Handle | null | undefined {
  return socket.constructor === Socket ? (socket as { _handle?: Handle | null })._handle : undefined;
}

/** The properties in which this version of Node keeps the `onread` option. */
function findOnread(): { buffer: symbol; callback: symbol } | undefined {
  const onread = { buffer: arrived, callback: () => true };
  const probe = new Socket({ onread } as SocketConstructorOpts);
  const [buffer, callback] = [onread.buffer, onread.callback].map((value) =>
    Object.getOwnPropertySymbols(probe).find((name) => Reflect.get(probe, name) === value),
  );
  return buffer && callback && { buffer, callback };
}
