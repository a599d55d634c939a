/** Which steps at the front of a lane form a window (window.ts). */
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId, TabletView } from '../../../cluster/view.ts';
import type { Topology } from '../execution/topology.ts';
import { continuesWhole, MESSAGE, type Step, StepState } from './step.ts';
import { isMessage } from './window-messages.ts';
import type { Mark } from './write-marks.ts';

/** One in 32 slots: other commands seldom meet the claims, and a commit has enough to carry. */
export const WINDOW_STEPS_MAX = threshold('redis.windowSteps', 512, 2);
/** Of the requests of a window or of a run, unless that is a single one. */
export const RUN_BYTES_MAX = threshold('redis.runBytes', 4 * 1_048_576, 64);
/** Of the messages that are prepared: they reach another node in one round trip. */
const HEARD_BYTES_MAX = threshold('redis.preparedBytes', 131_072, 256);
/** So many steps of one tablet in a row are a flight of their own, which needs no claim. */
const RUN_STEPS_MIN = threshold('redis.runSteps', 16);
/** A single message that waits for a commit costs less than claims that hold up others. */
const INTERRUPTIONS_MIN = 2;

/** The steps of one leader. */
export interface Share {
  readonly node: NodeId;
  readonly steps: Step[];
  ticket: number;
  mark: Mark | undefined;
}

export interface Plan {
  readonly steps: Step[];
  readonly shares: Share[];
  /** Some of its messages may be heard. */
  readonly hasHeard: boolean;
}

export const isHeard = (step: Step): boolean => isMessage(step) && !step.fitsWindow();

/** Whether messages that may be heard come between the other steps often enough. */
export function isWorthPreparing(steps: readonly Step[]): boolean {
  let interruptions = -1;
  let isInterrupted = true;
  for (const step of steps) {
    if (isMessage(step)) isInterrupted ||= isHeard(step);
    else if (isInterrupted) {
      isInterrupted = false;
      if (++interruptions >= INTERRUPTIONS_MIN) return true;
    }
  }
  return false;
}

/**
 * Undefined where no window is of use. `isLocal`: only of this node's tablets, which count as one. Unless `messages` may be prepared, it
 * ends before one that may be heard.
 */
export function planWindow(
  first: Step,
  steps_max: number,
  isLocal: boolean,
  messages: { readonly mayPrepare: boolean },
  topology: Topology,
): Plan | undefined {
  const { self, tablets } = topology.view();
  const { layout } = topology;
  const steps: Step[] = [];
  const shares: Share[] = [];
  let lastTablet: TabletView | undefined;
  let isSpread = false;
  let hasHeard = false;
  let interruptions = 0;
  let heardBytes = 0;
  let bytes = 0;
  let slots = 0;
  for (let step: Step | undefined = first; step !== undefined; step = step.nextStep) {
    if (slots >= steps_max && !continuesWhole(step)) break;
    bytes += step.requestBytes;
    if (step.state !== StepState.queued || bytes > RUN_BYTES_MAX.value) break;
    const isMixed = isSpread || interruptions > 0 || (hasHeard && lastTablet !== undefined);
    if (!isMixed && steps.length > RUN_STEPS_MIN.value) break;
    if (!step.fitsWindow()) {
      heardBytes += step.requestBytes;
      if (!isMessage(step) || heardBytes > HEARD_BYTES_MAX.value || !(hasHeard || messages.mayPrepare)) break;
      hasHeard = true;
    } else if (step.slot !== MESSAGE) {
      const tablet: TabletView | undefined = tablets[layout[step.slot] as number];
      if (tablet === undefined || (isLocal && tablet.leader !== self)) break;
      const share = shareOf(shares, tablet.leader, topology);
      if (share === undefined) break;
      if (lastTablet !== undefined) {
        isSpread ||= !isLocal && tablet !== lastTablet;
        if (tablet.leader !== self && steps[steps.length - 1]?.slot === MESSAGE) interruptions += 1;
      }
      lastTablet = tablet;
      step.term = tablet.term;
      share.steps.push(step);
    }
    slots += 1 + (step.otherSlots?.length ?? 0);
    steps.push(step);
  }
  if (hasHeard && !isWorthPreparing(steps))
    return planWindow(first, steps_max, isLocal, { mayPrepare: false }, topology);
  return hasHeard || isSpread || interruptions >= INTERRUPTIONS_MIN ? { steps, shares, hasHeard } : undefined;
}

/** Adds one where there is none yet, unless the leader is dead. */
function shareOf(shares: Share[], node: NodeId, topology: Topology): Share | undefined {
  for (const share of shares) if (share.node === node) return share;
  if (!topology.isAlive(node)) return undefined;
  const share = { node, steps: [], ticket: 0, mark: undefined };
  shares.push(share);
  return share;
}
