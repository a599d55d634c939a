/**
 * Changes parts of a string. A large one is cut into pieces (stored-string.ts) at its first such change, and not by SET: most
 * strings are only ever written and read as a whole, which is fastest in one piece.
 */
import { claimRoom, ROOM_DATA_BYTES_MIN } from '../../../base/room-before.ts';
import { threshold } from '../../../base/thresholds.ts';
import { ElementSpace } from '../collections/element-space.ts';
import { newLargeValue } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import { expireOf, hasFlag, headerBytes, typeOf, ValueFlag, ValueType } from '../keys/value.ts';
import { bytesOf, lengthOf, pieceKey, StoredString, type StringPlace } from './stored-string.ts';

const PIECE_BYTES = threshold('redis.stringPieceBytes', 8_192, 3);
/** A string of up to so many pieces is not cut. */
const UNCUT_PIECES = 2;
/** At the least, every longer string has the encoding `raw`. */
const ATTACHED_BYTES_MAX = threshold('redis.attachedStringBytes', 65_536, 44);

/** Nothing is written before `save`. */
export interface StringEditor {
  /** A copy of the bytes [start, end) as far as the string goes. */
  read(start: number, end: number): Buffer;
  /** The bytes lie inside the string. */
  write(offset: number, bytes: Buffer): void;
  save(key: string): void;
}

/** Opens the string with the metadata value `before`, undefined for none, with zeros behind it until it has `bytes_min` bytes. */
export function editString(context: StringPlace, before: Buffer | undefined, bytes_min: number): StringEditor {
  const length = Math.max(lengthOf(before), bytes_min);
  const isInPieces =
    (before !== undefined && hasFlag(before, ValueFlag.elementsOutside)) || length > UNCUT_PIECES * PIECE_BYTES.value;
  return isInPieces ? new PieceEditor(context, before, length) : new PayloadEditor(context, before, length);
}

/** Sets a key to the bytes source[start, end). A large string becomes a single piece, so that listing keys and TTL do not read it. */
export function setString(
  context: StringPlace,
  key: string,
  source: Buffer,
  start: number,
  end: number,
  expire_ms: number,
): void {
  const { keyspace, slot } = context;
  if (end - start <= ATTACHED_BYTES_MAX.value) {
    keyspace.putString(slot, key, source, start, end, expire_ms);
    return;
  }
  const bytes = source.subarray(start, end);
  const owned = (bytes.length >= ROOM_DATA_BYTES_MIN ? claimRoom(bytes, 0) : null) ?? Buffer.from(bytes);
  putDetached(context, key, owned, expire_ms);
}

/** As `setString`, for bytes that a command has made and will not change any more. Their encoding is `raw`. */
export function putComputed(context: StringPlace, key: string, bytes: Buffer, expire_ms: number): void {
  if (bytes.length > ATTACHED_BYTES_MAX.value) {
    putDetached(context, key, bytes, expire_ms);
    return;
  }
  const value = context.keyspace.newValue(ValueType.string, ValueFlag.changedInPlace, expire_ms, bytes.length);
  value.set(bytes, headerBytes(expire_ms));
  context.keyspace.put(context.slot, key, value, expire_ms);
}

function putDetached(context: StringPlace, key: string, bytes: Buffer, expire_ms: number): void {
  const { keyspace, slot } = context;
  // Writing over the old piece leaves nothing to reclaim.
  const id = idOfSinglePiece(keyspace.findStored(slot, key)) ?? keyspace.newCollectionId(slot);
  keyspace.put(slot, key, putSinglePiece(context, id, bytes, expire_ms), expire_ms);
}

function idOfSinglePiece(value: Buffer | undefined): string | undefined {
  if (value === undefined || typeOf(value) !== ValueType.string || !hasFlag(value, ValueFlag.elementsOutside))
    return undefined;
  const { id, count } = readLargeHead(value);
  return count === 1 ? id : undefined;
}

/** Returns the metadata value, which has to be stored. */
function putSinglePiece({ keyspace, slot }: StringPlace, id: string, piece: Buffer, expire_ms: number): Buffer {
  const bytes = piece.length;
  new ElementSpace(keyspace.transaction, slot, id).put(pieceKey(0), piece);
  return newLargeValue(keyspace, ValueType.string, expire_ms, { id, count: 1, bytes, levels: 0, expiring: bytes });
}

/**
 * For a command that writes a metadata value again with another name or expiry time. A large string moves out of it, so that
 * the next such command is cheap. It becomes a single piece, which GET need not copy. The result has to be stored.
 */
export function detachString(context: StringPlace, value: Buffer): Buffer {
  if (typeOf(value) !== ValueType.string || hasFlag(value, ValueFlag.elementsOutside)) return value;
  if (lengthOf(value) <= ATTACHED_BYTES_MAX.value) return value;
  const id = context.keyspace.newCollectionId(context.slot);
  return putSinglePiece(context, id, bytesOf(context, value), expireOf(value));
}

class PayloadEditor implements StringEditor {
  readonly #context: StringPlace;
  readonly #value: Buffer;
  readonly #from: number;

  constructor(context: StringPlace, before: Buffer | undefined, length: number) {
    const expire_ms = before === undefined ? 0 : expireOf(before);
    this.#context = context;
    this.#from = headerBytes(expire_ms);
    this.#value = context.keyspace.newValue(ValueType.string, ValueFlag.changedInPlace, expire_ms, length);
    before?.copy(this.#value, this.#from, this.#from);
    this.#value.fill(0, before?.length ?? this.#from);
  }

  read(start: number, end: number): Buffer {
    return Buffer.from(this.#value.subarray(this.#from + start, this.#from + end));
  }

  write(offset: number, bytes: Buffer): void {
    this.#value.set(bytes, this.#from + offset);
  }

  save(key: string): void {
    this.#context.keyspace.put(this.#context.slot, key, this.#value, expireOf(this.#value));
  }
}

class PieceEditor implements StringEditor {
  readonly #context: StringPlace;
  readonly #before: StoredString;
  readonly #length: number;
  readonly #expire_ms: number;
  readonly #size = PIECE_BYTES.value;
  /** Undefined while the string is not cut into pieces of that size. */
  readonly #id: string | undefined;
  readonly #changed = new Map<number, Buffer>();

  constructor(context: StringPlace, before: Buffer | undefined, length: number) {
    this.#context = context;
    this.#before = new StoredString(context, before);
    this.#length = length;
    this.#expire_ms = before === undefined ? 0 : expireOf(before);
    const head = before !== undefined && hasFlag(before, ValueFlag.elementsOutside) ? readLargeHead(before) : undefined;
    this.#id = head?.expiring === this.#size ? head.id : undefined;
  }

  read(start: number, end: number): Buffer {
    const size = this.#size;
    const bytes = Buffer.alloc(Math.max(0, Math.min(end, this.#length) - start));
    for (let at = start; at < start + bytes.length; at += size - (at % size)) {
      const index = Math.floor(at / size);
      const rest = this.#changed.get(index)?.subarray(at % size) ?? this.#before.read(at, (index + 1) * size);
      rest.copy(bytes, at - start);
    }
    return bytes;
  }

  write(offset: number, bytes: Buffer): void {
    const size = this.#size;
    for (let at = offset; at < offset + bytes.length; at += size - (at % size))
      bytes.copy(this.#change(Math.floor(at / size)), at % size, at - offset);
  }

  #change(index: number): Buffer {
    let piece = this.#changed.get(index);
    if (piece === undefined) {
      const start = index * this.#size;
      piece = Buffer.concat([this.#before.read(start, start + this.#size)], Math.min(this.#size, this.#length - start));
      this.#changed.set(index, piece);
    }
    return piece;
  }

  save(key: string): void {
    const { keyspace, slot } = this.#context;
    const size = this.#size;
    const id = this.#id ?? keyspace.newCollectionId(slot);
    if (this.#id === undefined) for (let index = 0; index * size < this.#before.length; index += 1) this.#change(index);
    const space = new ElementSpace(keyspace.transaction, slot, id);
    for (const [index, piece] of this.#changed) space.put(pieceKey(index), piece);
    const head = { id, count: Math.ceil(this.#length / size), bytes: this.#length, levels: 0, expiring: size };
    keyspace.put(slot, key, newLargeValue(keyspace, ValueType.string, this.#expire_ms, head), this.#expire_ms);
  }
}
