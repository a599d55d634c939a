/** A command as its lane sees it (lane.ts). */
export const StepState = { queued: 0, started: 1, returned: 2, ended: 3 } as const;
export type StepState = (typeof StepState)[keyof typeof StepState];

/** An ending of a step: not executed, since a later one was. */
export const OVERTAKEN = 7;

export interface Step {
  /** By which it is routed. */
  readonly slot: number;
  /** Where its keys are. */
  readonly keySlot: number;
  readonly staleRead: boolean;
  /** It neither writes nor publishes. */
  readonly isPureRead: boolean;
  /** It goes to the leader and publishes nothing: claims keep no order of messages. */
  readonly fitsWindow: boolean;
  /** Of an ended step: it has, or may have, written or published. */
  readonly mayHaveEffect: boolean;
  /** How it ended, or why it returned. */
  readonly ending: number;
  state: StepState;
  nextStep: Step | undefined;
  /** Of the claim that it starts under; 0 outside of a window. */
  ticket: number;
  /** It is the last step under that claim. */
  endsClaim: boolean;
  submit(): void;
  /** Of a returned step: whether it has waited long enough for a leader, or for room. The first call starts the time. */
  isOverdue(): boolean;
  /** Gives it the error of `ending`. */
  fail(ending: number): void;
  /** Hands the reply to its owner. */
  deliver(): void;
}
