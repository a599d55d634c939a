/** The CRC-32 of a key and its value in the store. The key belongs to it: a value that is found under another key is damage. */
import { crc32 } from 'node:zlib';
import type { ByteKey } from '../ordered-store.ts';

/** Up to this a loop is faster than the call of `crc32` with the view that it needs. */
const LOOP_BYTES_MAX = 128;
/** More than LMDB's longest key. */
const keyBytes = Buffer.allocUnsafeSlow(4_096);

/** Table n is for a byte with n more behind it, so that four are taken in one step ("slicing by four"). */
const TABLES = Int32Array.from({ length: 4 * 256 }, (_, index) => {
  let crc = index & 0xff;
  for (let bits = 8 * (1 + (index >> 8)); bits > 0; bits -= 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0);
  return crc;
});

/** What `crc32` goes on from. */
export function checksumOfKey(key: ByteKey): number {
  return ~stateAfter(key) >>> 0;
}

/** Of the key and bytes[from, to), as a signed number. */
export function checksumOf(key: ByteKey, bytes: Uint8Array, from: number, to: number): number {
  if (to - from > LOOP_BYTES_MAX) return crc32(bytes.subarray(from, to), checksumOfKey(key)) | 0;
  return ~advanced(stateAfter(key), bytes, from, to);
}

function stateAfter(key: ByteKey): number {
  return advanced(-1, keyBytes, 0, keyBytes.latin1Write(key, 0));
}

function advanced(state: number, bytes: Uint8Array, from: number, to: number): number {
  const tables = TABLES;
  let crc = state;
  let at = from;
  for (; at + 4 <= to; at += 4) {
    crc =
      (tables[768 + ((crc ^ (bytes[at] as number)) & 0xff)] as number) ^
      (tables[512 + (((crc >>> 8) ^ (bytes[at + 1] as number)) & 0xff)] as number) ^
      (tables[256 + (((crc >>> 16) ^ (bytes[at + 2] as number)) & 0xff)] as number) ^
      (tables[(crc >>> 24) ^ (bytes[at + 3] as number)] as number);
  }
  for (; at < to; at += 1) crc = (tables[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return crc;
}
