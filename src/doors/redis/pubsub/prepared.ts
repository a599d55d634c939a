/**
 * Messages that are published in two phases, so that the writes around them can share a commit (docs/internals/order.md).
 *
 *   prepare   they take the usual way, and get their places in the subscribers' queues, where they hold up what follows
 *   commit    the first so many are sent on, and the others are dropped
 *
 * A node drops what their sender has not renewed, and what comes late. It then refuses the commit, so the publisher is never told that
 * a dropped message was delivered.
 *
 * Wire (`Service.redisPubSub`, from cluster version 4 on): `COMMIT id prepared committed`, with the counts for that node; `RENEW id`.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { Channel } from './kinds.ts';
import { Word } from './news.ts';
import type { Envelope } from './outbox.ts';

/** Of `PreparedInbox.refresh`, without a renewal. */
const IDLE_REFRESHES_MAX = 4;

export interface PreparedLink {
  /** Returns to how many listeners it goes, and adds their nodes to `recipients`. */
  post(envelope: Envelope, recipients: NodeId[]): number;
  /** Tells whether all nodes have what was just posted. */
  afterDelivery(done: (hasArrived: boolean) => void): void;
  ask(node: NodeId, request: Request, done: (hasAgreed: boolean) => void): void;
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

  /** Follows the last `add` at once. `commit` has to follow `done`, which may be called before this returns. */
  whenPlaced(done: (arePlaced: boolean) => void): void {
    this.#link.afterDelivery(done);
  }

  renew(): void {
    for (const node of this.#countByNode().keys())
      this.#link.ask(node, Request.of(Word.renew, this.#id), () => undefined);
  }

  /** Of the first `count` messages. `done` is told how to find those that all their nodes have sent on. */
  commit(count: number, done?: (isDelivered: (index: number) => boolean) => void): void {
    this.#link.open.delete(this);
    const [prepared, committed] = [this.#countByNode(), this.#countByNode(count)];
    const agreed = new Set<NodeId>();
    let missing = prepared.size + 1;
    const answered = (): void => {
      if (--missing === 0) done?.((index) => (this.#recipients[index] ?? []).every((node) => agreed.has(node)));
    };
    for (const [node, all] of prepared) {
      this.#link.ask(node, Request.of(Word.commit, this.#id, `${all}`, `${committed.get(node) ?? 0}`), (hasAgreed) => {
        if (hasAgreed) agreed.add(node);
        answered();
      });
    }
    answered();
  }

  #countByNode(end?: number): Map<NodeId, number> {
    const counts = new Map<NodeId, number>();
    for (const nodes of this.#recipients.slice(0, end))
      for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
    return counts;
  }
}

interface Places {
  readonly from: NodeId;
  /** For each message, its places in the queues of listeners. */
  readonly byMessage: PendingReply[][];
  idleRefreshes: number;
}

/** The subscribers' side. */
export class PreparedInbox {
  readonly #byId = new Map<string, Places>();

  /** Returns the list for the places of the next message. */
  add(from: NodeId, id: string): PendingReply[] {
    const places = this.#byId.get(id) ?? { from, byMessage: [], idleRefreshes: 0 };
    this.#byId.set(id, places);
    const pushes: PendingReply[] = [];
    places.byMessage.push(pushes);
    return pushes;
  }

  /** Takes COMMIT or RENEW. False when messages have been dropped, or have not come. */
  answer(request: Request): boolean {
    const id = request.string(1);
    const places = this.#byId.get(id);
    if (places === undefined) return false;
    places.idleRefreshes = 0;
    if (request.string(0) === Word.renew) return true;
    const isWhole = places.byMessage.length === Number(request.string(2));
    this.#end(id, places, isWhole ? Number(request.string(3)) : 0);
    return isWhole;
  }

  /** Called as often as senders renew. */
  refresh(isAlive: (node: NodeId) => boolean): void {
    for (const [id, places] of this.#byId)
      if (++places.idleRefreshes > IDLE_REFRESHES_MAX || !isAlive(places.from)) this.#end(id, places, 0);
  }

  #end(id: string, { byMessage }: Places, committed: number): void {
    this.#byId.delete(id);
    for (const [index, pushes] of byMessage.entries())
      for (const push of pushes) push.finishWith(index < committed ? push.replyBuffer : Constant.empty);
  }
}
