/** Writes the notations of the native protocol (section 3 of its specification) into one buffer that grows. */

import { growBuffer } from '../../../base/grow-buffer.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Cell } from '../types/composite.ts';
import type { DataType } from '../types/data-type.ts';
import { optionBytes } from '../types/option.ts';

/** Small enough for Node's pool of buffers. */
const FIRST_BYTES = threshold('cql.output.firstBytes', 1_024, 16);
const NOTHING = Buffer.alloc(0);
const STRING_BYTES_MAX = 0xffff;
/** The longest encoding of one unit of a JavaScript string. */
const UTF8_BYTES_MAX = 3;

export class ByteWriter {
  /** Made with the first byte: many writers are made, and few of them asked. */
  #bytes: Buffer = NOTHING;
  length = 0;
  readonly #firstBytes: number;

  constructor(firstBytes = FIRST_BYTES.value) {
    this.#firstBytes = firstBytes;
  }

  /** What was written so far; valid until the next write. */
  get written(): Buffer {
    return this.#bytes.subarray(0, this.length);
  }

  /** Takes the buffer away; the next write begins a new one. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.length);
    this.#bytes = NOTHING;
    this.length = 0;
    return taken;
  }

  /** Back to an earlier length. */
  rewind(length: number): void {
    this.length = length;
  }

  byte(value: number): void {
    this.#room(1);
    this.#bytes[this.length] = value;
    this.length += 1;
  }

  short(value: number): void {
    this.#room(2);
    this.length = this.#bytes.writeUInt16BE(value, this.length);
  }

  int(value: number): void {
    this.#room(4);
    this.intAt(this.length, value);
    this.length += 4;
  }

  /** Overwrites an int that was written before. */
  intAt(at: number, value: number): void {
    const bytes = this.#bytes;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
  }

  /** [string]: one that is longer than the notation can say (a name that a client made up) is cut. */
  string(text: string): void {
    const size = Buffer.byteLength(text);
    if (size > STRING_BYTES_MAX) {
      this.string(text.slice(0, Math.floor(STRING_BYTES_MAX / UTF8_BYTES_MAX)));
      return;
    }
    this.short(size);
    this.#text(text, size);
  }

  longString(text: string): void {
    const size = Buffer.byteLength(text);
    this.int(size);
    this.#text(text, size);
  }

  stringList(texts: readonly string[]): void {
    this.short(texts.length);
    for (const text of texts) this.string(text);
  }

  stringMultimap(map: Readonly<Record<string, readonly string[]>>): void {
    const entries = Object.entries(map);
    this.short(entries.length);
    for (const [key, values] of entries) {
      this.string(key);
      this.stringList(values);
    }
  }

  /** [bytes]: null is a length of -1. */
  bytes(value: Cell): void {
    if (value === null) {
      this.int(-1);
      return;
    }
    this.int(value.length);
    this.raw(value);
  }

  shortBytes(value: Buffer): void {
    this.short(value.length);
    this.raw(value);
  }

  /** [inet]: an address of 4 or 16 bytes, and a port. */
  inet(address: Buffer, port: number): void {
    this.byte(address.length);
    this.raw(address);
    this.int(port);
  }

  raw(bytes: Uint8Array): void {
    this.#room(bytes.length);
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** [option]: a type, as the version of the protocol has it. */
  type(type: DataType, version: number): void {
    this.raw(optionBytes(type, version));
  }

  #text(text: string, size: number): void {
    this.#room(size);
    this.#bytes.write(text, this.length, size, 'utf8');
    this.length += size;
  }

  #room(size: number): void {
    if (this.length + size <= this.#bytes.length) return;
    this.#bytes = growBuffer(this.#bytes, this.length, Math.max(this.#firstBytes, this.length + size));
  }
}
