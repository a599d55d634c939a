/**
 * The unit that is read, checked and compressed (docs/internals/store-format.md).
 *
 *   as stored   contents, perhaps compressed | 0 plain or 1 LZ4, u8 | CRC-32 u32
 *   an entry    bytes shared with the key before | further bytes of the key | 0 deleted, or the value's length + 1 | those bytes | value
 */
import { crc32 } from 'node:zlib';
import { copyBytes } from '../../base/copy-bytes.ts';
import { lazyPackage } from '../../base/lazy-package.ts';
import { putVarint } from '../varint.ts';
import type { KeyBytes } from './key-bytes.ts';

export const TRAILER_BYTES = 5;
const PLAIN = 0;
const LZ4 = 1;
/** The plain length. */
export const LZ4_HEADER_BYTES = 4;
const COMPRESSED_BYTES_MIN = 128;
/** A larger value would stop the serving thread at each read. */
export const COMPRESSED_BYTES_MAX = 1024 * 1024;
/** What saves less is not worth the time of its readers. */
const COMPRESSED_SHARE_MAX = 7 / 8;
/** Three numbers. */
export const ENTRY_HEADER_BYTES_MAX = 15;

export const lz4 = lazyPackage<typeof import('lz4-napi')>('lz4-napi');

/** What the checksums of a file begin with. With the position it exposes a block that was written to another place. */
export function saltOf(fileName: string): number {
  return crc32(fileName);
}

/** The block as it is stored at `position`, in two pieces. The first may be `contents` itself. */
export function sealBlock(contents: Buffer, salt: number, position: number, mayCompress: boolean): [Buffer, Buffer] {
  const isTried = mayCompress && contents.length >= COMPRESSED_BYTES_MIN && contents.length <= COMPRESSED_BYTES_MAX;
  const compressed = isTried ? lz4().compressSync(contents) : contents;
  const body = compressed.length <= contents.length * COMPRESSED_SHARE_MAX ? compressed : contents;
  return withTrailer(body, body === contents ? PLAIN : LZ4, salt, position);
}

/** As `sealBlock`, of a block that is stored elsewhere and has been checked. */
export function resealBlock(stored: Buffer, salt: number, position: number): [Buffer, Buffer] {
  const end = stored.length - TRAILER_BYTES;
  return withTrailer(stored.subarray(0, end), stored[end] as number, salt, position);
}

function withTrailer(body: Buffer, kind: number, salt: number, position: number): [Buffer, Buffer] {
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
  return hasChecksum(stored, body, salt, position) ? body : null;
}

/** `body` is `stored` without its trailer. */
export function hasChecksum(stored: Buffer, body: Buffer, salt: number, position: number): boolean {
  return checksumOf(body, stored[body.length] as number, salt, position) === stored.readUInt32LE(body.length + 1);
}

export function isCompressed(stored: Buffer): boolean {
  return stored[stored.length - TRAILER_BYTES] === LZ4;
}

/** How long the contents of a block are that has been checked. */
export function plainBytesOf(stored: Buffer): number {
  return isCompressed(stored) ? stored.readUInt32LE(0) : stored.length - TRAILER_BYTES;
}

/** The contents, which may be a view of `stored`; null when it is damaged. */
export function openBlock(stored: Buffer, salt: number, position: number): Buffer | null {
  const body = checkedBody(stored, salt, position);
  return body !== null && isCompressed(stored) ? lz4().uncompressSync(body) : body;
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
