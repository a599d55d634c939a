/**
 * How long attempts at a seal may hold writes, and how far apart they are. A hold ends as soon as all nodes have answered, so
 * its limit only counts when one is slow or far away: it begins short, doubles when it was too short, and follows what worked.
 */
import { HOLD_MS_MAX, HOLD_TAKEN, HOLD_TOO_SHORT, type Moment } from '../cluster/backup/seal.ts';

const HOLD_MS_FIRST = 15;
const REST_MS_MIN = 250;
/** Attempts that fail hold writes for about a tenth of the time. */
const REST_PER_HOLD = 9;
/** Holds that collide are ended at once. */
const REST_PER_COLLIDED_HOLD = 2;
/** With each seal, so that one slow moment does not leave long holds for good. */
const DECAY = 0.9;

export class SealAttempts {
  /** When the last attempt began, by `performance.now`. */
  began_ms = 0;
  /** No operator has chosen a ceiling, so the nodes keep each hold within a few round trips. */
  readonly fitsRoundTrips: boolean;
  readonly #hold_ms_max: number;
  #hold_ms = HOLD_MS_FIRST;

  constructor(hold_ms_max?: number) {
    this.fitsRoundTrips = hold_ms_max === undefined;
    this.#hold_ms_max = hold_ms_max ?? HOLD_MS_MAX;
    this.#setHold(HOLD_MS_FIRST);
  }

  /** Gives the hold of this attempt. */
  begin(): number {
    this.began_ms = performance.now();
    return this.#hold_ms;
  }

  succeeded({ pause_ms }: Pick<Moment, 'pause_ms'>): void {
    // A pause beyond the limit means that a leader has stood still, and says nothing about the next one.
    const needed_ms = Math.ceil(2 * Math.min(pause_ms, this.#hold_ms));
    this.#setHold(Math.max(Math.floor(DECAY * this.#hold_ms), needed_ms));
  }

  /** Gives the rest before the next attempt. It is random, or backups whose holds have collided would collide again. */
  failed({ message }: Error): number {
    const held_ms = Math.min(this.#hold_ms, performance.now() - this.began_ms);
    const mean_ms = message === HOLD_TAKEN ? REST_PER_COLLIDED_HOLD * this.#hold_ms : REST_PER_HOLD * held_ms;
    const rest_ms = Math.max(REST_MS_MIN, mean_ms) * (0.5 + Math.random());
    if (message === HOLD_TOO_SHORT) this.#setHold(2 * this.#hold_ms);
    return rest_ms;
  }

  #setHold(hold_ms: number): void {
    this.#hold_ms = Math.min(this.#hold_ms_max, Math.max(HOLD_MS_FIRST, hold_ms));
  }
}
