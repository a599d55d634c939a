/** Single bits and ranges of them in strings: SETBIT, GETBIT, BITCOUNT, BITPOS. */

import { threshold } from '../../../base/thresholds.ts';
import { type ByteRange, countOnesOfBits, findBit } from '../bitmap/bit-range.ts';
import type { CommandContext } from '../execution/context.ts';
import { replyError } from '../protocol/errors.ts';
import { Constant } from '../protocol/reply-writer.ts';
import { lengthOf, StoredString } from '../strings/stored-string.ts';
import { editString } from '../strings/string-editor.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { bitOffset } from './bitmap-arguments.ts';

/** A long range is read in windows, so that it takes little memory and a search can end early. */
const WINDOW_BYTES = threshold('redis.bitWindowBytes', 131_072, 8);

/** The byte with bit `offset`; past the string's end all bits are zero. */
function byteAt(context: CommandContext, value: Buffer | undefined, offset: number): number {
  const at = Math.floor(offset / 8);
  return new StoredString(context, value).read(at, at + 1)[0] ?? 0;
}

const maskOf = (offset: number): number => 0x80 >>> (offset % 8);

/** The window that begins with the byte of bit `first`, and goes no further than that of bit `last`. */
function windowAt(string: StoredString, first: number, last: number): ByteRange {
  const start = Math.floor(first / 8);
  const bytes = string.read(start, Math.min(start + WINDOW_BYTES.value, Math.floor(last / 8) + 1));
  return { bytes, start: 0, end: bytes.length };
}

function countInString(string: StoredString, first: number, last: number): number {
  let count = 0;
  for (let base = first - (first % 8); base <= last; base += WINDOW_BYTES.value * 8) {
    const window = windowAt(string, base, last);
    count += countOnesOfBits(window, Math.max(0, first - base), Math.min(last - base, window.end * 8 - 1));
  }
  return count;
}

function findInString(string: StoredString, bit: number, first: number, last: number): number {
  for (let base = first - (first % 8); base <= last; base += WINDOW_BYTES.value * 8) {
    const window = windowAt(string, base, last);
    const found = findBit(window, bit, Math.max(0, first - base), Math.min(last - base, window.end * 8 - 1));
    if (found >= 0) return base + found;
  }
  return -1;
}

export const setbit = {
  name: 'SETBIT',
  group: 'bitmap',
  since: '2.2.0',
  summary: 'Sets or clears a bit of the string at a key and returns the bit it was.',
  complexity: 'O(1)',
  arity: 4,
  flags: ['write', 'denyoom'],
  categories: ['bitmap'],
  keys: [oneKey(1, 'RW', 'access', 'update')],
  note: 'One that changes nothing writes nothing, and leaves the encoding that OBJECT tells.',
  run(context: CommandContext): void {
    const { keyspace, slot } = context;
    const key = context.key(1);
    const offset = bitOffset(context, 2);
    const text = 'ERR bit is not an integer or out of range';
    const bit = context.number(3, text);
    if (bit !== 0 && bit !== 1) throw replyError(text);
    const value = keyspace.findString(slot, key);
    const bytes_min = Math.floor(offset / 8) + 1;
    const byte = byteAt(context, value, offset);
    const before = (byte & maskOf(offset)) === 0 ? 0 : 1;
    if (before !== bit || lengthOf(value) < bytes_min) {
      const editor = editString(context, value, bytes_min);
      if (before !== bit) editor.write(bytes_min - 1, Buffer.of(byte ^ maskOf(offset)));
      editor.save(key);
    }
    context.reply.constant(before === 1 ? Constant.one : Constant.zero);
  },
} as const satisfies CommandSpec;

export const getbit = {
  name: 'GETBIT',
  group: 'bitmap',
  since: '2.2.0',
  summary: 'Returns a bit of the string at a key.',
  complexity: 'O(1)',
  arity: 3,
  flags: ['readonly', 'fast'],
  categories: ['bitmap'],
  keys: [oneKey(1, 'RO', 'access')],
  run(context: CommandContext): void {
    const key = context.key(1);
    const offset = bitOffset(context, 2);
    const byte = byteAt(context, context.keyspace.findString(context.slot, key), offset);
    context.reply.constant((byte & maskOf(offset)) === 0 ? Constant.zero : Constant.one);
  },
} as const satisfies CommandSpec;

/** True for BIT, false for BYTE. */
function isBitUnit(context: CommandContext, index: number): boolean {
  const unit = context.request.word(index);
  if (unit !== 'BIT' && unit !== 'BYTE') context.syntaxError();
  return unit === 'BIT';
}

/** Where a range argument points among `total` units; negative counts from the end. */
function fromEnd(position: number, total: number): number {
  return position < 0 ? Math.max(0, total + position) : position;
}

export const bitcount = {
  name: 'BITCOUNT',
  group: 'bitmap',
  since: '2.6.0',
  summary: 'Counts the ones in the string at a key, or in part of it.',
  complexity: 'O(N), N bytes looked at',
  arity: -2,
  flags: ['readonly'],
  categories: ['bitmap'],
  keys: [oneKey(1, 'RO', 'access')],
  note: 'The end may be left out. Arguments are checked before the key, as in Redis since 7.2.',
  run(context: CommandContext): void {
    const { keyspace, reply, request, slot } = context;
    const key = context.key(1);
    if (request.count > 5) context.syntaxError();
    const start = request.count > 2 ? context.number(2) : 0;
    const end = request.count > 3 ? context.number(3) : -1;
    const inBits = request.count === 5 && isBitUnit(context, 4);
    const value = keyspace.findString(slot, key);
    if (value === undefined || (start < 0 && end < 0 && start > end)) {
      reply.constant(Constant.zero);
      return;
    }
    const string = new StoredString(context, value);
    const total = string.length * (inBits ? 8 : 1);
    const first = fromEnd(start, total);
    const last = Math.min(fromEnd(end, total), total - 1);
    if (first > last) reply.constant(Constant.zero);
    else if (inBits) reply.integer(countInString(string, first, last));
    else reply.integer(countInString(string, first * 8, last * 8 + 7));
  },
} as const satisfies CommandSpec;

export const bitpos = {
  name: 'BITPOS',
  group: 'bitmap',
  since: '2.8.7',
  summary: 'Finds the first bit that is set, or clear, in the string at a key, or in part of it.',
  complexity: 'O(N), N bytes looked at',
  arity: -3,
  flags: ['readonly'],
  categories: ['bitmap'],
  keys: [oneKey(1, 'RO', 'access')],
  note: 'Arguments are checked before the key, as in Redis since 7.2.',
  run(context: CommandContext): void {
    const { keyspace, reply, request, slot } = context;
    const key = context.key(1);
    const bit = context.number(2);
    if (bit !== 0 && bit !== 1) throw replyError('ERR The bit argument must be 1 or 0.');
    if (request.count > 6) context.syntaxError();
    const start = request.count > 3 ? context.number(3) : 0;
    const inBits = request.count === 6 && isBitUnit(context, 5);
    const endGiven = request.count > 4;
    const end = endGiven ? context.number(4) : -1;
    const value = keyspace.findString(slot, key);
    if (value === undefined) {
      reply.integer(bit === 1 ? -1 : 0);
      return;
    }
    const string = new StoredString(context, value);
    const bits = string.length * 8;
    const unit = inBits ? 1 : 8;
    const total = bits / unit;
    const first = fromEnd(start, total) * unit;
    const last = Math.min(fromEnd(end, total), total - 1) * unit + unit - 1;
    if (first > last) {
      reply.integer(-1);
      return;
    }
    const found = findInString(string, bit, first, last);
    // A string goes on in zeros for ever, unless the caller said where to end.
    reply.integer(found < 0 && bit === 0 && !endGiven ? bits : found);
  },
} as const satisfies CommandSpec;
