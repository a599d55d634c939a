/** What the stream commands share: finding groups, and entries in replies. */
import type { CommandContext } from '../execution/context.ts';
import { oneLine, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { type Consumer, ConsumerGroup, idleSince, type PendingEntry } from '../streams/group.ts';
import { formatId, type StreamId } from '../streams/id.ts';
import { findStream, openFields, type RedisStream } from '../streams/stream.ts';

export const streamCommand = { group: 'stream', categories: ['stream'], since: '5.0.0' } as const;

/** A poll that finds nothing is logged only when the consumer's last sign of life is older than this. */
const SEEN_RESOLUTION_MS = 1_000;

export function findGroup(context: CommandContext, key: string, name: string): ConsumerGroup | undefined {
  const stream = findStream(context, key);
  return stream === undefined ? undefined : ConsumerGroup.find(stream, name);
}

export function requireGroup(context: CommandContext, key: string, name: string, where = ''): ConsumerGroup {
  const group = findGroup(context, key, name);
  if (group === undefined)
    throw replyError(oneLine(`NOGROUP No such key '${key}' or consumer group '${name}'${where}`));
  return group;
}

/** XGROUP and XINFO word the error differently. */
export function requireGroupOf(stream: RedisStream, name: string): ConsumerGroup {
  const group = ConsumerGroup.find(stream, name);
  if (group !== undefined) return group;
  throw replyError(oneLine(`NOGROUP No such consumer group '${name}' for key name '${stream.key}'`));
}

export function wasSeenLately(context: CommandContext, group: ConsumerGroup, name: string): boolean {
  return context.now_ms - (group.consumer(name)?.seen_ms ?? 0) < SEEN_RESOLUTION_MS;
}

/** Notes that the consumer is alive, and creates it if it is new. */
export function seeConsumer(context: CommandContext, group: ConsumerGroup, name: string): Consumer {
  const known = group.consumer(name);
  if (known !== undefined) {
    known.seen_ms = context.now_ms;
    return known;
  }
  context.notifyStream('xgroup-createconsumer', group.stream.key);
  return group.createConsumer(name, context.now_ms);
}

/** Never negative, though the clock of a new leader may be behind. */
export function elapsed_ms({ now_ms }: CommandContext, since_ms: number): number {
  return Math.max(0, now_ms - since_ms);
}

export function idle_ms({ now_ms }: CommandContext, { delivered_ms, consumer }: PendingEntry): number {
  return idleSince(delivered_ms, consumer !== '', now_ms);
}

export function subcommandSyntaxError({ request }: CommandContext): never {
  throw replyError(
    `ERR unknown subcommand or wrong number of arguments for '${request.string(1)}'. Try ${request.word(0)} HELP.`,
  );
}

/** An entry without a value is pending and was deleted. */
export interface ListedEntry {
  readonly id: StreamId;
  readonly value: Buffer | undefined;
  /** What XREADGROUP with CLAIM adds. */
  readonly earlier?: { readonly elapsed_ms: number; readonly deliveries: bigint };
}

export function writeEntry(reply: ReplyWriter, { id, value, earlier }: ListedEntry): void {
  reply.array(earlier === undefined ? 2 : 4);
  reply.text(formatId(id));
  if (value === undefined) {
    reply.nullArray();
    return;
  }
  const { count, reader } = openFields(value);
  reply.array(count);
  while (!reader.done) {
    reader.next();
    reply.bulkSlice(value, reader.start, reader.end);
  }
  if (earlier === undefined) return;
  reply.integer(earlier.elapsed_ms);
  reply.bigInteger(earlier.deliveries);
}

export function writeEntries(reply: ReplyWriter, entries: readonly ListedEntry[]): void {
  reply.array(entries.length);
  for (const entry of entries) writeEntry(reply, entry);
}
