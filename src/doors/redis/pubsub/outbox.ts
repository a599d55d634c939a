/**
 * Messages for one other node, kept until it has confirmed them. One batch is under way at a time; what comes meanwhile goes into the
 * next. A batch that failed is sent again, and the node passes over a number that it has had (inbox.ts).
 *
 * Senders wait for the confirmation, so that what they cause next cannot overtake their message by another way. They do not wait for a
 * node that is away: its batches are then late, and say by how much.
 */
import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { encodeRequest } from '../execution/request-codec.ts';
import { Request } from '../protocol/request.ts';
import { type Debts, hasWitnesses } from './debts.ts';
import type { Kept } from './gap-guard.ts';
import { type Channel, FLUSHED, type Message, memoryOf } from './kinds.ts';
import { Word } from './news.ts';
import type { Stamp } from './publications.ts';
import type { Receipt } from './sender.ts';

const BATCH_BYTES_MAX = threshold('redis.messageBatchBytes', 262_144, 256);
/** A batch takes messages for so long, so its age says when each was published. */
export const BATCH_SPAN_MS = 100;
/** Senders wait no longer for a node that seems alive and does not answer. */
export const CONFIRM_TIMEOUT_MS = 1_000;
/** Beyond this the messages for a node are dropped, and it closes its subscribers. As Redis's limit for one subscriber. */
export const BACKLOG_BYTES_MAX = 32 * 1_048_576;
/** Nor more batches than this: when the node is back, new senders wait for a round trip for each. */
const BACKLOG_BATCHES_MAX = 1_024;
/** The bytes for a node that answers: many senders, or some who do not wait, can be faster than it. */
const QUEUE_BYTES_MAX = 8 * BACKLOG_BYTES_MAX;

/** More channels are not named to a node that asks what is kept for it. */
const KEPT_CHANNELS_MAX = 1_024;

export const IN_DOUBT = 'doubt';

export interface Envelope extends Message, Stamp {
  /** It stands for a message that may have been lost. */
  readonly isInDoubt: boolean;
  /** The id under which it waits for a commit (prepared.ts). */
  readonly prepared?: string | undefined;
}

interface Batch {
  readonly number: number;
  readonly envelopes: Envelope[];
  readonly begun_ms: number;
  readonly receipts: Receipt[];
  /** Those of its envelopes, once it takes no more and they were asked for. */
  channels?: ReadonlyMap<string, Channel>;
  bytes: number;
  /** The node has not told what it listens to. */
  asks: boolean;
  /** Messages before it are lost. */
  followsLoss: boolean;
  /** Its senders have not waited for it. */
  isLate: boolean;
  /** It takes no more messages. */
  isClosed: boolean;
  wasSent: boolean;
  /** The node has it, and is told its age once more. */
  isRepeated: boolean;
}

export class Outbox {
  readonly #node: NodeId;
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #life: string;
  readonly #debts: Debts;
  /** The last batch that is late, or has a message of a write. */
  #lastOwed = 0;
  #batches: Batch[] = [];
  #bytes = 0;
  #lastNumber = 0;
  /** A call is under way, or will be made at the end of the turn. */
  #isBusy = false;
  #called_ms = 0;
  /** The last call has failed, or takes too long. */
  #isFailing = false;

  constructor(node: NodeId, router: Router, clock: Clock, life: string, debts: Debts) {
    this.#debts = debts;
    this.#node = node;
    this.#router = router;
    this.#clock = clock;
    this.#life = life;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0 && !this.#isBusy;
  }

  /** It holds messages that would be lost unnoticed with this node (debts.ts). */
  get owes(): boolean {
    return (this.#batches[0]?.number ?? Number.POSITIVE_INFINITY) <= this.#lastOwed;
  }

  /** It holds messages whose senders have not waited. */
  get keeps(): boolean {
    return this.#batches.some(({ isLate }) => isLate);
  }

  /** The channels of those, without what was kept for the node's last run. */
  kept(uptime_ms: number): Kept {
    const since_ms = this.#clock.monotonic_ms() - uptime_ms - BATCH_SPAN_MS;
    const kept = new Map<string, Channel>();
    const batches = this.#batches.slice(0, this.#batches.findLastIndex(({ isLate }) => isLate) + 1);
    const last = batches.at(-1);
    for (const batch of batches) {
      if (batch.begun_ms < since_ms) continue;
      const channels = batch.channels ?? channelsOf(batch);
      if (batch.isClosed || batch !== this.#batches.at(-1)) batch.channels = channels;
      for (const [name, channel] of channels) kept.set(name, channel);
      if (batch.followsLoss || kept.size > KEPT_CHANNELS_MAX) return { channels: 'any', batch: last?.number ?? 0 };
    }
    return { channels: [...kept.values()], batch: last?.number ?? 0 };
  }

  /** `envelope` belongs to the outbox from here on. */
  add(envelope: Envelope, hasTold: boolean): void {
    const isAway = this.#isFailing || !this.#isPresent();
    if (isAway && (this.#bytes > BACKLOG_BYTES_MAX || this.#batches.length > BACKLOG_BATCHES_MAX)) this.#dropAll();
    let batch = this.#batches.at(-1);
    if (batch === undefined || !this.#takesMore(batch)) batch = this.#begin(false);
    batch.isLate ||= isAway;
    batch.asks ||= !hasTold;
    if (envelope.kind !== 'tracking' && (batch.isLate || envelope.term !== 0)) this.#owe(batch.isLate);
    this.#put(batch, envelope);
    if (this.#bytes - batch.bytes > QUEUE_BYTES_MAX) this.#dropAll();
    if (this.#isBusy || !this.#isPresent()) return;
    this.#isBusy = true;
    this.#clock.endOfTurn(this.#send);
  }

  /** Makes `receipt` wait for what has been added so far. */
  confirm(receipt: Receipt): void {
    const batch = this.#batches.at(-1);
    if (batch === undefined) return;
    if (batch.isLate) {
      receipt.isLate = true;
      return;
    }
    batch.receipts.push(receipt);
    receipt.missing += 1;
  }

  /** Messages of another node for this one are lost: it is to close its subscribers. */
  reportLoss(): void {
    const unsent = this.#batches.find(({ wasSent }) => !wasSent);
    if (unsent !== undefined) unsent.followsLoss = true;
    // Also in a batch of its own: an old one may be passed over.
    this.#begin(true);
    this.#owe(true);
    this.retry();
  }

  #owe(isKept: boolean): void {
    this.#lastOwed = this.#lastNumber;
    this.#debts.incur(this.#node, isKept);
  }

  /** Called now and then: the node may be back. */
  retry(): void {
    if (!this.#isBusy) this.#send();
    else if (this.#batches[0]?.wasSent && this.#isOverdue()) {
      this.#isFailing = true;
      this.#stopWaiting();
    }
  }

  /** The node has been removed. */
  clear(): void {
    const batches = this.#batches;
    this.#batches = [];
    this.#bytes = 0;
    for (const batch of batches) this.#release(batch, false);
  }

  #takesMore({ isClosed, bytes, begun_ms }: Batch): boolean {
    return !isClosed && bytes < BATCH_BYTES_MAX.value && this.#clock.monotonic_ms() - begun_ms < BATCH_SPAN_MS;
  }

  #isOverdue(): boolean {
    return this.#clock.monotonic_ms() - this.#called_ms > CONFIRM_TIMEOUT_MS;
  }

  #isPresent(): boolean {
    return this.#router.view().nodes.some(({ id, alive, connected }) => id === this.#node && alive && connected);
  }

  #begin(followsLoss: boolean): Batch {
    this.#lastNumber += 1;
    const batch = {
      number: this.#lastNumber,
      envelopes: [],
      begun_ms: this.#clock.monotonic_ms(),
      receipts: [],
      bytes: 0,
      asks: false,
      followsLoss,
      isLate: followsLoss,
      isClosed: false,
      wasSent: false,
      isRepeated: false,
    };
    this.#batches.push(batch);
    return batch;
  }

  #put(batch: Batch, envelope: Envelope): void {
    const bytes = memoryOf(envelope.channel, envelope.bytes);
    batch.envelopes.push(envelope);
    batch.bytes += bytes;
    this.#bytes += bytes;
  }

  #dropAll(): void {
    const dropped = this.#batches;
    this.#batches = [];
    this.#bytes = 0;
    const bytes = Buffer.alloc(0);
    this.#put(this.#begin(true), { kind: 'tracking', channel: FLUSHED, bytes, tablet: 0, term: 0, isInDoubt: false });
    this.#owe(true);
    // Not at once: a sender that goes on may publish.
    this.#clock.endOfTurn(() => {
      for (const batch of dropped) this.#release(batch, true);
    });
  }

  readonly #send = (): void => {
    const batch = this.#batches[0];
    this.#isBusy = batch !== undefined && this.#isPresent();
    if (batch === undefined || !this.#isBusy) {
      this.#stopWaiting();
      return;
    }
    batch.isClosed = true;
    batch.wasSent = true;
    this.#called_ms = this.#clock.monotonic_ms();
    const request = encodeRequest(Request.from(this.#wordsOf(batch)));
    const wasLate = batch.isLate;
    this.#router.call(this.#node, Service.redisPubSub, request, (reply) => {
      this.#isFailing = reply === null;
      if (reply !== null) {
        // The node has yet to learn that it became late on its way, or later than the inbox allows for.
        const hasAged = batch.isLate && (!wasLate || (!hasWitnesses(this.#router) && this.#isOverdue()));
        if (hasAged && !batch.isRepeated) {
          batch.isRepeated = true;
          this.#send();
        } else this.#confirmed(batch);
        return;
      }
      this.#isBusy = false;
      this.#stopWaiting();
    });
  };

  #confirmed(batch: Batch): void {
    if (this.#batches[0] === batch) {
      this.#batches.shift();
      this.#bytes -= batch.bytes;
    }
    this.#release(batch, false);
    this.#send();
  }

  #stopWaiting(): void {
    const batches = [...this.#batches];
    for (const batch of batches) batch.isLate = true;
    if (this.owes || batches.some(({ receipts }) => receipts.length > 0)) this.#owe(true);
    for (const batch of batches) this.#release(batch, true);
  }

  #release({ receipts }: Batch, isLate: boolean): void {
    for (const receipt of receipts.splice(0)) {
      receipt.missing -= 1;
      receipt.isLate ||= isLate;
      if (receipt.missing === 0) this.#debts.answer(receipt);
    }
  }

  #wordsOf({ number, envelopes, begun_ms, asks, followsLoss, isLate }: Batch): (string | Buffer)[] {
    const late_ms = isLate ? String(Math.ceil(this.#clock.monotonic_ms() - begun_ms)) : '';
    const head = [Word.batch, this.#life, String(number), asks ? 'ask' : '', followsLoss ? 'loss' : '', late_ms];
    const parts: (string | Buffer)[] = head;
    for (const { kind, channel, bytes, tablet, term, isInDoubt, prepared = '' } of envelopes) {
      parts.push(kind, channel, bytes, String(tablet), String(term), isInDoubt ? IN_DOUBT : prepared);
    }
    return parts;
  }
}

function channelsOf({ envelopes }: Batch): Map<string, Channel> {
  const channels = new Map<string, Channel>();
  for (const { kind, channel } of envelopes)
    if (kind !== 'tracking') channels.set(`${kind} ${channel}`, { kind, channel });
  return channels;
}
