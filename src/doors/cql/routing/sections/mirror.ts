/** While a section is divided: what is written under its anchor and is of the second half is written under that one's anchor too. */
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { SPACE_BYTES, spaceOfKey } from '../../rows/layout.ts';
import { tabletHead } from '../../rows/tablet-keys.ts';
import { TransactionWrapper } from '../../rows/transaction-wrapper.ts';
import type { TablesBySpace } from '../tables.ts';
import { isOfRow, Owner, ownerOf, type SectionState } from './section-state.ts';

export class Mirror extends TransactionWrapper {
  readonly #second: SectionState;
  readonly #tables: TablesBySpace;

  /** `keys`: those of the whole section, of any length. */
  constructor(keys: Transaction, second: SectionState, tables: TablesBySpace) {
    super(keys);
    this.#second = second;
    this.#tables = tables;
  }

  override put(key: ByteKey, value: Buffer): void {
    this.inner.put(key, value);
    if (this.#isOfSecond(key, value)) this.#second.keys.put(this.#second.moved(key), value);
  }

  override delete(key: ByteKey): void {
    this.inner.delete(key);
    if (this.#isOfSecond(key, null)) this.#second.keys.delete(this.#second.moved(key));
  }

  override deleteRange(lo: ByteKey, hi: ByteKey): void {
    const second = this.#second;
    this.inner.deleteRange(lo, hi);
    if (isOfRow(lo, this.#tables)) second.keys.deleteRange(lo, hi);
    else if (this.#isOfSecond(lo, null)) {
      const isWithin = hi.startsWith(lo.slice(0, SPACE_BYTES + 2));
      second.keys.deleteRange(
        second.moved(lo),
        isWithin ? second.moved(hi) : tabletHead(spaceOfKey(lo), second.anchor + 1),
      );
    }
  }

  #isOfSecond(key: ByteKey, value: Buffer | null): boolean {
    const owner = ownerOf(key, value, this.#tables);
    return owner === Owner.both || owner >= this.#second.anchor;
  }
}
