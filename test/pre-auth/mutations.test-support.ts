/** What a seed makes of the bytes of a client: some are changed, left out, doubled, or mixed with those of another message. */
import type { Prng } from '../../src/base/prng.ts';

const BYTES = [0x00, 0x01, 0x0a, 0x0d, 0x20, 0x2a, 0x24, 0x3a, 0x7f, 0x80, 0xff];
/** Where lengths and counts go wrong. */
const NUMBERS = [
  -(2 ** 31),
  -2,
  -1,
  0,
  1,
  2,
  4,
  8,
  9,
  127,
  128,
  255,
  256,
  32_767,
  65_535,
  65_536,
  2 ** 24,
  2 ** 31 - 1,
];
const DIGITS = ['-1', '0', '00', '1', '9', '10', '11', '65536', '1048577', '2147483647', '4294967296', '1e9', '0x10'];
const DIGITS_LATE = ['99999999999999999999', '9007199254740993', '-9223372036854775809', 'NaN', '+5', ''];
const REPEATS_MAX = 2_000;
const REPEATED_BYTES_MAX = 64 * 1_024;

export function mutate(bytes: Buffer, others: readonly Buffer[], prng: Prng): Buffer {
  let result = bytes;
  // Every fourth is as a client would send it, so that what comes behind it is reached.
  for (let left = prng.below(4); left > 0; left -= 1) result = change(result, others, prng);
  return result;
}

function change(bytes: Buffer, others: readonly Buffer[], prng: Prng): Buffer {
  const at = prng.below(bytes.length + 1);
  const to = Math.min(bytes.length, at + 1 + prng.below(prng.chance(0.5) ? 4 : 64));
  const part = bytes.subarray(at, to);
  const put = (between: Buffer, from = to): Buffer =>
    Buffer.concat([bytes.subarray(0, at), between, bytes.subarray(from)]);
  switch (prng.below(11)) {
    case 0:
      return put(Buffer.from([prng.pick(BYTES)]), Math.min(bytes.length, at + 1));
    case 1:
      return put(Buffer.from([prng.below(256)]), Math.min(bytes.length, at + 1));
    case 2:
      return put(Buffer.alloc(0));
    case 3:
      return put(Buffer.concat([part, part]));
    case 4:
      return put(number(prng));
    case 5:
      // In the place of what is there: the length of the message stays right.
      return put(number(prng), Math.min(bytes.length, at + 4)).subarray(0, bytes.length);
    case 6:
      return otherDigits(bytes, prng);
    case 7: {
      const other = prng.pick(others);
      const from = prng.below(other.length + 1);
      return put(other.subarray(from, from + prng.below(64)));
    }
    case 8:
      return bytes.subarray(0, at);
    case 9: {
      const count = Math.min(1 + prng.below(REPEATS_MAX), Math.ceil(REPEATED_BYTES_MAX / Math.max(1, part.length)));
      return put(Buffer.concat(new Array<Buffer>(count).fill(part)));
    }
    default:
      return put(Buffer.from(Array.from({ length: prng.below(16) }, () => prng.below(256))), at);
  }
}

function number(prng: Prng): Buffer {
  const value = prng.pick(NUMBERS);
  const bytes = Buffer.alloc(4);
  if (prng.chance(0.5)) bytes.writeInt32BE(value | 0);
  else bytes.writeInt32LE(value | 0);
  return prng.chance(0.3) ? bytes.subarray(2) : bytes;
}

/** Another number in the place of one that is written in digits. */
function otherDigits(bytes: Buffer, prng: Prng): Buffer {
  const text = bytes.toString('latin1');
  const numbers = [...text.matchAll(/-?\d+/g)];
  if (numbers.length === 0) return bytes;
  const found = prng.pick(numbers);
  const digits = prng.pick(prng.chance(0.7) ? DIGITS : DIGITS_LATE);
  return Buffer.from(text.slice(0, found.index) + digits + text.slice(found.index + found[0].length), 'latin1');
}

/** The same bytes as they may arrive. */
export function pieces(bytes: Buffer, prng: Prng): Buffer[] {
  const result: Buffer[] = [];
  let rest = bytes;
  for (let cuts = prng.chance(0.6) ? 0 : prng.below(5); cuts > 0 && rest.length > 1; cuts -= 1) {
    const at = 1 + prng.below(rest.length - 1);
    result.push(rest.subarray(0, at));
    rest = rest.subarray(at);
  }
  result.push(rest);
  // A door may keep a chunk, and whoever reads a socket gives each away.
  return result.map((piece) => Buffer.from(piece));
}
