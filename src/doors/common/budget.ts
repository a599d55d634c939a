/**
 * How much one piece of a sweep may do. It has a millisecond, and a few when the sweep is behind. It gets more only to keep up
 * with writers: each key to remove was once put, so a sweep that handles more keys than are put meanwhile catches up.
 */
import type { Clock } from '../../base/clock.ts';
import { threshold } from '../../base/thresholds.ts';

const PIECE_MS = 1;
/** Each second of backlog adds 10 ms. */
const GROWTH = 0.01;
const QUIET_MS_MAX = 4;
const KEEPING_UP_MS_MAX = 250;
const KEYS_PER_PUT = 2;
/** Bounds what followers have to apply, and ends a piece under a simulated clock. */
const KEYS_MAX = threshold('background.pieceKeys', 2_000);

export class Budget {
  /** False at first, so that every piece makes progress. */
  isSpent = false;
  readonly #clock: Pick<Clock, 'monotonic_ms'>;
  readonly #quietEnd_ms: number;
  readonly #end_ms: number;
  readonly #owedKeys: number;
  readonly #puts: number;
  readonly #keysMax: number;
  #keys = 0;

  /** `puts`: the keys that others have put into the tablet since the sweep's last piece. */
  constructor(clock: Pick<Clock, 'monotonic_ms'>, backlog_ms = 0, puts = 0, keysMax = KEYS_MAX.value) {
    const now_ms = clock.monotonic_ms();
    const length_ms = PIECE_MS + backlog_ms * GROWTH;
    this.#clock = clock;
    this.#puts = puts;
    this.#keysMax = Math.min(keysMax, KEYS_MAX.value);
    this.#quietEnd_ms = now_ms + Math.min(length_ms, QUIET_MS_MAX);
    this.#end_ms = now_ms + Math.min(length_ms, KEEPING_UP_MS_MAX);
    this.#owedKeys = backlog_ms > 0 ? puts * KEYS_PER_PUT : 0;
  }

  /** So many stored keys have been handled or passed over. True while the piece may go on. */
  spend(keys = 1): boolean {
    this.#keys += keys;
    const now_ms = this.#clock.monotonic_ms();
    if (this.#keys < this.#owedKeys) this.isSpent = now_ms >= this.#end_ms;
    else this.isSpent = now_ms >= this.#quietEnd_ms || this.#keys >= this.#keysMax;
    return !this.isSpent;
  }

  /** How long the sweep can pause after this piece and stay ahead of the writers, who took `interval_ms` for their puts. */
  lead_ms(interval_ms: number): number {
    const owedKeys = this.#puts * KEYS_PER_PUT;
    if (this.#keys <= owedKeys) return 0;
    // With all of the lead, long and short pauses would alternate.
    return owedKeys === 0 ? Number.POSITIVE_INFINITY : (interval_ms * (this.#keys / owedKeys - 1)) / 2;
  }
}
