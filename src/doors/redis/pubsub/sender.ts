/** Whoever has published, and waits to be answered. */

export interface Sender {
  /** Messages that are only kept for an absent node leave it in doubt. */
  readonly needsArrival?: boolean;
  /** Its messages are with the listeners of all nodes that answer. */
  finish(): void;
  /** They may be lost without anybody noticing. */
  finishInDoubt(): void;
}

/** A sender that waits for several nodes. */
export interface Receipt {
  missing: number;
  /** Some node does not have its messages yet. */
  isLate: boolean;
  readonly sender: Sender;
}
