/** Conditions on the value of a string, or on its digest: of SET, DELEX and DELIFEQ. */
import type { CommandContext } from '../execution/context.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { arityText, replyError } from '../protocol/errors.ts';
import { xxh3 } from '../protocol/xxh3.ts';
import { bytesOf } from '../strings/stored-string.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';

const DIGEST_LENGTH = 16;

export const isComparison = (word: string): boolean => /^IFD?(EQ|NE)$/.test(word);

const digestOf = (payload: Buffer): string => xxh3(payload).toString(16).padStart(DIGEST_LENGTH, '0');

/** Whether `comparison` holds between a string and argument `index`. A key that is not there differs from everything. */
export function holds(context: CommandContext, comparison: string, value: Buffer | undefined, index: number): boolean {
  const { request } = context;
  const wantsEqual = comparison.endsWith('EQ');
  if (value === undefined) return !wantsEqual;
  const payload = bytesOf(context, value);
  if (!comparison.startsWith('IFD')) return payload.equals(request.bytes(index)) === wantsEqual;
  if (request.length(index) !== DIGEST_LENGTH)
    throw replyError(`ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`);
  return (digestOf(payload) === request.string(index).toLowerCase()) === wantsEqual;
}

const shared = {
  group: 'string',
  since: '8.4.0',
  complexity: 'O(N), N bytes of the string',
  categories: ['string'],
} as const;

export const digest = {
  ...shared,
  name: 'DIGEST',
  summary: 'Returns the XXH3 hash of the string at a key.',
  arity: 2,
  flags: ['readonly', 'fast'],
  keys: [oneKey(1, 'RO', 'access')],
  run(context: CommandContext): void {
    const value = context.keyspace.findString(context.slot, context.key(1));
    if (value === undefined) context.reply.null();
    else context.reply.text(digestOf(bytesOf(context, value)));
  },
} as const satisfies CommandSpec;

function removeIf(context: CommandContext, isMet: boolean): void {
  if (isMet) context.keyspace.remove(context.slot, context.key(1));
  context.reply.integer(isMet ? 1 : 0);
}

export const delex = {
  ...shared,
  name: 'DELEX',
  summary: 'Removes a key, on a condition about its string if asked.',
  arity: -2,
  flags: ['write', 'fast'],
  keys: [oneKey(1, 'RW', 'delete', 'variable_flags')],
  run(context: CommandContext): void {
    const { request } = context;
    if (request.count !== 2 && request.count !== 4) throw replyError(arityText('delex'));
    const value = context.keyspace.find(context.slot, context.key(1));
    if (value === undefined || request.count === 2) {
      removeIf(context, value !== undefined);
      return;
    }
    if (typeOf(value) !== ValueType.string)
      throw replyError('ERR Key should be of string type if conditions are specified');
    if (!isComparison(request.word(2))) throw replyError('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
    removeIf(context, holds(context, request.word(2), value, 3));
  },
} as const satisfies CommandSpec;

export const delifeq = {
  ...shared,
  name: 'DELIFEQ',
  since: '9.0.0',
  summary: 'Removes a key when its string is the one given.',
  arity: 3,
  flags: ['write', 'fast'],
  keys: [oneKey(1, 'RW', 'delete')],
  run(context: CommandContext): void {
    removeIf(context, holds(context, 'IFEQ', context.keyspace.findString(context.slot, context.key(1)), 2));
  },
} as const satisfies CommandSpec;
