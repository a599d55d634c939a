/** LZF, by which Redis compresses longer strings in RDB and DUMP (liblzf's format). Only reading: we write them plain. */
import { copyBytes } from '../../../base/copy-bytes.ts';
import { RdbError } from './rdb-error.ts';

const LITERAL_MAX = 32;
const LONG_LENGTH = 7;

/**
 * Control byte below 32: so many literal bytes and one more follow. Otherwise a copy from before: three bits of length
 * (7: one more byte of it), five bits and a byte of distance.
 */
export function decompressLzf(source: Buffer, length: number): Buffer {
  const target = Buffer.allocUnsafe(length);
  let from = 0;
  let to = 0;
  while (from < source.length) {
    const control = source[from++] as number;
    if (control < LITERAL_MAX) {
      const end = from + control + 1;
      if (end > source.length || to + control >= length) throw new RdbError('a compressed string is too long');
      to = copyBytes(source, from, end, target, to);
      from = end;
      continue;
    }
    let count = control >>> 5;
    if (from + (count === LONG_LENGTH ? 2 : 1) > source.length) throw new RdbError('a compressed string is cut off');
    if (count === LONG_LENGTH) count += source[from++] as number;
    count += 2;
    let copyFrom = to - ((control & 0x1f) << 8) - (source[from++] as number) - 1;
    if (copyFrom < 0 || to + count > length) throw new RdbError('a compressed string points outside');
    // Byte by byte: the copy may run into what it writes.
    for (; count > 0; count -= 1, copyFrom += 1, to += 1) target[to] = target[copyFrom] as number;
  }
  if (to !== length) throw new RdbError('a compressed string is too short');
  return target;
}
