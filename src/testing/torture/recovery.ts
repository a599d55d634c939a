/** How long it takes after a disruption until every door acknowledges writes again. */
import { setTimeout as sleep } from 'node:timers/promises';

/** A door that takes longer has failed. Far above what is usual: the machine may have much other work. */
export const RECOVERY_MS_MAX = 90_000;
const LOOK_MS = 20;

/** The longest recovery after one kind of disruption, and the door that was last. */
export interface Slowest {
  readonly door: string;
  readonly duration_ms: number;
}

export class Recovery {
  /** By kind of disruption. */
  readonly slowest = new Map<string, Slowest>();
  /** By door: when the newest write began that it has acknowledged. */
  readonly #written_ms: ReadonlyMap<string, number>;
  readonly #now: () => number;

  constructor(written_ms: ReadonlyMap<string, number>, now: () => number) {
    this.#written_ms = written_ms;
    this.#now = now;
  }

  /** Resolves when each door has acknowledged a write that began after this call; rejects when one does not in time. */
  async after(kind: string): Promise<void> {
    const from_ms = this.#now();
    for (const door of this.#written_ms.keys()) {
      while ((this.#written_ms.get(door) ?? 0) <= from_ms) {
        await sleep(LOOK_MS);
        const duration_ms = this.#now() - from_ms;
        if (duration_ms > RECOVERY_MS_MAX) {
          throw new Error(`the ${door} port acknowledged no write within ${RECOVERY_MS_MAX} ms after ${kind}`);
        }
        if (duration_ms > (this.slowest.get(kind)?.duration_ms ?? 0)) this.slowest.set(kind, { door, duration_ms });
      }
    }
  }
}
