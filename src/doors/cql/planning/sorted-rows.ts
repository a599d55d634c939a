/** The rows of a result that is put in order at the coordinator: by ORDER BY over several partitions, or by their distance. */
import type { Gathering } from '../../common/gathering.ts';
import { compareValues } from '../types/compare.ts';
import type { Cell } from '../types/composite.ts';
import type { SelectPlan } from './select-plan.ts';

/** What a row and a cell take beside their bytes: objects, arrays and a Buffer. */
const ROW_BYTES = 160;
const CELL_BYTES = 112;

interface Row {
  readonly keys: readonly Cell[];
  /** As the result has it. */
  readonly encoded: Buffer;
}

/** The cells of a row that `compareKeys` looks at. */
export function orderKeys({ order, selection }: SelectPlan, cells: readonly Cell[]): Cell[] {
  return order.map(({ column }) => cells[selection.placeOf(column)] ?? null);
}

export function compareKeys({ order }: SelectPlan, a: readonly Cell[], b: readonly Cell[]): number {
  for (const [i, { column, isDescending }] of order.entries()) {
    const [x, y] = [a[i] ?? null, b[i] ?? null];
    if (x === y) continue;
    // A column that a row leaves out is first in the stored order, whichever way the values go.
    const nulls = (x === null) === column.isDescending ? 1 : -1;
    const by = x === null || y === null ? nulls : compareValues(column.type, x, y);
    if (by !== 0) return isDescending ? -by : by;
  }
  return 0;
}

export class SortedRows {
  readonly #plan: SelectPlan;
  readonly #limit: number;
  readonly #gathering: Gathering;
  #rows: Row[] = [];

  /** Only the first `limit` rows are wanted. */
  constructor(plan: SelectPlan, limit: number, gathering: Gathering) {
    this.#plan = plan;
    this.#limit = limit;
    this.#gathering = gathering;
  }

  /** Rows with equal keys keep the order in which they come. */
  add(encoded: Buffer, cells: readonly Cell[]): void {
    this.#rows.push(this.#held({ keys: orderKeys(this.#plan, cells).map(copy), encoded }));
    if (this.#rows.length < 2 * this.#limit) return;
    this.#sortAndCut();
    // Each of the few that stay would keep a pool of buffers alive.
    this.#rows = this.#rows.map((row) => ({ keys: row.keys.map(copy), encoded: Buffer.from(row.encoded) }));
  }

  /** For a caller that knows the row's place. */
  insert(place: number, encoded: Buffer): void {
    this.#rows.splice(place, 0, this.#held({ keys: [], encoded }));
    this.#cut();
  }

  /** In their order. They count no more. */
  take(): Buffer[] {
    this.#sortAndCut();
    for (const row of this.#rows) this.#gathering.release(bytesOf(row));
    return this.#rows.splice(0).map(({ encoded }) => encoded);
  }

  #held(row: Row): Row {
    this.#gathering.add(bytesOf(row));
    return row;
  }

  #sortAndCut(): void {
    this.#rows.sort((a, b) => compareKeys(this.#plan, a.keys, b.keys));
    this.#cut();
  }

  #cut(): void {
    for (const row of this.#rows.splice(this.#limit)) this.#gathering.release(bytesOf(row));
  }
}

function bytesOf({ keys, encoded }: Row): number {
  return keys.reduce((sum, key) => sum + CELL_BYTES + (key?.length ?? 0), ROW_BYTES + encoded.length);
}

function copy(cell: Cell): Cell {
  return cell === null ? null : Buffer.from(cell);
}
