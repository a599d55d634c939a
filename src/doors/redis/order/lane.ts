/**
 * Commands of one connection that go to tablets or subscribers, from the moment they are taken until they are answered. The lane starts
 * them in their order, and it alone starts one again.
 *
 *   queued -> started -> ended        answered when all before it are
 *                     -> returned     it had no effect: queued again, or failed
 *
 * Invariants:
 * 1. The steps that are under way together, a flight, go to one node, which evaluates them in their order. They are of one tablet,
 *    unless the lane spans the tablets that this node leads. Or they are all messages, or a window (window.ts). A message that
 *    nobody can hear is a read, which this node evaluates.
 * 2. Nothing starts while a step waits for a leader or the disk, or after one has returned, until the whole flight is back.
 * 3. A step starts again only if no later one can have changed anything; otherwise it fails. Later reads are repeated behind it.
 * 4. The parts of a split read start in one window, or under one mark. Otherwise it is read anew, with nothing else under way.
 * 5. The reads of a client that has gone are dropped: between two flights, or as steps that end without effect. Its other steps go on.
 *
 * The order rests on these alone. A leader that refuses what follows a refused step (arrivals.ts) only makes the failure of 3 rare.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Ending, RETRY_DELAY_MS } from '../../common/leader-operation.ts';
import type { Waiter } from '../protocol/turn-budget.ts';
import type { Publication } from '../pubsub/publications.ts';
import {
  continuesWhole,
  lastEffectOf,
  MESSAGE,
  OVERTAKEN,
  type RunSender,
  type Step,
  StepState,
  type Whole,
} from './step.ts';
import { Window, type WindowContext, type WindowOwner } from './window.ts';
import { RUN_BYTES_MAX, type Share, WINDOW_STEPS_MAX } from './window-plan.ts';

/** Stands for this node where a flight's node is named. */
export const HERE: NodeId = 0;

/** Of all lanes of a node. Further flights have one step, so that the calls to a peer are not used up (calls.ts). */
const STEPS_UNDER_WAY_MAX = threshold('redis.stepsUnderWay', 12_288, 4);
/** After a window of reads has met a write, so many take claims at once: their keys are likely to be written again. */
const CLAIMING_WINDOWS = threshold('redis.claimingWindows', 8);
const HELD_REPLY_BYTES_MAX = threshold('redis.heldReplyBytes', 16_384);
/**
 * A lane whose scripts have run for so long lets the event loop turn. The first of them then commit and are answered while the others
 * run, and other connections get in between: a queue's producers refill it while its worker's pipeline empties it.
 */
const SCRIPT_SLICE_US = threshold('redis.scriptSlice', 1_000);

/** What a step needs of whoever starts it, and starts it again. */
export type StepKeeper = Pick<
  Lane,
  'place' | 'unplace' | 'upcoming' | 'insert' | 'returned' | 'ended' | 'window' | 'publication' | 'isPublishing'
>;

export type LaneStep = Step & { lane: StepKeeper | undefined };

export interface LaneContext extends WindowContext {
  readonly forwarder: RunSender;
  /** Of the command that this node has evaluated last. */
  readonly took_ms: number;
  /** Started, or in a window. */
  stepsUnderWay: number;
  /** A number that no other lane of this node has now. */
  nextLaneId(): number;
}

export interface LaneClient {
  readonly isGone: boolean;
  /** It has to read its replies first. `advance` follows when it has. */
  readonly awaitsClient: boolean;
}

export class Lane implements Waiter, WindowOwner {
  /** The messages of the last step that this node has evaluated. */
  publication: Publication | undefined;
  /** A step of the flight has such messages. Who subscribes in time for them must get the later ones, too. */
  isPublishing = false;
  /** It could start steps, and lets others go first. */
  waitsForTurn = false;
  readonly #context: LaneContext;
  readonly #spansTablets: () => boolean;
  readonly #client: LaneClient;
  #id: number;
  /** Counts the steps that were sent to other nodes. */
  #position = 0;
  #head: Step | undefined;
  #tail: Step | undefined;
  /** The last step that is not droppable. */
  #lastNeeded: Step | undefined;
  /** All steps before it have been started. */
  #next: Step | undefined;
  #flightSize = 0;
  /** One after a step has returned, then growing with each that ends: a long pipeline is not refused as a whole again and again. */
  #flightSize_max = Number.POSITIVE_INFINITY;
  #flightNode: NodeId = HERE;
  #flightTablet = -1;
  /** Started, but neither evaluated nor sent yet. */
  #unplaced: Step | undefined;
  /** Steps for the flight's node, which leave together when no more can start. */
  #run: Step[] = [];
  #runBytes = 0;
  /** For how long its scripts have run here since it was empty, or let others in. */
  #scripts_us = 0;
  #hasReturned = false;
  /** A step may still reach a leader, which has to know it for one of this lane. */
  #hasGivenUp = false;
  #window: Window | undefined;
  #claimingWindows = 0;
  /** Its slot was not granted: it starts without a window. */
  #denied: Step | undefined;
  /** `advance` runs, or will. */
  #isAdvancing = false;
  /** `advance` runs. */
  #isStarting = false;
  /** Its client has gone, and no read has been queued since they were dropped. */
  #hasDroppedReads = false;
  /** It does not rest until it is empty. */
  #isHurried = false;

  /** `spansTablets`: whether a flight may go to several tablets that this node leads. */
  constructor(context: LaneContext, spansTablets: () => boolean, client: LaneClient) {
    this.#client = client;
    this.#context = context;
    this.#spansTablets = spansTablets;
    this.#id = context.nextLaneId();
  }

  get id(): number {
    return this.#id;
  }

  /** Its client is behind with reading, so further replies would only pile up. A write is not kept waiting for that. */
  get isResting(): boolean {
    return this.#lastNeeded === undefined && this.#client.awaitsClient && !this.#isHurried;
  }

  hurry(): void {
    if (this.#head === undefined) return;
    this.#isHurried = true;
    this.#context.clock.endOfTurn(() => this.advance());
  }

  clientLeft(): void {
    if (this.#flightSize > 0) {
      const { self } = this.#context.topology.view();
      for (const node of this.#window?.nodes ?? [this.#flightNode])
        if (node !== HERE && node !== self) this.#context.forwarder.dropReads(node, this.#id);
    }
    this.hurry();
  }

  /** More may be added in this turn: `advance` has to follow. */
  add(step: LaneStep): void {
    step.lane = this;
    this.#append(step);
    if (this.#spansTablets()) this.advance();
  }

  #append(step: Step): void {
    if (this.#tail === undefined) this.#head = step;
    else this.#tail.nextStep = step;
    this.#tail = step;
    this.#next ??= step;
    if (step.isDroppable !== true) this.#lastNeeded = step;
  }

  /** Puts `added` next, behind the step that is being started. */
  insert(step: Step, added: LaneStep): void {
    assert(step === this.#unplaced, 'nothing has started behind a step that is replaced');
    added.lane = this;
    added.nextStep = step.nextStep;
    step.nextStep = added;
    if (step === this.#tail) this.#tail = added;
    if (step === this.#lastNeeded) this.#lastNeeded = added;
    this.#next = added;
  }

  /** The step is about to be evaluated here, or is to be sent to `node`. False: it must return instead. */
  place(step: Step, node: NodeId): boolean {
    if (this.#window !== undefined) return node === HERE;
    // It has found this node's replica damaged, and is now to go to the leader.
    if (step.staleRead && step !== this.#unplaced) return false;
    assert(step === this.#unplaced, 'the step that was started last is placed, once');
    if (this.#hasReturned || (this.#flightSize > 1 && node !== this.#flightNode)) return false;
    this.#unplaced = undefined;
    this.#flightNode = node;
    if (node !== HERE) this.#gather(step);
    // Not at once: the step has waited, and is only now being evaluated or sent.
    if (!this.#isAdvancing && this.#next !== undefined) {
      this.#isAdvancing = true;
      this.#context.clock.endOfTurn(() => this.nextTurn());
    }
    return true;
  }

  /** The step that was placed last waits for the disk, and will be placed again. */
  unplace(step: Step): void {
    if (this.#window === undefined) this.#unplaced = step;
  }

  get window(): Waiter | undefined {
    return this.#window;
  }

  /** The next so many steps that have yet to start. */
  upcoming(count: number): readonly Step[] {
    if (this.#window !== undefined) return this.#window.upcoming(count);
    const steps: Step[] = [];
    for (let step = this.#next; step !== undefined && steps.length < count; step = step.nextStep) steps.push(step);
    return steps;
  }

  #gather(step: Step): void {
    this.#run.push(step);
    this.#runBytes += step.requestBytes;
    if (!this.#isStarting) this.#sendRun();
  }

  #sendRun(): void {
    const steps = this.#run;
    if (steps.length === 0) return;
    this.#run = [];
    this.#runBytes = 0;
    const isFollowing = this.#flightSize > steps.length + (this.#unplaced === undefined ? 0 : 1);
    this.sendShare({ node: this.#flightNode, steps, ticket: 0, mark: undefined }, isFollowing);
  }

  sendShare({ node, steps, ticket, mark }: Share, isFollowing = false): void {
    const position = (this.#position + 1) >>> 0;
    this.#position = (this.#position + steps.length) >>> 0;
    this.#context.forwarder.send(node, steps, { lane: this.#id, position, isFollowing, ticket, mark, origin: this });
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
    this.#scripts_us = 0;
    this.#isAdvancing = false;
    this.advance();
  }

  #land(step: Step, state: StepState): void {
    assert(step.state === StepState.started, 'a step comes back once for each start');
    step.state = state;
    this.#flightSize -= 1;
    if (step === this.#unplaced) this.#unplaced = undefined;
    const window = this.#window;
    if (window === undefined) this.#context.stepsUnderWay -= 1;
    if (this.#flightSize === 0) {
      this.isPublishing = false;
      this.#closeWindow();
      if (this.#hasReturned && window?.isMarked) this.#repeatWithClaims();
      else if (this.#hasReturned) this.#retryLater();
    } else if (window !== undefined) {
      window.landed(this.#flightSize);
      // The replies of a window leave in one write, unless they are large.
      if (step.replyBytes < HELD_REPLY_BYTES_MAX.value) return;
    }
    this.#deliver();
    this.advance();
  }

  #deliver(): void {
    for (let step = this.#head; step?.state === StepState.ended; step = this.#head) {
      this.#head = step.nextStep;
      if (step === this.#next) this.#next = step.nextStep;
      if (step === this.#lastNeeded) this.#lastNeeded = undefined;
      if (step === this.#tail) {
        this.#tail = undefined;
        this.publication = undefined;
        this.#denied = undefined;
        this.#isHurried = false;
        this.#scripts_us = 0;
        this.#flightSize_max = Number.POSITIVE_INFINITY;
      }
      // One that has grown old would keep all behind it from being collected young.
      step.nextStep = undefined;
      step.deliver();
    }
  }

  advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    this.#isStarting = true;
    const waitsForTurn = this.#startSteps();
    this.#sendRun();
    this.#isStarting = false;
    this.waitsForTurn = waitsForTurn;
    if (waitsForTurn) this.#context.turn.wait(this);
    else this.#isAdvancing = false;
  }

  /** True when it has stopped since the turn, or its slice, is spent. */
  #startSteps(): boolean {
    const { topology, turn } = this.#context;
    if (this.#next === undefined) return false;
    if (this.#client.isGone && !this.#hasDroppedReads) {
      if (this.#flightSize > 0 || this.#window !== undefined) return false;
      this.#dropReads();
    }
    if (this.isResting) return false;
    for (let step: Step | undefined = this.#next; step !== undefined; step = this.#next) {
      if (step.state !== StepState.queued) {
        this.#next = step.nextStep;
        continue;
      }
      const { length } = this.#run;
      if (length > 0 && (length >= WINDOW_STEPS_MAX.value || this.#runBytes + step.requestBytes > RUN_BYTES_MAX.value))
        this.#sendRun();
      const tablet = step.slot === MESSAGE ? MESSAGE : topology.tabletIndexOf(step.slot);
      const { whole } = step;
      const fitsFlight = whole === undefined || whole.fitsFlight(step, this.#spansTablets());
      if (!this.#mayStart(step, tablet) || (!fitsFlight && this.#flightSize > 0)) break;
      if (turn.isSpent || this.#scripts_us >= SCRIPT_SLICE_US.value) return true;
      if (this.#beginsWindow(step)) continue;
      if (!fitsFlight) {
        this.#readAnew(whole);
        continue;
      }
      whole?.joinFlight();
      if (tablet !== MESSAGE || this.#flightSize === 0) this.#flightTablet = tablet;
      this.#context.stepsUnderWay += 1;
      if (tablet !== MESSAGE) this.#unplaced = step;
      this.#noteStart(step);
      step.submit();
      if (step.isScript && this.#flightNode === HERE && this.#head !== undefined)
        this.#scripts_us += Math.max(1, 1_000 * this.#context.took_ms);
    }
    return false;
  }

  /** They leave the lane, where they would keep the writes between them from forming a window. */
  #dropReads(): void {
    this.#hasDroppedReads = true;
    let step = this.#head;
    this.#head = undefined;
    this.#tail = undefined;
    this.#next = undefined;
    while (step !== undefined) {
      const { nextStep }: Step = step;
      step.nextStep = undefined;
      if (step.state === StepState.queued && step.isDroppable === true) {
        step.state = StepState.ended;
        step.drop?.();
        step.deliver();
      } else this.#append(step);
      step = nextStep;
    }
    this.#deliver();
  }

  #readAnew(whole: Whole): void {
    const steps: Step[] = [];
    for (let step = this.#next; step?.whole === whole; step = step.nextStep)
      if (step.state === StepState.queued) steps.push(step);
    for (const step of steps) this.#noteStart(step);
    this.#context.stepsUnderWay += steps.length;
    // It is never placed, so nothing starts before it has ended.
    this.#unplaced = steps.at(-1);
    whole.readAnew(steps);
  }

  #noteStart(step: Step): void {
    this.#next = step.nextStep;
    this.#flightSize += 1;
    step.state = StepState.started;
    step.ending = Ending.done;
  }

  #mayStart(step: Step, tablet: number): boolean {
    if (this.#hasReturned || this.#unplaced !== undefined || this.#window !== undefined) return false;
    if (this.#flightSize === 0) return true;
    if (this.#flightSize >= this.#flightSize_max) return false;
    const isSameTablet = tablet === this.#flightTablet;
    if (this.#flightTablet === MESSAGE) return isSameTablet;
    if (tablet === MESSAGE) return this.#flightNode === HERE && !this.isPublishing && step.fitsWindow();
    if (this.#flightNode === HERE) return isSameTablet || this.#spansTablets();
    return isSameTablet && !step.staleRead && this.#context.stepsUnderWay < STEPS_UNDER_WAY_MAX.value;
  }

  /** Begins the next flight as a window, where that is of use. */
  #beginsWindow(step: Step): boolean {
    const context = this.#context;
    if (this.#flightSize > 0 || step.nextStep === undefined || step === this.#denied || continuesWhole(step))
      return false;
    const steps_max = Math.min(
      WINDOW_STEPS_MAX.value,
      this.#flightSize_max,
      STEPS_UNDER_WAY_MAX.value - context.stepsUnderWay,
    );
    const window = Window.from(step, steps_max, this.#spansTablets(), context, this);
    if (window === undefined) return false;
    this.#window = window;
    context.stepsUnderWay += window.size;
    if (this.#claimingWindows > 0) this.#claimingWindows -= 1;
    else window.takeMarks();
    if (window.isMarked) this.#startWindow(window);
    else window.claim(() => this.#startWindow(window));
    return true;
  }

  #startWindow(window: Window): void {
    if (window.steps.length === 0) {
      this.#denied = this.#next;
      this.#closeWindow();
      this.advance();
      return;
    }
    for (const step of window.steps) this.#noteStart(step);
    window.start();
  }

  #closeWindow(): void {
    if (this.#window === undefined) return;
    this.#context.stepsUnderWay -= this.#window.size;
    this.#window.close();
    this.#window = undefined;
  }

  /** The flight is back, and some of it has returned. Gives the first step that is queued again. */
  #rewind(): Step | undefined {
    this.#hasDroppedReads = false;
    const flight: Step[] = [];
    for (let step = this.#head; step !== undefined && step !== this.#next; step = step.nextStep) flight.push(step);
    const lastEffect = lastEffectOf(flight);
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
    return first;
  }

  #repeatWithClaims(): void {
    this.#rewind();
    this.#claimingWindows = CLAIMING_WINDOWS.value;
    this.#hasReturned = false;
  }

  #retryLater(): void {
    const first = this.#rewind();
    this.#flightSize_max = 1;
    // The leader may remember the number from before this node was restarted, and refuse the lane for that.
    if (!this.#hasGivenUp) this.#id = this.#context.nextLaneId();
    // A step that was given back for its client's sake has not waited for a leader.
    if (!this.isResting && first?.isOverdue()) this.#failQueuedWith(first);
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
      if (step.state !== StepState.queued || step.slot === MESSAGE) continue;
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
