import { threshold } from '../../../base/thresholds.ts';

/** In small documents. */
const PIECE_DOCUMENTS = threshold('redis.searchedDocuments', 1_000);
/** To read so many bytes costs as much as a small document. */
const DOCUMENT_BYTES = 1_024;

/** How much a piece may still do. It is counted, since a transaction has no clock. */
export class Allowance {
  /** In small documents. */
  used = 0;
  readonly #limit: number;

  constructor(pieces = 1) {
    this.#limit = pieces * PIECE_DOCUMENTS.value;
  }

  get isSpent(): boolean {
    return this.used >= this.#limit;
  }

  /** True while the piece may go on. */
  spend(documents = 1, bytes = 0): boolean {
    this.used += documents + bytes / DOCUMENT_BYTES;
    return !this.isSpent;
  }
}
