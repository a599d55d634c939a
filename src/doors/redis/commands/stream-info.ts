/** XINFO: reports on a stream, its groups and their consumers. */

import type { CommandContext } from '../execution/context.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { type ReplyTree, writeTree } from '../protocol/reply-tree.ts';
import { ALL_IDS, ConsumerGroup } from '../streams/group.ts';
import { formatId } from '../streams/id.ts';
import type { Entry } from '../streams/id-range.ts';
import { Producers } from '../streams/producers.ts';
import { fieldsOf, findStream, type RedisStream, UNKNOWN } from '../streams/stream.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { elapsed_ms, requireGroupOf, streamCommand, subcommandSyntaxError } from './stream-shared.ts';

const FULL_COUNT_DEFAULT = 10;

const entryTree = (entry: Entry | undefined): ReplyTree => entry && [formatId(entry.id), fieldsOf(entry.value)];

function progress({ lastId, entriesRead, lag }: ConsumerGroup): Record<string, ReplyTree> {
  return {
    'last-delivered-id': formatId(lastId),
    'entries-read': entriesRead === UNKNOWN ? undefined : entriesRead,
    lag,
  };
}

function fullGroup(group: ConsumerGroup, count: number): ReplyTree {
  const range = { ...ALL_IDS, count };
  return {
    name: group.name,
    ...progress(group),
    'pel-count': group.pendingCount,
    'nacked-count': group.releasedCount,
    pending: group
      .pendingIn(range)
      .map((each) => [formatId(each.id), each.consumer, each.delivered_ms, each.deliveries]),
    consumers: group.consumers().map((consumer) => ({
      name: consumer.name,
      'seen-time': consumer.seen_ms,
      'active-time': consumer.active_ms,
      'pel-count': consumer.pending,
      pending: group.pendingIn(range, consumer).map((each) => [formatId(each.id), each.delivered_ms, each.deliveries]),
    })),
  };
}

/** `FULL [COUNT count]` */
function parseFullCount(context: CommandContext): number {
  const { request } = context;
  const isCounted = request.count === 6 && request.word(4) === 'COUNT';
  if (request.word(3) !== 'FULL' || (request.count !== 4 && !isCounted)) subcommandSyntaxError(context);
  const count = isCounted ? context.number(5) : -1;
  return count < 0 ? FULL_COUNT_DEFAULT : count || Number.POSITIVE_INFINITY;
}

function describeStream(stream: RedisStream, context: CommandContext): ReplyTree {
  const groups = ConsumerGroup.all(stream);
  const { state } = new Producers(stream.space, context.now_ms);
  const head = {
    length: stream.length,
    'radix-tree-keys': 0,
    'radix-tree-nodes': 0,
    'last-generated-id': formatId(stream.lastId),
    'max-deleted-entry-id': formatId(stream.maxDeletedId),
    'entries-added': stream.entriesAdded,
    'recorded-first-entry-id': formatId(stream.firstId),
    'idmp-duration': state.duration_s,
    'idmp-maxsize': state.size,
    'pids-tracked': state.producers,
    'iids-tracked': state.ids,
    'iids-added': state.added,
    'iids-duplicates': state.repeated,
  };
  if (context.request.count === 3) {
    const [first] = stream.after(0n, 1);
    return {
      ...head,
      groups: groups.length,
      'first-entry': entryTree(first),
      'last-entry': entryTree(stream.lastEntry()),
    };
  }
  const count = parseFullCount(context);
  return {
    ...head,
    entries: stream.after(0n, count).map(entryTree),
    groups: groups.map((group) => fullGroup(group, count)),
  };
}

function describeGroups(stream: RedisStream): ReplyTree {
  return ConsumerGroup.all(stream).map((group) => ({
    name: group.name,
    consumers: group.consumers().length,
    pending: group.pendingCount,
    ...progress(group),
  }));
}

function describeConsumers(stream: RedisStream, context: CommandContext): ReplyTree {
  const group = requireGroupOf(stream, context.element(3));
  return group.consumers().map(({ name, pending, seen_ms, active_ms }) => ({
    name,
    pending,
    idle: elapsed_ms(context, seen_ms),
    inactive: active_ms < 0 ? -1 : elapsed_ms(context, active_ms),
  }));
}

function report(name: string, arity: number, summary: string, describe: typeof describeStream): CommandSpec {
  return {
    ...streamCommand,
    name,
    summary,
    complexity: 'O(N), N items reported',
    arity,
    flags: ['readonly'],
    keys: [oneKey(2, 'RO', 'access')],
    run(context: CommandContext): void {
      const stream = findStream(context, context.key(2));
      if (stream === undefined) throw replyError(ErrorText.noSuchKey);
      writeTree(context.reply, describe(stream, context));
    },
  };
}

export const xinfo = {
  name: 'XINFO',
  group: 'stream',
  since: '5.0.0',
  summary: 'Reports on streams.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  note: 'There is no radix tree: its two counters are 0.',
  subcommands: [
    report('CONSUMERS', 4, "Lists a group's consumers.", describeConsumers),
    report('GROUPS', 3, "Lists a stream's groups.", describeGroups),
    helpCommand(
      'XINFO',
      'stream',
      '5.0.0',
      ['CONSUMERS <key> <group>', "List a group's consumers."],
      ['GROUPS <key>', "List a stream's groups."],
      ['STREAM <key> [FULL [COUNT <count>]]', 'Describe a stream.'],
    ),
    report('STREAM', -3, 'Describes a stream; with FULL also its entries, groups and consumers.', describeStream),
  ],
} as const satisfies CommandSpec;
