/** BITOP: logical operations over whole strings. */

import type { CommandContext } from '../execution/context.ts';
import { headerBytes, ValueFlag, ValueType } from '../keys/value.ts';
import { replyError } from '../protocol/errors.ts';
import { bytesOf, lengthOf } from '../strings/stored-string.ts';
import { allKeys, type CommandSpec, oneKey } from '../table/command-spec.ts';

/** Each changes `target` in place. `source` is as long as `target` or shorter, and goes on in zeros. */
const operations: Readonly<Record<string, (target: Buffer, source: Buffer) => void>> = {
  AND(target, source) {
    for (let at = 0; at < source.length; at += 1) target[at] = (target[at] as number) & (source[at] as number);
    target.fill(0, source.length);
  },
  OR(target, source) {
    for (let at = 0; at < source.length; at += 1) target[at] = (target[at] as number) | (source[at] as number);
  },
  XOR(target, source) {
    for (let at = 0; at < source.length; at += 1) target[at] = (target[at] as number) ^ (source[at] as number);
  },
};

const or = operations['OR'] as (target: Buffer, source: Buffer) => void;

/** Of a byte of the first source, and that byte of all others joined by OR. */
const AGAINST_OTHERS: Readonly<Record<string, (first: number, others: number) => number>> = {
  DIFF: (first, others) => first & ~others,
  DIFF1: (first, others) => ~first & others,
  ANDOR: (first, others) => first & others,
};

/** `target` holds the first source. */
function combine(name: string, target: Buffer, others: Iterable<Buffer>): void {
  const against = AGAINST_OTHERS[name];
  if (against !== undefined) {
    const joined = Buffer.alloc(target.length);
    for (const other of others) or(joined, other);
    for (let at = 0; at < target.length; at += 1) target[at] = against(target[at] as number, joined[at] as number);
  } else if (name === 'ONE') keepSingleBits(target, others);
  else if (name === 'NOT') for (let at = 0; at < target.length; at += 1) target[at] = ~(target[at] as number);
  else for (const other of others) operations[name]?.(target, other);
}

function keepSingleBits(target: Buffer, others: Iterable<Buffer>): void {
  const seen = Buffer.from(target);
  for (const other of others) {
    for (let at = 0; at < other.length; at += 1) {
      const byte = other[at] as number;
      target[at] = ((target[at] as number) & ~byte) | (byte & ~(seen[at] as number));
    }
    or(seen, other);
  }
}

/** One at a time, since a string in pieces is read into a copy. */
function* readEach(context: CommandContext, values: readonly (Buffer | undefined)[]): Generator<Buffer> {
  for (const value of values) yield bytesOf(context, value);
}

export const bitop = {
  name: 'BITOP',
  group: 'bitmap',
  since: '2.6.0',
  summary: 'Combines strings bit by bit and stores the result at a key.',
  complexity: 'O(N), N bytes of all strings',
  arity: -4,
  flags: ['write', 'denyoom'],
  categories: ['bitmap'],
  keys: [oneKey(2, 'OW', 'update'), allKeys(3, 1, 'RO', 'access')],
  run(context: CommandContext): void {
    const { keyspace, reply, request, slot } = context;
    const name = request.word(1);
    if (!(name in operations || name in AGAINST_OTHERS || name === 'NOT' || name === 'ONE')) context.syntaxError();
    if (name in AGAINST_OTHERS && request.count < 5) {
      throw replyError(`ERR BITOP ${name} must be called with at least two source keys.`);
    }
    if (name === 'NOT' && request.count !== 4) {
      throw replyError('ERR BITOP NOT must be called with a single source key.');
    }
    const target = context.key(2);
    const sources: (Buffer | undefined)[] = [];
    for (let index = 3; index < request.count; index += 1) sources.push(keyspace.findString(slot, context.key(index)));
    const length = sources.reduce((longest, source) => Math.max(longest, lengthOf(source)), 0);
    if (length === 0) keyspace.remove(slot, target);
    else {
      const value = keyspace.newValue(ValueType.string, ValueFlag.changedInPlace, 0, length);
      const payload = value.subarray(headerBytes(0));
      const first = bytesOf(context, sources[0]);
      payload.set(first);
      payload.fill(0, first.length);
      combine(name, payload, readEach(context, sources.slice(1)));
      keyspace.put(slot, target, value, 0);
    }
    reply.integer(length);
  },
} as const satisfies CommandSpec;
