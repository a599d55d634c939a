/**
 * Commands of one connection that go to tablets, from the moment they are taken until they are answered. The lane starts them in their
 * order, and it alone starts one again.
 *
 *   queued -> started -> ended        answered when all before it are
 *                     -> returned     it had no effect: queued again, or failed
 *
 * Invariants:
 * 1. The steps that are under way together, a flight, go to one node, which evaluates them in their order. They are of one tablet,
 *    unless the lane spans the tablets that this node leads.
 * 2. Nothing starts while a step waits for a leader, or after one has returned, until the whole flight is back.
 * 3. A step starts again only if no later one can have changed anything; otherwise it fails. Later reads are repeated behind it.
 *
 * The order rests on these alone. A leader that refuses what follows a refused step (arrivals.ts) only makes the failure of 3 rare.
 */
import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Ending, RETRY_DELAY_MS } from '../../common/leader-operation.ts';
import type { Publication } from '../pubsub/publications.ts';
import type { Topology } from '../topology.ts';
import type { TurnBudget, Waiter } from '../turn-budget.ts';

export const StepState = { queued: 0, started: 1, returned: 2, ended: 3 } as const;
export type StepState = (typeof StepState)[keyof typeof StepState];

/** Stands for this node where a flight's node is named. */
export const HERE: NodeId = 0;

export interface Step {
  readonly slot: number;
  readonly staleRead: boolean;
  /** It neither writes nor publishes. */
  readonly isPureRead: boolean;
  /** Of an ended step: it has, or may have, written or published. */
  readonly mayHaveEffect: boolean;
  /** How it ended, or why it returned. */
  readonly ending: number;
  lane: Lane | undefined;
  state: StepState;
  nextStep: Step | undefined;
  submit(): void;
  /** Of a returned step: whether it has waited long enough for a leader, or for room. The first call starts the time. */
  isOverdue(): boolean;
  /** Gives it the error of `ending`. */
  fail(ending: number): void;
  /** Hands the reply to its owner. */
  deliver(): void;
}

export interface LaneContext {
  readonly clock: Clock;
  readonly topology: Topology;
  readonly turn: TurnBudget;
  /** A number that no other lane of this node has now. */
  nextLaneId(): number;
}

/** An ending of a step: not executed, since a later one was. */
export const OVERTAKEN = 7;

export class Lane implements Waiter {
  readonly id: number;
  /** Counts the steps that were sent to other nodes. */
  position = 0;
  /** The messages of the last step that this node has evaluated. */
  publication: Publication | undefined;
  readonly #context: LaneContext;
  readonly #spansTablets: () => boolean;
  #head: Step | undefined;
  #tail: Step | undefined;
  /** All steps before it have been started. */
  #next: Step | undefined;
  #flightSize = 0;
  /** One after a step has returned, then growing with each that ends: a long pipeline is not refused as a whole again and again. */
  #flightSize_max = Number.POSITIVE_INFINITY;
  #flightNode: NodeId = HERE;
  #flightTablet = -1;
  /** Started, but neither evaluated nor sent yet. */
  #unplaced: Step | undefined;
  #hasReturned = false;
  /** `#advance` runs, or will. */
  #isAdvancing = false;

  /** `spansTablets`: whether a flight may go to several tablets that this node leads. */
  constructor(context: LaneContext, spansTablets: () => boolean) {
    this.#context = context;
    this.#spansTablets = spansTablets;
    this.id = context.nextLaneId();
  }

  /** Whether the step that was placed last has others before it in its flight. */
  get isFollowing(): boolean {
    return this.#flightSize > 1;
  }

  add(step: Step): void {
    step.lane = this;
    if (this.#tail === undefined) this.#head = step;
    else this.#tail.nextStep = step;
    this.#tail = step;
    this.#next ??= step;
    this.#advance();
  }

  /** The step is about to be evaluated here, or sent to `node`. False: it must return instead. */
  place(step: Step, node: NodeId): boolean {
    assert(step === this.#unplaced, 'the step that was started last is placed, once');
    if (this.#hasReturned || (this.isFollowing && node !== this.#flightNode)) return false;
    this.#unplaced = undefined;
    this.#flightNode = node;
    if (node !== HERE) this.position = (this.position + 1) >>> 0;
    // Not at once: the step has waited, and is only now being evaluated or sent.
    if (!this.#isAdvancing && this.#next !== undefined) {
      this.#isAdvancing = true;
      this.#context.clock.endOfTurn(() => this.nextTurn());
    }
    return true;
  }

  /** The step had no effect, and may be tried again. */
  returned(step: Step): void {
    this.#hasReturned = true;
    this.#land(step, StepState.returned);
  }

  ended(step: Step): void {
    if (step.ending === Ending.unavailable) this.#failQueuedWith(step);
    this.#flightSize_max += 1;
    this.#land(step, StepState.ended);
  }

  nextTurn(): void {
    this.#isAdvancing = false;
    this.#advance();
  }

  #land(step: Step, state: StepState): void {
    assert(step.state === StepState.started, 'a step comes back once for each start');
    step.state = state;
    this.#flightSize -= 1;
    if (step === this.#unplaced) this.#unplaced = undefined;
    if (this.#hasReturned && this.#flightSize === 0) this.#rewind();
    this.#deliver();
    this.#advance();
  }

  #deliver(): void {
    for (let step = this.#head; step?.state === StepState.ended; step = this.#head) {
      this.#head = step.nextStep;
      if (step === this.#next) this.#next = step.nextStep;
      if (step === this.#tail) {
        this.#tail = undefined;
        this.publication = undefined;
        this.#flightSize_max = Number.POSITIVE_INFINITY;
      }
      step.deliver();
    }
  }

  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const { topology, turn } = this.#context;
    for (let step = this.#next; step !== undefined; step = this.#next) {
      if (step.state !== StepState.queued) {
        this.#next = step.nextStep;
        continue;
      }
      const tablet = topology.tabletIndexOf(step.slot);
      if (!this.#mayStart(step, tablet)) break;
      if (turn.isSpent) {
        turn.wait(this);
        return;
      }
      this.#next = step.nextStep;
      this.#flightTablet = tablet;
      this.#flightSize += 1;
      this.#unplaced = step;
      step.state = StepState.started;
      step.submit();
    }
    this.#isAdvancing = false;
  }

  #mayStart(step: Step, tablet: number): boolean {
    if (this.#hasReturned || this.#unplaced !== undefined) return false;
    if (this.#flightSize === 0) return true;
    if (this.#flightSize >= this.#flightSize_max) return false;
    const isSameTablet = tablet === this.#flightTablet;
    if (this.#flightNode !== HERE) return isSameTablet && !step.staleRead;
    return isSameTablet || this.#spansTablets();
  }

  /** The flight is back, and some of it has returned. */
  #rewind(): void {
    const flight: Step[] = [];
    for (let step = this.#head; step !== undefined && step !== this.#next; step = step.nextStep) flight.push(step);
    const lastEffect = flight.findLastIndex((step) => step.state === StepState.ended && step.mayHaveEffect);
    let first: Step | undefined;
    for (const [index, step] of flight.entries()) {
      if (step.state === StepState.ended) {
        if (first !== undefined && step.isPureRead && step.ending === Ending.done) step.state = StepState.queued;
      } else if (index < lastEffect) fail(step, step.ending === Ending.overloaded ? Ending.overloaded : OVERTAKEN);
      else {
        step.state = StepState.queued;
        first ??= step;
      }
    }
    this.#next = first ?? this.#next;
    this.#flightSize_max = 1;
    if (first?.isOverdue()) this.#failQueuedWith(first);
    this.#context.clock.after(RETRY_DELAY_MS, () => {
      this.#hasReturned = false;
      this.#advance();
    });
  }

  /** Those that wait for the same tablet, or for another without a leader, do not each wait for a deadline of their own. */
  #failQueuedWith({ slot, ending }: Step): void {
    const { topology } = this.#context;
    const failed = topology.tabletOf(slot);
    for (let step = this.#next; step !== undefined; step = step.nextStep) {
      if (step.state !== StepState.queued) continue;
      const tablet = topology.tabletOf(step.slot);
      if (tablet === failed) fail(step, ending);
      else if (ending === Ending.unavailable && tablet !== undefined && !topology.isLed(tablet)) fail(step, ending);
    }
  }
}

function fail(step: Step, ending: number): void {
  step.state = StepState.ended;
  step.fail(ending);
}
