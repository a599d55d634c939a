/**
 * Bounds the bytes of requests that a node has under way, from their first byte to their answer. Each such byte is copied several times,
 * here and on other nodes. A connection that does not fit is not read until its turn, so its request waits at the client.
 *
 * Invariants:
 * 1. A connection with no more than FREE_BYTES under way is not counted, and never waits.
 * 2. A turn lasts for one request. Turns are given in order, but first to requests that have outgrown theirs.
 * 3. Nobody waits for a half-received request for long: it does not count while it waits, and a slow sender loses its turn.
 *    What such requests hold is bounded by client-memory.ts.
 * 4. A request that is larger than the window goes alone.
 */
import type { Clock } from '../../base/clock.ts';
import { Repeater } from '../../base/repeater.ts';

/** One read from a socket. */
const FREE_BYTES = 64 * 1_024;
export const PROGRESS_CHECK_MS = 250;
/** While others wait, this part of what a connection was granted has to arrive between two checks. */
const PROGRESS_PART = 1 / 8;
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

  /** `wake` is called when its turn has come. */
  constructor(wake: () => void) {
    this.wake = wake;
  }
}

export class RequestWindow {
  used_bytes = 0;
  readonly #size_bytes: number;
  readonly #isShort: () => boolean;
  readonly #reading = new Set<WindowShare>();
  readonly #outgrown = new Set<WindowShare>();
  readonly #queued = new Set<WindowShare>();
  readonly #progressCheck: Repeater;
  #isAdmissionPlanned = false;

  constructor(clock: Pick<Clock, 'every'>, size_bytes: number, isShort: () => boolean) {
    this.#size_bytes = size_bytes;
    this.#isShort = isShort;
    this.#progressCheck = new Repeater(clock, PROGRESS_CHECK_MS, () => this.#checkProgress());
  }

  get waitingCount(): number {
    return this.#outgrown.size + this.#queued.size;
  }

  /** To be asked whenever a figure has changed. The next request has `arrived_bytes` here, and announces `missing_bytes` more. */
  mayRead(share: WindowShare, unanswered_bytes: number, arrived_bytes: number, missing_bytes: number): boolean {
    if (unanswered_bytes + arrived_bytes + missing_bytes > FREE_BYTES)
      return this.#ask(share, unanswered_bytes, arrived_bytes, missing_bytes);
    this.leave(share);
    return true;
  }

  leave(share: WindowShare): void {
    if (share.state !== 'free') this.#move(share, 'free');
  }

  #ask(share: WindowShare, unanswered_bytes: number, arrived_bytes: number, missing_bytes: number): boolean {
    const isSameRequest = unanswered_bytes <= share.unanswered_bytes && arrived_bytes >= share.arrived_bytes;
    const granted_bytes = share.wanted_bytes;
    share.unanswered_bytes = unanswered_bytes;
    share.arrived_bytes = arrived_bytes;
    // An announcement alone does not take the whole window.
    const believed_bytes = Math.min(arrived_bytes + missing_bytes, this.#size_bytes / 2);
    share.wanted_bytes = Math.max(FREE_BYTES, arrived_bytes, believed_bytes);
    if (share.state === 'waiting') this.#count(share);
    else if (share.state === 'reading' && isSameRequest) {
      if (share.wanted_bytes <= granted_bytes || this.#fits(share)) this.#count(share);
      else this.#wait(share, this.#outgrown);
    } else if (this.waitingCount === 0 && this.#fits(share)) this.#grant(share);
    else this.#wait(share, this.#queued);
    return share.state === 'reading';
  }

  #fits({ counted_bytes, unanswered_bytes, wanted_bytes }: WindowShare): boolean {
    const before_bytes = this.used_bytes - counted_bytes + unanswered_bytes;
    const size_bytes = this.#isShort() ? this.#size_bytes * SHORT_PART : this.#size_bytes;
    return before_bytes < FREE_BYTES || before_bytes + wanted_bytes <= size_bytes;
  }

  #grant(share: WindowShare): void {
    this.#move(share, 'reading');
    this.#reading.add(share);
    share.due_bytes = 0;
  }

  #wait(share: WindowShare, queue: Set<WindowShare>): void {
    this.#move(share, 'waiting');
    queue.add(share);
    this.#progressCheck.wake();
  }

  #move(share: WindowShare, state: WindowShare['state']): void {
    this.#reading.delete(share);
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
    if (this.waitingCount === 0 || this.#isAdmissionPlanned) return;
    this.#isAdmissionPlanned = true;
    // The caller is in the middle of its connection's work.
    queueMicrotask(this.#admit);
  }

  readonly #admit = (): void => {
    for (;;) {
      const [next] = this.#outgrown.size > 0 ? this.#outgrown : this.#queued;
      if (next === undefined || !this.#fits(next)) break;
      this.#grant(next);
      next.wake();
    }
    this.#isAdmissionPlanned = false;
  };

  #checkProgress(): boolean {
    if (this.waitingCount === 0) return false;
    for (const share of this.#reading) {
      if (share.arrived_bytes < share.due_bytes) this.#move(share, 'counted');
      else share.due_bytes = share.arrived_bytes + share.wanted_bytes * PROGRESS_PART;
    }
    this.#admit();
    return true;
  }
}
