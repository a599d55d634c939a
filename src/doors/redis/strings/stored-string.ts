/**
 * Reads a string. It is the payload of its metadata value, or it may lie in pieces of one size:
 *
 *   's' | index u32   -> the bytes from index * size on. What a piece lacks is zeros, and so is a missing piece.
 *
 * In the large head (payload.ts), `bytes` is the string's length, `expiring` the size of a piece, and `count` the number of
 * pieces, missing ones included.
 */
import { ElementSpace } from '../collections/element-space.ts';
import { numberedKey, numberOfKey } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { hasFlag, payloadStart, ValueFlag } from '../keys/value.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';

const EMPTY = Buffer.alloc(0);

export interface StringPlace {
  readonly keyspace: Keyspace;
  readonly slot: number;
}

export const pieceKey = (index: number): string => numberedKey('s', index);

export class StoredString {
  readonly length: number;
  readonly #space: ElementSpace | undefined;
  readonly #pieceBytes: number = 0;
  readonly #value: Buffer;
  /** The piece that was read last. */
  #index = -1;
  #piece: Buffer = EMPTY;

  /** `value`: the metadata value. A key that is not there reads as empty. */
  constructor({ keyspace, slot }: StringPlace, value: Buffer | undefined) {
    this.#value = value ?? EMPTY;
    this.length = lengthOf(value);
    if (value === undefined || !hasFlag(value, ValueFlag.elementsOutside)) return;
    const { id, expiring } = readLargeHead(value);
    this.#space = new ElementSpace(keyspace.transaction, slot, id);
    this.#pieceBytes = expiring;
  }

  /** The bytes [start, end) as far as the string goes. They must not be changed. */
  read(start = 0, end = this.length): Buffer {
    const length = Math.min(end, this.length) - start;
    if (length <= 0) return EMPTY;
    if (this.#space !== undefined) return this.#readPieces(this.#space, start, length);
    const from = payloadStart(this.#value) + start;
    return this.#value.subarray(from, from + length);
  }

  /** Fills `target` with the bytes from `start` on, and with zeros behind the end of the string. */
  copyTo(target: Buffer, start: number): void {
    target.fill(0, this.read(start, start + target.length).copy(target));
  }

  #readPieces(space: ElementSpace, start: number, length: number): Buffer {
    const size = this.#pieceBytes;
    const first = Math.floor(start / size);
    const last = Math.floor((start + length - 1) / size);
    if (first === last) {
      if (this.#index !== first) this.#piece = space.get(pieceKey(first)) ?? EMPTY;
      this.#index = first;
      const part = this.#piece.subarray(start % size, (start % size) + length);
      return part.length === length ? part : Buffer.concat([part], length);
    }
    const bytes = Buffer.alloc(length);
    space.scan(pieceKey(first), pieceKey(last + 1), false, (key, piece) => {
      const at = numberOfKey(key) * size - start;
      if (at + piece.length > 0) piece.copy(bytes, Math.max(0, at), Math.max(0, -at));
      return true;
    });
    return bytes;
  }
}

export function lengthOf(value: Buffer | undefined): number {
  if (value === undefined) return 0;
  return hasFlag(value, ValueFlag.elementsOutside) ? readLargeHead(value).bytes : value.length - payloadStart(value);
}

/** The whole string, which must not be changed. */
export function bytesOf(place: StringPlace, value: Buffer | undefined): Buffer {
  return new StoredString(place, value).read();
}

export function replyString(
  { reply, keyspace }: { readonly reply: ReplyWriter; readonly keyspace: Keyspace },
  slot: number,
  value: Buffer,
): void {
  if (hasFlag(value, ValueFlag.elementsOutside)) reply.bulk(bytesOf({ keyspace, slot }, value));
  else reply.bulkSlice(value, payloadStart(value), value.length);
}
