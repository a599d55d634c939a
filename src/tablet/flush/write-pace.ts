/**
 * How long the answers to writes are held back while the store of this node is slower than its clients. What waits for the store is
 * memory. Clients that wait for their replies are slowed down to what the store takes, all alike and long before there is no more
 * room; those that do not are read from no further once enough of theirs is unanswered. Reads are not held back.
 */
import { portionsIn } from '../../base/memory-shares.ts';

/** In parts of the limit: up to here nobody is slowed down. */
const FREE_PART = 0.25;
/** Reached where the limit is, and never passed: one large value can be several limits, and clients do not wait for minutes. */
const DELAY_MS_MAX = 4_000;
/** The limit of the node, in limits of a tablet: the store serves all of them. */
export const NODE_TABLETS = portionsIn('unflushed', 'tabletUnflushed');
/** It rises at once and falls in steps: a flush lets go of much, and soon there will be as much again. */
const FALL = 0.05;

/** Such an overlay is flushed at once, and sweeps give way to the store, well before clients are slowed down. */
export function isLarge(
  overlay: { readonly heldBytes: number },
  limits: { readonly overlayBytesMax: number },
): boolean {
  return overlay.heldBytes >= (limits.overlayBytesMax * FREE_PART) / 2;
}

export class WritePace {
  /** Answers to writes wait so long. */
  delay_ms = 0;
  readonly #tabletBytesMax: number;
  #fullness = 0;

  constructor(tabletBytesMax: number) {
    this.#tabletBytesMax = tabletBytesMax;
  }

  /** To be told at even intervals what waits for the store: of all tablets, and of the one with the most. */
  note(allBytes: number, mostBytes: number): void {
    const now = Math.min(Math.max(allBytes / NODE_TABLETS, mostBytes) / this.#tabletBytesMax, 1);
    this.#fullness = Math.max(now, this.#fullness + (now - this.#fullness) * FALL);
    const over = Math.max(this.#fullness - FREE_PART, 0) / (1 - FREE_PART);
    this.delay_ms = Math.round(over * over * DELAY_MS_MAX);
  }
}
