/**
 * Writes strings, and changes parts of them. A large one is cut into small pieces (stored-string.ts) at its first such change, and not by
 * SET: most strings are only ever written and read as a whole, which is fastest in few pieces.
 */
import { claimRoom, ROOM_DATA_BYTES_MIN } from '../../../base/room-before.ts';
import { threshold } from '../../../base/thresholds.ts';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { ElementSpace } from '../collections/element-space.ts';
import { newLargeValue } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import { expireOf, hasFlag, headerBytes, typeOf, ValueFlag, ValueType } from '../keys/value.ts';
import { bytesOf, LOOKED_UP_PIECES, lengthOf, pieceKey, StoredString, type StringPlace } from './stored-string.ts';

/** What a change of one byte logs. With less, each read of the whole string would pay more than a change saves. */
const PIECE_BYTES = threshold('redis.stringPieceBytes', 2_048, 3);
/**
 * Pieces are so many times as large in a string that would have very many, and below cluster version 7: release 0.6 would cut a string
 * with any other size anew, and fill its gaps.
 */
const WIDE_FACTOR = 4;
/** Of a string that is written as a whole. They fit into the read cache, and bound what a read of a part takes from the store. */
const LONG_PIECE_BYTES = threshold('redis.longStringPieceBytes', 2 * 1_048_576, 22);
/** A string of up to so many pieces is not cut. */
const UNCUT_PIECES = 2;
/** At the least, every longer string has the encoding `raw`. */
const ATTACHED_BYTES_MAX = threshold('redis.attachedStringBytes', 65_536, 44);

export interface WrittenPlace extends StringPlace {
  hasVersion(version: ClusterVersion): boolean;
}

/** Nothing is written before `save`. */
export interface StringEditor {
  /** A copy of the bytes [start, end) as far as the string goes. */
  read(start: number, end: number): Buffer;
  /** This byte, and those of `write`, lie inside the string. */
  byteAt(offset: number): number;
  write(offset: number, bytes: Buffer): void;
  save(key: string): void;
}

/** Opens the string with the metadata value `before`, undefined for none, with zeros behind it until it has `bytes_min` bytes. */
export function editString(context: WrittenPlace, before: Buffer | undefined, bytes_min: number): StringEditor {
  const length = Math.max(lengthOf(before), bytes_min);
  const isNarrow = length <= LOOKED_UP_PIECES.value * PIECE_BYTES.value && context.hasVersion(ClusterVersion.v0_7);
  const size = PIECE_BYTES.value * (isNarrow ? 1 : WIDE_FACTOR);
  const isInPieces =
    (before !== undefined && hasFlag(before, ValueFlag.elementsOutside)) || length > UNCUT_PIECES * size;
  return isInPieces ? new PieceEditor(context, before, length, size) : new PayloadEditor(context, before, length);
}

/** Sets a key to the bytes source[start, end). A large string lies outside its metadata, so that listing keys and TTL do not read it. */
export function setString(
  context: WrittenPlace,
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
export function putComputed(context: WrittenPlace, key: string, bytes: Buffer, expire_ms: number): void {
  if (bytes.length > ATTACHED_BYTES_MAX.value) {
    putDetached(context, key, bytes, expire_ms);
    return;
  }
  const value = context.keyspace.newValue(ValueType.string, ValueFlag.changedInPlace, expire_ms, bytes.length);
  value.set(bytes, headerBytes(expire_ms));
  context.keyspace.put(context.slot, key, value, expire_ms);
}

function putDetached(context: WrittenPlace, key: string, bytes: Buffer, expire_ms: number): void {
  const { keyspace, slot } = context;
  // Writing over the old piece leaves nothing to reclaim.
  const id = idOfSinglePiece(keyspace.findStored(slot, key));
  keyspace.put(slot, key, putWhole(context, id, bytes, expire_ms), expire_ms);
}

function idOfSinglePiece(value: Buffer | undefined): string | undefined {
  if (value === undefined || typeOf(value) !== ValueType.string || !hasFlag(value, ValueFlag.elementsOutside))
    return undefined;
  const { id, count } = readLargeHead(value);
  return count === 1 ? id : undefined;
}

/** As a single piece, which GET need not copy, or else in long ones. Returns the metadata value, which has to be stored. */
function putWhole(context: WrittenPlace, oldId: string | undefined, whole: Buffer, expire_ms: number): Buffer {
  const { keyspace, slot } = context;
  const bytes = whole.length;
  const isCut = bytes > UNCUT_PIECES * LONG_PIECE_BYTES.value && context.hasVersion(ClusterVersion.v0_7);
  const size = isCut ? LONG_PIECE_BYTES.value : bytes;
  const id = oldId ?? keyspace.newCollectionId(slot);
  const space = new ElementSpace(keyspace.transaction, slot, id);
  const count = Math.ceil(bytes / size);
  for (let index = 0; index < count; index += 1)
    space.put(pieceKey(index), whole.subarray(index * size, (index + 1) * size));
  return newLargeValue(keyspace, ValueType.string, expire_ms, { id, count, bytes, levels: 0, expiring: size });
}

/**
 * For a command that writes a metadata value again with another name or expiry time. A large string moves out of it, so that
 * the next such command is cheap. The result has to be stored.
 */
export function detachString(context: WrittenPlace, value: Buffer): Buffer {
  if (typeOf(value) !== ValueType.string || hasFlag(value, ValueFlag.elementsOutside)) return value;
  if (lengthOf(value) <= ATTACHED_BYTES_MAX.value) return value;
  return putWhole(context, undefined, bytesOf(context, value), expireOf(value));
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

  byteAt(offset: number): number {
    return this.#value[this.#from + offset] as number;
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
  readonly #size: number;
  /** Undefined while the string is not cut into pieces of that size. */
  readonly #id: string | undefined;
  readonly #changed = new Map<number, Buffer>();
  readonly #read = new Map<number, Buffer>();

  /** `size`: that of the pieces, unless the string has small ones already. */
  constructor(context: StringPlace, before: Buffer | undefined, length: number, size: number) {
    this.#context = context;
    this.#before = new StoredString(context, before);
    this.#length = length;
    this.#expire_ms = before === undefined ? 0 : expireOf(before);
    const head = before !== undefined && hasFlag(before, ValueFlag.elementsOutside) ? readLargeHead(before) : undefined;
    const isCut = head !== undefined && head.expiring <= WIDE_FACTOR * PIECE_BYTES.value;
    this.#size = isCut ? head.expiring : size;
    this.#id = isCut ? head.id : undefined;
  }

  read(start: number, end: number): Buffer {
    const size = this.#size;
    const bytes = Buffer.alloc(Math.max(0, Math.min(end, this.#length) - start));
    for (let at = start; at < start + bytes.length; at += size - (at % size))
      this.#pieceAt(Math.floor(at / size))
        .subarray(at % size)
        .copy(bytes, at - start);
    return bytes;
  }

  byteAt(offset: number): number {
    return this.#pieceAt(Math.floor(offset / this.#size))[offset % this.#size] ?? 0;
  }

  #pieceAt(index: number): Buffer {
    let piece = this.#changed.get(index) ?? this.#read.get(index);
    if (piece === undefined) {
      piece = this.#before.read(index * this.#size, (index + 1) * this.#size);
      this.#read.set(index, piece);
    }
    return piece;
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
      piece = Buffer.allocUnsafe(Math.min(this.#size, this.#length - start));
      this.#before.copyTo(piece, start);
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
