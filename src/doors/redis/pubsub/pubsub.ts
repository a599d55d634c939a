/**
 * Pub/sub of one node: its listeners, and the other nodes of the cluster. A message is handed to the listeners here at once and sent to the
 * nodes where somebody listens; messages of one connection keep their order on the way. Nobody waits until it has arrived, as in Redis.
 */

import type { Clock, Timer } from '../../../base/clock.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { globMatches } from '../glob.ts';
import type { Request } from '../request.ts';
import { decodeRequest } from '../request-codec.ts';
import { FLUSHED, type Kind, type Message, type MessageKind } from './kinds.ts';
import { Listeners } from './listeners.ts';
import { Neighbours } from './neighbours.ts';
import { News, readNews, TELL_ALL, Word } from './news.ts';
import { Outbox } from './outbox.ts';

const REFRESH_MS = 500;
const DONE = Buffer.from('ok');

export class PubSub {
  readonly listeners = new Listeners();
  /** A key has changed; undefined: any may have. */
  onInvalidation: (key: string | undefined, channel?: string) => void = () => undefined;
  readonly #neighbours: Neighbours;
  readonly #outbox: Outbox;
  #viewVersion = -1;
  readonly #news: News;
  readonly #router: Router;
  readonly #clock: Clock;
  #timer: Timer | undefined;

  /** `life`: a text that no other life of this node has. */
  constructor(router: Router, clock: Clock, life: string) {
    this.#router = router;
    this.#clock = clock;
    this.#news = new News(router, this.listeners, life, () => this.onInvalidation(undefined));
    this.#neighbours = new Neighbours((node) => router.view().nodes.some(({ id, alive }) => alive && id === node));
    this.#outbox = new Outbox(router, clock);
    router.serve(Service.redisPubSub, (from, bytes, respond) => respond(this.#take(from, bytes)));
  }

  start(): void {
    this.#timer = this.#clock.every(REFRESH_MS, () => {
      this.#news.refresh();
      this.#coverLostInvalidations();
      this.#neighbours.keepOnly(new Set(this.#router.view().nodes.map(({ id }) => id)));
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #take(from: NodeId, bytes: Buffer): Buffer {
    const request = decodeRequest(bytes)?.request;
    if (request === undefined) return DONE;
    if (request.string(0) === Word.news) return this.#takeNews(from, request);
    for (let at = 1; at + 2 < request.count; at += 3) {
      this.#deliver(request.string(at) as MessageKind, request.string(at + 1), request.bytes(at + 2));
    }
    if (request.string(0) === Word.messagesAndAsk) this.#news.tellAll(from);
    return DONE;
  }

  #takeNews(from: NodeId, request: Request): Buffer {
    const life = this.#neighbours.lifeOf(from);
    if (!readNews(request, from, this.#neighbours)) return TELL_ALL;
    // It has been restarted, and has forgotten what it was told.
    if (life !== undefined && life !== this.#neighbours.lifeOf(from)) this.#news.tellAll(from);
    return DONE;
  }

  #deliver(kind: MessageKind, channel: string, message: Buffer): number {
    if (kind !== 'tracking') return this.listeners.deliver(kind, channel, message);
    this.onInvalidation(channel === FLUSHED ? undefined : message.latin1Slice(), channel);
    return 0;
  }

  /** A leader that dies takes its unsent reports along, and a connection that breaks loses some. */
  #coverLostInvalidations(): void {
    const { version, nodes } = this.#router.view();
    if (version !== this.#viewVersion) this.onInvalidation(undefined);
    this.#viewVersion = version;
    for (const { id, alive } of nodes) {
      if (alive && this.#outbox.missed.delete(id) && this.#neighbours.tracking.has(id))
        this.#outbox.add(id, 'tracking', FLUSHED, Buffer.alloc(0), true);
    }
  }

  get isTracked(): boolean {
    return this.#news.isTracking || this.#neighbours.tracking.size > 0;
  }

  /** Whether this node wants to hear of changed keys. `done` is called when all live nodes know. */
  track(isOn: boolean, done?: () => void): void {
    this.#news.isTracking = isOn;
    this.changed('channel', [], done);
  }

  publishAll(messages: readonly Message[]): void {
    for (const { kind, channel, bytes } of messages) this.publish(kind, channel, bytes);
  }

  /** Returns how many listeners it goes to, as far as this node knows. `message` may be changed afterwards. */
  publish(kind: MessageKind, channel: string, message: Buffer): number {
    let count = this.#deliver(kind, channel, message);
    const { nodes, self } = this.#router.view();
    for (const { id, alive } of nodes) {
      if (!alive) this.#outbox.missed.add(id);
      if (id === self || !alive) continue;
      const there = this.#neighbours.listenersAt(id, kind, channel);
      if (there === 0) continue;
      count += Math.max(0, there);
      this.#outbox.add(id, kind, channel, message, there > 0);
    }
    return count;
  }

  /** To how many listeners a message would go now, as far as this node knows. */
  reach(kind: 'channel' | 'shard', channel: string): number {
    const patterns =
      kind === 'shard' ? [] : [...this.names('pattern', true)].filter((each) => globMatches(each, channel));
    return patterns.reduce((sum, each) => sum + this.count('pattern', each, true), this.count(kind, channel, true));
  }

  /** Listeners of these names have come or gone. `done` is called when all nodes that live know. */
  changed(kind: Kind, names: Iterable<string>, done: () => void = () => undefined): void {
    this.#news.tell(kind, names, done);
  }

  /** On this node, or on all. */
  count(kind: Kind, name: string, everywhere: boolean): number {
    return this.listeners.count(kind, name) + (everywhere ? this.#neighbours.count(kind, name) : 0);
  }

  names(kind: Kind, everywhere: boolean): Set<string> {
    return new Set([...this.listeners.names(kind), ...(everywhere ? this.#neighbours.names(kind) : [])]);
  }
}
