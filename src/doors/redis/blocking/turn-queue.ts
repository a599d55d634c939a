/**
 * The tickets that compete for the elements of one key, in order of arrival, and which of them are called to come for some.
 *
 * Invariants:
 * 1. The called tickets are the first ones of the queue.
 * 2. Several are called only if the supply has all that each of them wants. So it does not matter to any of them which node answers first.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { Ticket } from './wait.ts';

/** Keeps sums exact. */
const WANTED_MAX = 2 ** 31;
/** While nobody can count the elements, a served ticket calls so many others. The calls then double with each round trip. */
const CALLS_WHEN_UNCOUNTED = 2;

/** It exists while tickets are called. */
interface Round {
  readonly byOwner: Map<NodeId, Set<Ticket>>;
  /** It stands behind `next`, or behind the last called ticket, so no ticket is passed twice. */
  readonly cursor: Iterator<Ticket, undefined>;
  /** The first ticket that is not called, if the cursor has passed it. */
  next: Ticket | undefined;
  called: number;
  wanted: number;
}

export class TurnQueue {
  readonly tickets = new Set<Ticket>();
  /** What it counts among the memory for other nodes' tickets, if one of those has begun it. */
  foreignBytes = 0;
  /** The elements that the last attempt has left. It is only a hint: a wrong one costs attempts or round trips. */
  #supply = 0;
  #round: Round | undefined;

  /** A newcomer has found nothing. */
  add(ticket: Ticket): void {
    this.tickets.add(ticket);
    this.#supply = 0;
  }

  /** One of its tickets has found nothing, so nobody has a turn. */
  foundEmpty(): void {
    this.#supply = 0;
    this.#round = undefined;
  }

  /** `ticket` has been served, and is still in the queue. `count`: as in `LeftOver`. */
  foundLeft(ticket: Ticket, count: number | undefined): void {
    this.#supply = count ?? (this.#round?.wanted ?? 0) + (CALLS_WHEN_UNCOUNTED - 1) * wantedBy(ticket);
  }

  delete(ticket: Ticket): void {
    this.tickets.delete(ticket);
    const round = this.#round;
    if (round === undefined) return;
    if (round.next === ticket) round.next = undefined;
    const called = round.byOwner.get(ticket.owner);
    if (called?.delete(ticket) !== true) return;
    if (called.size === 0) round.byOwner.delete(ticket.owner);
    round.called -= 1;
    round.wanted -= wantedBy(ticket);
  }

  /** Calls the first ticket in any case, and those behind it as far as the supply goes. */
  call(wake: (ticket: Ticket) => void): void {
    this.#round ??= { byOwner: new Map(), cursor: this.tickets.values(), next: undefined, called: 0, wanted: 0 };
    const round = this.#round;
    // An iterator that has once ended would miss later tickets.
    while (round.called < this.tickets.size) {
      round.next ??= round.cursor.next().value as Ticket;
      const ticket = round.next;
      if (round.called > 0 && round.wanted + wantedBy(ticket) > this.#supply) return;
      round.next = undefined;
      round.called += 1;
      round.wanted += wantedBy(ticket);
      round.byOwner.set(ticket.owner, (round.byOwner.get(ticket.owner) ?? new Set<Ticket>()).add(ticket));
      wake(ticket);
    }
  }

  /** Of the clients of one node, or of any node. */
  firstCalled(owner?: NodeId): Ticket | undefined {
    const round = this.#round;
    if (round === undefined) return undefined;
    return (owner === undefined ? this.tickets : round.byOwner.get(owner))?.values().next().value;
  }
}

function wantedBy({ wait }: Ticket): number {
  return Math.min(wait.count ?? 1, WANTED_MAX);
}
