/** HRANDFIELD. */

import { assertCanHold } from '../collections/gathering.ts';
import type { RedisHash } from '../collections/hash.ts';
import { findHash } from '../collections/open.ts';
import type { Slice } from '../collections/packed-elements.ts';
import type { CommandContext } from '../execution/context.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { distinctRanks, randomCount, writePicks } from './random-picks.ts';

interface Picked {
  readonly field: string;
  readonly value: Slice;
}

function write(reply: ReplyWriter, picked: Picked, withValues: boolean): void {
  if (withValues && reply.resp3) reply.array(2);
  reply.text(picked.field);
  if (withValues) reply.bulkSlice(picked.value.buffer, picked.value.start, picked.value.end);
}

/** As many different fields as there are, or as asked for, in random order. */
function pickDistinct(context: CommandContext, hash: RedisHash, count: number): Picked[] {
  const size = hash.count;
  const wanted = Math.min(count, size);
  if (wanted * 4 < size && hash.picksDirectly(wanted, size)) {
    assertCanHold(hash, wanted);
    const picked = new Map<string, Picked>();
    while (picked.size < wanted) {
      const one = hash.pick((bound) => context.draw(bound)) as Picked;
      picked.set(one.field, one);
    }
    return [...picked.values()];
  }
  const all = allFields(hash);
  if (wanted === size) return all;
  return distinctRanks(context, size, wanted).map((rank) => all[rank] as Picked);
}

function allFields(hash: RedisHash): Picked[] {
  assertCanHold(hash);
  const all: Picked[] = [];
  hash.visit((field, value) => all.push({ field, value }) > 0);
  return all;
}

export const hrandfield = {
  name: 'HRANDFIELD',
  group: 'hash',
  since: '6.2.0',
  summary: 'Returns random fields of a hash.',
  complexity: 'O(N log M), N fields returned of M',
  arity: -2,
  flags: ['readonly'],
  categories: ['hash'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RO', 'access')],
  run(context: CommandContext): void {
    const { request, reply } = context;
    if (request.count === 2) {
      const picked = findHash(context, context.slot, context.key(1))?.pick((bound) => context.draw(bound));
      if (picked === undefined) reply.null();
      else reply.text(picked.field);
      return;
    }
    const raw = randomCount(context, 2, false);
    if (request.count > 4 || (request.count === 4 && request.word(3) !== 'WITHVALUES')) context.syntaxError();
    const withValues = request.count === 4;
    const count = withValues ? randomCount(context, 2, true) : raw;
    const hash = findHash(context, context.slot, context.key(1));
    if (hash === undefined || count === 0) {
      reply.constant(Constant.emptyArray);
      return;
    }
    const picks = count > 0 ? pickDistinct(context, hash, count) : undefined;
    const all = count < 0 && !hash.picksDirectly(-count, hash.count) ? allFields(hash) : undefined;
    const length = picks?.length ?? -count;
    reply.array(withValues && !reply.resp3 ? length * 2 : length);
    const below = (bound: number): number => context.draw(bound);
    writePicks(context, length, (index) => {
      const repeated = all?.[below(all.length)];
      const picked = picks?.[index] ?? repeated ?? (hash.pick(below) as Picked);
      write(reply, picked, withValues);
    });
  },
} as const satisfies CommandSpec;
