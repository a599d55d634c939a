/** The messages of a window that somebody may hear: prepared before its commands start, and committed when those have ended. */
import type { Clock } from '../../../base/clock.ts';
import type { PreparedMessages } from '../pubsub/prepared.ts';
import { lastEffectOf, MESSAGE, type Step, StepState } from './step.ts';

/** The window's slots are not held any longer for a subscriber's node that does not answer. */
const PREPARE_TIMEOUT_MS = 500;

/** Every step whose slot is MESSAGE is one. */
export interface PreparableStep extends Step {
  /** In place of `submit`. `settle` follows, unless the step is not started. */
  prepare(messages: PreparedMessages): void;
  /** One that is not committed ends as a read, which the lane repeats. */
  settle(isCommitted: boolean): void;
}

export const isMessage = (step: Step): step is PreparableStep => step.slot === MESSAGE;

export class WindowMessages {
  /** All of the window. */
  readonly #steps: readonly Step[];
  readonly #messages: readonly PreparableStep[];
  readonly #prepared: PreparedMessages;

  constructor(steps: readonly Step[], prepared: PreparedMessages) {
    this.#steps = steps;
    this.#messages = steps.filter(isMessage);
    this.#prepared = prepared;
  }

  get count(): number {
    return this.#messages.length;
  }

  /** Unless they are placed, they are dropped again. `done` may be called before this returns. */
  prepare(clock: Clock, done: (arePlaced: boolean) => void): void {
    let isLate = false;
    const timer = clock.after(PREPARE_TIMEOUT_MS, () => {
      isLate = true;
      this.#prepared.abort();
      done(false);
    });
    for (const message of this.#messages) message.prepare(this.#prepared);
    this.#prepared.whenPlaced((arePlaced) => {
      timer.cancel();
      // After a timeout once more: the slow node had nothing to drop then.
      if (isLate || !arePlaced) this.#prepared.abort();
      if (!isLate) done(arePlaced);
    });
  }

  /** All other steps are back. The messages behind one that the lane will retry are not published now. */
  commit(): void {
    const steps = this.#steps;
    const lastEffect = lastEffectOf(steps);
    const retried = steps.findIndex(({ state }, index) => index > lastEffect && state === StepState.returned);
    const count = retried < 0 ? this.count : steps.slice(0, retried).filter(isMessage).length;
    this.#prepared.commit(count);
    for (const [index, message] of this.#messages.entries()) message.settle(index < count);
  }
}
