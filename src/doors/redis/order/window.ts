/**
 * Steps of a lane that go to several tablets together, with the unheard messages between them. One after the other they would each wait
 * for a commit. Instead:
 *
 * 1. Their slots are claimed, at all leaders at once (claims.ts). The window ends before the first step whose slot was not granted.
 * 2. It also ends before the first message that may be heard by now. The others are answered with 0.
 * 3. Each leader gets its steps as one run.
 *
 * Whoever sees the effect of a step, or subscribes too late for a message, meets the claim or the effect at the slot of an earlier step.
 * A window of reads needs no claims (write-marks.ts).
 */
import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId, Router, TabletView } from '../../../cluster/view.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { Topology } from '../execution/topology.ts';
import type { TurnBudget, Waiter } from '../protocol/turn-budget.ts';
import { type Claims, SAME_TABLET, WRITES } from './claims.ts';
import { MESSAGE, type Step, StepState, UNMARKED } from './step.ts';
import type { Mark, WriteMarks } from './write-marks.ts';

/** One in 32 slots: other commands seldom meet the claims, and a commit has enough to carry. */
export const WINDOW_STEPS_MAX = threshold('redis.windowSteps', 512, 2);
/** Of the requests of a window or of a run, unless that is a single one. */
export const RUN_BYTES_MAX = threshold('redis.runBytes', 4 * 1_048_576, 64);
/** So many steps of one tablet in a row are a flight of their own, which needs no claim. */
const RUN_STEPS_MIN = threshold('redis.runSteps', 16);
/** Between the steps of one tablet of another node, a single message that waits for a commit costs less than claims that hold up others. */
const INTERRUPTIONS_MIN = 2;
/** The slots at the other leaders are not held any longer for one that does not answer. */
const GRANT_TIMEOUT_MS = 500;

export interface WindowContext {
  readonly router: Pick<Router, 'inBatch'>;
  readonly clock: Clock;
  readonly turn: TurnBudget;
  readonly topology: Topology;
  readonly claims: Claims;
  readonly marks: WriteMarks;
}

/** The steps of one leader. */
export interface Share {
  readonly node: NodeId;
  readonly steps: Step[];
  ticket: number;
  mark: Mark | undefined;
}

export interface WindowOwner {
  sendShare(share: Share): void;
}

export class Window implements Waiter {
  /** As many as were asked for; fewer may be granted. */
  readonly size: number;
  readonly steps: Step[];
  /** It does without claims. */
  isMarked = false;
  readonly #context: WindowContext;
  readonly #owner: WindowOwner;
  readonly #shares: Share[];
  #ownShare: Share | undefined;
  #ownStarted = 0;

  /** The window that begins with `first`; undefined where none is of use. */
  static from(first: Step, steps_max: number, context: WindowContext, owner: WindowOwner): Window | undefined {
    const { topology } = context;
    const { self, tablets } = topology.view();
    const { layout } = topology;
    const steps: Step[] = [];
    const shares: Share[] = [];
    let lastTablet: TabletView | undefined;
    let isSpread = false;
    let interruptions = 0;
    let bytes = 0;
    let slots = 0;
    for (let step: Step | undefined = first; step !== undefined && slots < steps_max; step = step.nextStep) {
      bytes += step.requestBytes;
      if (step.state !== StepState.queued || bytes > RUN_BYTES_MAX.value || !step.fitsWindow()) break;
      if (!isSpread && interruptions === 0 && steps.length > RUN_STEPS_MIN.value) break;
      if (step.slot !== MESSAGE) {
        const tablet: TabletView | undefined = tablets[layout[step.slot] as number];
        if (tablet === undefined) break;
        const share = shareOf(shares, tablet.leader, topology);
        if (share === undefined) break;
        if (lastTablet !== undefined) {
          isSpread ||= tablet !== lastTablet;
          if (tablet.leader !== self && steps[steps.length - 1]?.slot === MESSAGE) interruptions += 1;
        }
        lastTablet = tablet;
        step.term = tablet.term;
        share.steps.push(step);
      }
      slots += 1 + (step.otherSlots?.length ?? 0);
      steps.push(step);
    }
    return isSpread || interruptions >= INTERRUPTIONS_MIN ? new Window(steps, shares, context, owner) : undefined;
  }

  private constructor(steps: Step[], shares: Share[], context: WindowContext, owner: WindowOwner) {
    this.size = steps.length;
    this.steps = steps;
    this.#shares = shares;
    this.#context = context;
    this.#owner = owner;
  }

  /** Makes `claim` needless if it only reads, at leaders whose marks are known. */
  takeMarks(): void {
    for (const step of this.steps) if (!step.isPureRead) return;
    const { marks, topology } = this.#context;
    const { self } = topology.view();
    for (const { node } of this.#shares) if (node !== self && !marks.heard.has(node)) return;
    for (const share of this.#shares) share.mark = share.node === self ? marks.own : marks.heard.get(share.node);
    this.isMarked = true;
  }

  /** When `done` is called, maybe before this returns, `steps` are those that may start. */
  claim(done: () => void): void {
    const { clock, claims } = this.#context;
    /** For each share its first step that is not granted. */
    const denied = this.#shares.map(({ steps }) => steps[0]);
    let missing = denied.length;
    const settle = (): void => {
      missing = 0;
      timer.cancel();
      if (denied.some((step) => step !== undefined)) this.#endAt(this.steps.findIndex((step) => denied.includes(step)));
      const heard = this.steps.findIndex((step) => step.slot === MESSAGE && !step.fitsWindow());
      if (heard >= 0) this.#endAt(heard);
      done();
    };
    const timer = clock.after(GRANT_TIMEOUT_MS, settle);
    this.#shares.forEach((share, index) => {
      const slots = slotsOf(share.steps);
      claims.claim(share.node, slots, ({ ticket, count }) => {
        if (missing === 0) {
          claims.release(share.node, ticket);
          return;
        }
        share.ticket = ticket;
        denied[index] = count === slots.length ? undefined : stepAt(share.steps, count);
        if (--missing === 0) settle();
      });
    });
  }

  start(): void {
    for (const step of this.steps) if (step.slot === MESSAGE) step.submit();
    const { topology, clock } = this.#context;
    const { self } = topology.view();
    for (const share of this.#shares) {
      if (share.steps.length === 0) continue;
      if (share.node === self) this.#ownShare = share;
      else this.#owner.sendShare(share);
    }
    if (this.#ownShare === undefined) return;
    // A script can take longer than the claims at the other leaders last: their runs have to leave first.
    if (this.#ownShare.steps.some(isScript)) clock.endOfTurn(() => this.nextTurn());
    else this.nextTurn();
  }

  nextTurn(): void {
    this.#context.router.inBatch(() => this.#evaluate(this.#ownShare as Share));
  }

  #evaluate({ steps, ticket, mark }: Share): void {
    const { turn } = this.#context;
    while (this.#ownStarted < steps.length) {
      if (turn.isSpent) {
        turn.wait(this);
        return;
      }
      const step = steps[this.#ownStarted++] as Step;
      step.ticket = ticket;
      step.endsClaim = this.#ownStarted === steps.length;
      step.mark = mark?.count ?? UNMARKED;
      step.submit();
    }
  }

  /** None of its steps is under way any more. */
  close(): void {
    for (const step of this.#ownShare?.steps ?? []) {
      step.ticket = 0;
      step.mark = UNMARKED;
    }
    for (const { node, ticket, steps } of this.#shares) {
      const last = steps[steps.length - 1];
      if (last?.state !== StepState.ended || last.ending !== Ending.done) this.#context.claims.release(node, ticket);
    }
  }

  #endAt(index: number): void {
    const left = new Set(this.steps.splice(index));
    for (const share of this.#shares) {
      while (left.has(share.steps.at(-1) as Step)) share.steps.pop();
      if (share.steps.length > 0) continue;
      this.#context.claims.release(share.node, share.ticket);
      share.ticket = 0;
    }
  }
}

const isScript = (step: Step): boolean => step.isScript;

/** Adds one where there is none yet, unless the leader is dead. */
function shareOf(shares: Share[], node: NodeId, topology: Topology): Share | undefined {
  for (const share of shares) if (share.node === node) return share;
  if (!topology.isAlive(node)) return undefined;
  const share = { node, steps: [], ticket: 0, mark: undefined };
  shares.push(share);
  return share;
}

/** As `Claims.claim` takes them. */
function slotsOf(steps: readonly Step[]): number[] {
  const slots: number[] = [];
  for (const { keySlot, otherSlots, isPureRead } of steps) {
    const use = isPureRead ? 0 : WRITES;
    slots.push(keySlot + use);
    if (otherSlots !== undefined) for (const slot of otherSlots) slots.push(SAME_TABLET, slot + use);
  }
  return slots;
}

/** The step that this entry of `slotsOf` is for. */
function stepAt(steps: readonly Step[], index: number): Step | undefined {
  let end = 0;
  return steps.find(({ otherSlots }) => {
    end += 1 + 2 * (otherSlots?.length ?? 0);
    return index < end;
  });
}
