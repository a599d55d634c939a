/** The open connections of this node, for CLIENT LIST, KILL, PAUSE and the limits. */

import type { Clock, Timer } from '../../../base/clock.ts';
import { processesOf } from '../../../cluster/machines.ts';
import type { ClusterView, NodeId } from '../../../cluster/view.ts';
import { replyError } from '../protocol/errors.ts';

/** An id is its node's times this, plus a count: behind a load balancer, clients take all nodes for one server. */
const IDS_PER_NODE = 10 ** 11;

export function nodeOfClient(id: number): NodeId {
  return Math.floor(id / IDS_PER_NODE);
}

export type PauseMode = 'none' | 'write' | 'all';

/** What the registry needs of a connection. */
export interface RegisteredClient {
  id: number;
  resume(): void;
}

export class ClientRegistry<Client extends RegisteredClient> {
  readonly #clock: Clock;
  readonly #connections = new Map<number, Client>();
  readonly #view: () => ClusterView;
  #lastId = 0;
  #pauseMode: PauseMode = 'none';
  #pauseEnd_ms = 0;
  #pauseTimer: Timer | undefined;

  constructor(clock: Clock, view: () => ClusterView) {
    this.#view = view;
    this.#clock = clock;
  }

  nextId(): number {
    this.#lastId += 1;
    return this.#view().self * IDS_PER_NODE + this.#lastId;
  }

  /** For a client that has not been told its id yet. If it came before this node knew its own, that id names no node. */
  completeId(connection: Client): void {
    if (nodeOfClient(connection.id) !== 0 || !this.#connections.delete(connection.id)) return;
    connection.id = this.nextId();
    this.add(connection);
  }

  /** Throws for the id of another node's client, which this node can neither reach nor call absent. */
  requireLocal(id: number, isForMachine = false): void {
    const { self, nodes } = this.#view();
    const owner = nodeOfClient(id);
    if (owner === self || !nodes.some((node) => node.id === owner)) return;
    if (isForMachine && processesOf(nodes, self).some((node) => node.id === owner)) return;
    throw replyError(`ERR client ${id} belongs to node ${owner}: send this command to that node`);
  }

  add(connection: Client): void {
    this.#connections.set(connection.id, connection);
  }

  remove(connection: Client): void {
    this.#connections.delete(connection.id);
  }

  get(id: number): Client | undefined {
    return this.#connections.get(id);
  }

  all(): Client[] {
    return [...this.#connections.values()];
  }

  get size(): number {
    return this.#connections.size;
  }

  get pauseMode(): PauseMode {
    return this.#pauseMode;
  }

  /** CLIENT PAUSE. A pause under way is never made shorter or weaker, as in Redis. */
  pause(mode: 'write' | 'all', duration_ms: number): void {
    const end_ms = this.#clock.monotonic_ms() + duration_ms;
    this.#pauseMode = this.#pauseMode === 'all' ? 'all' : mode;
    this.#pauseEnd_ms = Math.max(this.#pauseEnd_ms, end_ms);
    this.#pauseTimer?.cancel();
    this.#pauseTimer = this.#clock.after(this.#pauseEnd_ms - this.#clock.monotonic_ms(), () => this.unpause());
  }

  unpause(): void {
    if (this.#pauseMode === 'none') return;
    this.#pauseMode = 'none';
    this.#pauseEnd_ms = 0;
    this.#pauseTimer?.cancel();
    this.#pauseTimer = undefined;
    // Not in the middle of CLIENT UNPAUSE: connections share the writer of their replies.
    this.#clock.endOfTurn(() => {
      for (const connection of this.all()) connection.resume();
    });
  }
}
