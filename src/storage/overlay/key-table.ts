/**
 * A hash table from keys to parts of buffers, outside the JavaScript heap: the garbage collector sees a few arrays however many keys
 * there are. Keys never leave: a table is forgotten as a whole.
 *
 * A cell is the place of a record, in words:   the value's source | its start | its end | the key (hashed-key.ts)
 */
import { threshold } from '../../base/thresholds.ts';
import { viewOf } from '../../base/view-of.ts';
import type { ByteKey } from '../ordered-store.ts';
import { HashSlots, NO_SLOT, type RecordPlace } from './hash-slots.ts';
import { type HashedKey, wordsOf } from './hashed-key.ts';

/** What `find` gives for a key that is not there. */
export const NO_CELL = 0;
export const FIRST_CELL = 1;

const FROM = 1;
const TO = 2;
const KEY = 3;
const NO_SOURCE = -1;
/** No value either, and scans pass it no more (cell-order.ts). */
const UNLISTED = -2;
/** Copying a cell takes about as long as copying so many bytes. */
const CELL_COST_BYTES = 256;
/** About half a millisecond. */
const COPY_STEP_BYTES = threshold('storage.copy-step', 512 * 1024, 16 * 1024);
const WORD_BYTES = 4;
const WORDS_MIN = 64;
const POINTER_BYTES = 8;

const NO_RECORDS = new Int32Array(0);
const NO_BYTES = Buffer.alloc(0);

export class KeyTable {
  /** The cell that the next key gets. */
  end = FIRST_CELL;
  valueBytes = 0;
  readonly #slots = new HashSlots();
  #records: Int32Array = NO_RECORDS;
  /** The same memory. */
  #bytes: Buffer = NO_BYTES;
  readonly #sources: ArrayBufferLike[] = [];
  /** What `set` was given last, and where that begins in the last source. */
  #data: Uint8Array | null = null;
  #dataAt = 0;

  /** What `copyTo` has left of a table with that `end`. It can be walked and sorted, but finds no key. */
  static ofCopy(memory: SharedArrayBuffer, at: number, end: number): KeyTable {
    const table = new KeyTable();
    table.end = end;
    table.#records = new Int32Array(memory, at, end);
    table.#bytes = Buffer.from(memory, at, end * WORD_BYTES);
    table.#sources.push(memory);
    return table;
  }

  get copyBytes(): number {
    return (this.end + wordsOf(this.valueBytes)) * WORD_BYTES;
  }

  /** Copies the records, and the values behind them, in steps. The table must not change meanwhile. */
  *copyTo(memory: SharedArrayBuffer, at: number): Generator<void> {
    const records = new Int32Array(memory, at, this.end);
    const bytes = Buffer.from(memory);
    const step = COPY_STEP_BYTES.value;
    const words = wordsOf(step);
    for (let from = 0; from < this.end; from += words) {
      if (from > 0) yield;
      records.set(this.#records.subarray(from, Math.min(this.end, from + words)), from);
    }
    let end = at + this.end * WORD_BYTES;
    let cost = 0;
    for (let cell = FIRST_CELL; cell < this.end; cell = this.after(cell)) {
      const value = this.value(cell);
      if (value === null) continue;
      records[cell] = 0;
      records[cell + FROM] = end;
      records[cell + TO] = end + value.length;
      for (let from = 0; from <= value.length; from += step) {
        const part = value.length < step ? value : value.subarray(from, from + step);
        bytes.set(part, end);
        end += part.length;
        cost += CELL_COST_BYTES + part.length;
        if (cost < step) continue;
        cost = 0;
        yield;
      }
    }
  }

  get size(): number {
    return this.#slots.size;
  }

  /** Without the sources. */
  get memoryBytes(): number {
    return this.#slots.memoryBytes + this.#bytes.length + this.#sources.length * POINTER_BYTES;
  }

  find(key: HashedKey): number {
    const slots = this.#slots;
    for (let slot = slots.first(key.hash); slot !== NO_SLOT; slot = slots.next(slot, key.hash)) {
      const cell = slots.address(slot);
      if (key.isAt(this.#records, cell + KEY)) return cell;
    }
    return NO_CELL;
  }

  /** As `HashSlots.touch`. */
  touchSlot(hash: number): number {
    return this.#slots.touch(hash);
  }

  /** Tells where `find` will look first, without looking there. False if nowhere. */
  locate(hash: number, place: RecordPlace): boolean {
    place.words = this.#records;
    place.at = this.#slots.firstAddress(hash);
    return place.at !== NO_CELL;
  }

  /** Adds a key that is not there, without a value. */
  add(key: HashedKey): number {
    const cell = this.end;
    this.end += KEY + key.recordWords;
    if (this.end > this.#records.length) this.#grow();
    this.#records[cell] = NO_SOURCE;
    key.writeTo(this.#records, cell + KEY);
    this.#slots.add(key.hash, cell);
    return cell;
  }

  /** The cell that was added after this one, or `end`. */
  after(cell: number): number {
    return cell + KEY + 1 + wordsOf(this.#keyLength(cell));
  }

  /** The value is data[from, to), which nobody changes any more. The table holds the memory of every value that it has ever had. */
  set(cell: number, data: Uint8Array | null, from: number, to: number): void {
    if (data !== this.#data && data !== null) this.#addSource(data);
    const records = this.#records;
    this.valueBytes += to - from - this.valueLength(cell);
    records[cell] = data === null ? NO_SOURCE : this.#sources.length - 1;
    records[cell + FROM] = this.#dataAt + from;
    records[cell + TO] = this.#dataAt + to;
  }

  hasValue(cell: number): boolean {
    return (this.#records[cell] as number) >= 0;
  }

  isUnlisted(cell: number): boolean {
    return this.#records[cell] === UNLISTED;
  }

  /** For a cell without a value. It holds until the next `set`. */
  unlist(cell: number): void {
    this.#records[cell] = UNLISTED;
  }

  /** Null when the key has none. */
  value(cell: number): Buffer | null {
    const source = this.#records[cell] as number;
    if (source < 0) return null;
    const from = (this.#records[cell + FROM] as number) >>> 0;
    return viewOf(this.#sources[source] as ArrayBufferLike, from, this.valueLength(cell));
  }

  valueLength(cell: number): number {
    return ((this.#records[cell + TO] as number) - (this.#records[cell + FROM] as number)) | 0;
  }

  key(cell: number): ByteKey {
    const from = keyAt(cell);
    return this.#bytes.latin1Slice(from, from + this.#keyLength(cell));
  }

  /** Makes `key` the key of the cell. */
  load(cell: number, key: HashedKey): HashedKey {
    return key.ofRecord(this.#records, cell + KEY);
  }

  /** The first `length` bytes of the key, at most six, as a number; a shorter key counts as if zeros followed. */
  prefix(cell: number, length: number): number {
    const from = keyAt(cell);
    const end = from + this.#keyLength(cell);
    let prefix = 0;
    for (let at = from; at < from + length; at += 1)
      prefix = prefix * 256 + (at < end ? (this.#bytes[at] as number) : 0);
    return prefix;
  }

  /** Whether the key of `a` comes before that of `b`. */
  isBefore(a: number, b: number): boolean {
    const records = this.#records;
    const last = KEY + wordsOf(Math.min(this.#keyLength(a), this.#keyLength(b)));
    for (let i = KEY + 1; i <= last; i += 1) {
      if (records[a + i] === records[b + i]) continue;
      const bytes = this.#bytes;
      const distance = (b - a) * WORD_BYTES;
      let at = (a + i) * WORD_BYTES;
      while (bytes[at] === bytes[at + distance]) at += 1;
      return (bytes[at] as number) < (bytes[at + distance] as number);
    }
    return this.#keyLength(a) < this.#keyLength(b);
  }

  #keyLength(cell: number): number {
    return this.#records[cell + KEY] as number;
  }

  /** Small log entries share their memory (base/slab.ts). */
  #addSource(data: Uint8Array): void {
    const { buffer } = data;
    if (this.#sources.at(-1) !== buffer) this.#sources.push(buffer);
    this.#data = data;
    this.#dataAt = data.byteOffset;
  }

  #grow(): void {
    const records = new Int32Array(Math.max(WORDS_MIN, Math.ceil(this.end * 1.5)));
    records.set(this.#records);
    this.#records = records;
    this.#bytes = Buffer.from(records.buffer);
  }
}

/** Where the bytes of the cell's key begin. */
function keyAt(cell: number): number {
  return (cell + KEY + 1) * WORD_BYTES;
}
