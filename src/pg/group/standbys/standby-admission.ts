/**
 * On the node of the primary, or of the server that becomes it: when a standby's connection is put through.
 *
 * A standby reports as flushed whatever it was sent, and its sender believes that beyond the promotion. So a connection waits
 * until the server is primary, or gone. The exception is a server that can send nothing beyond the place where its epoch begins:
 * there the sender starts during the promotion, and is ended if that comes to nothing.
 */
import type { Duplex } from 'node:stream';
import type { NodeId } from '../../../cluster/view.ts';
import type { LocalServer } from '../../server/local-server.ts';

interface Arrival {
  readonly node: NodeId;
  readonly stream: Duplex;
  readonly join: () => void;
  isJoined: boolean;
}

export class StandbyAdmission {
  readonly #server: Pick<LocalServer, 'state'>;
  readonly #mayCascade: (node: NodeId) => boolean;
  /** Those that have not met a primary yet. */
  readonly #arrivals = new Set<Arrival>();

  constructor(server: Pick<LocalServer, 'state'>, mayCascade: (node: NodeId) => boolean) {
    this.#server = server;
    this.#mayCascade = mayCascade;
  }

  admit(node: NodeId, stream: Duplex, join: () => void): void {
    const arrival = { node, stream, join, isJoined: false };
    this.#arrivals.add(arrival);
    // Its end is all that matters, however it comes about.
    stream.on('error', () => undefined);
    stream.once('close', () => this.#arrivals.delete(arrival));
    this.look();
  }

  /** To be called when the server or the record has changed. */
  look(): void {
    const { state } = this.#server;
    const isFinal = state !== 'standby' && state !== 'starting';
    for (const arrival of this.#arrivals) {
      if (isFinal) this.#arrivals.delete(arrival);
      const mayPass = isFinal || (state === 'standby' && this.#mayCascade(arrival.node));
      if (arrival.stream.destroyed || mayPass === arrival.isJoined) continue;
      arrival.isJoined = mayPass;
      if (mayPass) arrival.join();
      else arrival.stream.destroy();
    }
  }
}
