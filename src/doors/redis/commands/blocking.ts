/**
 * Blocking pops. Each runs like its plain form; if it finds nothing it also says what it would wait for, which
 * transactions and scripts ignore. The waiting itself is in blocking/.
 */
import { formatNotice } from '../blocking/wait.ts';
import type { RedisList } from '../collections/list.ts';
import { findList, openList, openSortedSet } from '../collections/open.ts';
import type { RedisSortedSet } from '../collections/sorted-set.ts';
import type { CommandContext } from '../execution/context.ts';
import { TYPE_NAMES, ValueType } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { parseFloatText } from '../protocol/number-format.ts';
import { type CommandSpec, countedKeys, keyRange } from '../table/command-spec.ts';
import { lmove, lmpop, moveElement, popElements, sideAt } from './list-ends.ts';
import { parseMultiPop } from './multi-pop.ts';
import { popMembers, writePopped, zmpop } from './sorted-set-pop.ts';

/** @BLOCK owner ticket first|again command argument*: the command's reply, or a notice to wait. */
export const blockStep = {
  name: '@BLOCK',
  group: 'server',
  since: '7.2.0',
  internal: true,
  summary: 'Attempts a blocking command.',
  arity: -5,
  flags: ['write'],
  run(context: CommandContext): void {
    const { request, reply, slot } = context;
    const { blocking } = context.effects.audience;
    const id = request.string(2);
    const held = blocking.queues.holdBack(id);
    if (held !== undefined) {
      reply.status(formatNotice(blocking.self, held.wait));
      return;
    }
    if (request.string(3) === 'again') context.leftOver = new Map();
    try {
      context.runInner(request.tail(4));
    } finally {
      if (context.wait === undefined) blocking.queues.leave(id, context.leftOver);
    }
    const { wait } = context;
    if (wait === undefined) return;
    const owner = Number(request.string(1));
    const isQueued = blocking.queues.enter({ id, owner, isForeign: owner !== blocking.self, slot, wait });
    if (!isQueued) throw replyError(ErrorText.tooManyWaits);
    reply.begin(reply.resp3);
    reply.status(formatNotice(blocking.self, wait));
  },
} as const satisfies CommandSpec;

/** Notes what a pop of `count` elements is about to leave. */
function toPop<C extends RedisList | RedisSortedSet>(context: CommandContext, collection: C, count = 1): C {
  context.leftOver?.set(collection.key, Math.max(0, collection.count - count));
  return collection;
}

function timeoutAt(context: CommandContext, index: number): number {
  const seconds = parseFloatText(context.request.string(index));
  if (seconds === undefined) throw replyError('ERR timeout is not a float or out of range');
  const timeout_ms = Math.ceil(seconds * 1_000);
  if (timeout_ms < 0) throw replyError(ErrorText.timeoutNegative);
  if (timeout_ms + context.now_ms >= 2 ** 63) throw replyError('ERR timeout is out of range');
  return timeout_ms;
}

/** The first of the keys that has elements. If none has, the command waits. */
function firstReady(
  context: CommandContext,
  keys: readonly string[],
  type: ValueType,
  timeoutIndex: number,
  count = 1,
): string | undefined {
  const timeout_ms = timeoutAt(context, timeoutIndex);
  const ready = keys.find((key) => context.findAwaited(key, type) !== undefined);
  if (ready === undefined) context.wait = { keys, interest: TYPE_NAMES[type], count, timeout_ms };
  return ready;
}

/** For `key [key ...] timeout`. */
function firstListed(context: CommandContext, type: ValueType): string | undefined {
  const last = context.request.count - 1;
  const keys = Array.from({ length: last - 1 }, (_, index) => context.key(index + 1));
  return firstReady(context, keys, type, last);
}

function popList(context: CommandContext, left: boolean): void {
  const { reply, slot } = context;
  const key = firstListed(context, ValueType.list);
  if (key === undefined) {
    reply.nullArray();
    return;
  }
  const list = toPop(context, openList(context, slot, key));
  reply.array(2);
  reply.text(key);
  reply.text(list.pop(left));
  list.save();
}

function popSortedSet(context: CommandContext, fromEnd: boolean): void {
  const { reply, slot } = context;
  const key = firstListed(context, ValueType.sortedSet);
  if (key === undefined) {
    reply.nullArray();
    return;
  }
  const set = toPop(context, openSortedSet(context, slot, key));
  for (const { member, score } of popMembers(context, set, 1, fromEnd)) {
    reply.array(3);
    reply.text(key);
    reply.text(member);
    reply.double(score);
  }
}

function move(context: CommandContext, fromLeft: boolean, toLeft: boolean): void {
  const source = firstReady(context, [context.key(1)], ValueType.list, context.request.count - 1);
  if (source === undefined) {
    context.reply.null();
    return;
  }
  moveElement(context, fromLeft, toLeft);
  context.leftOver?.set(source, findList(context, context.slot, source)?.count ?? 0);
}

const always = (): boolean => true;
const popping = {
  complexity: 'O(K + log M), K keys, M elements',
  arity: -3,
  keys: [keyRange(1, -2, 'RW', 'access', 'delete')],
  mayBlock: always,
} as const;
const listPop = {
  ...popping,
  group: 'list',
  categories: ['list'],
  since: '2.0.0',
  flags: ['write', 'blocking'],
} as const;
const sortedSetPop = {
  ...popping,
  group: 'sorted_set',
  categories: ['sortedset'],
  since: '5.0.0',
  flags: ['write', 'blocking', 'fast'],
} as const;
const multiPop = {
  arity: -5,
  flags: ['write', 'blocking', 'movablekeys'],
  keys: [countedKeys(2, 1, 'RW', 'access', 'delete')],
  mayBlock: always,
} as const;

export const blpop = {
  ...listPop,
  name: 'BLPOP',
  summary: 'Pops from the start of the first list that has an element, or waits for one.',
  run: (context: CommandContext): void => popList(context, true),
} as const satisfies CommandSpec;

export const brpop = {
  ...listPop,
  name: 'BRPOP',
  summary: 'Pops from the end of the first list that has an element, or waits for one.',
  run: (context: CommandContext): void => popList(context, false),
} as const satisfies CommandSpec;

export const blmove = {
  ...lmove,
  name: 'BLMOVE',
  summary: 'LMOVE that waits for an element.',
  arity: 6,
  flags: ['write', 'denyoom', 'blocking'],
  mayBlock: always,
  run: (context: CommandContext): void => move(context, sideAt(context, 3), sideAt(context, 4)),
} as const satisfies CommandSpec;

export const brpoplpush = {
  ...blmove,
  name: 'BRPOPLPUSH',
  since: '2.2.0',
  summary: 'RPOPLPUSH that waits for an element.',
  arity: 4,
  run: (context: CommandContext): void => move(context, false, true),
} as const satisfies CommandSpec;

export const blmpop = {
  ...lmpop,
  ...multiPop,
  name: 'BLMPOP',
  summary: 'LMPOP that waits for an element.',
  run(context: CommandContext): void {
    const { reply, slot } = context;
    const { keys, first, count } = parseMultiPop(context, 'LEFT', 'RIGHT', 2);
    const key = firstReady(context, keys, ValueType.list, 1, count);
    if (key === undefined) {
      reply.nullArray();
      return;
    }
    reply.array(2);
    reply.text(key);
    popElements(context, toPop(context, openList(context, slot, key), count), count, first);
  },
} as const satisfies CommandSpec;

export const bzpopmin = {
  ...sortedSetPop,
  name: 'BZPOPMIN',
  summary: 'Pops the lowest member of the first sorted set that has one, or waits for one.',
  run: (context: CommandContext): void => popSortedSet(context, false),
} as const satisfies CommandSpec;

export const bzpopmax = {
  ...sortedSetPop,
  name: 'BZPOPMAX',
  summary: 'Pops the highest member of the first sorted set that has one, or waits for one.',
  run: (context: CommandContext): void => popSortedSet(context, true),
} as const satisfies CommandSpec;

export const bzmpop = {
  ...zmpop,
  ...multiPop,
  name: 'BZMPOP',
  summary: 'ZMPOP that waits for a member.',
  run(context: CommandContext): void {
    const { keys, first, count } = parseMultiPop(context, 'MIN', 'MAX', 2);
    const key = firstReady(context, keys, ValueType.sortedSet, 1, count);
    if (key === undefined) {
      context.reply.nullArray();
      return;
    }
    const set = toPop(context, openSortedSet(context, context.slot, key), count);
    writePopped(context, key, popMembers(context, set, count, !first));
  },
} as const satisfies CommandSpec;
