/** Rows of pages, taken apart: [int length | bytes] for each item. */
import type { RowPage } from '../rows/commands.ts';
import type { Cell } from '../types/composite.ts';

export class RowCursor {
  /** Of the current row; the array is the same for each. */
  readonly cells: Cell[];
  readonly #pages: readonly Pick<RowPage, 'rowCount' | 'bytes'>[];
  #page = 0;
  #row = 0;
  #start = 0;
  #at = 0;

  constructor(pages: readonly Pick<RowPage, 'rowCount' | 'bytes'>[], itemCount: number) {
    this.#pages = pages;
    this.cells = new Array<Cell>(itemCount).fill(null);
  }

  /** The current row as it lies in its page. */
  get bytes(): Buffer {
    return (this.#pages[this.#page] as RowPage).bytes.subarray(this.#start, this.#at);
  }

  /** False behind the last row. */
  next(): boolean {
    let page = this.#pages[this.#page];
    while (page !== undefined && this.#row === page.rowCount) {
      this.#page += 1;
      this.#row = 0;
      this.#at = 0;
      page = this.#pages[this.#page];
    }
    if (page === undefined) return false;
    const { bytes } = page;
    const { cells } = this;
    let at = this.#at;
    for (let item = 0; item < cells.length; item += 1) {
      const length = bytes.readInt32BE(at);
      at += 4;
      cells[item] = length < 0 ? null : bytes.subarray(at, at + length);
      if (length > 0) at += length;
    }
    this.#start = this.#at;
    this.#at = at;
    this.#row += 1;
    return true;
  }
}

/** Calls `visit` for each row of one page with its cells; the array is the same each time. */
export function eachRow(
  bytes: Buffer,
  rowCount: number,
  itemCount: number,
  visit: (cells: readonly Cell[]) => void,
): void {
  const rows = new RowCursor([{ bytes, rowCount }], itemCount);
  while (rows.next()) visit(rows.cells);
}
