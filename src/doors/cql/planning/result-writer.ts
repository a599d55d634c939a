/** Rows of a result that are made here: values as [bytes], one after the other. */
import { threshold } from '../../../base/thresholds.ts';
import { ByteWriter } from '../protocol/byte-writer.ts';
import type { Cell } from '../types/composite.ts';

/** What one row takes: small enough for Node's pool of buffers. */
const FIRST_BYTES = threshold('cql.result.firstBytes', 256, 4);

export class ResultWriter {
  rowCount = 0;
  readonly #writer: ByteWriter;

  constructor(firstBytes = FIRST_BYTES.value) {
    this.#writer = new ByteWriter(firstBytes);
  }

  get bytes(): number {
    return this.#writer.length;
  }

  row(values: readonly Cell[]): void {
    for (const value of values) this.#writer.bytes(value);
    this.rowCount += 1;
  }

  take(): Buffer {
    return this.#writer.take();
  }
}
