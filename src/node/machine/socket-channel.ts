/**
 * A second channel from the supervisor to each process, which carries nothing but sockets. Node's IPC sends a socket only when the last one
 * is acknowledged, which is one in a turn of the process's event loop. Nobody watches this channel: a message over IPC says when to read it.
 */
import { Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import { descriptorOf } from '../../base/link/node-handles.ts';
import { socketCalls } from '../../base/link/socket-calls.ts';
import { SHARED_PORTS, type SharedPort } from '../../base/process-ports.ts';

/** Its place in a process's `stdio`, after IPC, and so its descriptor there. */
export const SOCKET_CHANNEL = 4;

export interface Accepted {
  readonly port: SharedPort;
  readonly socket: Socket;
}

/** The caller keeps its own end of the socket open. False if the channel does not take it. */
export function sendSocket(channel: Socket, { port, socket }: Accepted): boolean {
  return socketCalls()?.send(descriptorOf(channel), descriptorOf(socket), SHARED_PORTS.indexOf(port)) === true;
}

/** Until the channel is empty. A socket for which this process has no descriptor is lost. */
export function* receiveSockets(channel: number): Generator<Accepted> {
  const calls = socketCalls();
  for (let next = calls?.receive(channel); next !== undefined; next = calls?.receive(channel)) {
    const port = SHARED_PORTS[next.tag];
    assert(port !== undefined, 'a socket is of a shared port');
    if (next.descriptor !== undefined) yield { port, socket: new Socket({ fd: next.descriptor }) };
  }
}
