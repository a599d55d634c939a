/**
 * The replies that have yet to be sent to one peer, and the reads that wait behind them: evaluated now, their replies would only take
 * memory. Reads go on in the order in which they came when the replies have left or the link has closed, and each at its deadline.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import type { FrameBuffer } from './frame-buffer.ts';

/** Only replies count, so that the log of a lagging replica does not keep reads waiting. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;

type Resume = (isLinkOpen: boolean) => void;

export class ReplyBacklog {
  readonly #clock: Clock;
  readonly #waiting = new Set<{ readonly resume: Resume; readonly deadline: Timer }>();
  /** Where the last reply went. */
  #output: FrameBuffer | undefined;
  #isResuming = false;
  #isOpen = true;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get holdsUp(): boolean {
    return this.#isFull() || (this.#waiting.size > 0 && !this.#isResuming);
  }

  add(output: FrameBuffer, bytes: number): void {
    output.replyBytes += bytes;
    output.onRepliesSent = this.#planResuming;
    this.#output = output;
  }

  /** Only while it `holdsUp`. */
  wait(timeout_ms: number, resume: Resume): void {
    const deadline = this.#clock.after(timeout_ms, () => {
      this.#waiting.delete(waiter);
      resume(this.#isOpen);
    });
    const waiter = { resume, deadline };
    this.#waiting.add(waiter);
  }

  close(): void {
    this.#isOpen = false;
    this.#output = undefined;
    this.#planResuming();
  }

  #isFull(): boolean {
    return (this.#output?.replyBytes ?? 0) >= UNSENT_BYTES_MAX;
  }

  /** The caller is in the middle of the link's work. */
  readonly #planResuming = (): void => {
    if (this.#waiting.size > 0) this.#clock.endOfTurn(this.#resume);
  };

  readonly #resume = (): void => {
    this.#isResuming = true;
    for (const waiter of this.#waiting) {
      if (this.#isFull()) break;
      this.#waiting.delete(waiter);
      waiter.deadline.cancel();
      waiter.resume(this.#isOpen);
    }
    this.#isResuming = false;
  };
}
