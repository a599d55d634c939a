/**
 * The unit that is read, checked and compressed (docs/internals/store-format.md).
 *
 *   as stored   contents, perhaps compressed | 0 plain or 1 LZ4, u8 | CRC-32 u32
 *   an entry    bytes shared with the key before | further bytes of the key | 0 deleted, or the value's length + 1 | those bytes | value
 */
import { crc32 } from 'node:zlib';
import { copyBytes } from '../../base/copy-bytes.ts';
import { lazyPackage } from '../../base/lazy-package.ts';
import { getVarint, putVarint } from '../varint.ts';
import { KeyBytes } from './key-bytes.ts';

const TRAILER_BYTES = 5;
const PLAIN = 0;
const LZ4 = 1;
const COMPRESSED_BYTES_MIN = 128;
/** A larger value would stop the serving thread at each read. */
export const COMPRESSED_BYTES_MAX = 1024 * 1024;
/** What saves less is not worth the time of its readers. */
const COMPRESSED_SHARE_MAX = 7 / 8;
/** Three numbers. */
export const ENTRY_HEADER_BYTES_MAX = 15;

const lz4 = lazyPackage<typeof import('lz4-napi')>('lz4-napi');

/** What the checksums of a file begin with. With the position it exposes a block that was written to another place. */
export function saltOf(fileName: string): number {
  return crc32(fileName);
}

/** The block as it is stored at `position`, in two pieces. The first may be `contents` itself. */
export function sealBlock(contents: Buffer, salt: number, position: number, mayCompress: boolean): [Buffer, Buffer] {
  const isTried = mayCompress && contents.length >= COMPRESSED_BYTES_MIN && contents.length <= COMPRESSED_BYTES_MAX;
  const compressed = isTried ? lz4().compressSync(contents) : contents;
  const body = compressed.length <= contents.length * COMPRESSED_SHARE_MAX ? compressed : contents;
  const kind = body === contents ? PLAIN : LZ4;
  const trailer = Buffer.allocUnsafe(TRAILER_BYTES);
  trailer[0] = kind;
  trailer.writeUInt32LE(checksumOf(body, kind, salt, position), 1);
  return [body, trailer];
}

/** Null when `stored` is not what was written at `position`. */
export function checkedBody(stored: Buffer, salt: number, position: number): Buffer | null {
  const end = stored.length - TRAILER_BYTES;
  if (end < 0) return null;
  const body = stored.subarray(0, end);
  return checksumOf(body, stored[end] as number, salt, position) === stored.readUInt32LE(end + 1) ? body : null;
}

/** The contents, which may be a view of `stored`; null when it is damaged. */
export function openBlock(stored: Buffer, salt: number, position: number): Buffer | null {
  const body = checkedBody(stored, salt, position);
  return body === null || stored[body.length] === PLAIN ? body : lz4().uncompressSync(body);
}

function checksumOf(body: Buffer, kind: number, salt: number, position: number): number {
  // For no bytes at all, zlib may give 0 in place of what it began with.
  const start = (salt + position) >>> 0;
  return ((body.length === 0 ? start : crc32(body, start)) ^ kind) >>> 0;
}

/** Appends an entry at `position`, and returns where it ends. */
export function putEntry(
  out: Buffer,
  position: number,
  key: KeyBytes,
  shared: number,
  value: Uint8Array | null,
): number {
  let at = putVarint(out, position, shared);
  at = putVarint(out, at, key.length - shared);
  at = putVarint(out, at, value === null ? 0 : value.length + 1);
  for (let from = shared; from < key.length; from += 1, at += 1) out[at] = key.bytes[from] as number;
  return value === null ? at : copyBytes(value, 0, value.length, out, at);
}

/** Walks through the entries of a block whose checksum was right. */
export class EntryReader {
  readonly key = new KeyBytes();
  /** The value is contents[valueAt, at); -1 for a deletion. */
  valueAt = -1;
  at = 0;
  #contents: Buffer = this.key.bytes;

  open(contents: Buffer): this {
    this.#contents = contents;
    this.at = 0;
    return this;
  }

  /** False at the end. */
  next(): boolean {
    const contents = this.#contents;
    if (this.at === contents.length) return false;
    const { key } = this;
    const shared = this.#number();
    key.length = shared + this.#number();
    const valueCode = this.#number();
    let { at } = this;
    for (let to = shared; to < key.length; to += 1, at += 1) key.bytes[to] = contents[at] as number;
    this.valueAt = valueCode === 0 ? -1 : at;
    this.at = valueCode === 0 ? at : at + valueCode - 1;
    return true;
  }

  /** Goes on to the first entry that is not before `sought`. False when there is none. */
  seek(sought: KeyBytes): boolean {
    while (this.next()) if (sought.compare(this.key.bytes, 0, this.key.length) <= 0) return true;
    return false;
  }

  #number(): number {
    const first = this.#contents[this.at] as number;
    if (first >= 0x80) return getVarint(this.#contents, this, this.#contents.length);
    this.at += 1;
    return first;
  }
}
