/**
 * Hands messages to the listeners of this node, each once and in order. Where that cannot be done, the listeners are closed instead: that
 * is how a client of Redis learns that it has to catch up.
 */

import type { Clock } from '../../../base/clock.ts';
import type { NodeId, Router } from '../../../cluster/view.ts';
import type { Request } from '../protocol/request.ts';
import { hasWitnesses, type Keeper } from './debts.ts';
import type { HasGap } from './gap-guard.ts';
import { FLUSHED, type MessageKind } from './kinds.ts';
import type { Heard, Listeners } from './listeners.ts';
import { NewestTerms } from './newest-terms.ts';
import { BATCH_SPAN_MS, CONFIRM_TIMEOUT_MS, type Envelope, IN_DOUBT } from './outbox.ts';
import { PreparedInbox } from './prepared.ts';

const HEAD_PARTS = 6;
const ENVELOPE_PARTS = 6;
/** No batch is taken to be on its way for longer. */
const TRANSIT_MS_MAX = 120_000;

interface TakenBatch {
  readonly life: string;
  readonly number: number;
  readonly taken_ms: number;
}

export class Inbox {
  readonly prepared = new PreparedInbox();
  readonly #router: Router;
  readonly #listeners: Listeners;
  readonly #clock: Clock;
  readonly #invalidate: (key: string | undefined, channel: string) => void;
  readonly #started_ms: number;
  readonly #lastBatches = new Map<NodeId, TakenBatch>();
  readonly #terms = new NewestTerms();

  constructor(
    router: Router,
    listeners: Listeners,
    clock: Clock,
    invalidate: (key: string | undefined, channel: string) => void,
  ) {
    this.#router = router;
    this.#listeners = listeners;
    this.#clock = clock;
    this.#started_ms = clock.monotonic_ms();
    this.#invalidate = invalidate;
  }

  /** Takes what an outbox has sent. True when the sender asks what is listened to here. */
  take(from: NodeId, request: Request, hasGap?: HasGap): boolean {
    const batch = { life: request.string(1), number: Number(request.string(2)), taken_ms: this.#clock.monotonic_ms() };
    const last = this.#lastBatches.get(from);
    if (last?.life !== batch.life || last.number < batch.number) {
      this.#lastBatches.set(from, batch);
      this.#deliverBatch(from, request, madeAt(request, batch.taken_ms), hasGap);
    } else {
      // Without a guard, the age counts from the first copy's arrival: a repeat may be slow too.
      const { taken_ms } = hasWitnesses(this.#router) ? batch : last;
      this.#checkDelivered(from, request, madeAt(request, taken_ms));
    }
    return request.length(3) > 0;
  }

  hasTaken({ node, life }: Keeper, batch: number): boolean {
    const last = this.#lastBatches.get(node);
    return last?.life === life && last.number >= batch;
  }

  /** A batch that comes again may say that it was late the first time. */
  #checkDelivered(from: NodeId, request: Request, made_ms: number | undefined): void {
    if (made_ms === undefined) return;
    for (let at = HEAD_PARTS; at + ENVELOPE_PARTS <= request.count; at += ENVELOPE_PARTS) {
      const { kind, channel } = envelopeAt(request, at);
      if (kind !== 'tracking') this.#closeOvertaken(from, kind, channel, made_ms);
    }
  }

  /** What another node has published since then may be the later message. */
  #closeOvertaken(from: NodeId, kind: Exclude<MessageKind, 'tracking'>, channel: string, made_ms: number): void {
    this.#listeners.close(
      kind,
      channel,
      ({ heard }) => heard.ofOthers_ms(from) >= made_ms - this.#transit_ms(made_ms, heard),
    );
  }

  /** What to allow for the time on the way, which an age leaves out. It matters only for messages that no guard has checked. */
  #transit_ms(made_ms: number, heard: Heard): number {
    // Between two nodes, a batch that has taken longer comes again. Once a third has joined, it does not.
    if (!hasWitnesses(this.#router)) return CONFIRM_TIMEOUT_MS;
    return made_ms - heard.unguarded_ms < TRANSIT_MS_MAX ? TRANSIT_MS_MAX : 0;
  }

  #deliverBatch(from: NodeId, request: Request, made_ms: number | undefined, hasGap: HasGap | undefined): void {
    // It was kept for the listeners of this node's last run.
    if (made_ms !== undefined && made_ms + BATCH_SPAN_MS < this.#started_ms) return;
    if (request.length(4) > 0) this.#listeners.closeAll();
    for (let at = HEAD_PARTS; at + ENVELOPE_PARTS <= request.count; at += ENVELOPE_PARTS) {
      this.deliver(from, envelopeAt(request, at), hasGap, made_ms);
    }
  }

  /** `made_ms`: of a message whose sender has not waited for it. Returns to how many it went. */
  deliver(
    from: NodeId,
    { kind, channel, bytes, tablet, term, isInDoubt, prepared }: Envelope,
    hasGap?: HasGap,
    made_ms?: number,
    isOwn = false,
  ): number {
    if (kind === 'tracking') {
      this.#invalidate(channel === FLUSHED ? undefined : bytes.latin1Slice(), channel);
      return 0;
    }
    // Its sender has aborted it.
    if (prepared !== undefined && made_ms !== undefined) return 0;
    const isOvertaken = !this.#terms.admit(tablet, term);
    if (isOvertaken || isInDoubt) {
      this.#listeners.close(kind, channel, () => true);
      return 0;
    }
    if (hasGap !== undefined) this.#listeners.close(kind, channel, (listener) => hasGap(listener, from));
    if (made_ms !== undefined) this.#closeOvertaken(from, kind, channel, made_ms);
    const places = prepared === undefined ? undefined : this.prepared.add(prepared);
    const now_ms = this.#clock.monotonic_ms();
    return this.#listeners.deliver(kind, channel, bytes, from, now_ms, isOwn, hasWitnesses(this.#router), places);
  }
}

/** When a late batch was begun, by the age that it tells. */
function madeAt(request: Request, taken_ms: number): number | undefined {
  return request.length(5) > 0 ? taken_ms - Number(request.string(5)) : undefined;
}

function envelopeAt(request: Request, at: number): Envelope {
  const state = request.length(at + 5) > 0 ? request.string(at + 5) : undefined;
  return {
    kind: request.string(at) as MessageKind,
    channel: request.string(at + 1),
    bytes: request.bytes(at + 2),
    tablet: Number(request.string(at + 3)),
    term: Number(request.string(at + 4)),
    isInDoubt: state === IN_DOUBT,
    prepared: state === IN_DOUBT ? undefined : state,
  };
}
