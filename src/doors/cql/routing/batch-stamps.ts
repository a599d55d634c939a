/**
 * The one stamp of a batch over several tablets that brings none. Each leader says which stamp it would give its part, and the greatest is
 * taken: so the batch is later than every write that was acknowledged before it, and wins or loses alike in all of its tablets.
 * Stamps from the future that the leaders met go along apart from it (rows/future-stamps.ts).
 */

import { assert } from '../../../base/assert.ts';
import type { CqlError } from '../errors.ts';
import type { BatchWritePart, Stamp, StampRange } from '../rows/commands.ts';
import { spanning } from '../rows/stamp-range.ts';
import { later, NO_STAMP } from '../rows/tombstone-record.ts';
import { askLeaders } from './ask-leaders.ts';
import type { RowContext } from './row-context.ts';

/** More than the clocks of two nodes differ. */
const AHEAD_MS_MAX = 1_000;

export interface StampedOwner {
  stamped(parts: readonly BatchWritePart[]): void;
  /** Nothing has been written. */
  failed(error: CqlError): void;
}

export class BatchStamps {
  readonly #services: RowContext;
  #last = 0;

  constructor(services: RowContext) {
    this.#services = services;
  }

  stamp(parts: readonly BatchWritePart[], owner: StampedOwner): void {
    askLeaders(this.#services, 'stamp', parts, (error, answers) => {
      if (error !== null) return owner.failed(error);
      let greatest: Stamp = NO_STAMP;
      let beats: StampRange | undefined;
      for (const answer of answers) {
        greatest = later(greatest, answer.stamp ?? NO_STAMP);
        beats = spanning(beats, answer.beats);
      }
      assert(greatest > NO_STAMP, 'a leader that is asked for a stamp gives one');
      const stamp = this.#unique(greatest);
      owner.stamped(parts.map(({ slot, write }) => ({ slot, write: { ...write, stamp, beats } })));
    });
  }

  /**
   * Between two batches with one stamp each cell would decide by its values. So a node gives no stamp twice, and only those whose remainder
   * is its place among the nodes. A stamp that follows one far ahead is not remembered: the batches after it must not take it on.
   */
  #unique(least: Stamp): Stamp {
    if (typeof least === 'bigint') return least;
    const { router, clock } = this.#services;
    const { nodes, self } = router.view();
    const place = Math.max(
      0,
      nodes.findIndex(({ id }) => id === self),
    );
    const horizon = (clock.wall_ms() + AHEAD_MS_MAX) * 1_000;
    let stamp = this.#last > horizon ? least : Math.max(least, this.#last + 1);
    const count = Math.max(1, nodes.length);
    stamp += (place - (stamp % count) + count) % count;
    if (stamp <= horizon) this.#last = stamp;
    return Number.isSafeInteger(stamp) ? stamp : least;
  }
}
