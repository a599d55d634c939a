/** Notes which elements of one row a write changes, so that indexes and views can follow without reading the others. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { ELEMENT } from './layout.ts';
import type { ElementList } from './row-view.ts';
import { TransactionWrapper } from './transaction-wrapper.ts';

type Versions = Record<'before' | 'after', Buffer | undefined>;

export class ChangedElements extends TransactionWrapper {
  readonly #row: ByteKey;
  readonly #prefix: ByteKey;
  readonly #versions = new Map<ByteKey, Versions>();

  constructor(inner: Transaction, row: ByteKey) {
    super(inner);
    this.#row = row;
    this.#prefix = row + ELEMENT;
  }

  override put(key: ByteKey, value: Buffer): void {
    this.#note(key, value);
    super.put(key, value);
  }

  override delete(key: ByteKey): void {
    this.#note(key, undefined);
    super.delete(key);
  }

  #note(key: ByteKey, value: Buffer | undefined): void {
    if (!key.startsWith(this.#prefix)) return;
    this.#versions.getOrInsertComputed(key, () => ({ before: this.get(key), after: undefined })).after = value;
  }

  /** Makes the list hold the changed elements, as they were or as they are. */
  fill(elements: ElementList, when: keyof Versions): void {
    elements.clear();
    for (const key of [...this.#versions.keys()].sort()) {
      const value = this.#versions.get(key)?.[when];
      if (value !== undefined) elements.add(key, this.#row.length, value);
    }
  }
}
