/**
 * Steps of a lane that go to several tablets together, with the messages between them. One after the other they would each wait for a
 * commit. Instead:
 *
 * 1. Their slots are claimed, at all leaders at once (claims.ts). The window ends before the first step whose slot was not granted.
 * 2. Messages that may be heard are prepared (window-messages.ts), or else it ends before the first. Others are answered with 0.
 * 3. Each leader gets its steps as one run.
 * 4. When all runs are back, the prepared messages are committed.
 *
 * Whoever sees the effect of a step, or subscribes too late for a message, meets the claim or the effect at the slot of an earlier step.
 * A window of reads needs no claims (write-marks.ts).
 */

import type { Clock } from '../../../base/clock.ts';
import type { NodeId, Router } from '../../../cluster/view.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { Topology } from '../execution/topology.ts';
import type { TurnBudget, Waiter } from '../protocol/turn-budget.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import { type Claims, KEY_PART, SAME_TABLET, WRITES } from './claims.ts';
import { type Step, StepState, UNMARKED } from './step.ts';
import { isMessage, WindowMessages } from './window-messages.ts';
import { isHeard, isWorthPreparing, type Plan, planWindow, type Share } from './window-plan.ts';
import type { WriteMarks } from './write-marks.ts';

/** The slots at the other leaders are not held any longer for one that does not answer. */
export const GRANT_TIMEOUT_MS = 500;

export interface WindowContext {
  readonly router: Pick<Router, 'inBatch'>;
  readonly clock: Clock;
  readonly turn: TurnBudget;
  readonly topology: Topology;
  readonly claims: Claims;
  readonly marks: WriteMarks;
  readonly pubsub: Pick<PubSub, 'mayPrepare' | 'prepare'>;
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
  readonly #preparesMessages: boolean;
  /** From when they are placed until their commit. */
  #messages: WindowMessages | undefined;
  #ownShare: Share | undefined;
  #ownStarted = 0;

  /** The window that begins with `first`; undefined where none is of use. `isLocal`: as for `planWindow`. */
  static from(
    first: Step,
    steps_max: number,
    isLocal: boolean,
    context: WindowContext,
    owner: WindowOwner,
  ): Window | undefined {
    if (isMessage(first) && first.fitsWindow()) return undefined;
    const plan = planWindow(first, steps_max, isLocal, context.pubsub, context.topology);
    return plan && new Window(plan, context, owner);
  }

  private constructor({ steps, shares, hasHeard }: Plan, context: WindowContext, owner: WindowOwner) {
    this.#preparesMessages = hasHeard;
    this.size = steps.length;
    this.steps = steps;
    this.#shares = shares;
    this.#context = context;
    this.#owner = owner;
  }

  get nodes(): NodeId[] {
    return this.#shares.map(({ node }) => node);
  }

  /** Makes `claim` needless if it only reads, at leaders whose marks are known. */
  takeMarks(): void {
    if (this.#preparesMessages) return;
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
      this.#placeMessages(done);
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

  #placeMessages(done: () => void): void {
    const { pubsub, clock } = this.#context;
    const goOn = (): void => {
      const heard = this.#messages === undefined ? this.steps.findIndex(isHeard) : -1;
      if (heard >= 0) this.#endAt(heard);
      done();
    };
    if (!this.#preparesMessages || !pubsub.mayPrepare || !isWorthPreparing(this.steps)) {
      goOn();
      return;
    }
    const messages = new WindowMessages(this.steps, pubsub.prepare());
    messages.prepare(clock, (arePlaced) => {
      if (arePlaced) this.#messages = messages;
      goOn();
    });
  }

  /** A step is back, and so many are not. */
  landed(missing: number): void {
    const messages = this.#messages;
    if (messages?.count !== missing) return;
    this.#messages = undefined;
    messages.commit();
  }

  start(): void {
    if (this.#messages === undefined) for (const step of this.steps) if (isMessage(step)) step.submit();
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
      if (this.#ownStarted > 0 && steps[this.#ownStarted - 1]?.isParked) return;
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

  /** As `Lane.upcoming`, of the steps for this node. */
  upcoming(count: number): readonly Step[] {
    return this.#ownShare?.steps.slice(this.#ownStarted, this.#ownStarted + count) ?? [];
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

/** As `Claims.claim` takes them. */
function slotsOf(steps: readonly Step[]): number[] {
  const slots: number[] = [];
  for (const { keySlot, keyPart, otherSlots, isPureRead } of steps) {
    const use = isPureRead ? 0 : WRITES;
    slots.push(keySlot + use + keyPart * KEY_PART);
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
