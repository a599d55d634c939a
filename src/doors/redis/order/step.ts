/** A command as its lane sees it (lane.ts), and commands on their way to a leader. */
import type { NodeId } from '../../../cluster/view.ts';
import type { Mark } from './write-marks.ts';

export const StepState = { queued: 0, started: 1, returned: 2, ended: 3 } as const;
export type StepState = (typeof StepState)[keyof typeof StepState];

/** An ending of a step: not executed, since a later one was. */
export const OVERTAKEN = 7;
/** In place of the slot of a step that is a message. */
export const MESSAGE = -2;
/** In place of the count of a mark. */
export const UNMARKED = -1;

export interface Step {
  /** By which it is routed, or MESSAGE. */
  readonly slot: number;
  /** Where its keys are. */
  readonly keySlot: number;
  /** Of its keys in other slots of the same tablet. */
  readonly otherSlots: readonly number[] | undefined;
  /** From 1 to KEY_PARTS if it writes one key and can touch no other; 0 if it needs its whole slot (claims.ts). */
  readonly keyPart: number;
  readonly requestBytes: number;
  readonly replyBytes: number;
  readonly staleRead: boolean;
  /** It neither writes nor publishes. */
  readonly isPureRead: boolean;
  /** It is of no use but for its reply. */
  readonly isDroppable?: boolean;
  /** Gives one that is droppable an error in place of its reply, which nobody will read. */
  drop?(): void;
  readonly isScript: boolean;
  /** Of an ended step: it has, or may have, written or published. */
  readonly mayHaveEffect: boolean;
  /** How it ended, or why it returned. */
  ending: number;
  state: StepState;
  nextStep: Step | undefined;
  /** The leader's term as the lane's node knew it. In a later one, the lane may have given the step up and gone on. */
  term: number;
  /** Of the claim that it starts under; otherwise 0. */
  ticket: number;
  /** It is the last step under that claim. */
  endsClaim: boolean;
  /** In a window without claims: the count of its leader's mark. */
  mark: number;
  /** Of a part of a split read. */
  readonly whole?: Whole | undefined;
  /** It can start at once, and publishes nothing that anybody may hear: claims keep no order among messages. */
  fitsWindow(): boolean;
  submit(): void;
  /** It has been submitted, and waits to be evaluated. */
  readonly isParked?: boolean;
  /** Has its keys read from the disk in the background. */
  prefetch?(): void;
  /** Of a returned step: whether it has waited long enough for a leader, or for room. The first call starts the time. */
  isOverdue(): boolean;
  /** Gives it the error of `ending`. */
  fail(ending: number): void;
  /** Hands the reply to its owner. */
  deliver(): void;
}

/** A split read, whose parts follow each other in a lane and have to show one moment (execution/split-read.ts). */
export interface Whole {
  beginsWith(step: Step): boolean;
  /** Whether the part may start outside of a window. `spansTablets`: as the lane's flights do. */
  fitsFlight(step: Step, spansTablets: boolean): boolean;
  /** The part that fits is about to be submitted. */
  joinFlight(): void;
  /** Reads all its keys again, and then ends these parts, which count as started. Nothing else of the lane is under way. */
  readAnew(steps: readonly Step[]): void;
}

/** It is a part of a split read, and not the first. */
export function continuesWhole(step: Step): boolean {
  return step.whole !== undefined && !step.whole.beginsWith(step);
}

/** The index of the last step that has, or may have, written or published; -1 for none. No step before it may start again. */
export function lastEffectOf(steps: readonly Step[]): number {
  return steps.findLastIndex((step) => step.state === StepState.ended && step.mayHaveEffect);
}

/** Where a run stands: steps of one flight that go to one leader in one call. */
export interface RunPlace {
  /** 0 for a command that is alone. */
  readonly lane: number;
  /** Of its first step. */
  readonly position: number;
  /** Its flight has begun with an earlier run. */
  readonly isFollowing: boolean;
  /** Of a window's claim; otherwise 0. */
  readonly ticket: number;
  /** Of a window without claims. */
  readonly mark: Mark | undefined;
  /** Its lane. */
  readonly origin?: { readonly isResting: boolean };
}

export interface RunSender {
  send(node: NodeId, steps: readonly Step[], place: RunPlace): void;
  /** The client of the lane has gone. Its runs are still answered. */
  dropReads(node: NodeId, lane: number): void;
}
