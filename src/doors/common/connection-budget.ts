/** The files that the clients of all doors may hold open together, so that log, store and peers always find one. */
import type { Socket } from 'node:net';
import type { Logger } from '../../base/log.ts';

/** Connections beyond the budget that stay open until they are told so; with TLS that takes a handshake. */
const REFUSALS_MAX = 16;

export class ConnectionBudget {
  readonly #connections_max: number;
  readonly #log: Logger;
  #open = 0;
  #hasWarned = false;

  constructor(connections_max: number, logger: Logger) {
    this.#connections_max = connections_max;
    this.#log = logger;
  }

  /** Doors refuse new clients, each in the words of its protocol. */
  get isSpent(): boolean {
    return this.#open >= this.#connections_max;
  }

  /** To be called for every socket that a door's port has accepted. */
  charge(socket: Socket): void {
    if (this.#open >= this.#connections_max + REFUSALS_MAX) {
      socket.destroy();
      return;
    }
    this.#open += 1;
    socket.once('close', this.#release);
    if (!this.isSpent || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#log.warn(
      { connections: this.#open },
      'further clients are refused: the limit of open files is near; raise it (ulimit -n, LimitNOFILE)',
    );
  }

  readonly #release = (): void => {
    this.#open -= 1;
    if (this.#open < this.#connections_max / 2) this.#hasWarned = false;
  };
}
