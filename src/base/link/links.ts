/** Gives each socket its link, of the backend that this process uses. */
import { connect, Socket } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { isMainThread } from 'node:worker_threads';
import { BatchedLink } from './batched-link.ts';
import { LINK, type Link } from './link.ts';
import { openssl } from './openssl.ts';
import { Poller } from './poller.ts';
import { PortableLink } from './portable-link.ts';

export type SocketBackend = 'batched' | 'portable';

let wanted: SocketBackend = 'batched';
/** Or why there is none. Undefined until it was tried. */
let poller: Poller | string | undefined;

/** For the links that are made from now on. */
export function preferSockets(backend: SocketBackend): void {
  wanted = backend;
}

export function socketBackend(): SocketBackend {
  return pollerInUse() === undefined ? 'portable' : 'batched';
}

/** Why batched links are wanted and not used; undefined if there is nothing to explain. */
export function socketObstacle(): string | undefined {
  return wanted === 'batched' && pollerInUse() === undefined ? String(poller) : undefined;
}

/** From now on the chunks of the socket's `data` events may be slices of Node's buffer pool. */
export function linkOf(socket: Duplex): Link {
  const known = linkAt(socket);
  if (known !== undefined) return known;
  const inUse = socket.constructor === Socket ? pollerInUse() : undefined;
  return inUse === undefined ? new PortableLink(socket) : new BatchedLink(socket as Socket, inUse);
}

/** As `stream.write`, by its link if it has one. */
export function writeTo(stream: Writable, bytes: Uint8Array): boolean {
  return (linkAt(stream) ?? stream).write(bytes);
}

/** To a Unix socket. */
export function connectLinked(path: string): Socket {
  const socket = connect(path);
  linkOf(socket);
  return socket;
}

function linkAt(stream: Writable): Link | undefined {
  return (stream as { [LINK]?: Link })[LINK];
}

function pollerInUse(): Poller | undefined {
  if (wanted === 'portable') return undefined;
  poller ??= startPoller();
  return typeof poller === 'string' ? undefined : poller;
}

function startPoller(): Poller | string {
  if (process.platform !== 'linux' || process.arch !== 'x64') return 'they need Linux on x64';
  // A thread can be ended at any moment, and would leave its descriptors and OpenSSL's memory behind.
  if (!isMainThread) return 'they need the main thread';
  try {
    openssl();
    return new Poller();
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
