/** Streams: ranges, and reading what is new, alone or in a group. */

import { READERS } from '../blocking/wait.ts';
import { ElementGathering } from '../collections/gathering.ts';
import type { CommandContext } from '../execution/context.ts';
import { ValueType } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import { ALL_IDS, type ConsumerGroup, oneMore } from '../streams/group.ts';
import { formatId, ID_MAX, parseEnd, parseId, parseStart, type StreamId } from '../streams/id.ts';
import { findReadOption, OPTION_WIDTHS } from '../streams/read-options.ts';
import { findStream, RedisStream } from '../streams/stream.ts';
import { type CommandSpec, oneKey, streamKeys } from '../table/command-spec.ts';
import {
  elapsed_ms,
  type ListedEntry,
  requireGroup,
  seeConsumer,
  streamCommand,
  wasSeenLately,
  writeEntries,
} from './stream-shared.ts';

export const xlen = {
  ...streamCommand,
  name: 'XLEN',
  summary: 'Counts the entries of a stream.',
  complexity: 'O(1)',
  arity: 2,
  flags: ['readonly', 'fast'],
  keys: [oneKey(1, 'RO')],
  run: (context: CommandContext): void => context.reply.integer(findStream(context, context.key(1))?.length ?? 0),
} as const satisfies CommandSpec;

function range(context: CommandContext, reverse: boolean): void {
  const { request, reply } = context;
  const start = parseStart(request.string(reverse ? 3 : 2));
  const end = parseEnd(request.string(reverse ? 2 : 3));
  let count = Number.POSITIVE_INFINITY;
  for (let index = 4; index < request.count; index += 2) {
    if (request.word(index) !== 'COUNT' || index + 1 === request.count) context.syntaxError();
    count = context.number(index + 1);
  }
  const stream = findStream(context, context.key(1));
  if (stream !== undefined && count <= 0) reply.nullArray();
  else writeEntries(reply, stream?.range({ start, end, count, reverse }) ?? []);
}

const reading = { ...streamCommand, complexity: 'O(log M + N), N entries returned of M' } as const;

export const xrange = {
  ...reading,
  name: 'XRANGE',
  summary: 'Returns the entries between two ids.',
  arity: -4,
  flags: ['readonly'],
  keys: [oneKey(1, 'RO', 'access')],
  run: (context: CommandContext): void => range(context, false),
} as const satisfies CommandSpec;

export const xrevrange = {
  ...xrange,
  name: 'XREVRANGE',
  summary: 'Returns the entries between two ids, the newest first.',
  run: (context: CommandContext): void => range(context, true),
} as const satisfies CommandSpec;

interface Read {
  count: number;
  timeout_ms?: number;
  /** CLAIM: entries that have been pending for so long come first. */
  idle_ms_min?: number;
  /** With CLAIM: when the next of them is due. */
  due_ms: number;
  group?: string;
  consumer: string;
  tracksPending: boolean;
  readonly keys: string[];
  ids: readonly string[];
}

function parseOption(context: CommandContext, read: Read, word: string, index: number): void {
  if (word === 'COUNT') read.count = Math.max(0, context.number(index + 1)) || Number.POSITIVE_INFINITY;
  else if (word === 'BLOCK') {
    read.timeout_ms = context.number(index + 1, 'ERR timeout is not an integer or out of range');
    if (read.timeout_ms < 0) throw replyError(ErrorText.timeoutNegative);
  } else if (context.commandName === 'xread') {
    throw replyError(`ERR The ${word} option is only supported by XREADGROUP. You called XREAD instead.`);
  } else if (word === 'NOACK') read.tracksPending = false;
  else if (word === 'CLAIM') {
    read.idle_ms_min = context.number(index + 1, 'ERR min-idle-time is not an integer or out of range');
    if (read.idle_ms_min < 0) throw replyError('ERR min-idle-time must be a positive integer');
  } else {
    read.group = context.element(index + 1);
    read.consumer = context.element(index + 2);
  }
}

function parseRead(context: CommandContext, newest: '$' | '>'): Read {
  const { request, commandName } = context;
  const read: Read = {
    count: Number.POSITIVE_INFINITY,
    due_ms: Number.POSITIVE_INFINITY,
    consumer: '',
    tracksPending: true,
    keys: [],
    ids: [],
  };
  let index = 1;
  while (index < request.count && request.word(index) !== 'STREAMS') {
    const word = request.word(index);
    const next = index + (OPTION_WIDTHS.get(word) ?? request.count);
    if (next > request.count) context.syntaxError();
    parseOption(context, read, word, index);
    index = next;
  }
  const streams = (request.count - index - 1) / 2;
  if (streams <= 0) context.syntaxError();
  if (!Number.isInteger(streams)) {
    throw replyError(
      `ERR Unbalanced '${commandName}' list of streams: for each stream key an ID or '${newest}' must be specified.`,
    );
  }
  for (let at = 1; at <= streams; at += 1) read.keys.push(context.key(index + at));
  read.ids = context.elements(index + 1 + streams);
  return read;
}

type Found = [key: string, entries: readonly ListedEntry[]];

/** The entries of all streams count together. */
function held(gathering: ElementGathering, entries: readonly ListedEntry[]): readonly ListedEntry[] {
  for (const { value } of entries) gathering.hold(1, value?.length);
  return entries;
}

function writeFound({ reply }: CommandContext, found: readonly Found[]): void {
  if (found.length === 0) reply.nullArray();
  else if (reply.resp3) reply.map(found.length);
  else reply.array(found.length);
  for (const [key, entries] of found) {
    if (!reply.resp3) reply.array(2);
    reply.text(key);
    writeEntries(reply, entries);
  }
}

function positionIn(stream: RedisStream | undefined, text: string): StreamId {
  if (text === '>') {
    throw replyError(
      'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
    );
  }
  if (text === '+') {
    const last = stream?.lastEntry();
    return last === undefined ? (stream?.lastId ?? 0n) : last.id - 1n;
  }
  return text === '$' ? (stream?.lastId ?? 0n) : parseId(text);
}

const mayBlock = (request: Request): boolean => findReadOption(request, 'BLOCK') > 0;

export const xread = {
  ...reading,
  name: 'XREAD',
  summary: 'Returns the entries after an id from each of several streams, or waits for some.',
  arity: -4,
  flags: ['readonly', 'blocking', 'movablekeys'],
  keys: [streamKeys(1, 'RO', 'access')],
  mayBlock,
  run(context: CommandContext): void {
    const { keys, ids, count, timeout_ms } = parseRead(context, '$');
    const found: Found[] = [];
    const gathering = new ElementGathering();
    const positions: StreamId[] = [];
    for (const [index, key] of keys.entries()) {
      const raw = context.findAwaited(key, ValueType.stream);
      const stream = raw === undefined ? undefined : new RedisStream(context, key, raw);
      const position = positionIn(stream, ids[index] as string);
      const entries = stream?.after(position, count) ?? [];
      positions.push(position);
      if (entries.length > 0) found.push([key, held(gathering, entries)]);
    }
    writeFound(context, found);
    if (found.length > 0 || timeout_ms === undefined) return;
    context.wait = { keys, interest: READERS, timeout_ms, lastArguments: positions.map(formatId) };
  },
} as const satisfies CommandSpec;

const NEVER_DELIVERED = { elapsed_ms: 0, deliveries: 0n };
/** A claim that waits looks again no sooner, unless it knows of an entry that will be due. */
const CLAIM_LOOK_MS_MIN = 100;

/** Those that have been pending longest, and then new ones. */
function claimAndDeliver(
  context: CommandContext,
  group: ConsumerGroup,
  read: Read,
  idle_ms_min: number,
): ListedEntry[] {
  const { due, next_ms } = group.idleIn(ALL_IDS, context.now_ms, idle_ms_min);
  read.due_ms = Math.min(read.due_ms, next_ms);
  context.keyspace.written.write(2 * Math.min(due.length, read.count));
  const claimed: ListedEntry[] = [];
  const gathering = new ElementGathering();
  for (const { id, delivered_ms, deliveries } of due.sort((a, b) => a.delivered_ms - b.delivered_ms)) {
    if (claimed.length === read.count) break;
    const value = group.stream.get(id);
    if (value === undefined) continue;
    gathering.hold(1, value.length);
    const consumer = seeConsumer(context, group, read.consumer);
    group.assign(id, consumer, context.now_ms, oneMore(deliveries));
    consumer.active_ms = context.now_ms;
    claimed.push({ id, value, earlier: { elapsed_ms: elapsed_ms(context, delivered_ms), deliveries } });
  }
  if (claimed.length > 0) group.save();
  const left = read.count - claimed.length;
  const fresh = left === 0 ? [] : deliverNew(context, group, read, left);
  return claimed.concat(fresh.map((entry) => ({ ...entry, earlier: NEVER_DELIVERED })));
}

function deliverNew(context: CommandContext, group: ConsumerGroup, read: Read, count = read.count): ListedEntry[] {
  const entries = group.stream.after(group.lastId, count);
  if (entries.length === 0 && wasSeenLately(context, group, read.consumer)) return entries;
  if (read.tracksPending) context.keyspace.written.write(2 * entries.length);
  const consumer = seeConsumer(context, group, read.consumer);
  for (const { id } of entries) {
    group.advance(id);
    if (!read.tracksPending) continue;
    group.assign(id, consumer, context.now_ms, 1n);
    consumer.active_ms = context.now_ms;
  }
  group.save();
  return entries;
}

function deliverAgain(context: CommandContext, group: ConsumerGroup, read: Read, after: StreamId): ListedEntry[] {
  const consumer = seeConsumer(context, group, read.consumer);
  const entries: ListedEntry[] = [];
  const gathering = new ElementGathering();
  for (const { id, deliveries } of group.pendingIn({ start: after + 1n, end: ID_MAX, count: read.count }, consumer)) {
    const value = group.stream.get(id);
    gathering.hold(1, value?.length);
    context.keyspace.written.write(2);
    if (value !== undefined) group.assign(id, consumer, context.now_ms, oneMore(deliveries));
    entries.push({ id, value });
  }
  group.save();
  return entries;
}

/** Undefined where the group's counters do not tell. ENTRIESREAD may have set them to anything. */
function undelivered(group: ConsumerGroup): number | undefined {
  const { stream } = group;
  if (group.lastId >= stream.lastId) return 0;
  const lag = Number(group.lag ?? 0n);
  return lag > 0 && lag <= stream.length ? lag : undefined;
}

/** As in Redis, the greatest id stands for `>`. */
function groupPosition(text: string): StreamId {
  if (text === '$' || text === '+') {
    throw replyError(
      `ERR The ${text} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${text} ID would just return an empty result set.`,
    );
  }
  return text === '>' ? ID_MAX : parseId(text);
}

export const xreadgroup = {
  ...reading,
  name: 'XREADGROUP',
  summary: 'Gives a consumer entries that its group has not seen, or waits for some; or repeats its pending ones.',
  arity: -7,
  flags: ['write', 'blocking', 'movablekeys'],
  keys: [streamKeys(4, 'RO', 'access')],
  mayBlock,
  note: "A call that finds nothing resets the consumer's idle time at most once a second. CLAIM reads all pending entries of the group.",
  run(context: CommandContext): void {
    const read = parseRead(context, '>');
    const { keys, ids, count, group: name, timeout_ms, idle_ms_min } = read;
    if (name === undefined) throw replyError('ERR Missing GROUP option for XREADGROUP');
    // A key may be named twice, and must be opened once.
    const groups = new Map<string, ConsumerGroup>();
    const sources = keys.map((key, index) => {
      const group = groups.get(key) ?? requireGroup(context, key, name, ' in XREADGROUP with GROUP option');
      groups.set(key, group);
      return { key, group, after: groupPosition(ids[index] as string) };
    });
    const found: Found[] = [];
    const gathering = new ElementGathering();
    for (const { key, group, after } of sources) {
      let entries: ListedEntry[];
      if (after !== ID_MAX) entries = deliverAgain(context, group, read, after);
      else if (idle_ms_min === undefined) entries = deliverNew(context, group, read);
      else entries = claimAndDeliver(context, group, read, idle_ms_min);
      if (entries.length > 0 || after !== ID_MAX) found.push([key, held(gathering, entries)]);
      context.leftOver?.set(key, undelivered(group));
    }
    writeFound(context, found);
    if (found.length > 0 || timeout_ms === undefined) return;
    if (idle_ms_min === undefined) context.wait = { keys, interest: `group ${name}`, count, timeout_ms };
    else {
      // What another consumer gets from now on is due after `idle_ms_min`.
      const retry_ms = Math.min(read.due_ms, Math.max(idle_ms_min, CLAIM_LOOK_MS_MIN));
      context.wait = { keys, interest: `claim ${name}`, count, timeout_ms, retry_ms };
    }
  },
} as const satisfies CommandSpec;
