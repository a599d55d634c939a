/** OBJECT and MEMORY USAGE: what is known about a value beside what it is. */

import { ENCODING_NAMES, encodingOfCollection } from '../collections/payload.ts';
import { sizeOfKey } from '../eviction/policy.ts';
import type { CommandContext } from '../execution/context.ts';
import { hasFlag, payloadStart, typeOf, ValueFlag, ValueType } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { parseInteger } from '../protocol/request.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { withHelp } from '../table/help.ts';

/** Redis stores shorter strings in one piece with their header. */
const EMBEDDED_BYTES_MAX = 44;

/** The name by which Redis knows a value's encoding. */
export function encodingOf(value: Buffer): string {
  const type = typeOf(value);
  if (type === ValueType.stream) return 'stream';
  if (type === ValueType.json) return 'raw';
  if (type !== ValueType.string) return ENCODING_NAMES[encodingOfCollection(value)];
  const from = payloadStart(value);
  if (hasFlag(value, ValueFlag.changedInPlace | ValueFlag.elementsOutside)) return 'raw';
  if (parseInteger(value, from, value.length) !== undefined) return 'int';
  return value.length - from <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
}

function findKey(context: CommandContext): Buffer | undefined {
  return context.keyspace.find(context.slot, context.key(2));
}

export function idleTime_s({ meter, slot, now_ms }: CommandContext, key: string): number {
  return !meter?.tracksUse(slot) ? 0 : Math.floor((now_ms - meter.accessOf(slot, key, now_ms).used_ms) / 1_000);
}

const shared = {
  group: 'generic',
  complexity: 'O(1)',
  arity: 3,
  flags: ['readonly'],
  categories: ['keyspace'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(2, 'RO')],
} as const;

const encoding = {
  ...shared,
  name: 'ENCODING',
  since: '2.2.3',
  summary: 'Names the encoding that Redis would use.',
  run(context: CommandContext): void {
    const value = findKey(context);
    if (value === undefined) context.reply.null();
    else context.reply.text(encodingOf(value));
  },
} as const satisfies CommandSpec;

const freq = {
  ...shared,
  name: 'FREQ',
  since: '4.0.0',
  summary: 'How often the key is used, on a logarithmic scale. Needs an LFU policy.',
  run(context: CommandContext): void {
    const { meter, slot, now_ms } = context;
    if (findKey(context) === undefined) context.reply.null();
    else if (meter?.limitOf(slot).policy.order === 'lfu')
      context.reply.integer(meter.accessOf(slot, context.key(2), now_ms).frequency);
    else {
      throw replyError(
        'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.',
      );
    }
  },
} as const satisfies CommandSpec;

const idletime = {
  ...shared,
  name: 'IDLETIME',
  since: '2.2.3',
  summary: 'Seconds since the key was last used.',
  note: '0 unless `maxmemory` or `maxmemory-policy` is set.',
  run(context: CommandContext): void {
    if (findKey(context) === undefined) context.reply.null();
    else context.reply.integer(idleTime_s(context, context.key(2)));
  },
} as const satisfies CommandSpec;

const refcount = {
  ...shared,
  name: 'REFCOUNT',
  since: '2.2.3',
  summary: 'References to the value: always 1.',
  run(context: CommandContext): void {
    if (findKey(context) === undefined) context.reply.null();
    else context.reply.integer(1);
  },
} as const satisfies CommandSpec;

export const object = withHelp({
  name: 'OBJECT',
  group: 'generic',
  since: '2.2.3',
  summary: 'Tells about the value at a key.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [encoding, freq, idletime, refcount],
});

export const memoryUsage = {
  name: 'USAGE',
  group: 'server',
  since: '4.0.0',
  summary: 'Estimates the bytes that a key and its value take on each replica.',
  complexity: 'O(1)',
  arity: -3,
  flags: ['readonly'],
  keys: [oneKey(2, 'RO')],
  run(context: CommandContext): void {
    const { request } = context;
    if (request.count > 3) {
      if (request.count !== 5 || request.word(3) !== 'SAMPLES') context.syntaxError();
      if (context.integer(4) < 0n) throw replyError(ErrorText.syntax);
    }
    const value = findKey(context);
    if (value === undefined) context.reply.null();
    else context.reply.integer(sizeOfKey(context.key(2), value));
  },
} as const satisfies CommandSpec;
