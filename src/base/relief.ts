/** The node's look at its memory from within an answer that grows for long without a turn of the event loop, in which its timers could. */

/** Between two looks. */
export const RELIEF_STEP_BYTES = 8 * 1_048_576;

export const relief = {
  /** Set in a process that is a node's alone (node/system/urgent-collection.ts). */
  look: (): void => undefined,
};
