/** The cells of a range, of all layers of an overlay, in order. Of the layers that say something about a key the newest counts. */
import type { ListedCell } from './cell-order.ts';
import type { Generation } from './generation.ts';
import type { ByteKey } from './ordered-store.ts';
import type { PendingCell, PendingCells } from './pending-cells.ts';
import type { RangeSet } from './range-set.ts';

export interface CellRange {
  readonly lo: ByteKey;
  readonly hi: ByteKey;
  readonly reverse: boolean;
}

/** Writes in flight, for a read that sees them. */
export interface InFlight {
  readonly cells: PendingCells;
  readonly ranges: RangeSet | null;
  /** Told of each write that was met. */
  readonly rests: { dependsOn: number };
}

interface Applied {
  readonly generation: Generation;
  readonly next: () => ListedCell | null;
  head: ListedCell | null;
}

const none = (): null => null;

export class MergedCells {
  readonly #reverse: boolean;
  readonly #inFlight: InFlight | null;
  readonly #nextPending: () => PendingCell | null;
  #pending: PendingCell | null;
  readonly #applied: Applied[] = [];

  /** `generations`: newest first. */
  constructor(inFlight: InFlight | null, generations: readonly Generation[], { lo, hi, reverse }: CellRange) {
    this.#reverse = reverse;
    this.#inFlight = inFlight;
    this.#nextPending = inFlight === null || inFlight.cells.size === 0 ? none : inFlight.cells.cursor(lo, hi, reverse);
    this.#pending = this.#nextPending();
    for (const generation of generations) {
      const next = generation.table.size === 0 ? none : generation.order.cursor(lo, hi, reverse);
      this.#applied.push({ generation, next, head: next() });
    }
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
      } else if (seen === undefined && generation.ranges?.has(key) === true) seen = null;
    }
    return seen ?? null;
  }

  #takePending(key: ByteKey): Buffer | null | undefined {
    if (this.#inFlight === null) return undefined;
    const { rests, ranges } = this.#inFlight;
    const cell = this.#pending;
    if (cell === null || cell.key !== key) return ranges?.has(key) === true ? null : undefined;
    this.#pending = this.#nextPending();
    if (cell.sequence > rests.dependsOn) rests.dependsOn = cell.sequence;
    return cell.value;
  }
}
