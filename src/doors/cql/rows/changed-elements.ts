/** Notes which elements of one row a write changes, so that indexes and views can follow without reading the others. */
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Holding } from './holding.ts';
import { ELEMENT } from './layout.ts';
import type { ElementList } from './row-view.ts';
import { TransactionWrapper } from './transaction-wrapper.ts';

type Versions = Record<'before' | 'after', Buffer | undefined>;

export class ChangedElements extends TransactionWrapper {
  /** Elements that went unread, by their keys without the row. They went before the other changes. */
  readonly ranges: KeyRange[] = [];
  /** Whether the row's views can follow a range. */
  readonly takesRanges: boolean;
  readonly #row: ByteKey;
  readonly #prefix: ByteKey;
  readonly #holding: Holding;
  readonly #versions = new Map<ByteKey, Versions>();

  constructor(inner: Transaction, row: ByteKey, holding: Holding, takesRanges: boolean) {
    super(inner);
    this.#row = row;
    this.#prefix = row + ELEMENT;
    this.#holding = holding;
    this.takesRanges = takesRanges;
  }

  /** What is written to it is not noted. */
  get stored(): Transaction {
    return this.inner;
  }

  override put(key: ByteKey, value: Buffer): void {
    if (key.startsWith(this.#prefix)) this.#versionsOf(key).after = value;
    super.put(key, value);
  }

  override delete(key: ByteKey): void {
    if (key.startsWith(this.#prefix)) this.#versionsOf(key).after = undefined;
    super.delete(key);
  }

  noteRemoval(key: ByteKey, stored: Buffer): void {
    this.#versionsOf(key, stored).after = undefined;
  }

  noteRange({ lo, hi }: KeyRange): void {
    this.ranges.push({ lo: lo.slice(this.#row.length), hi: hi.slice(this.#row.length) });
    for (const key of this.#versions.keys()) if (lo <= key && key < hi) this.#versions.delete(key);
  }

  #versionsOf(key: ByteKey, stored?: Buffer): Versions {
    return this.#versions.getOrInsertComputed(key, () => {
      const before = stored ?? this.get(key);
      if (before !== undefined) this.#holding.add(key, before);
      return { before, after: undefined };
    });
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
