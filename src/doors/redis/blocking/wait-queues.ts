/**
 * The leader's side of blocking: tickets queued by key, in order of arrival. Nothing here is replicated or takes data.
 * A ticket is only ever woken, and its owner then runs the command again.
 *
 * Invariants:
 * 1. A change of a key wakes the first ticket of each of its queues (all tickets of READERS).
 * 2. A woken ticket that leaves passes its turn on, to as many as there are elements for. One that has found nothing keeps its place.
 * 3. A ticket that is evicted is woken, so that its owner queues again wherever the leader is.
 * 4. A ticket that comes out of turn is woken again when the one that it has to follow has come or left. That one has arrived earlier
 *    and is woken, so the wait ends.
 * 5. A ticket does not lose its turn before the one that it has to follow.
 */
import { share_bytes } from '../../../base/memory-shares.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { TurnQueue } from './turn-queue.ts';
import { type LeftOver, READERS, type Ticket } from './wait.ts';

/** The queues of one key, by interest. */
type KeyQueues = Map<string, TurnQueue>;

/** Beside their texts. kept-memory.test.ts compares these with what is retained. */
const TICKET_BYTES = 300;
const KEY_BYTES = 30;
const QUEUE_BYTES = 460;

export class WaitQueues {
  /** For the tickets of other nodes' clients. */
  foreignBytes_max = share_bytes('waitTickets');
  #foreignBytes = 0;
  /** By node, the life of the process whose ticket came last. */
  readonly #lives = new Map<NodeId, string>();
  readonly #tickets = new Map<string, Ticket>();
  readonly #slots = new Map<number, Map<string, KeyQueues>>();
  /** Tickets whose owners have not come back yet, with the ticks that have passed. */
  readonly #woken = new Map<Ticket, number>();
  /** Those that have come out of turn, by the ticket that they follow. They count as woken. */
  readonly #followers = new Map<Ticket, Set<Ticket>>();
  readonly #onWake: (ticket: Ticket) => void;

  /** `onWake` may be called inside a transaction, and must not run commands. */
  constructor(onWake: (ticket: Ticket) => void) {
    this.#onWake = onWake;
  }

  get hasWoken(): boolean {
    return this.#woken.size > 0;
  }

  get foreignBytes(): number {
    return this.#foreignBytes;
  }

  get keyCount(): number {
    let count = 0;
    for (const keys of this.#slots.values()) count += keys.size;
    return count;
  }

  /**
   * Before an attempt. Returns its ticket if it must not run yet: attempts that are woken together can overtake each other, as when one
   * is repeated, or its client's node still awaits an earlier reply.
   */
  holdBack(id: string): Ticket | undefined {
    const ticket = this.#tickets.get(id);
    const earlier = ticket && this.#predecessorOf(ticket);
    if (ticket === undefined || earlier === undefined) return undefined;
    this.#followers.set(earlier, (this.#followers.get(earlier) ?? new Set<Ticket>()).add(ticket));
    this.#woken.set(ticket, 0);
    return ticket;
  }

  /** A called ticket follows those of its own node. One that nobody has called follows any. */
  #predecessorOf(ticket: Ticket): Ticket | undefined {
    let isCalled = false;
    let other: Ticket | undefined;
    for (const key of ticket.wait.keys) {
      const queue = this.#queueOf(ticket, key);
      const first = queue.firstCalled(ticket.owner);
      if (first === ticket) isCalled = true;
      else if (first !== undefined) return first;
      else other ??= queue.firstCalled();
    }
    return isCalled ? undefined : other;
  }

  /** The command has found nothing. False: there is no room for its ticket. */
  enter(ticket: Ticket): boolean {
    const known = this.#tickets.get(ticket.id);
    if (known !== undefined) {
      for (const key of known.wait.keys) this.#queueOf(known, key).foundEmpty();
      this.#settle(known);
      return true;
    }
    if (ticket.isForeign && !this.#makeRoom(ticket)) return false;
    this.#tickets.set(ticket.id, ticket);
    this.#foreignBytes += foreignBytesOf(ticket);
    const keys = this.#slots.get(ticket.slot) ?? new Map<string, KeyQueues>();
    this.#slots.set(ticket.slot, keys);
    const { interest } = ticket.wait;
    for (const key of ticket.wait.keys) {
      const queues: KeyQueues = keys.get(key) ?? new Map();
      const queue = queues.get(interest) ?? new TurnQueue();
      if (queue.tickets.size === 0 && ticket.isForeign) {
        queue.foreignBytes = QUEUE_BYTES;
        this.#foreignBytes += QUEUE_BYTES;
      }
      keys.set(key, queues.set(interest, queue));
      queue.add(ticket);
    }
    return true;
  }

  #makeRoom(ticket: Ticket): boolean {
    const life = lifeOf(ticket);
    // A node that restarts quickly is never seen dead, and cancels nothing.
    if ((this.#lives.get(ticket.owner) ?? life) !== life)
      this.evict((other) => other.owner === ticket.owner && lifeOf(other) !== life);
    this.#lives.set(ticket.owner, life);
    const bytes_max = foreignBytesOf(ticket) + ticket.wait.keys.length * QUEUE_BYTES;
    return this.#foreignBytes + bytes_max <= this.foreignBytes_max;
  }

  /** The command was served, has failed or was given up. */
  leave(id: string, leftOver?: LeftOver): void {
    const ticket = this.#tickets.get(id);
    if (ticket === undefined) return;
    this.#tickets.delete(id);
    this.#foreignBytes -= foreignBytesOf(ticket);
    const { interest } = ticket.wait;
    const passesTurn = this.#woken.has(ticket) && interest !== READERS;
    const keys = this.#slots.get(ticket.slot) as Map<string, KeyQueues>;
    this.#settle(ticket);
    for (const key of new Set(ticket.wait.keys)) {
      const queues = keys.get(key) as KeyQueues;
      const queue = queues.get(interest) as TurnQueue;
      if (leftOver?.has(key)) queue.foundLeft(ticket, leftOver.get(key));
      queue.delete(ticket);
      // Its node is not silent. The next attempt from there may have arrived long ago, and have waited for this one.
      const next = leftOver && queue.firstCalled(ticket.owner);
      if (next !== undefined) this.#woken.set(next, 0);
      // Even if nothing is left: the operation may still be refused, and its elements stay.
      if (passesTurn) queue.call(this.#wake);
      if (queue.tickets.size > 0) continue;
      this.#foreignBytes -= queue.foreignBytes;
      queues.delete(interest);
      if (queues.size === 0) keys.delete(key);
    }
    if (keys.size === 0) this.#slots.delete(ticket.slot);
  }

  keyChanged(slot: number, key: string): void {
    if (this.#tickets.size === 0) return;
    const queues = this.#slots.get(slot)?.get(key);
    if (queues === undefined) return;
    for (const [interest, queue] of queues) {
      if (interest === READERS) queue.tickets.forEach(this.#wake);
      else queue.call(this.#wake);
    }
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
      else if (this.#predecessorOf(ticket) === undefined) this.leave(ticket.id);
    }
  }

  #queueOf({ slot, wait }: Ticket, key: string): TurnQueue {
    return this.#slots.get(slot)?.get(key)?.get(wait.interest) as TurnQueue;
  }

  /** Nobody waits for this ticket's owner any more. */
  #settle(ticket: Ticket): void {
    this.#woken.delete(ticket);
    const followers = this.#followers.get(ticket);
    if (followers === undefined) return;
    this.#followers.delete(ticket);
    for (const follower of followers) {
      // One that has lost its ticket meanwhile has to queue again.
      if (this.#woken.has(follower)) this.#woken.set(follower, 0);
      this.#onWake(follower);
    }
  }

  readonly #wake = (ticket: Ticket): void => {
    if (this.#woken.has(ticket)) return;
    this.#woken.set(ticket, 0);
    this.#onWake(ticket);
  };
}

/** Without the queues that it begins. */
function foreignBytesOf({ isForeign, wait: { keys, interest, lastArguments = [] } }: Ticket): number {
  if (!isForeign) return 0;
  return [...keys, ...lastArguments].reduce(
    (sum, text) => sum + KEY_BYTES + text.length,
    TICKET_BYTES + interest.length,
  );
}

function lifeOf({ id }: Ticket): string {
  return id.slice(0, id.lastIndexOf(':'));
}
