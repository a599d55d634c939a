/** Streams: entries that were delivered and are not acknowledged yet. */

import { ElementGathering } from '../collections/gathering.ts';
import type { CommandContext } from '../execution/context.ts';
import { oneLine, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import {
  ALL_IDS,
  type Consumer,
  type ConsumerGroup,
  isReleased,
  oneMore,
  type PendingEntry,
} from '../streams/group.ts';
import { formatId, ID_MAX, parseEnd, parseId, parseStart, type StreamId, tryParseId } from '../streams/id.ts';
import type { Entry } from '../streams/id-range.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import {
  elapsed_ms,
  findGroup,
  idle_ms,
  requireGroup,
  seeConsumer,
  streamCommand,
  writeEntries,
} from './stream-shared.ts';

const AUTOCLAIM_COUNT_DEFAULT = 100;
const AUTOCLAIM_COUNT_MAX = 2n ** 59n - 1n;
/** XAUTOCLAIM looks at this many pending entries for each that it may claim. */
const AUTOCLAIM_EFFORT = 10;

const groupOf = (context: CommandContext): ConsumerGroup => requireGroup(context, context.key(1), context.element(2));

const changing = {
  ...streamCommand,
  complexity: 'O(N log M), N of M pending entries',
  flags: ['write', 'fast'],
} as const;

export const xack = {
  ...changing,
  name: 'XACK',
  summary: 'Acknowledges pending entries.',
  arity: -4,
  keys: [oneKey(1, 'RW', 'update')],
  run(context: CommandContext): void {
    const group = findGroup(context, context.key(1), context.element(2));
    const ids = group === undefined ? [] : context.elements(3).map((text) => parseId(text));
    const count = ids.filter((id) => group?.acknowledge(id)).length;
    if (count > 0) group?.save();
    context.reply.integer(count);
  },
} as const satisfies CommandSpec;

function writeSummary(reply: ReplyWriter, group: ConsumerGroup): void {
  reply.array(4);
  reply.integer(group.pendingCount);
  for (const reverse of [false, true]) {
    const [outermost] = group.pendingIn({ ...ALL_IDS, count: 1, reverse });
    if (outermost === undefined) reply.null();
    else reply.text(formatId(outermost.id));
  }
  const owners = group.consumers().filter(({ pending }) => pending > 0);
  if (group.pendingCount === 0) reply.nullArray();
  else reply.array(owners.length);
  for (const { name, pending } of owners) {
    reply.array(2);
    reply.text(name);
    reply.text(String(pending));
  }
}

/** `[IDLE ms] start end count [consumer]` */
function selectPending(context: CommandContext): PendingEntry[] {
  const { request } = context;
  if (request.count < 6 || request.count > 9) context.syntaxError();
  const [idle_ms_min, at] = request.word(3) === 'IDLE' ? [context.number(4), 5] : [0, 3];
  if (at + 3 > request.count) context.syntaxError();
  const count = context.number(at + 2);
  const range = { start: parseStart(request.string(at)), end: parseEnd(request.string(at + 1)) };
  const group = groupOf(context);
  if (at + 3 === request.count) return group.idleIn({ ...range, count }, context.now_ms, idle_ms_min).due;
  const owner = group.consumer(context.element(at + 3));
  const found: PendingEntry[] = [];
  const gathering = new ElementGathering();
  if (owner === undefined) return found;
  for (const entry of group.walkPending(range, owner)) {
    if (found.length >= count) break;
    if (idle_ms(context, entry) < idle_ms_min) continue;
    gathering.hold(1);
    found.push(entry);
  }
  return found;
}

export const xpending = {
  ...streamCommand,
  name: 'XPENDING',
  summary: "Sums up or lists a group's pending entries.",
  complexity: 'O(N), N entries or consumers looked at',
  arity: -3,
  flags: ['readonly'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RO', 'access')],
  run(context: CommandContext): void {
    const { request, reply } = context;
    if (request.count === 3) {
      writeSummary(reply, groupOf(context));
      return;
    }
    const found = selectPending(context);
    reply.array(found.length);
    for (const entry of found) {
      const { id, consumer, delivered_ms, deliveries } = entry;
      reply.array(4);
      reply.text(formatId(id));
      reply.text(consumer);
      reply.integer(isReleased(entry) ? -1 : elapsed_ms(context, delivered_ms));
      reply.bigInteger(deliveries);
    }
  },
} as const satisfies CommandSpec;

/** One XCLAIM or XAUTOCLAIM: its options, and what it has found. */
class Claim {
  delivered_ms: number;
  /** Negative: counted on. */
  deliveries = -1n;
  isForced = false;
  onlyIds = false;
  readonly claimed: Entry[] = [];
  /** Pending entries that are no longer in the stream, and are forgotten now. */
  readonly deleted: { readonly id: StreamId }[] = [];
  readonly #context: CommandContext;
  readonly #idle_ms_min: number;

  constructor(context: CommandContext) {
    this.#context = context;
    this.#idle_ms_min = context.number(4, `ERR Invalid min-idle-time argument for ${context.request.word(0)}`);
    this.delivered_ms = context.now_ms;
  }

  take(group: ConsumerGroup, consumer: Consumer, id: StreamId, pending: PendingEntry | undefined): void {
    const value = group.stream.get(id);
    if (value === undefined) {
      if (group.acknowledge(id)) this.deleted.push({ id });
      return;
    }
    const isDue = pending === undefined ? this.isForced : idle_ms(this.#context, pending) >= this.#idle_ms_min;
    if (!isDue) return;
    this.#context.keyspace.written.write(2, value.length);
    const before = pending?.deliveries ?? 1n;
    const counted = this.onlyIds ? before : oneMore(before);
    group.assign(id, consumer, this.delivered_ms, this.deliveries < 0n ? counted : this.deliveries);
    consumer.active_ms = this.#context.now_ms;
    this.claimed.push({ id, value });
  }

  writeClaimed(): void {
    (this.onlyIds ? writeIds : writeEntries)(this.#context.reply, this.claimed);
  }
}

function writeIds(reply: ReplyWriter, entries: readonly { readonly id: StreamId }[]): void {
  reply.array(entries.length);
  for (const { id } of entries) reply.text(formatId(id));
}

const CLAIM_VALUES = ['IDLE', 'TIME', 'RETRYCOUNT', 'LASTID'];

function parseClaimValue(context: CommandContext, claim: Claim, group: ConsumerGroup, index: number): void {
  const { request, now_ms } = context;
  const word = request.word(index - 1);
  if (word === 'LASTID') {
    const id = parseId(request.string(index));
    if (id > group.lastId) group.lastId = id;
    return;
  }
  const value = context.integer(index, `ERR Invalid ${word} option argument for XCLAIM`);
  const moment_ms = word === 'IDLE' ? now_ms - Number(value) : Number(value);
  if (word === 'RETRYCOUNT') claim.deliveries = value;
  else claim.delivered_ms = moment_ms < 0 ? now_ms : Math.min(moment_ms, now_ms);
}

function parseClaimOptions(context: CommandContext, claim: Claim, group: ConsumerGroup, first: number): void {
  const { request } = context;
  for (let index = first; index < request.count; index += 1) {
    const word = request.word(index);
    if (word === 'FORCE') claim.isForced = true;
    else if (word === 'JUSTID') claim.onlyIds = true;
    else if (CLAIM_VALUES.includes(word) && index + 1 < request.count) {
      index += 1;
      parseClaimValue(context, claim, group, index);
    } else throw replyError(oneLine(`ERR Unrecognized XCLAIM option '${request.string(index)}'`));
  }
}

export const xclaim = {
  ...changing,
  name: 'XCLAIM',
  summary: 'Gives pending entries to another consumer.',
  arity: -6,
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RW', 'update')],
  run(context: CommandContext): void {
    const group = groupOf(context);
    const claim = new Claim(context);
    const ids: StreamId[] = [];
    for (const text of context.elements(5)) {
      const id = tryParseId(text);
      if (id === undefined) break;
      ids.push(id);
    }
    parseClaimOptions(context, claim, group, 5 + ids.length);
    const consumer = seeConsumer(context, group, context.element(3));
    for (const id of ids) claim.take(group, consumer, id, group.pending(id));
    group.save();
    claim.writeClaimed();
  },
} as const satisfies CommandSpec;

/** Returns the count. */
function parseAutoClaimOptions(context: CommandContext, claim: Claim): number {
  const { request } = context;
  let count = AUTOCLAIM_COUNT_DEFAULT;
  for (let index = 6; index < request.count; index += 1) {
    const word = request.word(index);
    if (word === 'JUSTID') claim.onlyIds = true;
    else if (word === 'COUNT' && index + 1 < request.count) {
      index += 1;
      const value = request.integer(index) ?? 0n;
      if (value < 1n || value > AUTOCLAIM_COUNT_MAX) throw replyError('ERR COUNT must be > 0');
      count = Number(value);
    } else context.syntaxError();
  }
  return count;
}

export const xautoclaim = {
  ...changing,
  name: 'XAUTOCLAIM',
  since: '6.2.0',
  summary: 'Finds entries that have been pending for long, and gives them to a consumer.',
  arity: -6,
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RW', 'delete')],
  run(context: CommandContext): void {
    const { request, reply } = context;
    const claim = new Claim(context);
    const start = parseStart(request.string(5));
    const count = parseAutoClaimOptions(context, claim);
    const group = groupOf(context);
    const consumer = seeConsumer(context, group, context.element(3));
    let effort = count * AUTOCLAIM_EFFORT;
    let cursor = 0n;
    for (const pending of group.walkPending({ start, end: ID_MAX })) {
      if (effort === 0 || claim.claimed.length + claim.deleted.length === count) {
        cursor = pending.id;
        break;
      }
      effort -= 1;
      claim.take(group, consumer, pending.id, pending);
    }
    group.save();
    reply.array(3);
    reply.text(formatId(cursor));
    claim.writeClaimed();
    writeIds(reply, claim.deleted);
  },
} as const satisfies CommandSpec;
