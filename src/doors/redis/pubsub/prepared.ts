/**
 * Messages that are published in two phases, so that the writes around them can share a commit (docs/internals/order.md).
 *
 *   prepare   they take the usual way, and get their places in the subscribers' queues, where they hold up what follows
 *   commit    the first so many are sent on, and the others are dropped
 *
 * Where no commit comes, the subscribers are closed. So a placed message is as good as delivered, and nobody waits for its commit.
 *
 * Wire (`Service.redisPubSub`): `COMMIT id prepared committed`, with the counts for that node; `RENEW id`.
 */

import type { NodeId } from '../../../cluster/view.ts';
import { Request } from '../protocol/request.ts';
import type { Channel } from './kinds.ts';
import type { Place } from './listeners.ts';
import { Word } from './news.ts';
import type { Envelope } from './outbox.ts';

/** Of `PreparedInbox.refresh`, without a renewal. */
const IDLE_REFRESHES_MAX = 4;

export interface PreparedLink {
  /** Returns to how many listeners it goes, and adds their nodes to `recipients`. */
  post(envelope: Envelope, recipients: NodeId[]): number;
  /** Tells whether all nodes have what was just posted. */
  afterDelivery(done: (hasArrived: boolean) => void): void;
  tell(node: NodeId, request: Request): void;
  /** Messages were not placed in time. */
  aborted(): void;
  /** Those that are to be renewed. */
  readonly open: Set<PreparedMessages>;
}

/** The publisher's side, for the messages of one window. */
export class PreparedMessages {
  readonly #id: string;
  readonly #link: PreparedLink;
  /** The nodes of each message. */
  readonly #recipients: NodeId[][] = [];

  /** `id`: a text that no others in the cluster have. */
  constructor(id: string, link: PreparedLink) {
    this.#id = id;
    this.#link = link;
    link.open.add(this);
  }

  /** Returns to how many listeners it goes. */
  add({ kind, channel }: Channel, bytes: Buffer): number {
    const nodes: NodeId[] = [];
    this.#recipients.push(nodes);
    return this.#link.post({ kind, channel, bytes, tablet: 0, term: 0, isInDoubt: false, prepared: this.#id }, nodes);
  }

  /** Follows the last `add` at once. `commit` or `abort` has to follow `done`, which may be called before this returns. */
  whenPlaced(done: (arePlaced: boolean) => void): void {
    this.#link.afterDelivery(done);
  }

  renew(): void {
    for (const node of this.#countByNode().keys()) this.#link.tell(node, Request.of(Word.renew, this.#id));
  }

  /** Of the first `count` messages. */
  commit(count: number): void {
    this.#link.open.delete(this);
    const committed = this.#countByNode(count);
    for (const [node, all] of this.#countByNode())
      this.#link.tell(node, Request.of(Word.commit, this.#id, `${all}`, `${committed.get(node) ?? 0}`));
  }

  abort(): void {
    this.#link.aborted();
    this.commit(0);
  }

  #countByNode(end?: number): Map<NodeId, number> {
    const counts = new Map<NodeId, number>();
    for (const nodes of this.#recipients.slice(0, end))
      for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
    return counts;
  }
}

interface Places {
  /** For each message, its places in the queues of listeners. */
  readonly byMessage: Place[][];
  idleRefreshes: number;
}

/** The subscribers' side. */
export class PreparedInbox {
  readonly #byId = new Map<string, Places>();

  /** Returns the list for the places of the next message. */
  add(id: string): Place[] {
    const places = this.#byId.get(id) ?? { byMessage: [], idleRefreshes: 0 };
    this.#byId.set(id, places);
    const pushes: Place[] = [];
    places.byMessage.push(pushes);
    return pushes;
  }

  /** Takes COMMIT or RENEW. */
  take(request: Request): void {
    const id = request.string(1);
    const places = this.#byId.get(id);
    if (places === undefined) return;
    places.idleRefreshes = 0;
    if (request.string(0) === Word.renew) return;
    const committed = Number(request.string(3));
    if (committed > 0 && places.byMessage.length !== Number(request.string(2))) {
      this.#lose(id, places);
      return;
    }
    this.#byId.delete(id);
    for (const [index, pushes] of places.byMessage.entries()) for (const push of pushes) push.settle(index < committed);
  }

  /** Called as often as senders renew. */
  refresh(): void {
    for (const [id, places] of this.#byId) if (++places.idleRefreshes > IDLE_REFRESHES_MAX) this.#lose(id, places);
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  #lose(id: string, { byMessage }: Places): void {
    this.#byId.delete(id);
    for (const pushes of byMessage) for (const push of pushes) push.lose();
  }
}
