/**
 * Which slot a key belongs to: CRC16 (XMODEM) of the key, or of its hash tag, modulo 16384, as the Redis Cluster
 * specification says. A hash tag is what stands between the first `{` and the first `}` after it, unless that is empty.
 */
import { copyText } from '../../../base/copy-bytes.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';

const CRC16 = new Uint16Array(256);
for (let index = 0; index < 256; index += 1) {
  let crc = index << 8;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1) & 0xffff;
  CRC16[index] = crc;
}

const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;

/** The slot of the key in bytes[start, end). */
export function slotOf(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0;
  let tagCrc = 0;
  // Where the tag begins; 0 before its brace, and -1 when it has turned out empty.
  let tagStart = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    crc = advanced(crc, byte);
    if (tagStart > 0) {
      if (byte !== BRACE_CLOSE) tagCrc = advanced(tagCrc, byte);
      else if (at > tagStart) return tagCrc & (SLOT_COUNT - 1);
      else tagStart = -1;
    } else if (byte === BRACE_OPEN && tagStart === 0) tagStart = at + 1;
  }
  return crc & (SLOT_COUNT - 1);
}

function advanced(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ (CRC16[(crc >>> 8) ^ byte] as number);
}

const scratch = Buffer.alloc(256);

/** The slot of a key given as a latin1 string. */
export function slotOfString(key: string): number {
  const bytes = key.length <= scratch.length ? scratch : Buffer.allocUnsafe(key.length);
  return slotOf(bytes, 0, copyText(key, bytes, 0));
}
