/** The cells of a range, of all layers of an overlay, in order. Of the layers that say something about a key the newest counts. */

import type { ByteKey } from '../ordered-store.ts';
import type { ListedCell } from './cell-order.ts';
import type { Generation } from './generation.ts';
import type { PendingCell, PendingCells } from './pending-cells.ts';
import { firstGapOf, type RangeSet } from './range-set.ts';

export interface CellRange {
  readonly lo: ByteKey;
  readonly hi: ByteKey;
  readonly reverse: boolean;
}

/** Writes in flight, for a read that sees them. */
export interface InFlight {
  readonly cells: PendingCells;
  readonly ranges: readonly RangeSet[];
  /** Told of each write that was met. */
  readonly rests: { dependsOn: number };
}

interface Applied {
  readonly generation: Generation;
  readonly next: () => ListedCell | null;
  head: ListedCell | null;
}

export const NO_RANGES: readonly RangeSet[] = [];

const none = (): null => null;

export class MergedCells {
  /** What hides the store in the range. */
  readonly hidden: readonly RangeSet[];
  /** Something that is not committed has had a say. */
  hasMetInFlight: boolean;
  readonly #reverse: boolean;
  readonly #inFlight: InFlight | null;
  readonly #nextPending: () => PendingCell | null;
  #pending: PendingCell | null;
  readonly #applied: Applied[] = [];

  /** `generations`: newest first. */
  constructor(inFlight: InFlight | null, generations: readonly Generation[], range: CellRange) {
    const { lo, hi, reverse } = range;
    this.#reverse = reverse;
    this.#inFlight = inFlight;
    this.#nextPending = inFlight === null || inFlight.cells.size === 0 ? none : inFlight.cells.cursor(lo, hi, reverse);
    this.#pending = this.#nextPending();
    let hidden = inFlight?.ranges ?? NO_RANGES;
    this.hasMetInFlight = hidden.length > 0;
    for (const generation of generations) {
      const next = generation.table.size === 0 ? none : cursorOutside(hidden, generation, range);
      this.#applied.push({ generation, next, head: next() });
      if (generation.hidden?.overlaps(lo, hi) === true) hidden = [...hidden, generation.hidden];
    }
    this.hidden = hidden;
  }

  /** Null at the end. */
  nextKey(): ByteKey | null {
    let key = this.#pending === null ? null : this.#pending.key;
    for (const { head } of this.#applied) {
      if (head !== null && (key === null || (this.#reverse ? head.key > key : head.key < key))) key = head.key;
    }
    return key;
  }

  /** The value of `key`, the next one, and moves on; null when it is deleted. */
  take(key: ByteKey): Buffer | null {
    let seen = this.#takePending(key);
    for (const layer of this.#applied) {
      const { head, generation } = layer;
      if (head !== null && head.key === key) {
        if (seen === undefined) seen = generation.table.value(head.cell);
        layer.head = layer.next();
      }
    }
    return seen ?? null;
  }

  #takePending(key: ByteKey): Buffer | null | undefined {
    if (this.#inFlight === null) return undefined;
    const { rests } = this.#inFlight;
    const cell = this.#pending;
    if (cell === null || cell.key !== key) return undefined;
    this.hasMetInFlight = true;
    this.#pending = this.#nextPending();
    if (cell.sequence > rests.dependsOn) rests.dependsOn = cell.sequence;
    return cell.value;
  }
}

/** The cells of a generation that newer layers do not hide. It jumps over what they do. */
function cursorOutside(
  hidden: readonly RangeSet[],
  { order }: Generation,
  { lo, hi, reverse }: CellRange,
): Applied['next'] {
  let next = order.cursor(lo, hi, reverse);
  if (hidden.length === 0) return next;
  return () => {
    for (let cell = next(); cell !== null; cell = next()) {
      const { key } = cell;
      if (!hidden.some((ranges) => ranges.has(key))) return cell;
      const gap = firstGapOf(hidden, reverse ? lo : key, reverse ? key : hi, reverse);
      next = gap === null ? none : order.cursor(reverse ? lo : gap.lo, reverse ? gap.hi : hi, reverse);
    }
    return null;
  };
}
