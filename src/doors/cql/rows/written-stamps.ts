/**
 * The stamps that this node has written: the last ones with their rows, and of the others the greatest in each slot. In a busy partition
 * a few writes overtake every deletion, and these should not put its whole range in doubt.
 */
import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Stamp } from './commands.ts';
import { ROW_END, ROW_VALUE, slotOfKey } from './layout.ts';

const ROWS_KEPT = threshold('cql.delete.recentRows', 2_048);
const KEPT_KEY_BYTES_MAX = 1_024;

export class WrittenStamps {
  readonly #bySlot = new Float64Array(SLOT_COUNT);
  /** A ring, together with `#stamps`. */
  readonly #rows: ByteKey[] = [];
  readonly #stamps = new Float64Array(ROWS_KEPT.value);
  #next = 0;

  add(row: ByteKey, stamp: number): void {
    if (row.length > KEPT_KEY_BYTES_MAX) {
      this.#raiseSlot(row, stamp);
      return;
    }
    const at = this.#next;
    if (at < this.#rows.length) this.#raiseSlot(this.#rows[at] as ByteKey, this.#stamps[at] as number);
    this.#rows[at] = row;
    this.#stamps[at] = stamp;
    this.#next = (at + 1) % this.#stamps.length;
  }

  /** Their stamps then count for their whole slots. */
  forgetRows(): void {
    for (const [at, row] of this.#rows.splice(0).entries()) this.#raiseSlot(row, this.#stamps[at] as number);
    this.#next = 0;
  }

  /** From the first to the last row of the range that may have got a later stamp; null when none has. */
  newerPart(range: KeyRange, stamp: Stamp): KeyRange | null {
    if ((this.#bySlot[slotOfKey(range.lo)] as number) > stamp) return range;
    const isWithin = (key: ByteKey): boolean => range.lo <= key && key < range.hi;
    const rows = this.#rows.filter((row, at) => (this.#stamps[at] as number) > stamp && isWithin(row + ROW_VALUE));
    const keys = rows.flatMap((row) => [row + ROW_VALUE, row + ROW_END]).sort();
    return keys.length === 0 ? null : { lo: keys[0] as ByteKey, hi: keys.at(-1) as ByteKey };
  }

  #raiseSlot(row: ByteKey, stamp: number): void {
    const slot = slotOfKey(row);
    if (stamp > (this.#bySlot[slot] as number)) this.#bySlot[slot] = stamp;
  }
}
