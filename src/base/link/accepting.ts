/**
 * libuv accepts one connection for each port in a turn of the event loop (its pull request 3696), and the turns of a busy node are long.
 * So whenever it has accepted one, the port takes those that wait behind it.
 */
import type { Server } from 'node:net';
import { afterEachAccept } from './node-handles.ts';
import { socketCalls } from './socket-calls.ts';

/** Of one port. Their TLS handshakes fall into one turn too, and have to stay far below an election timeout. */
export const CONNECTIONS_PER_TURN_MAX = 32;

/**
 * For a server that listens on TCP. While `hasRoom` is false it accepts one in a turn, so that few refused clients hold descriptors at once.
 * Failures are left to libuv, which meets them in the next turn: without a free descriptor, it closes the connections that wait.
 */
export function acceptManyPerTurn(server: Server, hasRoom: () => boolean = () => true): void {
  const calls = socketCalls();
  if (calls === undefined) return;
  afterEachAccept(server, (listener, admit) => {
    for (let count = 1; count < CONNECTIONS_PER_TURN_MAX && server.listening && hasRoom(); count += 1) {
      const descriptor = calls.accept(listener);
      if (descriptor === undefined) return;
      admit(descriptor);
    }
  });
}
