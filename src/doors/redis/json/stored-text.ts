/**
 * The compact text of a document, in UTF-8. It is the payload of the metadata value, or it lies in pages (page-store.ts).
 * An object of this class lives for one command, and writes nothing before `put`.
 */
import { ElementSpace } from '../collections/element-space.ts';
import { newLargeValue } from '../collections/large-value.ts';
import { collectionIdOf } from '../collections/payload.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { hasFlag, headerBytes, payloadStart, ValueFlag, ValueType } from '../keys/value.ts';
import type { JsonValue } from './json-model.ts';
import type { Budget } from './limits.ts';
import { totalsOf } from './outline.ts';
import { PageStore } from './page-store.ts';
import { openOutline } from './paged-values.ts';
import { Paginator } from './paginator.ts';
import { openText } from './text-values.ts';

/** An outline has about one value for so many characters. */
const OUTLINE_CHARACTERS_PER_STEP = 4;

export class StoredText {
  readonly #keyspace: Keyspace;
  readonly #slot: number;
  #content: Buffer | PageStore;
  /** Of pages that are stored already. */
  #id: string | undefined;

  /** `value`: the metadata value; undefined for a new document, which begins with `set`. */
  constructor(keyspace: Keyspace, slot: number, value?: Buffer) {
    this.#keyspace = keyspace;
    this.#slot = slot;
    if (value === undefined) this.#content = new PageStore();
    else if (hasFlag(value, ValueFlag.elementsOutside)) {
      this.#id = collectionIdOf(value);
      this.#content = new PageStore(new ElementSpace(keyspace.transaction, slot, this.#id));
    } else this.#content = value.subarray(payloadStart(value));
  }

  /** Before any `set`. */
  whole(): Buffer {
    return this.#content instanceof PageStore ? this.#content.wholeText() : this.#content;
  }

  /** Valid until the next `set`. A command that reads many documents gives a `budget`, which pays for what is parsed. */
  root(budget?: Budget): JsonValue {
    const content = this.#content;
    if (!(content instanceof PageStore)) return openText(content, budget);
    budget?.spend(content.outlineLength / OUTLINE_CHARACTERS_PER_STEP);
    return openOutline(content.outline, { store: content, budget });
  }

  /** Throws a ReplyError beyond the limits of a document. `budget` pays for what is printed. */
  set(root: JsonValue, budget?: Budget): void {
    const store = this.#content instanceof PageStore ? this.#content : new PageStore();
    const paginator = new Paginator(store);
    this.#content = paginator.print(root) ?? store;
    if (this.#content !== store) this.#id = undefined;
    budget?.spendOnText(paginator.length);
  }

  put(key: string, expire_ms: number): void {
    const keyspace = this.#keyspace;
    const content = this.#content;
    let value: Buffer;
    if (content instanceof PageStore) {
      const id = this.#id ?? keyspace.newCollectionId(this.#slot);
      const { pages, bytes } = totalsOf(content.outline);
      content.flush(new ElementSpace(keyspace.transaction, this.#slot, id));
      value = newLargeValue(keyspace, ValueType.json, expire_ms, {
        id,
        count: pages.length,
        bytes,
        levels: 0,
        expiring: 0,
      });
    } else {
      value = keyspace.newValue(ValueType.json, 0, expire_ms, content.length);
      content.copy(value, headerBytes(expire_ms));
    }
    keyspace.put(this.#slot, key, value, expire_ms);
  }
}
