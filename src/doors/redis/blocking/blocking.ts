/**
 * Blocking on one node: joins its blocked clients with the wait queues of leaders, here and on other nodes
 * (docs/internals/blocking.md).
 *
 * Wire (`Service.redisBlocking`, request-codec.ts): `WAKE ticket*` from a leader, `CANCEL ticket*` to it. Both are
 * repeated until they are answered, and do no harm when they arrive twice.
 */

import type { Clock } from '../../../base/clock.ts';
import { Repeater } from '../../../base/repeater.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { decodeRequest, encodeRequest } from '../execution/request-codec.ts';
import type { Topology } from '../execution/topology.ts';
import { Request } from '../protocol/request.ts';
import { SharedCalls } from './shared-calls.ts';
import type { Ticket } from './wait.ts';
import { WaitQueues } from './wait-queues.ts';

export interface Sleeper {
  /** Runs the command again. */
  wake(): void;
  /** Does so if the leader is no longer the one that was asked. */
  checkLeader(): void;
}

interface Signal {
  readonly node: NodeId;
  readonly word: 'WAKE' | 'CANCEL';
  readonly ids: readonly string[];
}

const TICK_MS = 100;
/** How long a woken ticket keeps its turn. */
const TURN_TICKS_MAX = 20;
const RECEIVED = Buffer.alloc(0);

export class Blocking {
  readonly queues = new WaitQueues((ticket) => {
    if (ticket.owner === this.self) this.#dueHere.push(ticket.id);
    else if (this.#dueElsewhere.push(ticket) === 1) this.#clock?.endOfTurn(() => this.#wakeElsewhere());
    this.#ticks?.wake();
  });
  readonly calls = new SharedCalls();
  readonly #router: Router;
  readonly #topology: Topology;
  readonly #life: string;
  /** By ticket, in order of arrival. */
  readonly #sleepers = new Map<string, Sleeper>();
  readonly #dueHere: string[] = [];
  /** Those of a whole turn share one signal for each node. */
  readonly #dueElsewhere: Ticket[] = [];
  readonly #unsent: Signal[] = [];
  #lastTicket = 0;
  #viewVersion = -1;
  #isWaking = false;
  #clock: Clock | undefined;
  #ticks: Repeater | undefined;

  /** `life`: a text that no other process of the cluster has. */
  constructor(router: Router, topology: Topology, life: string) {
    this.#router = router;
    this.#topology = topology;
    this.#life = life;
    router.serve(Service.redisBlocking, (from, bytes, respond) => {
      respond(RECEIVED);
      const [word, ...ids] = (decodeRequest(bytes)?.rest(0) ?? []).map((part) => part.latin1Slice());
      if (word === 'WAKE' || word === 'CANCEL') this.#receive({ node: from, word, ids });
    });
  }

  get self(): NodeId {
    return this.#router.view().self;
  }

  start(clock: Clock): void {
    this.#clock = clock;
    this.#ticks = new Repeater(clock, TICK_MS, () => this.#tick());
    this.#router.watchTablets({ viewChanged: () => this.#ticks?.wake() });
  }

  stop(): void {
    this.#ticks?.stop();
  }

  /** Returns the id of the sleeper's ticket. */
  add(sleeper: Sleeper): string {
    this.#lastTicket += 1;
    const id = `${this.#life}:${this.#lastTicket}`;
    this.#sleepers.set(id, sleeper);
    return id;
  }

  /** `holder`: the node that may still have the ticket in its queues; 0 for none. */
  remove(id: string, holder: NodeId): void {
    this.#sleepers.delete(id);
    if (holder !== 0) this.#send({ node: holder, word: 'CANCEL', ids: [id] });
  }

  /** Called outside of transactions. Clients of this node run at once, so a pop shares the log entry of its push. */
  wakeDue(): void {
    if (this.#dueHere.length === 0 || this.#isWaking) return;
    this.#isWaking = true;
    while (this.#dueHere.length > 0) this.#receive({ node: this.self, word: 'WAKE', ids: this.#dueHere.splice(0) });
    this.#isWaking = false;
  }

  #wakeElsewhere(): void {
    for (const [node, tickets] of Map.groupBy(this.#dueElsewhere.splice(0), ({ owner }) => owner))
      this.#send({ node, word: 'WAKE', ids: tickets.map(({ id }) => id) });
  }

  #send(signal: Signal): void {
    const { node, word, ids } = signal;
    if (node === this.self) {
      this.#receive(signal);
      return;
    }
    this.#router.call(node, Service.redisBlocking, encodeRequest(Request.from([word, ...ids])), (reply) => {
      if (reply !== null) return;
      this.#unsent.push(signal);
      this.#ticks?.wake();
    });
  }

  #receive({ node, word, ids }: Signal): void {
    if (word === 'CANCEL') {
      for (const id of ids) this.queues.leave(id);
      this.wakeDue();
      return;
    }
    const gone = ids.filter((id) => !this.#sleepers.has(id));
    if (gone.length > 0) this.#send({ node, word: 'CANCEL', ids: gone });
    this.calls.gather(() => {
      for (const id of ids) this.#sleepers.get(id)?.wake();
    });
  }

  /** True while a ticket or a signal waits for the next one. */
  #tick(): boolean {
    const topology = this.#topology;
    const { version, self } = topology.view();
    if (version !== this.#viewVersion) {
      this.#viewVersion = version;
      this.queues.evict(({ owner, slot }) => !topology.isAlive(owner) || topology.tabletOf(slot)?.leader !== self);
      this.calls.gather(() => {
        for (const sleeper of this.#sleepers.values()) sleeper.checkLeader();
      });
    }
    this.queues.tick(TURN_TICKS_MAX);
    for (const signal of this.#unsent.splice(0)) {
      if (topology.isAlive(signal.node)) this.#send(signal);
      else if (topology.node(signal.node) !== undefined) this.#unsent.push(signal);
    }
    this.wakeDue();
    return this.queues.hasWoken || this.#unsent.length > 0;
  }
}
