/**
 * Steps of a lane that go to several tablets together. One after the other they would each wait for a commit. Instead their slots are
 * claimed first, at all leaders at once (claims.ts), and then they all start. Whoever sees the effect of one of them and asks for the slot
 * of an earlier one meets the claim, or the effect.
 *
 * The window ends before the first step whose slot was not granted.
 */
import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { Topology } from '../execution/topology.ts';
import { type Claims, type Grant, WRITES } from './claims.ts';
import { type Step, StepState } from './step.ts';

/** One in 32 slots: other commands seldom meet the claims, and a commit has enough to carry. */
export const WINDOW_STEPS_MAX = threshold('redis.windowSteps', 512, 2);
/** So many steps of one tablet in a row are a flight of their own, which needs no claim. */
const RUN_STEPS_MIN = threshold('redis.runSteps', 16);
/** The slots at the other leaders are not held any longer for one that does not answer. */
const GRANT_TIMEOUT_MS = 500;

export interface WindowContext {
  readonly clock: Clock;
  readonly topology: Topology;
  readonly claims: Claims;
}

/** The steps of one leader. */
interface Share {
  readonly node: NodeId;
  /** Indexes into the window's steps. */
  readonly indexes: number[];
  readonly slots: number[];
  grant: Grant | undefined;
  /** Its evaluation releases the claim. */
  last: Step | undefined;
}

export class Window {
  /** As many as were asked for; fewer may be granted. */
  readonly size: number;
  readonly #context: WindowContext;
  readonly #steps: Step[];
  readonly #shares: Share[];
  #isClaiming = true;

  /** The window that begins with `first`; undefined where none is of use. */
  static from(first: Step, steps_max: number, context: WindowContext): Window | undefined {
    const { topology } = context;
    const firstTablet = topology.tabletOf(first.slot);
    const steps: Step[] = [];
    const shares = new Map<NodeId, Share>();
    let isSpread = false;
    for (let step: Step | undefined = first; step !== undefined && steps.length < steps_max; step = step.nextStep) {
      const tablet = topology.tabletOf(step.slot);
      if (step.state !== StepState.queued || !step.fitsWindow || tablet === undefined || !topology.isLed(tablet)) break;
      isSpread ||= tablet !== firstTablet;
      if (!isSpread && steps.length >= RUN_STEPS_MIN.value) break;
      const node = tablet.leader;
      const share = shares.get(node) ?? { node, indexes: [], slots: [], grant: undefined, last: undefined };
      shares.set(node, share);
      share.indexes.push(steps.length);
      share.slots.push(step.keySlot + (step.isPureRead ? 0 : WRITES));
      steps.push(step);
    }
    return isSpread ? new Window(steps, [...shares.values()], context) : undefined;
  }

  private constructor(steps: Step[], shares: Share[], context: WindowContext) {
    this.size = steps.length;
    this.#steps = steps;
    this.#shares = shares;
    this.#context = context;
  }

  get isClaiming(): boolean {
    return this.#isClaiming;
  }

  get hasQueuedSteps(): boolean {
    return this.#steps.at(-1)?.state === StepState.queued;
  }

  /** When `done` is called, maybe before this returns, the steps that may start have their tickets. */
  claim(done: () => void): void {
    const { clock, claims } = this.#context;
    const settle = (): void => {
      timer.cancel();
      this.#issueTickets();
      done();
    };
    const timer = clock.after(GRANT_TIMEOUT_MS, settle);
    let missing = this.#shares.length;
    for (const share of this.#shares) {
      claims.claim(share.node, share.slots, (grant) => {
        missing -= 1;
        if (this.#isClaiming) share.grant = grant;
        else if (grant.ticket !== 0) claims.release(share.node, grant.ticket);
        if (this.#isClaiming && missing === 0) settle();
      });
    }
  }

  /** None of its steps is under way any more. */
  close(): void {
    for (const step of this.#steps) {
      step.ticket = 0;
      step.endsClaim = false;
    }
    for (const { node, grant, last } of this.#shares) {
      const isReleased = last?.state === StepState.ended && last.ending === Ending.done;
      if (grant !== undefined && last !== undefined && !isReleased) this.#context.claims.release(node, grant.ticket);
    }
  }

  #issueTickets(): void {
    this.#isClaiming = false;
    const steps = this.#steps;
    steps.length = Math.min(...this.#shares.map(({ indexes, grant }) => indexes[grant?.count ?? 0] ?? steps.length));
    for (const share of this.#shares) {
      const ticket = share.grant?.ticket ?? 0;
      for (const index of share.indexes) {
        const step = steps[index];
        if (step === undefined) break;
        step.ticket = ticket;
        share.last = step;
      }
      if (share.last !== undefined) share.last.endsClaim = true;
      else if (ticket !== 0) this.#context.claims.release(share.node, ticket);
    }
  }
}
