/** Collects the rows of a page as the protocol has them. One of these is used again and again; `take` gives away a copy. */

import { copyBytes } from '../../../base/copy-bytes.ts';
import { growBuffer } from '../../../base/grow-buffer.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Position, RowPage, Stamp } from './commands.ts';
import { writeStamp } from './row-value.ts';

const BYTES_AT_FIRST = threshold('cql.page.firstBytes', 64 * 1024, 4);
/** A buffer that a large page has made larger than this is given up. */
const BYTES_KEPT = threshold('cql.page.keptBytes', 4 * 1024 * 1024, 16);
const NO_BYTES = Buffer.alloc(0);

export class PageWriter {
  rowCount = 0;
  size = 0;
  #bytes: Buffer = Buffer.allocUnsafe(BYTES_AT_FIRST.value);

  begin(): void {
    this.rowCount = 0;
    this.size = 0;
  }

  take(last: Position | null, more: boolean): RowPage {
    const bytes = this.size === 0 ? NO_BYTES : Buffer.allocUnsafe(this.size);
    copyBytes(this.#bytes, 0, this.size, bytes, 0);
    if (this.#bytes.length > BYTES_KEPT.value) this.#bytes = Buffer.allocUnsafe(BYTES_AT_FIRST.value);
    return { rowCount: this.rowCount, bytes, last, more };
  }

  null(): void {
    this.int(-1);
  }

  cell(value: Buffer): void {
    this.int(value.length);
    this.#room(value.length);
    this.size = copyBytes(value, 0, value.length, this.#bytes, this.size);
  }

  /** Bytes that have their length before them already. */
  raw(bytes: Buffer, from: number, to: number): void {
    this.#room(to - from);
    this.size = copyBytes(bytes, from, to, this.#bytes, this.size);
  }

  int(value: number): void {
    this.#room(4);
    this.#bytes.writeInt32BE(value, this.size);
    this.size += 4;
  }

  stamp(stamp: Stamp): void {
    this.#room(8);
    writeStamp(this.#bytes, this.size, stamp);
    this.size += 8;
  }

  /** Leaves room for an int that is known later. Returns its place. */
  reserveInt(): number {
    this.#room(4);
    this.size += 4;
    return this.size - 4;
  }

  setInt(place: number, value: number): void {
    this.#bytes.writeInt32BE(value, place);
  }

  /** What was written from `place` on, without keeping it: a view that the next write may change. */
  since(place: number): Buffer {
    return this.#bytes.subarray(place, this.size);
  }

  #room(length: number): void {
    const end = this.size + length;
    if (end <= this.#bytes.length) return;
    this.#bytes = growBuffer(this.#bytes, this.size, end);
  }
}
