/** Streams: adding, deleting and trimming. */

import type { CommandContext } from '../execution/context.ts';
import { arityText, ErrorText, replyError } from '../protocol/errors.ts';
import { formatId, ID_MAX, makeId, parseId, type StreamId, timeOf } from '../streams/id.ts';
import { idOfContent, Producers, SETTINGS_MAX } from '../streams/producers.ts';
import { isReferenceRule, type ReferenceRule, References } from '../streams/references.ts';
import { findStream, RedisStream } from '../streams/stream.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { streamCommand } from './stream-shared.ts';

/** `~` trims in steps of this many entries or bytes, whichever is less, as Redis does with its default size of nodes. */
const TRIM_STEP = 100;
const TRIM_STEP_BYTES = 4_096;
const TRIM_LIMIT_DEFAULT = 100 * TRIM_STEP;
const STAR = 0x2a;

interface Options {
  maxLength?: number;
  minId?: StreamId;
  limit?: number;
  rule?: ReferenceRule;
  /** IDMP; with IDMPAUTO there is no id. */
  once?: { readonly producer: string; readonly id: string | undefined };
  isApproximate: boolean;
  creates: boolean;
  /** The first argument that is no option. */
  end: number;
}

function notNegative(context: CommandContext, index: number, name: string): number {
  const value = context.number(index);
  if (value < 0) throw replyError(`ERR The ${name} argument must be >= 0.`);
  return value;
}

const trims = ({ maxLength, minId }: Options): boolean => maxLength !== undefined || minId !== undefined;

function parseThreshold(context: CommandContext, options: Options, word: string): void {
  const { request } = context;
  if (trims(options))
    throw replyError('ERR syntax error, MAXLEN and MINID options at the same time are not compatible');
  const sign = options.end + 2 < request.count ? request.string(options.end + 1) : '';
  options.isApproximate = sign === '~';
  options.end += sign === '~' || sign === '=' ? 2 : 1;
  if (word === 'MAXLEN') options.maxLength = notNegative(context, options.end, word);
  else options.minId = parseId(request.string(options.end));
}

function parseOnce(context: CommandContext, options: Options, word: string): void {
  if (options.once !== undefined) throw replyError('ERR syntax error, IDMP/IDMPAUTO specified multiple times');
  const producer = context.element(++options.end);
  const id = word === 'IDMP' ? context.element(++options.end) : undefined;
  if (producer === '') throw replyError(`ERR syntax error, ${word} requires a non-empty producer ID`);
  if (id === '') throw replyError('ERR syntax error, IDMP requires a non-empty idempotent ID');
  options.once = { producer, id };
}

const ONCE_ARGUMENTS: Readonly<Record<string, number>> = { IDMP: 2, IDMPAUTO: 1 };

function parseOptions(context: CommandContext, isAdd: boolean): Options {
  const { request } = context;
  const options: Options = { isApproximate: false, creates: true, end: 2 };
  for (; options.end < request.count; options.end += 1) {
    if (request.buffer[request.start(options.end)] === STAR) break;
    const word = request.word(options.end);
    const hasMore = options.end + 1 < request.count;
    if ((word === 'MAXLEN' || word === 'MINID') && hasMore) parseThreshold(context, options, word);
    else if (word === 'LIMIT' && hasMore) {
      options.end += 1;
      options.limit = notNegative(context, options.end, word);
    } else if (word === 'NOMKSTREAM' && isAdd) options.creates = false;
    else if (isAdd && options.end + (ONCE_ARGUMENTS[word] ?? request.count) < request.count)
      parseOnce(context, options, word);
    else if (isReferenceRule(word) && options.rule === undefined) options.rule = word;
    else break;
  }
  return options;
}

function checkOptions(options: Options, isAdd: boolean): void {
  if (!trims(options)) {
    if (options.limit)
      throw replyError('ERR syntax error, LIMIT cannot be used without specifying a trimming strategy');
    if (!isAdd) throw replyError('ERR syntax error, XTRIM must be called with a trimming strategy');
  }
  if (options.limit !== undefined && !options.isApproximate) {
    throw replyError('ERR syntax error, LIMIT cannot be used without the special ~ option');
  }
}

/** Returns how many entries it has removed. */
function trim(stream: RedisStream, options: Options): number {
  const { maxLength, minId, isApproximate, limit = TRIM_LIMIT_DEFAULT, rule = 'KEEPREF' } = options;
  const most = isApproximate && limit > 0 ? limit : stream.length;
  let count = minId === undefined ? 0 : stream.countBelow(minId, most);
  if (maxLength !== undefined) count = Math.min(Math.max(0, stream.length - maxLength), most);
  const step = Math.max(1, Math.min(TRIM_STEP, Math.floor(TRIM_STEP_BYTES / stream.meanEntryBytes)));
  if (isApproximate && count < stream.length) count -= count % step;
  if (count === 0) return 0;
  if (rule !== 'KEEPREF') return trimReleased(stream, new References(stream, rule), count, step, minId);
  stream.trim(count, isApproximate ? undefined : minId);
  return count;
}

/** Removes up to `count` of the oldest entries, passing over those that have to stay. It holds `step` of them at a time. */
function trimReleased(
  stream: RedisStream,
  references: References,
  count: number,
  step: number,
  minId: StreamId | undefined,
): number {
  const { length } = stream;
  let end = references.bound ?? ID_MAX;
  if (minId !== undefined && minId <= end) end = minId - 1n;
  if (count > TRIM_STEP && end >= stream.firstId) {
    const unreferenced = stream.countBelow(references.firstPending(stream.firstId, end) ?? end, count);
    if (unreferenced > 0) stream.trim(unreferenced);
  }
  for (let start = 0n; length - stream.length < count;) {
    const page = stream.range({ start, end, count: Math.min(step, count - (length - stream.length)) });
    if (page.length === 0) break;
    for (const { id } of page) {
      if (references.release(id)) stream.drop(id);
      start = id + 1n;
    }
  }
  references.save();
  return length - stream.length;
}

/** The least id that the client accepts, and the part of it that may be raised. */
interface WantedId {
  readonly id: StreamId;
  readonly free: 'all' | 'sequence' | 'nothing';
}

function parseWantedId(text: string, now_ms: number): WantedId {
  if (text === '*') return { id: makeId(BigInt(now_ms), 0n), free: 'all' };
  if (text.endsWith('-*')) return { id: parseId(`${text.slice(0, -1)}0`), free: 'sequence' };
  return { id: parseId(text), free: 'nothing' };
}

function nextId(lastId: StreamId, { id, free }: WantedId): StreamId {
  if (lastId === ID_MAX)
    throw replyError('ERR The stream has exhausted the last possible ID, unable to add more items');
  if (id > lastId) return id;
  const next = lastId + 1n;
  if (free === 'all' || (free === 'sequence' && timeOf(next) === timeOf(id))) return next;
  throw replyError('ERR The ID specified in XADD is equal or smaller than the target stream top item');
}

function add(
  context: CommandContext,
  stream: RedisStream,
  wanted: WantedId,
  fields: readonly string[],
  options: Options,
): StreamId {
  stream.append(nextId(stream.lastId, wanted), fields);
  const trimmed = trim(stream, options);
  stream.save();
  context.notifyStream('xadd', stream.key);
  if (trimmed > 0) context.notifyStream('xtrim', stream.key);
  return stream.lastId;
}

export const xadd = {
  ...streamCommand,
  name: 'XADD',
  summary: 'Appends an entry to a stream, and trims it if asked to.',
  complexity: 'O(log M + N), N entries trimmed of M',
  arity: -5,
  flags: ['write', 'denyoom', 'fast'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RW', 'update')],
  run(context: CommandContext): void {
    const { request, reply } = context;
    const options = parseOptions(context, true);
    const wanted = parseWantedId(options.end < request.count ? request.string(options.end) : '*', context.now_ms);
    const { once } = options;
    if (once !== undefined && wanted.free !== 'all')
      throw replyError('ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs');
    checkOptions(options, true);
    const fields = context.elements(options.end + 1);
    if (fields.length === 0 || fields.length % 2 !== 0) throw replyError(arityText('xadd'));
    if (wanted.id === 0n && wanted.free === 'nothing')
      throw replyError('ERR The ID specified in XADD must be greater than 0-0');
    const key = context.key(1);
    const stream = findStream(context, key) ?? (options.creates ? new RedisStream(context, key) : undefined);
    if (stream === undefined) {
      reply.null();
      return;
    }
    const id =
      once === undefined
        ? add(context, stream, wanted, fields, options)
        : new Producers(stream.space, context.now_ms).addOnce(
            once.producer,
            once.id ?? idOfContent(fields),
            add.bind(null, context, stream, wanted, fields, options),
          );
    reply.text(formatId(id));
  },
} as const satisfies CommandSpec;

const IDMP_LIMITS = new Map([
  ['IDMP-DURATION', { max: SETTINGS_MAX.duration_s, unit: 'seconds' }],
  ['IDMP-MAXSIZE', { max: SETTINGS_MAX.size, unit: 'entries' }],
]);

export const xcfgset = {
  ...streamCommand,
  name: 'XCFGSET',
  since: '8.6.0',
  summary: 'Sets for how long, and how many, ids of idempotent XADD a stream remembers.',
  complexity: 'O(1)',
  arity: -2,
  flags: ['write', 'fast'],
  keys: [oneKey(1, 'RW', 'update')],
  note: 'The dump of a stream with other settings than the defaults needs Redis 8.6, and has no ids. An exported file has neither.',
  run(context: CommandContext): void {
    const { request } = context;
    const stream = findStream(context, context.key(1));
    if (stream === undefined) throw replyError(ErrorText.noSuchKey);
    const given = new Map<string, number>();
    for (let at = 2; at < request.count; at += 2) {
      const word = request.word(at);
      const limit = IDMP_LIMITS.get(word);
      if (limit === undefined || at + 1 === request.count) context.syntaxError();
      if (given.has(word)) throw replyError(`ERR ${word} specified multiple times`);
      const value = context.number(at + 1);
      if (value < 1 || value > limit.max)
        throw replyError(`ERR ${word} must be between 1 and ${limit.max} ${limit.unit}`);
      given.set(word, value);
    }
    if (given.size === 0) throw replyError('ERR At least one parameter must be specified');
    new Producers(stream.space, context.now_ms).configure(given.get('IDMP-DURATION'), given.get('IDMP-MAXSIZE'));
    context.reply.ok();
  },
} as const satisfies CommandSpec;

export const xtrim = {
  ...streamCommand,
  name: 'XTRIM',
  summary: 'Removes the oldest entries of a stream.',
  complexity: 'O(N), N entries removed',
  arity: -4,
  flags: ['write'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RW', 'delete')],
  note: `With \`~\` it removes entries in steps of ${TRIM_STEP} or of ${TRIM_STEP_BYTES} bytes, or all.`,
  run(context: CommandContext): void {
    const options = parseOptions(context, false);
    if (options.end < context.request.count) context.syntaxError();
    checkOptions(options, false);
    const stream = findStream(context, context.key(1));
    const count = stream === undefined ? 0 : trim(stream, options);
    if (count > 0) stream?.save();
    context.reply.integer(count);
  },
} as const satisfies CommandSpec;

export const xdel = {
  ...streamCommand,
  name: 'XDEL',
  summary: 'Removes entries from a stream.',
  complexity: 'O(N log M), N entries removed of M',
  arity: -3,
  flags: ['write', 'fast'],
  keys: [oneKey(1, 'RW', 'delete')],
  run(context: CommandContext): void {
    const stream = findStream(context, context.key(1));
    const ids = stream === undefined ? [] : context.elements(2).map((text) => parseId(text));
    const count = ids.filter((id) => stream?.delete(id)).length;
    if (count > 0) stream?.save();
    context.reply.integer(count);
  },
} as const satisfies CommandSpec;

function parseCounters(context: CommandContext, lastId: StreamId): { added: bigint | undefined; deleted: StreamId } {
  const { request } = context;
  let added: bigint | undefined;
  let deleted = 0n;
  for (let index = 3; index < request.count; index += 2) {
    const word = index + 1 < request.count ? request.word(index) : '';
    if (word === 'ENTRIESADDED') added = context.integer(index + 1);
    else if (word === 'MAXDELETEDID') deleted = parseId(request.string(index + 1));
    else context.syntaxError();
    if ((added ?? 0n) < 0n) throw replyError('ERR entries_added must be positive');
    if (lastId < deleted) throw idTooSmall('the provided max_deleted_entry_id');
  }
  return { added, deleted };
}

const idTooSmall = (than: string): Error => replyError(`ERR The ID specified in XSETID is smaller than ${than}`);

export const xsetid = {
  ...streamCommand,
  name: 'XSETID',
  summary: "Sets a stream's last id and its counters.",
  complexity: 'O(log M), M entries',
  arity: -3,
  flags: ['write', 'denyoom', 'fast'],
  keys: [oneKey(1, 'RW', 'update')],
  run(context: CommandContext): void {
    const id = parseId(context.request.string(2));
    const { added, deleted } = parseCounters(context, id);
    const stream = findStream(context, context.key(1));
    if (stream === undefined) throw replyError(ErrorText.noSuchKey);
    if (id < stream.maxDeletedId) throw idTooSmall('current max_deleted_entry_id');
    if (id < (stream.lastEntry()?.id ?? 0n)) throw idTooSmall('the target stream top item');
    if (added !== undefined && added < stream.length) {
      throw replyError('ERR The entries_added specified in XSETID is smaller than the target stream length');
    }
    stream.lastId = id;
    stream.entriesAdded = added ?? stream.entriesAdded;
    if (deleted !== 0n) stream.maxDeletedId = deleted;
    stream.save();
    context.reply.ok();
  },
} as const satisfies CommandSpec;
