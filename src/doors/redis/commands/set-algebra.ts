/** Sets: union, intersection and difference. */

import { assertCanWrite } from '../collections/copy.ts';
import { ElementGathering } from '../collections/gathering.ts';
import { findSet, newSet } from '../collections/open.ts';
import type { RedisSet } from '../collections/set.ts';
import type { CommandContext } from '../execution/context.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { allKeys, type CommandSpec, countedKeys, oneKey } from '../table/command-spec.ts';

type Operation = (sets: readonly (RedisSet | undefined)[]) => Set<string>;

/** A result may be far smaller than its sets, so it is measured as it grows. */
class Members extends Set<string> {
  readonly #gathering = new ElementGathering();

  override add(member: string): this {
    const { size } = this;
    super.add(member);
    if (this.size > size) this.#gathering.hold(1, member.length);
    return this;
  }
}

function findSets(context: CommandContext, first: number, end: number): (RedisSet | undefined)[] {
  const sets: (RedisSet | undefined)[] = [];
  for (let index = first; index < end; index += 1) sets.push(findSet(context, context.slot, context.key(index)));
  return sets;
}

/** Until `visit` returns false. */
function visitCommon(sets: readonly (RedisSet | undefined)[], visit: (member: string) => boolean): void {
  const all = sets.filter((set) => set !== undefined);
  if (all.length < sets.length) return;
  // The smallest is walked through, the others are asked.
  const [smallest, ...others] = all.sort((a, b) => a.count - b.count);
  smallest?.visit((member) => !others.every((other) => other.has(member)) || visit(member));
}

export const intersect: Operation = (sets) => {
  const found = new Members();
  visitCommon(sets, (member) => found.add(member) !== undefined);
  return found;
};

export const unite: Operation = (sets) => {
  const found = new Members();
  for (const set of sets) set?.visit((member) => found.add(member) !== undefined);
  return found;
};

export const subtract: Operation = ([first, ...others]) => {
  const found = new Members();
  first?.visit((member) => {
    if (!others.some((other) => other?.has(member) === true)) found.add(member);
    return true;
  });
  return found;
};

function answer(context: CommandContext, operation: Operation): void {
  const members = operation(findSets(context, 1, context.request.count));
  context.reply.set(members.size);
  for (const member of members) context.reply.text(member);
}

function store(context: CommandContext, operation: Operation): void {
  const { keyspace, slot } = context;
  const target = context.key(1);
  const members = operation(findSets(context, 2, context.request.count));
  if (members.size === 0) keyspace.remove(slot, target);
  else {
    const set = newSet(context, slot, target);
    let bytes = 0;
    for (const member of members) bytes += member.length;
    assertCanWrite(keyspace, members.size, bytes);
    set.replace(members);
    set.save();
  }
  context.reply.integer(members.size);
}

const answering = {
  group: 'set',
  since: '1.0.0',
  arity: -2,
  flags: ['readonly'],
  categories: ['set'],
  tips: ['nondeterministic_output_order'],
  keys: [allKeys(1, 1, 'RO', 'access')],
} as const;

const storing = {
  group: 'set',
  since: '1.0.0',
  arity: -3,
  flags: ['write', 'denyoom'],
  categories: ['set'],
  keys: [oneKey(1, 'OW', 'update'), allKeys(2, 1, 'RO', 'access')],
} as const;

export const sinter = {
  ...answering,
  name: 'SINTER',
  summary: 'Returns the members that all sets have.',
  complexity: 'O(N K), N members of the smallest of K sets',
  run: (context: CommandContext): void => answer(context, intersect),
} as const satisfies CommandSpec;

export const sunion = {
  ...answering,
  name: 'SUNION',
  summary: 'Returns the members that any of the sets has.',
  complexity: 'O(N), N members of all sets',
  run: (context: CommandContext): void => answer(context, unite),
} as const satisfies CommandSpec;

export const sdiff = {
  ...answering,
  name: 'SDIFF',
  summary: 'Returns the members of the first set that no other has.',
  complexity: 'O(N K), N members of the first of K sets',
  run: (context: CommandContext): void => answer(context, subtract),
} as const satisfies CommandSpec;

export const sinterstore = {
  ...storing,
  name: 'SINTERSTORE',
  summary: 'Stores the members that all sets have.',
  complexity: 'O(N K), N members of the smallest of K sets',
  run: (context: CommandContext): void => store(context, intersect),
} as const satisfies CommandSpec;

export const sunionstore = {
  ...storing,
  name: 'SUNIONSTORE',
  summary: 'Stores the members that any of the sets has.',
  complexity: 'O(N log N), N members of all sets',
  run: (context: CommandContext): void => store(context, unite),
} as const satisfies CommandSpec;

export const sdiffstore = {
  ...storing,
  name: 'SDIFFSTORE',
  summary: 'Stores the members of the first set that no other has.',
  complexity: 'O(N K), N members of the first of K sets',
  run: (context: CommandContext): void => store(context, subtract),
} as const satisfies CommandSpec;

/** The index after the last key of `numkeys key [key ...]`, whose number stands at `index`. */
export function keysEnd(context: CommandContext, index: number): number {
  const { request } = context;
  const count = request.integer(index);
  if (count === undefined || count < 1n) throw replyError(ErrorText.numkeysPositive);
  if (count > BigInt(request.count - index - 1)) throw replyError(ErrorText.numkeysTooMany);
  return index + 1 + Number(count);
}

/** `[LIMIT n]` from `index` on; no limit is infinity. */
export function cardinalityLimit(context: CommandContext, index: number): number {
  const { request } = context;
  let limit = Number.POSITIVE_INFINITY;
  for (let at = index; at < request.count; at += 2) {
    if (request.word(at) !== 'LIMIT' || at + 1 >= request.count) context.syntaxError();
    const value = request.integer(at + 1);
    if (value === undefined || value < 0n) throw replyError(ErrorText.limitNegative);
    limit = value === 0n ? Number.POSITIVE_INFINITY : Number(value);
  }
  return limit;
}

export const sintercard = {
  name: 'SINTERCARD',
  group: 'set',
  since: '7.0.0',
  summary: 'Counts the members that all sets have.',
  complexity: 'O(N K), N members of the smallest of K sets',
  arity: -3,
  flags: ['readonly', 'movablekeys'],
  categories: ['set'],
  keys: [countedKeys(1, 1, 'RO', 'access')],
  run(context: CommandContext): void {
    const end = keysEnd(context, 1);
    const limit = cardinalityLimit(context, end);
    let count = 0;
    visitCommon(findSets(context, 2, end), () => ++count < limit);
    context.reply.integer(count);
  },
} as const satisfies CommandSpec;
