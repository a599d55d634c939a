/**
 * Commands of one connection that go to tablets, from the moment they are taken until they are answered. The lane starts them in their
 * order, and it alone starts one again.
 *
 *   queued -> started -> ended        answered when all before it are
 *                     -> returned     it had no effect: queued again, or failed
 *
 * Invariants:
 * 1. The steps that are under way together, a flight, go to one node, which evaluates them in their order. They are of one tablet,
 *    unless the lane spans the tablets that this node leads. The one other kind of flight is a window (window.ts).
 * 2. Nothing starts while a step waits for a leader, or after one has returned, until the whole flight is back.
 * 3. A step starts again only if no later one can have changed anything; otherwise it fails. Later reads are repeated behind it.
 *
 * The order rests on these alone. A leader that refuses what follows a refused step (arrivals.ts) only makes the failure of 3 rare.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Ending, RETRY_DELAY_MS } from '../../common/leader-operation.ts';
import type { TurnBudget, Waiter } from '../protocol/turn-budget.ts';
import type { Publication } from '../pubsub/publications.ts';
import { OVERTAKEN, type Step, StepState } from './step.ts';
import { WINDOW_STEPS_MAX, Window, type WindowContext } from './window.ts';

/** Stands for this node where a flight's node is named. */
export const HERE: NodeId = 0;

/** Of all lanes of a node. Further flights have one step, so that the calls to a peer are not used up (calls.ts). */
const STEPS_UNDER_WAY_MAX = threshold('redis.stepsUnderWay', 12_288, 4);

export interface LaneContext extends WindowContext {
  readonly turn: TurnBudget;
  /** Started, or in a window. */
  stepsUnderWay: number;
  /** Whether windows may be used now. */
  mayClaim(): boolean;
  /** A number that no other lane of this node has now. */
  nextLaneId(): number;
}

export class Lane implements Waiter {
  id: number;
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
  /** A step may still reach a leader, which has to know it for one of this lane. */
  #hasGivenUp = false;
  #window: Window | undefined;
  /** Its slot was not granted: it starts without a window. */
  #denied: Step | undefined;
  /** `advance` runs, or will. */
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

  /** `isGathering`: more may be added in this turn, and `advance` will be called then. */
  add(step: Step & { lane: Lane | undefined }, isGathering: boolean): void {
    step.lane = this;
    if (this.#tail === undefined) this.#head = step;
    else this.#tail.nextStep = step;
    this.#tail = step;
    this.#next ??= step;
    if (!isGathering || this.#spansTablets()) this.advance();
  }

  /** The step is about to be evaluated here, or sent to `node`. False: it must return instead. */
  place(step: Step, node: NodeId): boolean {
    // It has found this node's replica damaged, and is now to go to the leader.
    if (step.staleRead && step !== this.#unplaced) return false;
    assert(step === this.#unplaced, 'the step that was started last is placed, once');
    if (this.#hasReturned || (step.ticket === 0 && this.isFollowing && node !== this.#flightNode)) return false;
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
    if (step.ending !== Ending.done) this.#hasGivenUp = true;
    if (step.ending === Ending.unavailable) this.#failQueuedWith(step);
    this.#flightSize_max += 1;
    this.#land(step, StepState.ended);
  }

  nextTurn(): void {
    this.#isAdvancing = false;
    this.advance();
  }

  #land(step: Step, state: StepState): void {
    assert(step.state === StepState.started, 'a step comes back once for each start');
    step.state = state;
    this.#flightSize -= 1;
    if (step === this.#unplaced) this.#unplaced = undefined;
    if (step.ticket === 0) this.#context.stepsUnderWay -= 1;
    if (this.#flightSize === 0) {
      if (this.#hasReturned || this.#window?.hasQueuedSteps === false) this.#closeWindow();
      if (this.#hasReturned) this.#rewind();
    }
    this.#deliver();
    this.advance();
  }

  #deliver(): void {
    for (let step = this.#head; step?.state === StepState.ended; step = this.#head) {
      this.#head = step.nextStep;
      if (step === this.#next) this.#next = step.nextStep;
      if (step === this.#tail) {
        this.#tail = undefined;
        this.publication = undefined;
        this.#denied = undefined;
        this.#flightSize_max = Number.POSITIVE_INFINITY;
      }
      step.deliver();
    }
  }

  advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const { topology, turn } = this.#context;
    for (let step = this.#next; step !== undefined; step = this.#next) {
      if (step.state !== StepState.queued) {
        this.#next = step.nextStep;
        continue;
      }
      const tablet = topology.tabletIndexOf(step.slot);
      if (!this.#mayStart(step, tablet) || this.#awaitsClaims(step)) break;
      if (turn.isSpent) {
        turn.wait(this);
        return;
      }
      this.#next = step.nextStep;
      this.#flightTablet = tablet;
      this.#flightSize += 1;
      if (step.ticket === 0) this.#context.stepsUnderWay += 1;
      this.#unplaced = step;
      step.state = StepState.started;
      step.submit();
    }
    this.#isAdvancing = false;
  }

  #mayStart(step: Step, tablet: number): boolean {
    if (this.#hasReturned || this.#unplaced !== undefined) return false;
    if (this.#window !== undefined) return step.ticket !== 0;
    if (this.#flightSize === 0) return true;
    if (this.#flightSize >= this.#flightSize_max) return false;
    const isSameTablet = tablet === this.#flightTablet;
    if (this.#flightNode === HERE) return isSameTablet || this.#spansTablets();
    return isSameTablet && !step.staleRead && this.#context.stepsUnderWay < STEPS_UNDER_WAY_MAX.value;
  }

  /** Begins the next flight as a window, where that is of use. False: the step starts now, with a ticket or without. */
  #awaitsClaims(step: Step): boolean {
    const context = this.#context;
    if (this.#flightSize > 0 || this.#window !== undefined || step.nextStep === undefined) return false;
    if (step === this.#denied || this.#spansTablets() || !context.mayClaim()) return false;
    const steps_max = Math.min(
      WINDOW_STEPS_MAX.value,
      this.#flightSize_max,
      STEPS_UNDER_WAY_MAX.value - context.stepsUnderWay,
    );
    const window = Window.from(step, steps_max, context);
    if (window === undefined) return false;
    this.#window = window;
    context.stepsUnderWay += window.size;
    window.claim(() => {
      if (step.ticket === 0) {
        this.#denied = step;
        this.#closeWindow();
      }
      this.advance();
    });
    return window.isClaiming;
  }

  #closeWindow(): void {
    if (this.#window === undefined) return;
    this.#context.stepsUnderWay -= this.#window.size;
    this.#window.close();
    this.#window = undefined;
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
    // The leader may remember the number from before this node was restarted, and refuse the lane for that.
    if (!this.#hasGivenUp) this.id = this.#context.nextLaneId();
    if (first?.isOverdue()) this.#failQueuedWith(first);
    this.#context.clock.after(RETRY_DELAY_MS, () => {
      this.#hasReturned = false;
      this.advance();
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
