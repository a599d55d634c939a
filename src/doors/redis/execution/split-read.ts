/**
 * MGET, EXISTS, TOUCH or JSON.MGET over several tablets. All its parts show one moment (docs/internals/order.md).
 *
 * In a lane, the parts are steps: a window gives them one moment, and so does a flight on a single node. If they do not all get through
 * together, the lane has the whole command read anew, by itself. That is also the way of one that has no commands beside it.
 */
import { Ending, RETRY_DELAY_MS } from '../../common/leader-operation.ts';
import { type Step, StepState, type Whole } from '../order/step.ts';
import type { ReplyOwner, Requester } from '../protocol/pending-reply.ts';
import type { CommandOperation } from './operation.ts';
import { PartReplies } from './part-replies.ts';
import { type Guard, ReadAttempt } from './read-attempt.ts';
import type { KeyPart, SplitCommand } from './split-command.ts';

/** The first may fail only because its marks are old, and brings new ones. */
const MARKED_ATTEMPTS = 2;
/** With `RETRY_DELAY_MS` between them. */
const CLAIMED_ATTEMPTS = 5;

function guardOf(attempt: number): Guard {
  if (attempt <= MARKED_ATTEMPTS) return 'marks';
  return attempt <= MARKED_ATTEMPTS + CLAIMED_ATTEMPTS ? 'claims' : 'claimsThatOldLeadersMayDeny';
}

export class SplitRead implements Whole, ReplyOwner {
  readonly requester: Requester;
  readonly #command: SplitCommand;
  /** Those that make the reply, and their keys. */
  #operations: readonly CommandOperation[] = [];
  #parts: readonly KeyPart[] = [];
  /** In a lane. */
  #steps: readonly CommandOperation[] = [];
  #undelivered = 0;
  #layout: Readonly<Int16Array> | undefined;
  #startedHere = 0;
  #mark = 0;
  #moment_ms = 0;
  #attempts = 0;
  #retryUntil_ms = 0;

  constructor(command: SplitCommand, requester: Requester) {
    this.#command = command;
    this.requester = requester;
  }

  /** Outside of any lane. */
  start(): void {
    this.#attempt(() => this.#command.finish(this.#operations, this.#parts));
  }

  /** Instead of `start`: its parts, for a lane. */
  toSteps(): readonly CommandOperation[] {
    this.#divide();
    this.#layout = this.#command.executor.topology.layout;
    this.#steps = this.#operations;
    this.#undelivered = this.#steps.length;
    for (const step of this.#steps) step.whole = this;
    return this.#steps;
  }

  replyReady(): void {
    this.#undelivered -= 1;
    if (this.#undelivered === 0) this.#command.finish(this.#operations, this.#parts);
  }

  beginsWith(step: Step): boolean {
    return step === this.#steps[0];
  }

  fitsFlight(step: Step, spansTablets: boolean): boolean {
    if (this.#steps.length === 1) return this.#layout === this.#command.executor.topology.layout;
    return spansTablets && step === this.#steps[this.#startedHere];
  }

  joinFlight(): void {
    if (this.#steps.length === 1) return;
    const { marks, topology, clock } = this.#command.executor;
    const step = this.#steps[this.#startedHere] as CommandOperation;
    if (this.#startedHere === 0) {
      this.#mark = marks.count;
      this.#moment_ms = clock.wall_ms();
    }
    this.#startedHere += 1;
    step.mark = this.#mark;
    step.moment_ms = this.#moment_ms;
    step.term = topology.tabletOf(step.slot)?.term ?? 0;
  }

  readAnew(steps: readonly Step[]): void {
    const { topology } = this.#command.executor;
    const endSteps = (): void => {
      const hasFailed = this.#operations.some(({ ending }) => ending === Ending.unavailable);
      for (const step of this.#steps.filter((each) => steps.includes(each))) {
        const tablet = topology.tabletOf(step.slot);
        // The lane then fails what else waits for that tablet.
        if (hasFailed && tablet !== undefined && !topology.isLed(tablet)) step.fail(Ending.unavailable);
        step.finish();
      }
    };
    if (this.#steps.some(({ state, ending }) => state === StepState.ended && ending !== Ending.done)) endSteps();
    else this.#attempt(endSteps);
  }

  #divide(): void {
    this.#parts = this.#command.parts();
    this.#operations = this.#parts.map((part) => this.#command.operationOf(part, this));
    const replies = new PartReplies();
    for (const operation of this.#operations) operation.partReplies = replies;
  }

  #attempt(done: () => void): void {
    const { executor } = this.#command;
    this.#divide();
    if (this.requester.isGone === true) {
      for (const operation of this.#operations) operation.drop();
      done();
      return;
    }
    this.#attempts += 1;
    const attempt = new ReadAttempt(executor, this.#operations, guardOf(this.#attempts), (missed) => {
      if (missed === undefined) done();
      else if (attempt.isMarked) this.#attempt(done);
      else this.#retryLater(missed, done);
    });
    attempt.start();
  }

  #retryLater(missed: CommandOperation, done: () => void): void {
    const { clock, deadline_ms } = this.#command.executor;
    const now_ms = clock.monotonic_ms();
    this.#retryUntil_ms ||= now_ms + deadline_ms;
    if (now_ms < this.#retryUntil_ms) clock.after(RETRY_DELAY_MS, () => this.#attempt(done));
    else {
      missed.fail(Ending.unavailable);
      done();
    }
  }
}
