/** Logs the statements of a door that took long, and keeps the last ones for the console. */

import type { Clock } from '../../base/clock.ts';
import { keptText } from '../../base/kept-text.ts';
import type { Logger } from '../../base/log.ts';
import type { SlowEntry } from './door-activity.ts';

const RECENT_MAX = 32;
/** When a tablet has no leader, all requests are slow. */
const LINES_PER_SECOND_MAX = 10;

export class SlowStatements {
  readonly recent: SlowEntry[] = [];
  readonly #message: string;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #threshold_ms: number;
  #second = 0;
  #lines = 0;

  /** `threshold_ms`: 0 logs nothing. */
  constructor(
    language: string,
    { logger, clock }: { readonly logger: Logger; readonly clock: Clock },
    threshold_ms = 0,
  ) {
    this.#message = `slow ${language} statement`;
    this.#log = logger;
    this.#clock = clock;
    this.#threshold_ms = threshold_ms || Number.POSITIVE_INFINITY;
  }

  /** True: `add` is to be called for this one. */
  takes(took_ms: number): boolean {
    if (took_ms < this.#threshold_ms) return false;
    const second = Math.floor(this.#clock.monotonic_ms() / 1_000);
    this.#lines = second === this.#second ? this.#lines + 1 : 1;
    this.#second = second;
    return this.#lines <= LINES_PER_SECOND_MAX;
  }

  /** `text` is without values. */
  add(text: string, user: string, client: string, took_ms: number): void {
    const entry = { at_ms: this.#clock.wall_ms(), took_ms, text: keptText(text), client };
    if (this.recent.push(entry) > RECENT_MAX) this.recent.shift();
    this.#log.info({ took_ms: Math.round(took_ms), user, from: client, statement: text }, this.#message);
  }
}
