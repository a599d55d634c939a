/** The refs of the terms that searches have read whole, each until one of its entries is written. */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { IndexPart } from './index-part.ts';
import { PartCache } from './part-cache.ts';
import { detached } from './words.ts';

/** The read cache keeps shorter ones. */
const LISTED_MIN = threshold('redis.listedRefs', 8);
const REF_BYTES = 32;

interface TermList {
  readonly refs: readonly string[];
  readonly bytes: number;
}

export class TermLists extends PartCache<TermList> {
  readonly #part: IndexPart;

  private constructor(part: IndexPart) {
    super(part.entries);
    this.#part = part;
  }

  static of(transaction: Transaction, part: IndexPart): TermLists | undefined {
    return PartCache.open(transaction, `lists ${part.entries}`, () => new TermLists(part));
  }

  add(term: string, refs: readonly string[]): void {
    if (refs.length < LISTED_MIN.value) return;
    this.keep(term, () => ({
      refs: refs.map(detached),
      bytes: refs.reduce((sum, ref) => sum + REF_BYTES + ref.length, 0),
    }));
  }

  override written(entry: ByteKey): void {
    if (!this.isEmpty) this.forget(this.#part.termOfEntry(entry));
  }
}
