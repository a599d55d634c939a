/**
 * Bounds the bytes of requests that a node has under way, from their first byte to their answer. Each such byte is copied several times,
 * here and on other nodes. A connection that does not fit is not read until its turn, so its request waits at the client.
 *
 * Invariants:
 * 1. A connection with no more than FREE_BYTES under way is not counted, and never waits.
 * 2. A turn lasts for one request. Turns are given in order, but first to requests that have outgrown theirs, the largest first.
 * 3. Nobody waits for a half-received request for long: it does not count while it waits, and a slow sender loses its turn.
 *    The rest of its request counts as FREE_BYTES. What such requests hold is bounded by client-memory.ts.
 * 4. A request that is larger than the window goes alone.
 * 5. Small requests pass up to a window of those that get no answer, unless the node is short of memory. Large ones do not: late answers
 *    are how a slow store holds its writers back.
 */
import type { Clock } from '../../base/clock.ts';
import { Repeater } from '../../base/repeater.ts';

/** One read from a socket. */
const FREE_BYTES = 64 * 1_024;
export const PROGRESS_CHECK_MS = 250;
/** While others wait or memory is short, this part of what a connection was granted has to arrive between two checks. */
const PROGRESS_PART = 1 / 8;
/** Requests are stuck when their connection has had no answer for so many checks. */
const STUCK_CHECKS = 4;
/** What is left of the window while the node is short of memory. */
const SHORT_PART = 1 / 4;

/** One connection's part of the window. Only the window changes it. */
export class WindowShare {
  readonly wake: () => void;
  state: 'free' | 'counted' | 'waiting' | 'reading' = 'free';
  counted_bytes = 0;
  unanswered_bytes = 0;
  arrived_bytes = 0;
  /** For the request that is arriving. */
  wanted_bytes = 0;
  /** So much has to have arrived at the next check. */
  due_bytes = 0;
  /** The request that is arriving has lost a turn. */
  isSlow = false;
  /** A part of `unanswered_bytes`. */
  stuck_bytes = 0;
  checksWithoutAnswer = 0;

  /** `wake` is called when its turn has come. */
  constructor(wake: () => void) {
    this.wake = wake;
  }

  get hasTurn(): boolean {
    return this.state === 'reading' && this.arrived_bytes > 0 && !this.isSlow;
  }
}

export class RequestWindow {
  used_bytes = 0;
  /** A part of `used_bytes`. */
  #stuck_bytes = 0;
  readonly #size_bytes: number;
  readonly #isShort: () => boolean;
  /** All that are not free. */
  readonly #shares = new Set<WindowShare>();
  readonly #outgrown = new Set<WindowShare>();
  readonly #queued = new Set<WindowShare>();
  readonly #progressCheck: Repeater;
  #isAdmissionPlanned = false;

  constructor(clock: Pick<Clock, 'every'>, size_bytes: number, isShort: () => boolean) {
    this.#size_bytes = size_bytes;
    this.#isShort = isShort;
    this.#progressCheck = new Repeater(clock, PROGRESS_CHECK_MS, () => this.#checkProgress());
  }

  /** Without connections that have sent nothing further, and only await their answers. */
  get waitingCount(): number {
    return [...this.#outgrown, ...this.#queued].filter((share) => share.arrived_bytes > 0).length;
  }

  #hasQueue(): boolean {
    return this.#outgrown.size + this.#queued.size > 0;
  }

  /** To be asked whenever a figure has changed. The next request has `arrived_bytes` here, and announces `missing_bytes` more. */
  mayRead(share: WindowShare, unanswered_bytes: number, arrived_bytes: number, missing_bytes: number): boolean {
    if (unanswered_bytes + arrived_bytes + missing_bytes > FREE_BYTES)
      return this.#ask(share, unanswered_bytes, arrived_bytes, missing_bytes);
    this.leave(share);
    return true;
  }

  leave(share: WindowShare): void {
    if (share.state === 'free') return;
    share.isSlow = false;
    this.#setStuck(share, 0);
    this.#shares.delete(share);
    this.#move(share, 'free');
  }

  #ask(share: WindowShare, unanswered_bytes: number, arrived_bytes: number, missing_bytes: number): boolean {
    const isSameRequest = unanswered_bytes <= share.unanswered_bytes && arrived_bytes >= share.arrived_bytes;
    const granted_bytes = share.wanted_bytes;
    this.#shares.add(share);
    if (!isSameRequest) share.isSlow = false;
    const answered_bytes = share.unanswered_bytes - unanswered_bytes;
    if (answered_bytes > 0) this.#setStuck(share, Math.max(0, share.stuck_bytes - answered_bytes));
    share.unanswered_bytes = unanswered_bytes;
    share.arrived_bytes = arrived_bytes;
    // An announcement alone does not take the whole window.
    const believed_bytes = Math.min(arrived_bytes + missing_bytes, this.#size_bytes / 2);
    share.wanted_bytes = share.isSlow ? FREE_BYTES : Math.max(FREE_BYTES, arrived_bytes, believed_bytes);
    if (share.state === 'waiting') this.#count(share);
    else if (share.state === 'reading' && isSameRequest) {
      if (share.wanted_bytes <= granted_bytes || this.#fits(share)) this.#count(share);
      else this.#wait(share, this.#outgrown);
    } else if (!this.#hasQueue() && this.#fits(share)) this.#grant(share);
    else this.#wait(share, this.#queued);
    return share.state === 'reading';
  }

  #setStuck(share: WindowShare, bytes: number): void {
    this.#stuck_bytes += bytes - share.stuck_bytes;
    share.stuck_bytes = bytes;
    share.checksWithoutAnswer = 0;
  }

  #fits({ counted_bytes, unanswered_bytes, wanted_bytes }: WindowShare): boolean {
    const isShort = this.#isShort();
    const passed_bytes = isShort || wanted_bytes > FREE_BYTES ? 0 : Math.min(this.#stuck_bytes, this.#size_bytes);
    const before_bytes = this.used_bytes - counted_bytes + unanswered_bytes - passed_bytes;
    const size_bytes = isShort ? this.#size_bytes * SHORT_PART : this.#size_bytes;
    return before_bytes < FREE_BYTES || before_bytes + wanted_bytes <= size_bytes;
  }

  #grant(share: WindowShare): void {
    this.#move(share, 'reading');
    share.due_bytes = 0;
    this.#progressCheck.wake();
  }

  #wait(share: WindowShare, queue: Set<WindowShare>): void {
    this.#move(share, 'waiting');
    queue.add(share);
    this.#progressCheck.wake();
  }

  #move(share: WindowShare, state: WindowShare['state']): void {
    this.#outgrown.delete(share);
    this.#queued.delete(share);
    share.state = state;
    this.#count(share);
  }

  #count(share: WindowShare): void {
    const { state, unanswered_bytes, wanted_bytes } = share;
    const bytes = state === 'free' ? 0 : unanswered_bytes + (state === 'reading' ? wanted_bytes : 0);
    this.used_bytes += bytes - share.counted_bytes;
    share.counted_bytes = bytes;
    if (!this.#hasQueue() || this.#isAdmissionPlanned) return;
    this.#isAdmissionPlanned = true;
    // The caller is in the middle of its connection's work.
    queueMicrotask(this.#admit);
  }

  readonly #admit = (): void => {
    for (;;) {
      const next = this.#next();
      if (next === undefined || !this.#fits(next)) break;
      this.#grant(next);
      next.wake();
    }
    this.#isAdmissionPlanned = false;
  };

  /** Requests that grew in rotation would all be held at once. */
  #next(): WindowShare | undefined {
    let [next] = this.#outgrown.size > 0 ? this.#outgrown : this.#queued;
    for (const share of this.#outgrown) if (share.arrived_bytes > (next?.arrived_bytes ?? 0)) next = share;
    if (next === undefined || this.#stuck_bytes === 0 || this.#fits(next)) return next;
    return [...this.#queued].find((share) => share.wanted_bytes <= FREE_BYTES);
  }

  #checkProgress(): boolean {
    if (!this.#hasQueue() && !this.#isShort()) return this.#shares.size > 0;
    for (const share of this.#shares) {
      if (share.unanswered_bytes > share.stuck_bytes) share.checksWithoutAnswer += 1;
      if (share.checksWithoutAnswer >= STUCK_CHECKS) this.#setStuck(share, share.unanswered_bytes);
      if (share.state !== 'reading') continue;
      if (share.arrived_bytes < share.due_bytes) {
        share.isSlow = share.arrived_bytes > 0;
        this.#move(share, 'counted');
      } else share.due_bytes = share.arrived_bytes + share.wanted_bytes * PROGRESS_PART;
    }
    this.#admit();
    return this.#shares.size > 0;
  }
}
