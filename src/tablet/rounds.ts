/**
 * Keeps the tablets of a busy node in step. The batches that are sealed in one turn are a round, and the next round begins when they
 * have committed. An entry costs each replica a message, an answer and a share of a sync however little it holds, so fewer and fuller
 * ones leave more of the thread to clients. A node whose thread has time to spare does not wait: there it would only add latency.
 */
import type { Clock } from '../base/clock.ts';
import type { Raft } from '../raft/raft.ts';

/** Neither a distant follower nor a tablet without a majority holds up the others for longer. */
const ROUND_MS_MAX = 10;
/** A tablet that has missed the end of its round is left out for so long. */
const LEFT_OUT_MS = 100;
const BUSY_UTILIZATION = 0.5;
/** Lower, since gathering itself relieves the thread. */
const STILL_BUSY_UTILIZATION = 0.35;
const UTILIZATION_WINDOW_MS = 100;

type Proposer = Pick<Raft, 'commitIndex' | 'lastIndex'>;

export class Rounds {
  readonly #clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly #worked_ms: () => number;
  readonly #wake: () => void;
  /** Of the open round, as far as they are not known to have committed. */
  readonly #proposers: Proposer[] = [];
  /** They join no round until this time. */
  readonly #late = new WeakMap<Proposer, number>();
  #until_ms = 0;
  #hasTimer = false;
  #window = { begun_ms: 0, worked_ms: 0, wasBusy: false };

  /** `worked_ms`: for how long the thread has worked so far. `wake` asks for a turn. */
  constructor(clock: Pick<Clock, 'monotonic_ms' | 'after'>, worked_ms: () => number, wake: () => void) {
    this.#clock = clock;
    this.#worked_ms = worked_ms;
    this.#wake = wake;
  }

  /** Whether batches have to wait. A turn then follows: with the commit, or when the round's time is up. */
  mustWait(): boolean {
    const proposers = this.#proposers;
    while (proposers.length > 0 && hasCommitted(proposers[proposers.length - 1] as Proposer)) proposers.pop();
    if (proposers.length === 0) return false;
    const left_ms = this.#until_ms - this.#clock.monotonic_ms();
    if (left_ms <= 0) {
      for (const late of proposers.splice(0))
        if (!hasCommitted(late)) this.#late.set(late, this.#until_ms + LEFT_OUT_MS);
      return false;
    }
    // That of an earlier round is left to run, since it is due sooner.
    if (!this.#hasTimer) this.#clock.after(Math.ceil(left_ms), this.#timeIsUp);
    this.#hasTimer = true;
    return true;
  }

  /** A batch is being sealed. */
  add(proposer: Proposer): void {
    const now_ms = this.#clock.monotonic_ms();
    if (now_ms < (this.#late.get(proposer) ?? 0)) return;
    if (this.#proposers.length === 0) {
      if (!this.#isBusy(now_ms)) return;
      this.#until_ms = now_ms + ROUND_MS_MAX;
    }
    this.#proposers.push(proposer);
  }

  readonly #timeIsUp = (): void => {
    this.#hasTimer = false;
    this.#wake();
  };

  #isBusy(now_ms: number): boolean {
    const window_ms = now_ms - this.#window.begun_ms;
    if (window_ms >= UTILIZATION_WINDOW_MS) {
      const worked_ms = this.#worked_ms();
      const utilization = this.#window.wasBusy ? STILL_BUSY_UTILIZATION : BUSY_UTILIZATION;
      const wasBusy = worked_ms - this.#window.worked_ms >= utilization * window_ms;
      this.#window = { begun_ms: now_ms, worked_ms, wasBusy };
    }
    return this.#window.wasBusy;
  }
}

function hasCommitted({ commitIndex, lastIndex }: Proposer): boolean {
  return commitIndex >= lastIndex;
}
