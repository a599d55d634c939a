/**
 * Pub/sub of one node: its listeners, and the other nodes of the cluster. A message is handed to the listeners here at once and sent to the
 * nodes where somebody listens; its sender is answered when they have it (docs/internals/pubsub.md).
 */

import type { Clock } from '../../../base/clock.ts';
import { bytesText } from '../../../base/count.ts';
import { share_bytes } from '../../../base/memory-shares.ts';
import { Repeater } from '../../../base/repeater.ts';
import { type NodeId, type Router, Service, type TabletId } from '../../../cluster/view.ts';
import { decodeRequest, encodeRequest } from '../execution/request-codec.ts';
import { globMatches } from '../keys/glob.ts';
import { replyError } from '../protocol/errors.ts';
import { Request } from '../protocol/request.ts';
import { Debts, SETTLED, Witness } from './debts.ts';
import { ANYTHING, encodeKeepers, encodeKept, GapGuard, type HasGap } from './gap-guard.ts';
import { Inbox } from './inbox.ts';
import { type Channel, copyBytesOf, type Kind, type Message, type MessageKind } from './kinds.ts';
import { Listeners } from './listeners.ts';
import { Neighbours } from './neighbours.ts';
import { News, readNews, TELL_ALL, Word } from './news.ts';
import { type Envelope, Outbox } from './outbox.ts';
import { type PreparedLink, PreparedMessages } from './prepared.ts';
import { type Publication, Publications, type Stamp } from './publications.ts';
import type { Receipt, Sender } from './sender.ts';

const REFRESH_MS = 500;
/** For about as long as a node keeps prepared messages. */
const TELL_RETRIES_MAX = 10;
const TELL_RETRY_MS = 200;
const DONE = Buffer.from('ok');
/** After an abort: what is prepared in vain makes a slow link slower. */
const PREPARE_BACKOFF_MS = 5_000;

/** For the names that clients of all nodes listen to. Tests lower it. */
export const subscriptionLimit = { bytes_max: share_bytes('subscriptions') };

export class PubSub {
  readonly listeners = new Listeners();
  /** A key has changed; undefined: any may have. */
  onInvalidation: (key: string | undefined, channel?: string) => void = () => undefined;
  /** Follows the invalidations of one write, or of one batch from another node. */
  onDelivered: () => void = () => undefined;
  readonly #neighbours: Neighbours;
  readonly publications = new Publications((publication) => this.#publishCommitted(publication));
  readonly #inbox: Inbox;
  readonly #outboxes = new Map<NodeId, Outbox>();
  /** Those that have got messages which the next `afterDelivery` waits for. */
  readonly #unconfirmed = new Set<Outbox>();
  readonly #debts: Debts;
  readonly #witness: Witness;
  readonly #guard: GapGuard;
  /** The guard holds a message that the next `afterDelivery` waits for. */
  #isHeld = false;
  /** The term in which each tablet has last published here. */
  readonly #terms = new Map<TabletId, number>();
  readonly #life: string;
  #lastPrepared = 0;
  #preparesFrom_ms = 0;
  #viewVersion = -1;
  readonly #news: News;
  readonly #router: Router;
  readonly #clock: Clock;
  #refresher: Repeater | undefined;

  /** `life`: a text that no other life of this node has. */
  constructor(router: Router, clock: Clock, life: string) {
    this.#router = router;
    this.#clock = clock;
    this.#news = new News(router, this.listeners, life, () => this.onInvalidation(undefined));
    this.#neighbours = new Neighbours((node) => router.view().nodes.some(({ id, alive }) => alive && id === node));
    this.#life = life;
    this.#debts = new Debts(router, clock, life);
    this.#witness = new Witness(router, clock, (node) => {
      if (node === router.view().self) this.listeners.closeAll();
      else this.#outboxOf(node).reportLoss();
    });
    this.#inbox = new Inbox(router, this.listeners, clock, (key, channel) => this.onInvalidation(key, channel));
    this.#guard = new GapGuard(router, clock, this.listeners, this.#witness, (keeper, batch) =>
      this.#inbox.hasTaken(keeper, batch),
    );
    // A node that has been removed is not heard any more, and would count as one that died in debt.
    router.holdRemovals?.((node) => this.#witness.isDelivering(node));
    router.serve(Service.redisPubSub, (from, bytes, respond) => {
      const request = decodeRequest(bytes);
      if (request === undefined) respond(DONE);
      else this.#serve(from, request, bytes, respond);
    });
  }

  start(): void {
    this.#refresher = new Repeater(this.#clock, REFRESH_MS, () => {
      this.#refresh();
      return !this.#isSettled();
    });
    this.#refresher.wake();
    this.#router.watchTablets({ viewChanged: () => this.#refresher?.wake() });
  }

  /** Nothing is under way that `#refresh` would have to repeat or give up. Whatever ends that wakes it. */
  #isSettled(): boolean {
    return (
      this.#router.view().nodes.every(({ alive }) => alive) &&
      this.#news.isTold &&
      this.#debts.isSettled &&
      !this.#witness.awaitsDeath &&
      this.#link.open.size === 0 &&
      this.#inbox.prepared.isEmpty &&
      [...this.#outboxes.values()].every(({ isEmpty }) => isEmpty)
    );
  }

  #refresh(): void {
    this.#news.refresh();
    this.#coverLostInvalidations();
    this.#witness.refresh();
    for (const prepared of this.#link.open) prepared.renew();
    this.#inbox.prepared.refresh();
    this.#debts.refresh(this.#isOwed, this.#keepsFor);
    const members = new Set(this.#router.view().nodes.map(({ id }) => id));
    this.#neighbours.keepOnly(members);
    for (const [node, outbox] of this.#outboxes) {
      if (members.has(node)) outbox.retry();
      else {
        this.#outboxes.delete(node);
        outbox.clear();
      }
    }
  }

  stop(): void {
    this.#refresher?.stop();
    this.#debts.settle(this.#isOwed, this.#keepsFor);
  }

  readonly #isOwed = (node: NodeId): boolean => !this.publications.isEmpty || this.#outboxes.get(node)?.owes === true;

  readonly #keepsFor = (node: NodeId): boolean => this.#outboxes.get(node)?.keeps === true;

  /** As `Publications.reserve`. From now on this node owes the messages to the nodes that listen. */
  reserve(messages: readonly Message[], stamp: Stamp, before?: Publication): Publication {
    this.#refresher?.wake();
    const { nodes, self } = this.#router.view();
    for (const { id } of nodes) {
      const isHeard = ({ kind, channel }: Message): boolean =>
        kind !== 'tracking' && this.#neighbours.listenersAt(id, kind, channel) !== 0;
      if (id !== self && messages.some(isHeard)) this.#debts.incur(id);
    }
    if (stamp.term > (this.#terms.get(stamp.tablet) ?? 0)) this.#beginTerm(stamp);
    return this.publications.reserve(messages, stamp, before);
  }

  /** The term's messages wait until those of earlier leaders are delivered, or known to be lost. */
  #beginTerm(stamp: Stamp): void {
    this.#terms.set(stamp.tablet, stamp.term);
    const barrier = this.publications.reserve([], stamp, ...this.publications.openBefore(stamp));
    this.#witness.askDebtors(stamp, () => this.publications.commit(barrier));
  }

  /** Answers a witness, behind the messages of the tablet's terms before the one that it names. */
  #settle(request: Request, respond: (reply: Buffer) => void): void {
    const [tablet, term] = [Number(request.string(2)), Number(request.string(3))];
    if (request.string(1) !== this.#life) respond(DONE);
    else {
      const sender = { finish: () => respond(SETTLED), finishInDoubt: () => respond(DONE) };
      const finish = (): void => {
        // A later term of this node may be waiting for the witness. A merged tablet comes from two.
        const [open] = this.publications.openBefore({ tablet, term });
        if (open !== undefined) {
          this.publications.commit(this.publications.reserve([], open), { ...sender, finish });
          return;
        }
        for (const outbox of this.#outboxes.values()) this.#unconfirmed.add(outbox);
        this.afterDelivery(sender);
      };
      finish();
    }
  }

  #serve(from: NodeId, request: Request, bytes: Buffer, respond: (reply: Buffer) => void): void {
    this.#refresher?.wake();
    switch (request.string(0)) {
      case Word.settle:
        this.#settle(request, respond);
        break;
      case Word.sync:
        this.#whenReported(from, (hasArrived) => respond(hasArrived ? SETTLED : DONE));
        break;
      case Word.commit:
      case Word.renew:
        this.#inbox.prepared.take(request);
        respond(DONE);
        break;
      case Word.news:
        respond(this.#takeNews(from, request));
        break;
      case Word.debts:
        this.#witness.take(from, request);
        respond(DONE);
        break;
      case Word.askDebts:
        respond(this.#debts.statement());
        break;
      case Word.keepers:
        this.#witness.catchUp(from, () => {
          const own = this.#debts.keepsFor(from) ? [{ node: this.#router.view().self, life: this.#life }] : [];
          respond(encodeKeepers([...this.#witness.keepersOf(from), ...own]));
        });
        break;
      case Word.kept: {
        const kept = this.#outboxes.get(from)?.kept(Number(request.string(2))) ?? { channels: [], batch: 0 };
        respond(encodeKept(request.string(1) === this.#life ? kept : ANYTHING));
        break;
      }
      case Word.batch:
        if (this.#guard.isOpen(from)) respond(this.#takeBatch(from, request));
        else {
          // The transport uses its buffer again.
          const copy = decodeRequest(Buffer.from(bytes)) as Request;
          this.#guard.hold((hasGap) => respond(this.#takeBatch(from, copy, hasGap)));
        }
        break;
      default:
        respond(DONE);
    }
  }

  #takeBatch(from: NodeId, request: Request, hasGap?: HasGap): Buffer {
    this.#refresher?.wake();
    if (this.#inbox.take(from, request, hasGap)) this.#news.tellAll(from);
    this.onDelivered();
    return DONE;
  }

  #takeNews(from: NodeId, request: Request): Buffer {
    const life = this.#neighbours.lifeOf(from);
    if (!readNews(request, from, this.#neighbours)) return TELL_ALL;
    // It has been restarted, and has forgotten what it was told.
    if (life !== undefined && life !== this.#neighbours.lifeOf(from)) {
      this.#news.tellAll(from);
      this.#witness.restarted(from, request.string(1));
    }
    return DONE;
  }

  /** A leader that dies takes its unsent reports along. */
  #coverLostInvalidations(): void {
    const { version } = this.#router.view();
    if (version !== this.#viewVersion) this.onInvalidation(undefined);
    this.#viewVersion = version;
  }

  /** Calls `done` when the invalidations of all writes so far have arrived here, or all caches have been declared void. */
  syncInvalidations(done: () => void): void {
    const { nodes, tablets, self } = this.#router.view();
    const leaders = new Set(tablets.map(({ leader }) => leader));
    const asked = nodes.filter(({ id, alive }) => id !== self && (alive || leaders.has(id)));
    let isWhole = !leaders.has(0);
    let missing = asked.length + 1;
    const answered = (hasArrived: boolean): void => {
      isWhole &&= hasArrived;
      if (--missing > 0) return;
      if (isWhole) this.#coverLostInvalidations();
      else this.onInvalidation(undefined);
      done();
    };
    const request = encodeRequest(Request.of(Word.sync));
    for (const { id } of asked)
      this.#router.call(id, Service.redisPubSub, request, (reply) => answered(reply?.equals(SETTLED) === true));
    this.#whenReported(self, answered);
  }

  /** Calls `done` when that node has what the operations evaluated here so far have made for it, or is away. */
  #whenReported(node: NodeId, done: (hasArrived: boolean) => void): void {
    const finish = (): void => {
      const outbox = this.#outboxes.get(node);
      if (outbox !== undefined) this.#unconfirmed.add(outbox);
      this.afterDelivery({ finish: () => done(true), finishInDoubt: () => done(false), needsArrival: true });
    };
    this.publications.afterAll({ finish, finishInDoubt: finish });
  }

  /** Calls `done` when the messages of the operations evaluated here so far are with the nodes that answer. */
  afterOwnMessages(done: () => void): void {
    const finish = (): void => {
      for (const outbox of this.#outboxes.values()) this.#unconfirmed.add(outbox);
      this.afterDelivery({ finish: done, finishInDoubt: done });
    };
    this.publications.afterAll({ finish, finishInDoubt: finish });
  }

  /** Whether somebody in the cluster may listen to the keyspace events of commands. */
  get mayHearEvents(): boolean {
    return this.listeners.eventNames > 0 || this.#neighbours.hearCommandEvents;
  }

  /** Whether a message would now be delivered here, or be sent to another node or kept for one. */
  mayBeHeard(kind: 'channel' | 'shard', channel: string): boolean {
    const { nodes, self } = this.#router.view();
    for (const { id, alive, connected } of nodes) {
      if (id !== self && (!alive || !connected || this.#neighbours.listenersAt(id, kind, channel) !== 0)) return true;
    }
    return this.listeners.hear(kind, channel);
  }

  /** Not while clients cache keys: a write's invalidation has to arrive before the next message. */
  get mayPrepare(): boolean {
    if (this.#clock.monotonic_ms() < this.#preparesFrom_ms) return false;
    return !this.isTracked && this.#reachesAll();
  }

  #reachesAll(): boolean {
    const { nodes, self } = this.#router.view();
    return nodes.every(({ id, alive, connected }) => id === self || (alive && connected && !this.#keepsFor(id)));
  }

  prepare(): PreparedMessages {
    this.#refresher?.wake();
    return new PreparedMessages(`${this.#router.view().self}:${this.#life}:${++this.#lastPrepared}`, this.#link);
  }

  readonly #link: PreparedLink = {
    open: new Set(),
    post: (envelope, recipients) => this.#post(envelope, recipients),
    afterDelivery: (done) =>
      this.afterDelivery({ finish: () => done(true), finishInDoubt: () => done(false), needsArrival: true }),
    tell: (node, request) => this.#tell(node, request, TELL_RETRIES_MAX),
    aborted: () => {
      this.#preparesFrom_ms = this.#clock.monotonic_ms() + PREPARE_BACKOFF_MS;
    },
  };

  #tell(node: NodeId, request: Request, retries: number): void {
    if (node === this.#router.view().self) this.#inbox.prepared.take(request);
    else {
      this.#router.call(node, Service.redisPubSub, encodeRequest(request), (reply) => {
        if (reply === null && retries > 0)
          this.#clock.after(TELL_RETRY_MS, () => this.#tell(node, request, retries - 1));
      });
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

  /** For messages that have no place among others, and that nobody waits for. */
  publishAll(messages: readonly Message[]): void {
    for (const { kind, channel, bytes } of messages) this.publish(kind, channel, bytes);
    this.#waitForNone();
  }

  #waitForNone(): void {
    this.#unconfirmed.clear();
    this.#isHeld = false;
  }

  /** Returns how many listeners it goes to, as far as this node knows. `bytes` may be changed afterwards. */
  publish(kind: MessageKind, channel: string, bytes: Buffer): number {
    const count = this.#post({ kind, channel, bytes, tablet: 0, term: 0, isInDoubt: false });
    this.onDelivered();
    return count;
  }

  /** Finishes `sender` when the nodes that answer have what was just published. */
  afterDelivery(sender: Sender): void {
    if (this.#unconfirmed.size === 0 && !this.#isHeld) {
      sender.finish();
      return;
    }
    const receipt: Receipt = { missing: 0, isLate: false, sender };
    for (const outbox of this.#unconfirmed) outbox.confirm(receipt);
    if (this.#isHeld) {
      receipt.missing += 1;
      this.#guard.behind(() => {
        if (--receipt.missing === 0) this.#debts.answer(receipt);
      });
    }
    this.#waitForNone();
    if (receipt.missing === 0) this.#debts.answer(receipt);
  }

  #publishCommitted({ messages, tablet, term, isInDoubt, sender }: Publication): void {
    for (const { kind, channel, bytes } of messages) this.#post({ kind, channel, bytes, tablet, term, isInDoubt });
    this.onDelivered();
    if (sender === undefined) this.#waitForNone();
    else this.afterDelivery(sender);
  }

  #post(envelope: Envelope, recipients?: NodeId[]): number {
    const { nodes, self } = this.#router.view();
    let count = 0;
    // A commit must find all that was prepared, and nobody waits for a message that the guard holds for no listener.
    if (recipients === undefined || this.listeners.hear(envelope.kind as Channel['kind'], envelope.channel)) {
      count = this.#deliverHere(self, envelope);
      recipients?.push(self);
    }
    let copy: Envelope | undefined;
    for (const { id, alive, connected } of nodes) {
      if (id === self) continue;
      if (!alive || !connected) this.#neighbours.doubted.add(id);
      const there = this.#neighbours.listenersAt(id, envelope.kind, envelope.channel);
      if (there === 0) continue;
      if (alive) count += Math.max(0, there);
      const outbox = this.#outboxOf(id);
      copy ??= { ...envelope, bytes: Buffer.from(envelope.bytes) };
      outbox.add(copy, there > 0);
      recipients?.push(id);
      if (envelope.kind !== 'tracking') this.#unconfirmed.add(outbox);
    }
    return count;
  }

  #deliverHere(self: NodeId, envelope: Envelope): number {
    const { kind, channel } = envelope;
    if (kind === 'tracking' || this.#guard.isOpen(self)) {
      return this.#inbox.deliver(self, envelope, undefined, undefined, true);
    }
    const copy = { ...envelope, bytes: Buffer.from(envelope.bytes) };
    const count = this.listeners.of(kind, channel).length;
    this.#isHeld ||= count > 0;
    this.#guard.hold((hasGap) => {
      this.#refresher?.wake();
      this.#inbox.deliver(self, copy, hasGap, undefined, true);
    });
    return count;
  }

  #outboxOf(node: NodeId): Outbox {
    this.#refresher?.wake();
    let outbox = this.#outboxes.get(node);
    if (outbox === undefined) {
      outbox = new Outbox(node, this.#router, this.#clock, this.#life, this.#debts);
      this.#outboxes.set(node, outbox);
    }
    return outbox;
  }

  /** To how many listeners a message would go now, as far as this node knows. */
  reach(kind: 'channel' | 'shard', channel: string): number {
    const patterns =
      kind === 'shard' ? [] : [...this.names('pattern', true)].filter((each) => globMatches(each, channel));
    return patterns.reduce((sum, each) => sum + this.count('pattern', each, true), this.count(kind, channel, true));
  }

  /**
   * Throws if the other nodes have no room for a copy of these names. They can neither drop a copy nor close its client, so the
   * node of the client refuses, by what all nodes have told it.
   */
  admit(kind: Kind, names: ReadonlySet<string>): void {
    const added = names.values().filter((name) => this.listeners.count(kind, name) === 0);
    const bytes = added.reduce((sum, name) => sum + copyBytesOf(name), 0);
    const { bytes_max } = subscriptionLimit;
    if (bytes === 0 || bytes + this.listeners.copyBytes + this.#neighbours.liveBytes <= bytes_max) return;
    throw replyError(
      `ERR the subscriptions of the cluster would take more than ${bytesText(bytes_max)} of each node's memory; nothing was subscribed. Unsubscribe, use a pattern for many channels, or give the nodes more memory`,
    );
  }

  /** Listeners of these names have come or gone. `done` is called when all nodes that live know. */
  changed(kind: Kind, names: Iterable<string>, done: () => void = () => undefined): void {
    this.#refresher?.wake();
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
