/** The queues among clients whose messages arrive in any order. */
import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import type { Ticket } from './wait.ts';
import { WaitQueues } from './wait-queues.ts';

const KEY_LISTS = [['a'], ['b'], ['a', 'b'], ['b', 'a', 'b']];
const EVENTS = 300;
const MESSAGES_MAX = 20_000;

interface Client {
  readonly ticket: Ticket;
  isAsleep: boolean;
  isWoken: boolean;
}

class Model {
  readonly queues = new WaitQueues(({ id }) => this.messages.push(() => this.wake(id)));
  readonly elements = new Map<string, number>();
  readonly clients = new Map<string, Client>();
  readonly messages: (() => void)[] = [];
  /** The tickets that have found nothing, in their order. */
  readonly queued = new Set<Ticket>();
  /** Those that were served before an earlier one of their node. */
  readonly overtakers: string[] = [];

  has = (key: string): boolean => (this.elements.get(key) ?? 0) > 0;

  change(key: string, by: number): number {
    const left = Math.max(0, (this.elements.get(key) ?? 0) + by);
    this.elements.set(key, left);
    this.queues.keyChanged(0, key);
    return left;
  }

  wake(id: string): void {
    const client = this.clients.get(id);
    if (client === undefined) this.messages.push(() => this.queues.leave(id));
    else if (!client.isAsleep) client.isWoken = true;
    else {
      Object.assign(client, { isAsleep: false, isWoken: false });
      this.messages.push(() => this.#attempt(client));
    }
  }

  giveUp({ ticket, isAsleep }: Client): void {
    if (!isAsleep) return;
    this.clients.delete(ticket.id);
    this.queued.delete(ticket);
    this.messages.push(() => this.queues.leave(ticket.id));
  }

  #attempt(client: Client): void {
    const { ticket } = client;
    const { keys, count = 1 } = ticket.wait;
    const isHeld = this.queues.holdBack(ticket.id) !== undefined;
    const key = isHeld ? undefined : keys.find(this.has);
    if (key === undefined) {
      if (!isHeld) this.queues.enter(ticket);
      this.queued.add(ticket);
      this.messages.push(() => {
        client.isAsleep = true;
        if (client.isWoken) this.wake(ticket.id);
      });
      return;
    }
    const first = this.queued.values().find(({ owner, wait }) => owner === ticket.owner && wait.keys === keys);
    if (this.queued.delete(ticket) && first !== ticket) this.overtakers.push(ticket.id);
    this.clients.delete(ticket.id);
    this.queues.leave(ticket.id, new Map([[key, this.change(key, -count)]]));
  }
}

function play(seed: number, losesTickets: boolean): Model {
  const random = new Prng(seed);
  const model = new Model();
  const { messages, queues, clients } = model;
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)] as T;
  const deliver = (): void => messages.splice(random.below(messages.length), 1)[0]?.();
  for (let event = 0; event < EVENTS; event += 1) {
    if (random.chance(0.7)) {
      const wait = { keys: pick(KEY_LISTS), interest: 'list', count: pick([1, 1, 1, 3]), timeout_ms: 0 };
      const ticket = { id: `life:${event}`, owner: pick([1, 2, 3]), isForeign: true, slot: 0, wait };
      clients.set(ticket.id, { ticket, isAsleep: true, isWoken: false });
      model.wake(ticket.id);
    }
    if (random.chance(0.12)) model.change(pick(['a', 'b']), pick([1, 1, 2, 5, 20, -3]));
    if (random.chance(0.1) && clients.size > 0) model.giveUp(pick([...clients.values()]));
    if (losesTickets && random.chance(0.1)) queues.tick(1);
    if (losesTickets && random.chance(0.02)) queues.evict(() => random.chance(0.5));
    for (let count = random.below(7); count > 0 && messages.length > 0; count -= 1) deliver();
  }
  for (let count = 0; count < MESSAGES_MAX && messages.length > 0; count += 1) deliver();
  return model;
}

test.each([false, true])('no waiter sleeps beside elements, and messages end; tickets are lost: %s', (losesTickets) => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const { messages, clients, queues, has, overtakers } = play(seed, losesTickets);
    const starved = [...clients.values()].filter(({ ticket }) => ticket.wait.keys.some(has));
    expect([messages.length, starved.length, queues.hasWoken], `seed ${seed}`).toEqual([0, 0, false]);
    if (!losesTickets) expect(overtakers, `seed ${seed}`).toEqual([]);
    queues.evict(() => true);
    expect([queues.keyCount, queues.foreignBytes]).toEqual([0, 0]);
  }
});

const TICKS_MAX = 3;

/** Tickets 0, 1, … wait for the key `q`, on these nodes. */
function queueOf(owners: readonly number[]) {
  const woken: number[] = [];
  const queues = new WaitQueues(({ id }) => woken.push(Number(id)));
  const findNothing = (id: number): boolean =>
    queues.enter({
      id: String(id),
      owner: owners[id] as number,
      isForeign: true,
      slot: 0,
      wait: { keys: ['q'], interest: 'list', timeout_ms: 0 },
    });
  for (const id of owners.keys()) findNothing(id);
  return {
    findNothing,
    push: () => queues.keyChanged(0, 'q'),
    isHeld: (id: number) => queues.holdBack(String(id)) !== undefined,
    serve: (id: number, left: number) => queues.leave(String(id), new Map([['q', left]])),
    tick(count: number): void {
      for (let done = 0; done < count; done += 1) queues.tick(TICKS_MAX);
    },
    takeWoken: () => woken.splice(0),
  };
}

test('called tickets keep their turns while those of their node before them are served, however long that takes', () => {
  const { push, serve, tick, takeWoken } = queueOf([2, 2, 2, 2, 2, 2, 2]);
  push();
  serve(0, 4);
  expect(takeWoken()).toEqual([0, 1, 2, 3, 4]);
  for (const id of [1, 2, 3, 4]) {
    tick(TICKS_MAX);
    expect(takeWoken()).toEqual([]);
    serve(id, 4 - id);
  }
});

test('the called tickets of a silent node lose their turns together', () => {
  const { push, serve, tick, takeWoken } = queueOf([3, 2, 3, 2, 2, 3, 3, 3]);
  push();
  serve(0, 4);
  tick(TICKS_MAX);
  serve(2, 3);
  takeWoken();
  tick(1);
  expect(takeWoken()).toEqual([5, 6, 7]);
});

test('a ticket that never comes loses its turn, although later ones of its node do come', () => {
  const { push, serve, isHeld, tick, takeWoken } = queueOf([2, 2, 2]);
  push();
  serve(0, 2);
  takeWoken();
  for (let ticks = 0; ticks <= TICKS_MAX; ticks += 1) {
    expect(isHeld(2)).toBe(true);
    tick(1);
  }
  expect(takeWoken()).toEqual([2]);
  expect(isHeld(2)).toBe(false);
});

test('a ticket that is held behind a silent node keeps its place', () => {
  const { push, serve, findNothing, isHeld, tick, takeWoken } = queueOf([2, 2, 3, 3]);
  push();
  serve(0, 2);
  findNothing(1);
  push();
  expect(isHeld(2)).toBe(true);
  takeWoken();
  tick(TICKS_MAX + 1);
  expect(takeWoken()).toEqual([2]);
});
