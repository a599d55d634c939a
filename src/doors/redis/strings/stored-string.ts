/**
 * Reads a string. It is the payload of its metadata value, or it may lie in pieces of one size:
 *
 *   's' | index u32   -> the bytes from index * size on. What a piece lacks is zeros, and so is a missing piece.
 *
 * In the large head (payload.ts), `bytes` is the string's length, `expiring` the size of a piece, and `count` the number of
 * pieces, missing ones included.
 */
import { threshold } from '../../../base/thresholds.ts';
import { ElementSpace } from '../collections/element-space.ts';
import { numberedKey, numberOfKey } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { hasFlag, payloadStart, ValueFlag } from '../keys/value.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';

const EMPTY = Buffer.alloc(0);
/** Up to so many pieces are looked up one by one, so the read cache has them. A string of more may be mostly gaps, which only a scan skips. */
export const LOOKED_UP_PIECES = threshold('redis.lookedUpPieces', 2_048);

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
    if (this.#space === undefined) {
      const from = payloadStart(this.#value) + start;
      return this.#value.subarray(from, from + length);
    }
    const size = this.#pieceBytes;
    const from = start % size;
    if (from + length <= size) {
      const piece = this.#pieceAt(Math.floor(start / size));
      if (from + length <= piece.length) return piece.subarray(from, from + length);
    }
    const bytes = Buffer.allocUnsafe(length);
    this.copyTo(bytes, start);
    return bytes;
  }

  /** Fills `target` with the bytes from `start` on, and with zeros behind the end of the string. */
  copyTo(target: Buffer, start: number): void {
    const end = Math.min(start + target.length, this.length);
    let filled = 0;
    const take = (offset: number, piece: Buffer): void => {
      const at = offset - start;
      const isInside = at >= 0 && at + piece.length <= target.length;
      const part = isInside ? piece : piece.subarray(Math.max(0, -at), target.length - at);
      if (at > filled) target.fill(0, filled, at);
      target.set(part, Math.max(0, at));
      filled = Math.max(0, at) + part.length;
    };
    if (this.#space === undefined) take(start, this.read(start, end));
    else if (start < end) this.#visitPieces(this.#space, start, end, take);
    target.fill(0, filled);
  }

  /** Those with any of the bytes [start, end), ascending. */
  #visitPieces(space: ElementSpace, start: number, end: number, visit: (offset: number, piece: Buffer) => void): void {
    const size = this.#pieceBytes;
    const first = Math.floor(start / size);
    const count = Math.ceil(end / size) - first;
    if (count > 1 && this.length > LOOKED_UP_PIECES.value * size) {
      space.scan(pieceKey(first), pieceKey(first + count), false, (key, piece) => {
        visit(numberOfKey(key) * size, piece);
        return true;
      });
      return;
    }
    if (count > 1) space.fetch(() => Array.from({ length: count }, (_, at) => pieceKey(first + at)));
    for (let index = first; index < first + count; index += 1) visit(index * size, this.#pieceAt(index));
  }

  #pieceAt(index: number): Buffer {
    if (this.#index !== index) this.#piece = this.#space?.get(pieceKey(index)) ?? EMPTY;
    this.#index = index;
    return this.#piece;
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
