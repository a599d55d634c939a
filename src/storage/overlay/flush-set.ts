/** What one flush writes: a frozen generation, which does not change while the flush runs. */

import { threshold } from '../../base/thresholds.ts';
import type { KeyRange } from '../ordered-store.ts';
import type { Generation } from './generation.ts';
import { HashedKey } from './hashed-key.ts';
import { FIRST_CELL } from './key-table.ts';
import type { ReadCache } from './read-cache.ts';
import { TableChanges } from './table-changes.ts';

/** About half a millisecond. */
const STEP_CELLS = threshold('storage.corrected-cells', 1_000, 4);

const written = new HashedKey();

export class FlushSet {
  /** The store corresponds to this log index when the flush has ended. */
  readonly throughIndex: number;
  readonly #generation: Generation;
  readonly #corrections: Generator<void>;

  constructor(throughIndex: number, generation: Generation, cache: ReadCache) {
    this.throughIndex = throughIndex;
    this.#generation = generation;
    this.#corrections = corrections(generation, cache);
  }

  static entriesOf(sets: readonly FlushSet[]): TableChanges {
    return new TableChanges(sets.map((set) => set.#generation));
  }

  get ranges(): KeyRange[] {
    return this.#generation.ranges?.toArray() ?? [];
  }

  get entryCount(): number {
    return this.#generation.table.size;
  }

  /** The size of its keys and values, rather more than less. */
  get bytes(): number {
    return this.#generation.bytes;
  }

  /** The memory that its end frees. */
  get heldBytes(): number {
    return this.#generation.heldBytes;
  }

  entries(): TableChanges {
    return FlushSet.entriesOf([this]);
  }

  /** Brings a part of the read cache up to date, ahead of `endFlush`. False when nothing is left. */
  correctCache(): boolean {
    return this.#corrections.next().done !== true;
  }

  /** The flush will not end: the cache is left alone from now on. */
  discard(): void {
    this.#corrections.return(undefined);
  }
}

function* corrections({ table, ranges }: Generation, cache: ReadCache): Generator<void> {
  if (!cache.isInUse) return;
  if (ranges !== null) yield* cache.deleteRanges(ranges);
  for (let cell = FIRST_CELL, count = 1; cell < table.end; cell = table.after(cell), count += 1) {
    cache.replace(table.load(cell, written), table.value(cell));
    if (count % STEP_CELLS.value === 0) yield;
  }
}
