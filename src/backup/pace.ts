/** Lets the copy of a base rest while the nodes are busy with clients. The log is never slowed: it has to keep up. */
import type { Asker } from '../cluster/backup/messages.ts';
import type { UtilizationRequest } from '../cluster/backup/utilization.ts';

/** A node whose main thread works for less of the time has room for a backup. */
const BUSY_UTILIZATION = 0.25;
/** Work between two looks, and the length of a first look: an idle cluster pays a tenth. */
const BURST_MS = 150;
const FIRST_LOOK_MS = 15;
const LOOK_MS_MAX = 500;
/** A step that took longer has waited for a node or the target, which cost the clients nothing. */
const STEP_MS_MAX = 1_000;

export class Pace {
  readonly #cluster: Asker;
  readonly #restFactor: number;
  #worked_ms = 0;

  /** `percent`: how much of the time is spent on copying while a node is busy. */
  constructor(cluster: Asker, percent: number) {
    this.#cluster = cluster;
    this.#restFactor = 100 / percent - 1;
  }

  /** The nodes measure during the rest, so the backup's own work does not count, and the rest ends with their load. */
  async restAfter(worked_ms: number): Promise<void> {
    this.#worked_ms += Math.min(worked_ms, STEP_MS_MAX);
    if (this.#worked_ms < BURST_MS) return;
    let left_ms = this.#worked_ms * this.#restFactor;
    this.#worked_ms = 0;
    for (let over_ms = FIRST_LOOK_MS; left_ms >= FIRST_LOOK_MS; over_ms = Math.min(4 * over_ms, LOOK_MS_MAX, left_ms)) {
      const { result } = await this.#cluster.ask<number>('utilization', { over_ms } satisfies UtilizationRequest);
      if (result < BUSY_UTILIZATION) return;
      left_ms -= over_ms;
    }
  }
}
