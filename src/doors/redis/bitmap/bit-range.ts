/**
 * Counting and finding bits in part of a buffer. Bits are numbered from the first byte's highest bit, as in SETBIT.
 */
import { assert } from '../../../base/assert.ts';
import { onesIn } from './ones.ts';

/** For fewer bytes, a call of native code costs more than it saves. */
const NATIVE_BYTES_MIN = 64;
/** What `skipBytes` compares at once. */
const BLOCK_BYTES = 2_048;
const ZEROS = Buffer.alloc(BLOCK_BYTES);
const ONES = Buffer.alloc(BLOCK_BYTES, 0xff);

/** A part of a buffer in whole bytes: start <= end. */
export interface ByteRange {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** Number of ones in a byte, by adding neighbouring groups of bits in parallel. */
function countByte(byte: number): number {
  const pairs = byte - ((byte >>> 1) & 0x55);
  const halves = (pairs & 0x33) + ((pairs >>> 2) & 0x33);
  return (halves + (halves >>> 4)) & 0x0f;
}

/** Number of ones in whole bytes. */
export function countOnes({ bytes, start, end }: ByteRange): number {
  if (end - start >= NATIVE_BYTES_MIN) return onesIn(bytes.subarray(start, end));
  let count = 0;
  for (let at = start; at < end; at += 1) count += countByte(bytes[at] as number);
  return count;
}

/** The mask of a byte's bits from bit `first` to bit `last` of the eight, both included. */
function byteMask(first: number, last: number): number {
  return (0xff >>> first) & (0xff << (7 - last)) & 0xff;
}

/** Number of ones in the bits first..last, both included, counted from the start of `range`, in which they lie. */
export function countOnesOfBits(range: ByteRange, first: number, last: number): number {
  assert(first >= 0 && first <= last && last < (range.end - range.start) * 8, 'the bits lie in the range');
  const { bytes } = range;
  const firstByte = range.start + Math.floor(first / 8);
  const lastByte = range.start + Math.floor(last / 8);
  if (firstByte === lastByte) return countByte((bytes[firstByte] as number) & byteMask(first % 8, last % 8));
  return (
    countByte((bytes[firstByte] as number) & byteMask(first % 8, 7)) +
    countOnes({ bytes, start: firstByte + 1, end: lastByte }) +
    countByte((bytes[lastByte] as number) & byteMask(0, last % 8))
  );
}

/** Position of the first bit of that kind (0 or 1) among the bits first..last of `range`, both included; -1: there is none. */
export function findBit(range: ByteRange, wanted: number, first: number, last: number): number {
  assert(first >= 0 && first <= last && last < (range.end - range.start) * 8, 'the bits lie in the range');
  const { bytes, start } = range;
  // What is looked for becomes a one.
  const flip = wanted === 1 ? 0 : 0xff;
  const firstByte = start + Math.floor(first / 8);
  const lastByte = start + Math.floor(last / 8);
  let at = firstByte;
  let candidates = ((bytes[at] as number) ^ flip) & byteMask(first % 8, 7);
  if (candidates === 0) {
    at = skipBytes({ bytes, start: firstByte + 1, end: lastByte + 1 }, flip);
    if (at > lastByte) return -1;
    candidates = (bytes[at] as number) ^ flip;
  }
  const position = (at - start) * 8 + Math.clz32(candidates) - 24;
  return position > last ? -1 : position;
}

/** Index of the first byte in the range that is not `skipped` (0 or 255); the range's end when there is none. */
function skipBytes({ bytes, start, end }: ByteRange, skipped: number): number {
  const block = skipped === 0 ? ZEROS : ONES;
  let at = start;
  for (let size = BLOCK_BYTES; size >= NATIVE_BYTES_MIN; size /= 4)
    while (at + size <= end && block.compare(bytes, at, at + size, 0, size) === 0) at += size;
  while (at < end && bytes[at] === skipped) at += 1;
  return at;
}
