/**
 * A connection to a door from within its own process, for somebody whom the admin port has authenticated. The door skips its
 * log-in and TLS, and nothing else: rights, limits and the audit log are those of any client. No socket of the network is one.
 */

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { noteAdmitted, originOf } from '../../base/client-origin.ts';
import type { Login } from '../../cluster/access/login-rules.ts';
import type { DoorName, Role } from '../../cluster/access/role.ts';

/** What the client's end is destroyed with when the door writes more than it takes. */
export class ReplyTooLarge extends Error {}

class PipeEnd extends Duplex {
  other: PipeEnd | undefined;
  readonly remoteAddress: string;
  readonly localAddress = '127.0.0.1';
  /** What it may still write. */
  #room_bytes: number;

  constructor(remoteAddress: string, room_bytes: number) {
    super({ allowHalfOpen: false });
    this.remoteAddress = remoteAddress;
    this.#room_bytes = room_bytes;
  }

  setNoDelay(): this {
    return this;
  }

  override _read(): void {}

  /** As on a network, it arrives in a later turn; the writer may use its buffer again once it is told. */
  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#room_bytes -= chunk.length;
    if (this.#room_bytes < 0) {
      this.other?.destroy(new ReplyTooLarge());
      done();
      return;
    }
    const copy = Buffer.from(chunk);
    setImmediate(() => {
      this.other?.push(copy);
      done();
    });
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    setImmediate(() => this.other?.destroy());
    done(error);
  }
}

const users = new WeakMap<object, string>();

/** `user` is empty where the cluster has no users. `from`: where that person is. */
export function localSockets(
  user: string,
  from: string,
  reply_bytes_max: number,
): { readonly client: Socket; readonly server: Socket } {
  const client = new PipeEnd('127.0.0.1', Number.POSITIVE_INFINITY);
  const server = new PipeEnd(from, reply_bytes_max);
  client.other = server;
  server.other = client;
  users.set(server, user);
  if (user === '') noteAdmitted(server);
  return { client: client as unknown as Socket, server: server as unknown as Socket };
}

/** Undefined for a client that has to log in by itself. */
export function localUserOf(socket: Socket): string | undefined {
  return users.get(socket);
}

/** The login of a session on any socket. */
export function loginAt(socket: Socket, role: Role, door: DoorName): Login {
  return { role, origin: users.has(socket) ? null : originOf(socket, door) };
}
