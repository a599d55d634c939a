/**
 * Bounds the connections of the admin port in number and time. Node's own limits do not: they begin when its HTTP server
 * listens, and ours is handed its sockets, which may have been through a TLS handshake.
 */
import type { Socket } from 'node:net';
import { Lobby } from '../base/lobby.ts';

const WAITING_MAX = 256;
/** From the connection's beginning, or its last answer, to the end of the next request. */
const REQUEST_TIMEOUT_MS = 10_000;

export class AdminConnections {
  readonly #deadlines = new Map<Socket, NodeJS.Timeout>();
  /** All for which no admitted request is being carried out. */
  readonly #waiting = new Lobby<Socket>();

  add(socket: Socket): void {
    const address = socket.remoteAddress ?? '';
    if (this.#waiting.size >= WAITING_MAX) this.#waiting.makeRoomFor(address);
    this.#waiting.enter(socket, address);
    const deadline = setTimeout(() => {
      // After what has arrived is read: it may be this process that has stood still.
      const { bytesWritten } = socket;
      setImmediate(() => {
        if (this.#waiting.has(socket) && socket.bytesWritten === bytesWritten) socket.destroy();
        else this.#deadlines.get(socket)?.refresh();
      });
    }, REQUEST_TIMEOUT_MS);
    this.#deadlines.set(socket, deadline);
    socket.once('close', () => {
      clearTimeout(deadline);
      this.#deadlines.delete(socket);
      this.#waiting.leave(socket);
    });
  }

  /** The connection stays for as long as `work` takes. */
  async keepDuring<Result>(socket: Socket, work: () => Result | Promise<Result>): Promise<Result> {
    this.#waiting.leave(socket);
    try {
      return await work();
    } finally {
      this.#deadlines.get(socket)?.refresh();
      if (!socket.destroyed) this.#waiting.enter(socket, socket.remoteAddress ?? '');
    }
  }

  closeAll(): void {
    for (const socket of this.#deadlines.keys()) socket.destroy();
  }
}
