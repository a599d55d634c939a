/** The optional port at which a node is a Redis Sentinel: clients ask it which node to use, and hear when that changes. */
import type { Socket } from 'node:net';
import { Lobby } from '../../../base/lobby.ts';
import { Repeater } from '../../../base/repeater.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import { turnAway } from '../../common/door-ports.ts';
import { ErrorText } from '../protocol/errors.ts';
import type { DoorServices } from '../server/connection-view.ts';
import { MasterWatch, type SentinelEvent } from './master-watch.ts';
import { SentinelConnection } from './sentinel-connection.ts';
import type { Sentinel } from './sentinel-replies.ts';

/** Well within the time between a handover of leaders and the closing of the doors. */
const LOOK_MS = 50;
const LOGIN_TIMEOUT_MS = 60_000;

export class SentinelPort {
  readonly #sentinel: Sentinel;
  readonly #connections = new Set<SentinelConnection>();
  readonly #lobby = new Lobby<SentinelConnection>();
  readonly #looks: Repeater;
  #lastId = 0;

  constructor(door: DoorServices, memory: ClientMemory, names: readonly string[]) {
    const watch = new MasterWatch(door, (event) => this.#publish(event));
    this.#sentinel = { door, memory, watch, names };
    memory.watch(() => this.#connections);
    this.#looks = new Repeater(door.clock, LOOK_MS, () => {
      watch.look();
      // They would never hear of the next master. So they subscribe at another node.
      if (watch.isUnsure) for (const each of this.#connections) if (each.subscriptions > 0) each.destroy();
      return this.#connections.size > 0;
    });
  }

  readonly isFull = (): boolean => this.#connections.size >= this.#sentinel.door.configuration.clients_max;

  accept(socket: Socket, isOutOfFiles: boolean): void {
    const { clock } = this.#sentinel.door;
    const address = socket.remoteAddress ?? '';
    if ((isOutOfFiles || this.isFull()) && !this.#lobby.makeRoomFor(address)) {
      turnAway(socket, `-${ErrorText.maxClients}\r\n`);
      return;
    }
    this.#lastId += 1;
    const connection: SentinelConnection = new SentinelConnection(this.#sentinel, socket, this.#lastId, () =>
      this.#lobby.leave(connection),
    );
    if (!connection.login.isAuthenticated) this.#lobby.enter(connection, address);
    const timeout = clock.after(LOGIN_TIMEOUT_MS, () => this.#lobby.has(connection) && connection.destroy());
    this.#connections.add(connection);
    socket.once('close', () => {
      timeout.cancel();
      this.#lobby.leave(connection);
      this.#connections.delete(connection);
    });
    this.#looks.wake();
  }

  /** Ends the connections of users who are gone. */
  accessChanged(): void {
    for (const connection of this.#connections) if (!connection.login.refresh()) connection.destroy();
  }

  stop(): void {
    this.#looks.stop();
    for (const connection of this.#connections) connection.destroy();
  }

  #publish([channel, text]: SentinelEvent): void {
    for (const connection of this.#connections)
      for (const name of this.#sentinel.names) connection.publish(channel, text(name));
  }
}
