/**
 * Lists of small keys in one buffer. As texts, hundreds of thousands of them would outlive the young generation of the heap, and
 * collecting garbage would take a third of an import.
 *
 * An entry: i32 place of the next in its list, or 0 | f64 expiry | u16 length of the key | u16 length of the value | key | value
 */
import { assert } from '../../base/assert.ts';
import { copyText } from '../../base/copy-bytes.ts';

export const TEXT_BYTES_MAX = 0xffff;
const HEAD_BYTES = 16;
/** No entry is at 0. */
const FIRST_PLACE = 1;

export interface ListedKey {
  readonly key: string;
  readonly expire_ms: number;
  readonly value: string;
}

export class KeyLists {
  readonly #bytes_max: number;
  /** The system provides only the pages that are touched. */
  readonly #bytes: Buffer;
  readonly #view: DataView;
  readonly #firsts: Int32Array;
  readonly #lasts: Int32Array;
  #end = FIRST_PLACE;

  constructor(listCount: number, bytes_max: number) {
    this.#bytes_max = bytes_max;
    this.#bytes = Buffer.alloc(bytes_max + HEAD_BYTES + 2 * TEXT_BYTES_MAX);
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset);
    this.#firsts = new Int32Array(listCount);
    this.#lasts = new Int32Array(listCount);
  }

  get bytes(): number {
    return this.#end - FIRST_PLACE;
  }

  add(list: number, key: string, expire_ms: number, value: string): void {
    assert(this.bytes < this.#bytes_max, 'full lists are emptied before a key is added');
    assert(key.length <= TEXT_BYTES_MAX && value.length <= TEXT_BYTES_MAX, 'a listed key is small');
    const view = this.#view;
    const at = this.#end;
    if (this.#firsts[list] === 0) this.#firsts[list] = at;
    else view.setInt32(this.#lasts[list] as number, at);
    this.#lasts[list] = at;
    view.setInt32(at, 0);
    view.setFloat64(at + 4, expire_ms);
    view.setUint16(at + 12, key.length);
    view.setUint16(at + 14, value.length);
    this.#end = copyText(value, this.#bytes, copyText(key, this.#bytes, at + HEAD_BYTES));
  }

  /** Removes the first keys of a list, in the order in which they were added. */
  take(list: number, count: number): ListedKey[] {
    const view = this.#view;
    const keys: ListedKey[] = [];
    let at = this.#firsts[list] as number;
    for (; at !== 0 && keys.length < count; at = view.getInt32(at)) {
      const valueStart = at + HEAD_BYTES + view.getUint16(at + 12);
      keys.push({
        key: this.#bytes.latin1Slice(at + HEAD_BYTES, valueStart),
        expire_ms: view.getFloat64(at + 4),
        value: this.#bytes.latin1Slice(valueStart, valueStart + view.getUint16(at + 14)),
      });
    }
    this.#firsts[list] = at;
    return keys;
  }

  isEmpty(list: number): boolean {
    return this.#firsts[list] === 0;
  }

  /** Only this frees the room of keys that were taken. */
  clear(): void {
    this.#firsts.fill(0);
    this.#end = FIRST_PLACE;
  }
}
