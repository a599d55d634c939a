/** BITOP: logical operations over whole strings. */

import { AGAINST_OTHERS, BIT_OPERATIONS, combine } from '../bitmap/bit-operations.ts';
import type { CommandContext } from '../execution/context.ts';
import { replyError } from '../protocol/errors.ts';
import { lengthOf, StoredString } from '../strings/stored-string.ts';
import { putComputed } from '../strings/string-editor.ts';
import { allKeys, type CommandSpec, oneKey } from '../table/command-spec.ts';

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
    const word = request.word(1);
    const name = BIT_OPERATIONS.find((each) => each === word) ?? context.syntaxError();
    if (AGAINST_OTHERS.includes(name) && request.count < 5) {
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
      const others = sources
        .values()
        .drop(1)
        .map((value) => new StoredString(context, value));
      putComputed(context, target, combine(name, length, new StoredString(context, sources[0]), others), 0);
    }
    reply.integer(length);
  },
} as const satisfies CommandSpec;
