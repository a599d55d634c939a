/**
 * What the links need of Node's sockets and Node does not publish: a socket's descriptor, a reused read buffer for sockets that were
 * accepted, a way to watch a descriptor, and a way to give a server a connection. This is the one file that reaches for them.
 */
import { closeSync } from 'node:fs';
import { type Server, Socket, type SocketConstructorOpts } from 'node:net';
import { Duplex } from 'node:stream';

interface Handle {
  readonly constructor: new (type: number) => Handle;
  readonly fd: number;
  onread: () => void;
  onconnection: (status: number, accepted?: Handle) => void;
  open(descriptor: number): number;
  close(): void;
  useUserBuffer(buffer: Buffer): void;
  readStart(): number;
  readStop(): number;
  ref(): void;
  unref(): void;
}

/** As that of a timer: while it is `ref`ed, the process lives on. */
export type Watch = Pick<Handle, 'ref' | 'unref'>;

const ONREAD = findOnread();

/** Negative where there is none, as on Windows. That of a `TLSSocket` carries what is encrypted. */
export function descriptorOf(socket: Socket): number {
  return handleOf(socket)?.fd ?? -1;
}

/** From now on Node reads into `buffer`, and tells `onRead` how much. That returns false to stop it, as `push` does. */
export function readInto(socket: Socket, buffer: Buffer, onRead: (length: number) => boolean): void {
  const handle = handleOf(socket);
  if (ONREAD === undefined || !handle) return;
  // With `onread` the socket's own three start and stop the reading, whatever the stream has queued.
  const { pause, resume, read } = Duplex.prototype;
  Object.assign(socket, { [ONREAD.buffer]: buffer, [ONREAD.callback]: onRead, pause, resume, read });
  handle.useUserBuffer(buffer);
}

/** Node starts again only in the socket's `_read`. */
export function stopReading(socket: Socket): void {
  handleOf(socket)?.readStop();
}

/**
 * Calls `onReadable` in each turn of the event loop in which the descriptor can be read. It is a stream without room to read into, so
 * libuv reports that and leaves the descriptor alone. Ticks and promises run after it, unlike after a callback of an FFI.
 * `sample`: any open socket.
 */
export function watchDescriptor(descriptor: number, sample: Socket, onReadable: () => void): Watch {
  const watch = new (handleOf(sample) as Handle).constructor(0);
  watch.onread = onReadable;
  const refusal = watch.open(descriptor);
  watch.useUserBuffer(Buffer.alloc(0));
  if (refusal !== 0 || watch.readStart() !== 0) throw new Error('Node.js does not watch an epoll descriptor');
  watch.unref();
  return watch;
}

/**
 * Calls `onAccepted` whenever the server, which listens, has accepted a connection and told its listeners. `admit` takes the descriptor of a
 * further one, which the server then sets up, counts and announces as its own.
 */
export function afterEachAccept(
  server: Server,
  onAccepted: (listener: number, admit: (descriptor: number) => void) => void,
): void {
  const handle = handleOf(server);
  // In a worker of `node:cluster` the primary accepts, and the handle is a stand-in without a descriptor.
  if (typeof handle?.onconnection !== 'function' || typeof handle.fd !== 'number') return;
  const announce = handle.onconnection.bind(handle);
  const admit = (descriptor: number): void => {
    const accepted = new handle.constructor(0);
    if (accepted.open(descriptor) === 0) announce(0, accepted);
    else {
      accepted.close();
      closeSync(descriptor);
    }
  };
  handle.onconnection = (status, accepted) => {
    announce(status, accepted);
    if (status === 0) onAccepted(handle.fd, admit);
  };
}

function handleOf(socket: Socket | Server): Handle | null | undefined {
  return (socket as { _handle?: Handle | null })._handle;
}

/** The properties in which this version of Node keeps the `onread` option. */
function findOnread(): { buffer: symbol; callback: symbol } | undefined {
  const onread = { buffer: Buffer.alloc(1), callback: () => true };
  const probe = new Socket({ onread } as SocketConstructorOpts);
  const [buffer, callback] = [onread.buffer, onread.callback].map((value) =>
    Object.getOwnPropertySymbols(probe).find((name) => Reflect.get(probe, name) === value),
  );
  return buffer && callback && { buffer, callback };
}
