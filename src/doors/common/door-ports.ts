/** The listening side of a door: opens its ports, turns connections away, drains and closes. */
import {
  type AddressInfo,
  createServer as createPlainServer,
  type Server,
  type ServerOpts,
  type Socket,
} from 'node:net';
import type { Clock } from '../../base/clock.ts';
import { listenError } from '../../base/errors.ts';
import { acceptManyPerTurn } from '../../base/link/accepting.ts';
import type { Logger } from '../../base/log.ts';
import { ALL_PORTS, type NodePorts, type PortName } from '../../base/ports.ts';
import { ClientMemory } from './client-memory.ts';
import type { ConnectionBudget } from './connection-budget.ts';
import type { DoorState } from './door.ts';
import type { HandedPorts } from './handed-ports.ts';

export interface ListenOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The address to listen on. */
  readonly host: string;
  /** The silence after which a connection is probed: a client whose machine vanishes sends no FIN. Left out: the system's. */
  readonly keepalive_ms?: number | undefined;
  /** Shared by the doors of a node; no limit when left out. */
  readonly budget?: ConnectionBudget;
  /** Likewise. */
  readonly memory?: ClientMemory;
  /** Makes the listening side; plain TCP when left out. */
  readonly createServer?: (options: ServerOpts, onSocket: (socket: Socket) => void) => Server;
  /** On a machine with several processes. */
  readonly handed?: HandedPorts | undefined;
}

interface Listener {
  readonly port: number;
  isOpen: boolean;
  /** Accepts no more. `done` is called when a server's last connection has ended. */
  close(done?: () => void): void;
}

const BACKLOG = 1_024;
const DRAIN_CHECK_MS = 20;

export class DoorPorts {
  readonly memory: ClientMemory;
  readonly #options: ListenOptions;
  readonly #socketOptions: ServerOpts;
  readonly #servers = new Map<PortName, Listener>();
  #isDraining = false;

  constructor(options: ListenOptions, socketOptions: ServerOpts = {}) {
    this.#options = options;
    this.memory = options.memory ?? new ClientMemory(options.clock);
    this.#socketOptions = {
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: options.keepalive_ms,
      ...socketOptions,
    };
  }

  /** The ports that accept connections, with the numbers that the system gave them. */
  get open(): Partial<NodePorts> {
    const ports: Partial<Record<PortName, number>> = {};
    for (const [name, { port, isOpen }] of this.#servers) if (isOpen) ports[name] = port;
    return ports;
  }

  /** The process has no file to spare for another client. */
  get isOutOfFiles(): boolean {
    return this.#options.budget?.isSpent === true;
  }

  state(hasCaughtUp: boolean): DoorState {
    if (this.#servers.size === 0) return 'closed';
    if (this.#isDraining) return 'draining';
    return hasCaughtUp ? 'serving' : 'starting';
  }

  /**
   * Port 0 takes any free one. A failure closes the door's other ports, too. While the door `isFull`, a newcomer pushes out a client that
   * has not logged in, so it takes one in a turn: that gives each the time to be heard.
   */
  async listen(name: PortName, port: number, accept: (socket: Socket) => void, isFull = () => false): Promise<void> {
    const { createServer = createPlainServer, host, logger, handed } = this.#options;
    const server = createServer(this.#socketOptions, accept);
    server.on('connection', (socket) => this.#options.budget?.charge(socket));
    const hasRoom = (): boolean => !this.isOutOfFiles && !isFull();
    if (handed?.has(name)) {
      const stop = handed.open(name, {
        accept: (socket) => server.emit('connection', this.#configured(socket)),
        hasRoom,
      });
      const close = (done?: () => void): void => {
        stop();
        done?.();
      };
      this.#servers.set(name, { port, isOpen: true, close });
      return;
    }
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen({ host, port, backlog: BACKLOG }, resolve);
      });
    } catch (error) {
      // Not awaited: a client of another port may be connected already, until the door is stopped.
      void this.close();
      throw listenError(error, host, port, ALL_PORTS[name].option);
    }
    acceptManyPerTurn(server, hasRoom);
    server.on('error', (error) => logger.error({ error: error.message }, `${name} port failed`));
    const bound = (server.address() as AddressInfo | null)?.port ?? port;
    this.#servers.set(name, { port: bound, isOpen: true, close: (done) => server.close(done) });
  }

  /** As a server of this process would have set up a socket that it had accepted. */
  #configured(socket: Socket): Socket {
    socket.allowHalfOpen = this.#socketOptions.allowHalfOpen === true;
    return socket.setNoDelay(true).setKeepAlive(true, this.#options.keepalive_ms);
  }

  /** Stops accepting, then polls `isEmpty` until it is true or the time is up. */
  async drain(patience_ms: number, isEmpty: () => boolean): Promise<void> {
    const { clock } = this.#options;
    this.#isDraining = true;
    for (const server of this.#servers.values()) {
      if (server.isOpen) server.close();
      server.isOpen = false;
    }
    const end_ms = clock.monotonic_ms() + patience_ms;
    while (!isEmpty() && clock.monotonic_ms() < end_ms) {
      await new Promise<void>((resolve) => {
        clock.after(DRAIN_CHECK_MS, resolve);
      });
    }
  }

  /** The door ends its connections first: a server is closed only when they are. */
  async close(): Promise<void> {
    const listening = [...this.#servers.values()].filter(({ isOpen }) => isOpen);
    this.#servers.clear();
    await Promise.all(listening.map((server) => new Promise<void>((resolve) => server.close(resolve))));
  }
}

/** Sends a refusal in the words of the door's protocol and closes the connection. */
export function turnAway(socket: Socket, refusal: string | Uint8Array): void {
  socket.on('error', () => undefined);
  socket.end(refusal, () => socket.destroy());
}
