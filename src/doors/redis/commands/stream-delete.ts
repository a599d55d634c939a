/** XDELEX and XACKDEL: removing entries with regard to consumer groups. */
import type { CommandContext } from '../execution/context.ts';
import { replyError } from '../protocol/errors.ts';
import { parseId, type StreamId } from '../streams/id.ts';
import { isReferenceRule, type ReferenceRule, References } from '../streams/references.ts';
import { findStream } from '../streams/stream.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { findGroup, streamCommand } from './stream-shared.ts';

const Result = { absent: -1, removed: 1, referenced: 2 } as const;

/** `[rule] IDS count id...` in any order. */
function parseArguments(context: CommandContext, first: number): { rule: ReferenceRule; texts: string[] } {
  const { request } = context;
  let rule: ReferenceRule | undefined;
  let texts: string[] | undefined;
  for (let at = first; at < request.count; at += 1) {
    const word = request.word(at);
    if (isReferenceRule(word) && rule === undefined) rule = word;
    else if (word === 'IDS' && at + 1 < request.count) {
      const count = Number(request.integer(at + 1) ?? 0);
      if (count < 1) throw replyError('ERR Number of IDs must be a positive integer');
      if (count > request.count - at - 2)
        throw replyError('ERR The `numids` parameter must match the number of arguments');
      texts = context.elements(at + 2, at + 2 + count);
      at += 1 + count;
    } else context.syntaxError();
  }
  if (texts === undefined) throw replyError('ERR IDS option is required');
  return { rule: rule ?? 'KEEPREF', texts };
}

function removeEntries(context: CommandContext, groupName: string | undefined): void {
  const { reply } = context;
  const group = groupName === undefined ? undefined : findGroup(context, context.key(1), groupName);
  const stream = groupName === undefined ? findStream(context, context.key(1)) : group?.stream;
  const { rule, texts } = parseArguments(context, groupName === undefined ? 2 : 3);
  if (stream === undefined) {
    reply.array(texts.length);
    for (const _text of texts) reply.integer(Result.absent);
    return;
  }
  const ids = texts.map((text) => parseId(text));
  const references = new References(stream, rule, group);
  const remove = (id: StreamId): number => {
    if (group?.acknowledge(id) === false) return Result.absent;
    if (!references.release(id)) return Result.referenced;
    return stream.delete(id) || group !== undefined ? Result.removed : Result.absent;
  };
  const { length } = stream;
  reply.array(ids.length);
  for (const id of ids) reply.integer(remove(id));
  references.save();
  group?.save();
  if (stream.length < length) stream.save();
}

const shared = {
  ...streamCommand,
  since: '8.2.0',
  complexity: 'O(N G log M), N entries of M, G groups',
  flags: ['write', 'fast'],
} as const;

export const xdelex = {
  ...shared,
  name: 'XDELEX',
  summary: 'Removes entries from a stream, with regard to its consumer groups.',
  arity: -5,
  keys: [oneKey(1, 'RW', 'delete')],
  run: (context: CommandContext): void => removeEntries(context, undefined),
} as const satisfies CommandSpec;

export const xackdel = {
  ...shared,
  name: 'XACKDEL',
  summary: 'Acknowledges pending entries and removes them from the stream.',
  arity: -6,
  keys: [oneKey(1, 'RW', 'update', 'delete')],
  run: (context: CommandContext): void => removeEntries(context, context.element(2)),
} as const satisfies CommandSpec;
