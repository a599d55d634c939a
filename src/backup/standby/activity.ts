/** What a follower waits for at the moment, so that its note can name a step that hangs. */
import type { Wait, WaitKind } from '../../cluster/standby/standby-health.ts';

/** Shorter waits are those of an ordinary step. */
const LONG_MS = 10_000;

export class Activity {
  #what: WaitKind = 'cluster';
  #detail = '';
  /** Null until the next look. */
  #since_ms: number | null = null;

  /** The work has advanced, and now waits for that. */
  awaits(what: WaitKind): void {
    this.#what = what;
    this.#detail = '';
    this.#since_ms = null;
  }

  /** Why the wait goes on, which is no advance. */
  explain(detail: string): void {
    this.#detail = detail;
  }

  /** To be called often, since it has no clock of its own. Undefined unless the wait is long. */
  look(now_ms: number): Wait | undefined {
    this.#since_ms ??= now_ms;
    if (now_ms - this.#since_ms < LONG_MS) return undefined;
    return { what: this.#what, detail: this.#detail, since_ms: this.#since_ms };
  }
}
