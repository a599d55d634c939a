/** The newest write in flight of each key. They are put into order only once a scan or a range delete asks for it. */
import { OrderedCells } from './ordered-cells.ts';
import type { ByteKey } from './ordered-store.ts';

/** A Map entry, a cell, its places in a batch, and the heads of a key and a value. */
export const PENDING_CELL_BYTES = 240;

export interface PendingCell {
  readonly key: ByteKey;
  /** Null: deleted. */
  value: Buffer | null;
  /** The batch that `value` comes from, and the place of the key in it. The sequence is 0 once the cell has ended. */
  sequence: number;
  slot: number;
}

export class PendingCells {
  readonly #map = new Map<ByteKey, PendingCell>();
  #ordered: OrderedCells<PendingCell> | null = null;
  /** Cells that have ended and are still in `#ordered`. */
  #ended = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: ByteKey): PendingCell | undefined {
    return this.#map.size === 0 ? undefined : this.#map.get(key);
  }

  /** The caller gives a new cell its batch at once. */
  obtain(key: ByteKey): PendingCell {
    let cell = this.#map.get(key);
    if (cell === undefined) {
      cell = { key, value: null, sequence: 0, slot: 0 };
      this.#map.set(key, cell);
      this.#ordered?.add(cell);
    }
    return cell;
  }

  /** Batch `sequence` is committed: its cells end, unless a later batch has written them. */
  end(cells: readonly PendingCell[], sequence: number): void {
    for (const cell of cells) {
      if (cell.sequence !== sequence) continue;
      cell.sequence = 0;
      this.#map.delete(cell.key);
      this.#ended += 1;
    }
    if (this.#ended >= this.#map.size) this.#ordered = null;
  }

  clear(): void {
    this.#map.clear();
    this.#ordered = null;
  }

  /** Gives the cells of [lo, hi) one by one, then null. Valid until the next cell is made or ends. */
  cursor(lo: ByteKey, hi: ByteKey, reverse: boolean): () => PendingCell | null {
    if (this.#ordered === null) {
      this.#ordered = new OrderedCells();
      for (const cell of this.#map.values()) this.#ordered.add(cell);
    } else if (this.#ended > 0) this.#ordered.keep((cell) => cell.sequence !== 0);
    this.#ended = 0;
    this.#ordered.settle();
    const cells = this.#ordered.seek(reverse ? hi : lo);
    return () => {
      const cell = cells.step(reverse);
      return cell !== null && (reverse ? cell.key >= lo : cell.key < hi) ? cell : null;
    };
  }
}
