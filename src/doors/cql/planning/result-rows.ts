/** The rows of one answer to a SELECT, counted as they come. They are joined only at the end, so that no growing buffer copies them. */
import { threshold } from '../../../base/thresholds.ts';
import type { Gathering } from '../../common/gathering.ts';
import type { Cell } from '../types/composite.ts';
import { ResultWriter } from './result-writer.ts';

const PIECE_BYTES = threshold('cql.result.pieceBytes', 256 * 1_024);

function encodedBytes(values: readonly Cell[]): number {
  let bytes = 0;
  for (const value of values) bytes += 4 + (value?.length ?? 0);
  return bytes;
}

/** One row in a buffer of its size. Throws the refusal of `gathering` if that would not fit, and counts nothing. */
export function encodeRow(values: readonly Cell[], gathering: Gathering): Buffer {
  const bytes = encodedBytes(values);
  gathering.add(bytes);
  gathering.release(bytes);
  const writer = new ResultWriter(bytes);
  writer.row(values);
  return writer.take();
}

export class ResultRows {
  rowCount = 0;
  bytes = 0;
  readonly #gathering: Gathering;
  #pieces: Buffer[] = [];
  #writer: ResultWriter | undefined;

  constructor(gathering: Gathering) {
    this.#gathering = gathering;
  }

  add(values: readonly Cell[]): void {
    this.#count(1, encodedBytes(values));
    this.#writer ??= new ResultWriter();
    this.#writer.row(values);
    if (this.#writer.bytes >= PIECE_BYTES.value) this.#endPiece();
  }

  /** Rows that are as the result has them. */
  addEncoded(rowCount: number, bytes: Buffer): void {
    this.#count(rowCount, bytes.length);
    this.#endPiece();
    this.#pieces.push(bytes);
  }

  take(): Buffer {
    this.#endPiece();
    const pieces = this.#pieces;
    this.clear();
    return pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces);
  }

  /** Lets go of the rows. The gathering is its owner's to clear. */
  clear(): void {
    this.#pieces = [];
    this.#writer = undefined;
  }

  #count(rowCount: number, bytes: number): void {
    this.#gathering.add(bytes);
    this.rowCount += rowCount;
    this.bytes += bytes;
  }

  #endPiece(): void {
    if (this.#writer !== undefined) this.#pieces.push(this.#writer.take());
    this.#writer = undefined;
  }
}
