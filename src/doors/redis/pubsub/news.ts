/**
 * Tells the other nodes what is listened to here. Each node gets one message at a time: what changes meanwhile goes into the next, with the
 * counts as they are then, so a message that comes twice does no harm. The first says everything.
 */
import type { NodeId, Router } from '../../../cluster/view.ts';
import { Service } from '../../../cluster/view.ts';
import { encodeRequest } from '../execution/request-codec.ts';
import { Request } from '../protocol/request.ts';
import { KINDS, type Kind } from './kinds.ts';
import type { Listeners } from './listeners.ts';
import type { Neighbours } from './neighbours.ts';

/** First word of what nodes send each other. */
export const Word = {
  news: 'NEWS',
  batch: 'BATCH',
  debts: 'DEBTS',
  askDebts: 'DEBTS?',
  settle: 'SETTLE',
  sync: 'SYNC',
  keepers: 'KEEPERS',
  kept: 'KEPT',
  commit: 'COMMIT',
  renew: 'RENEW',
} as const;
/** What a node answers that has to be told everything. */
export const TELL_ALL = Buffer.from('all');

/** Somebody who goes on when all live nodes know. */
export interface NewsWaiter {
  missing: number;
  readonly done: () => void;
}

class Reader {
  /** It has been told everything once, and of what has changed since it lacks only `changes`. */
  isCurrent = false;
  isBusy = false;
  /** Kind, a space, and the name. */
  changes = new Set<string>();
  waiters: NewsWaiter[] = [];
}

export class News {
  /** Whether clients of this node cache keys. All news say so. */
  isTracking = false;
  readonly #onCaughtUp: () => void;
  readonly #router: Router;
  readonly #listeners: Listeners;
  readonly #life: string;
  readonly #readers = new Map<NodeId, Reader>();

  /** `onCaughtUp`: a node that may not have known what is listened to here knows it now. */
  constructor(router: Router, listeners: Listeners, life: string, onCaughtUp: () => void) {
    this.#onCaughtUp = onCaughtUp;
    this.#router = router;
    this.#listeners = listeners;
    this.#life = life;
  }

  /** The counts of these names have changed. `done` is called when every node that lives knows. */
  tell(kind: Kind, names: Iterable<string>, done: () => void): void {
    const waiter: NewsWaiter = { missing: 1, done };
    const changes = [...names].map((name) => `${kind} ${name}`);
    for (const node of this.#others()) {
      const reader = this.#reader(node);
      for (const change of changes) reader.changes.add(change);
      reader.waiters.push(waiter);
      waiter.missing += 1;
      this.#send(node, reader);
    }
    settle(waiter);
  }

  /** A node does not know what is listened to here. */
  tellAll(node: NodeId): void {
    const reader = this.#reader(node);
    reader.isCurrent = false;
    this.#send(node, reader);
  }

  /** Nodes that were away are told when they are back, and all are told after a start, which voids the last life. */
  refresh(): void {
    for (const node of this.#others()) if (!this.#reader(node).isCurrent) this.tellAll(node);
  }

  /** Every node that lives has confirmed all news. */
  get isTold(): boolean {
    return this.#others()
      .map((node) => this.#reader(node))
      .every(({ isCurrent, isBusy }) => isCurrent && !isBusy);
  }

  /** The live ones. The rest miss what is told now. */
  #others(): NodeId[] {
    const { nodes, self } = this.#router.view();
    const live = nodes.filter(({ id, alive }) => alive && id !== self).map(({ id }) => id);
    for (const [node, reader] of this.#readers) if (!live.includes(node)) reader.isCurrent = false;
    return live;
  }

  #reader(node: NodeId): Reader {
    const known = this.#readers.get(node);
    if (known !== undefined) return known;
    const reader = new Reader();
    this.#readers.set(node, reader);
    return reader;
  }

  #send(node: NodeId, reader: Reader): void {
    if (reader.isBusy) return;
    reader.isBusy = true;
    const { waiters, isCurrent } = reader;
    const request = encodeRequest(this.#take(reader));
    this.#router.call(node, Service.redisPubSub, request, (reply) => {
      reader.isBusy = false;
      if (reply !== null && !isCurrent) this.#onCaughtUp();
      // A node that cannot be reached is not waited for. `refresh` tells it when it can be told.
      for (const waiter of waiters) settle(waiter);
      if (reply === null) {
        reader.isCurrent = false;
        for (const waiter of reader.waiters.splice(0)) settle(waiter);
        return;
      }
      if (reply.equals(TELL_ALL)) reader.isCurrent = false;
      if (reader.waiters.length > 0 || reader.changes.size > 0 || !reader.isCurrent) this.#send(node, reader);
    });
  }

  /** The next message: everything, or what has changed since the last one. */
  #take(reader: Reader): Request {
    const parts: string[] = [
      Word.news,
      this.#life,
      reader.isCurrent ? 'changes' : 'all',
      this.isTracking ? 'tracking' : '',
    ];
    const add = (kind: Kind, name: string): void => {
      parts.push(kind, name, String(this.#listeners.count(kind, name)));
    };
    if (reader.isCurrent) {
      for (const change of reader.changes) {
        const end = change.indexOf(' ');
        add(change.slice(0, end) as Kind, change.slice(end + 1));
      }
    } else for (const kind of KINDS) for (const name of this.#listeners.names(kind)) add(kind, name);
    reader.changes = new Set();
    reader.waiters = [];
    reader.isCurrent = true;
    return Request.from(parts);
  }
}

function settle(waiter: NewsWaiter): void {
  waiter.missing -= 1;
  if (waiter.missing === 0) waiter.done();
}

/** Takes what `Request` says into `neighbours`. False: the node has to tell everything. */
export function readNews(request: Request, from: NodeId, neighbours: Neighbours): boolean {
  const life = request.string(1);
  if (request.string(2) === 'all') neighbours.begin(from, life);
  else if (neighbours.lifeOf(from) !== life) return false;
  if (request.length(3) > 0) neighbours.tracking.add(from);
  else neighbours.tracking.delete(from);
  for (let index = 4; index + 2 < request.count; index += 3) {
    neighbours.set(from, request.string(index) as Kind, request.string(index + 1), Number(request.string(index + 2)));
  }
  return true;
}
