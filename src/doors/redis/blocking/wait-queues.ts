/**
 * The leader's side of blocking: tickets queued by key, in order of arrival. Nothing here is replicated or takes data.
 * A ticket is only ever woken, and its owner then runs the command again.
 *
 * Invariants:
 * 1. A change of a key wakes the first ticket of each of its queues (all tickets of READERS).
 * 2. A woken ticket that leaves passes its turn on. One that has found nothing keeps its place.
 * 3. A ticket that is evicted is woken, so that its owner queues again wherever the leader is.
 */
import type { NodeId } from '../../../cluster/view.ts';
import { READERS, type Wait } from './wait.ts';

export interface Ticket {
  readonly id: string;
  /** The node that the client is connected to. */
  readonly owner: NodeId;
  readonly slot: number;
  readonly wait: Wait;
}

/** The queues of one key, by interest. */
type KeyQueues = Map<string, Set<Ticket>>;

export class WaitQueues {
  readonly #tickets = new Map<string, Ticket>();
  readonly #slots = new Map<number, Map<string, KeyQueues>>();
  /** Tickets whose owners have not come back yet, with the ticks that have passed. */
  readonly #woken = new Map<Ticket, number>();
  readonly #onWake: (ticket: Ticket) => void;

  /** `onWake` may be called inside a transaction, and must not run commands. */
  constructor(onWake: (ticket: Ticket) => void) {
    this.#onWake = onWake;
  }

  get hasWoken(): boolean {
    return this.#woken.size > 0;
  }

  get keyCount(): number {
    let count = 0;
    for (const keys of this.#slots.values()) count += keys.size;
    return count;
  }

  /** The command has found nothing. */
  enter(ticket: Ticket): void {
    const known = this.#tickets.get(ticket.id);
    if (known !== undefined) {
      this.#woken.delete(known);
      return;
    }
    this.#tickets.set(ticket.id, ticket);
    const keys = this.#slots.get(ticket.slot) ?? new Map<string, KeyQueues>();
    this.#slots.set(ticket.slot, keys);
    const { interest } = ticket.wait;
    for (const key of ticket.wait.keys) {
      const queues: KeyQueues = keys.get(key) ?? new Map();
      keys.set(key, queues.set(interest, (queues.get(interest) ?? new Set<Ticket>()).add(ticket)));
    }
  }

  /** The command was served, has failed or was given up. */
  leave(id: string): void {
    const ticket = this.#tickets.get(id);
    if (ticket === undefined) return;
    this.#tickets.delete(id);
    const { interest } = ticket.wait;
    const passesTurn = this.#woken.delete(ticket) && interest !== READERS;
    const keys = this.#slots.get(ticket.slot) as Map<string, KeyQueues>;
    for (const key of new Set(ticket.wait.keys)) {
      const queues = keys.get(key) as KeyQueues;
      const queue = queues.get(interest) as Set<Ticket>;
      queue.delete(ticket);
      if (passesTurn) this.#wakeQueue(queue);
      if (queue.size === 0) queues.delete(interest);
      if (queues.size === 0) keys.delete(key);
    }
    if (keys.size === 0) this.#slots.delete(ticket.slot);
  }

  keyChanged(slot: number, key: string): void {
    if (this.#tickets.size === 0) return;
    const queues = this.#slots.get(slot)?.get(key);
    if (queues !== undefined) for (const queue of queues.values()) this.#wakeQueue(queue);
  }

  slotsChanged(first: number, last: number): void {
    for (const [slot, keys] of this.#slots) {
      if (first <= slot && slot <= last) for (const key of keys.keys()) this.keyChanged(slot, key);
    }
  }

  evict(matches: (ticket: Ticket) => boolean): void {
    for (const ticket of this.#tickets.values()) {
      if (!matches(ticket)) continue;
      this.#wake(ticket);
      this.leave(ticket.id);
    }
  }

  /** A woken ticket whose owner stays away must not hold up the queue behind it. */
  tick(ticks_max: number): void {
    for (const [ticket, ticks] of this.#woken) {
      if (ticks < ticks_max) this.#woken.set(ticket, ticks + 1);
      else this.leave(ticket.id);
    }
  }

  #wakeQueue(queue: ReadonlySet<Ticket>): void {
    for (const ticket of queue) {
      this.#wake(ticket);
      if (ticket.wait.interest !== READERS) return;
    }
  }

  #wake(ticket: Ticket): void {
    if (this.#woken.has(ticket)) return;
    this.#woken.set(ticket, 0);
    this.#onWake(ticket);
  }
}
