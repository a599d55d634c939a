/**
 * A hash table from keys to parts of buffers, outside the JavaScript heap: the garbage collector sees a few arrays however many keys
 * there are, and a key that is not there costs one cache miss. Open addressing with linear probing. Keys are numbered as they come and
 * never leave: a table is forgotten as a whole.
 */
import { randomInt } from 'node:crypto';
import { copyBytes, copyText } from '../base/copy-bytes.ts';
import type { ByteKey } from './ordered-store.ts';

/** What `find` gives for a key that is not there. */
export const NO_CELL = -1;

/** A slot is the key's hash and its number plus one. */
const SLOT_WORDS = 2;
/** A record is where the key begins (it ends where the next begins), and the value's source, start and end. */
const RECORD_WORDS = 4;
const SOURCE = 1;
const FROM = 2;
const TO = 3;
const NO_SOURCE = -1;
const CAPACITY_MIN = 6;
const KEY_BYTES_MIN = 256;
const POINTER_BYTES = 8;
/** Clients choose the keys, and must not know which of them collide. Only time may depend on it: the simulator replays by its own seed. */
const SEED = randomInt(2 ** 30);

// Most tablets are idle, and their tables empty.
const NO_SLOTS = new Int32Array(SLOT_WORDS);
const NO_RECORDS = new Int32Array(RECORD_WORDS);
const NO_KEYS = Buffer.alloc(0);

export class KeyTable {
  size = 0;
  /** Without the sources. */
  memoryBytes = 0;
  #capacity = 0;
  #slots = NO_SLOTS;
  #records = NO_RECORDS;
  #keys = NO_KEYS;
  readonly #sources: Buffer[] = [];

  /** The number of the key, whose `hashOfKey` is `hash`. */
  find(key: ByteKey, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    for (let at = (hash << 1) & mask; slots[at + 1] !== 0; at = (at + SLOT_WORDS) & mask) {
      const cell = (slots[at + 1] as number) - 1;
      if (slots[at] === hash && this.#isKey(cell, key)) return cell;
    }
    return NO_CELL;
  }

  /** As `find`, for the key data[from, to) and its `hashOfBytes`. */
  findBytes(data: Uint8Array, from: number, to: number, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    for (let at = (hash << 1) & mask; slots[at + 1] !== 0; at = (at + SLOT_WORDS) & mask) {
      const cell = (slots[at + 1] as number) - 1;
      if (slots[at] === hash && this.#isBytes(cell, data, from, to)) return cell;
    }
    return NO_CELL;
  }

  /** Adds a key that is not there, without a value. */
  add(key: ByteKey, hash: number): number {
    const at = this.#append(key.length, hash);
    copyText(key, this.#keys, at);
    return this.size - 1;
  }

  addBytes(data: Uint8Array, from: number, to: number, hash: number): number {
    const at = this.#append(to - from, hash);
    copyBytes(data, from, to, this.#keys, at);
    return this.size - 1;
  }

  /** The value is source[from, to), which nobody changes any more. The table holds every source that it has ever had. */
  set(cell: number, source: Buffer | null, from: number, to: number): void {
    const sources = this.#sources;
    if (source !== null && (sources.length === 0 || sources[sources.length - 1] !== source)) {
      sources.push(source);
      this.memoryBytes += POINTER_BYTES;
    }
    const at = cell * RECORD_WORDS;
    this.#records[at + SOURCE] = source === null ? NO_SOURCE : sources.length - 1;
    this.#records[at + FROM] = from;
    this.#records[at + TO] = to;
  }

  hasValue(cell: number): boolean {
    return this.#records[cell * RECORD_WORDS + SOURCE] !== NO_SOURCE;
  }

  /** Null when the key has none. */
  value(cell: number): Buffer | null {
    return this.source(cell)?.subarray(this.from(cell), this.to(cell)) ?? null;
  }

  source(cell: number): Buffer | null {
    const index = this.#records[cell * RECORD_WORDS + SOURCE] as number;
    return index === NO_SOURCE ? null : (this.#sources[index] as Buffer);
  }

  from(cell: number): number {
    return this.#records[cell * RECORD_WORDS + FROM] as number;
  }

  to(cell: number): number {
    return this.#records[cell * RECORD_WORDS + TO] as number;
  }

  key(cell: number): ByteKey {
    return this.#keys.latin1Slice(this.#keyAt(cell), this.#keyAt(cell + 1));
  }

  /** The first `length` bytes of the key, at most six, as a number; a shorter key counts as if zeros followed. */
  prefix(cell: number, length: number): number {
    const from = this.#keyAt(cell);
    const end = this.#keyAt(cell + 1);
    let prefix = 0;
    for (let at = from; at < from + length; at += 1)
      prefix = prefix * 256 + (at < end ? (this.#keys[at] as number) : 0);
    return prefix;
  }

  /** Whether the key of `a` comes before that of `b`. They have the same `prefix` of length `alike`. */
  isBefore(a: number, b: number, alike: number): boolean {
    const keys = this.#keys;
    const aFrom = this.#keyAt(a);
    const bFrom = this.#keyAt(b);
    const aLength = this.#keyAt(a + 1) - aFrom;
    const bLength = this.#keyAt(b + 1) - bFrom;
    const length = Math.min(aLength, bLength);
    for (let i = alike; i < length; i += 1) {
      const difference = (keys[aFrom + i] as number) - (keys[bFrom + i] as number);
      if (difference !== 0) return difference < 0;
    }
    return aLength < bLength;
  }

  #keyAt(cell: number): number {
    return this.#records[cell * RECORD_WORDS] as number;
  }

  #isKey(cell: number, key: ByteKey): boolean {
    const keys = this.#keys;
    const at = this.#keyAt(cell);
    if (this.#keyAt(cell + 1) - at !== key.length) return false;
    for (let i = 0; i < key.length; i += 1) if (keys[at + i] !== key.charCodeAt(i)) return false;
    return true;
  }

  #isBytes(cell: number, data: Uint8Array, from: number, to: number): boolean {
    const keys = this.#keys;
    const at = this.#keyAt(cell);
    const length = to - from;
    if (this.#keyAt(cell + 1) - at !== length) return false;
    for (let i = 0; i < length; i += 1) if (keys[at + i] !== data[from + i]) return false;
    return true;
  }

  /** Makes the next record, and returns where its key is to be written. */
  #append(keyBytes: number, hash: number): number {
    if (this.size === this.#capacity) this.#grow();
    const cell = this.size;
    const at = this.#keyAt(cell);
    if (at + keyBytes > this.#keys.length) {
      const keys = Buffer.allocUnsafeSlow(Math.max(KEY_BYTES_MIN, Math.ceil((at + keyBytes) * 1.5)));
      this.#keys.copy(keys, 0, 0, at);
      this.memoryBytes += keys.length - this.#keys.length;
      this.#keys = keys;
    }
    this.size += 1;
    this.#records[cell * RECORD_WORDS + SOURCE] = NO_SOURCE;
    this.#records[this.size * RECORD_WORDS] = at + keyBytes;
    place(this.#slots, hash, this.size);
    return at;
  }

  #grow(): void {
    const more = Math.max(CAPACITY_MIN, this.#capacity);
    this.#capacity += more;
    this.memoryBytes += (more * RECORD_WORDS + slotWords(more)) * Int32Array.BYTES_PER_ELEMENT;
    const records = new Int32Array((this.#capacity + 1) * RECORD_WORDS);
    records.set(this.#records);
    this.#records = records;
    const old = this.#slots;
    this.#slots = new Int32Array(slotWords(this.#capacity));
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      if (old[at + 1] !== 0) place(this.#slots, old[at] as number, old[at + 1] as number);
    }
  }
}

/** At most three of four slots are taken, and their number is a power of two. */
function slotWords(capacity: number): number {
  return (capacity / 3) * 4 * SLOT_WORDS;
}

function place(slots: Int32Array, hash: number, mark: number): void {
  const mask = slots.length - SLOT_WORDS;
  let at = (hash << 1) & mask;
  while (slots[at + 1] !== 0) at = (at + SLOT_WORDS) & mask;
  slots[at] = hash;
  slots[at + 1] = mark;
}

/** Jenkins's one-at-a-time hash, in 30 bits so that it is a small integer to V8. */
export function hashOfKey(key: ByteKey): number {
  let hash = SEED;
  for (let at = 0; at < key.length; at += 1) hash = mixed(hash, key.charCodeAt(at));
  return finished(hash);
}

/** The same as `hashOfKey` of those bytes. */
export function hashOfBytes(data: Uint8Array, from: number, to: number): number {
  let hash = SEED;
  for (let at = from; at < to; at += 1) hash = mixed(hash, data[at] as number);
  return finished(hash);
}

export function hashOfNumber(value: number): number {
  return finished(mixed(mixed(SEED, value), 0));
}

function mixed(hash: number, byte: number): number {
  const sum = Math.imul((hash + byte) | 0, 1_025);
  return sum ^ (sum >>> 6);
}

function finished(hash: number): number {
  const sum = Math.imul(hash, 9);
  return Math.imul(sum ^ (sum >>> 11), 32_769) >>> 2;
}
