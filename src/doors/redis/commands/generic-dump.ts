/** DUMP, RESTORE and MRESTORE, in Redis's own format (rdb/value.ts). */

import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import { assertCanBeCopied } from '../collections/copy.ts';
import { ElementGathering } from '../collections/gathering.ts';
import {
  findHash,
  findList,
  findSet,
  findSortedSet,
  newHash,
  newList,
  newSet,
  newSortedSet,
} from '../collections/open.ts';
import { readLargeHead } from '../collections/payload.ts';
import { FREQUENCY_NEW } from '../eviction/access-table.ts';
import type { CommandContext } from '../execution/context.ts';
import { parseJson } from '../json/json-parser.ts';
import { StoredText } from '../json/stored-text.ts';
import { hasFlag, typeOf, ValueFlag, ValueType } from '../keys/value.ts';
import { AbandonedError, arityText, ReplyError, replyError } from '../protocol/errors.ts';
import { RdbError } from '../rdb/rdb-error.ts';
import { isDump, type RdbValue, readDump, writeDump } from '../rdb/value.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { dumpStream, restoreStream } from '../streams/dump.ts';
import { RedisStream } from '../streams/stream.ts';
import { bytesOf } from '../strings/stored-string.ts';
import { setString } from '../strings/string-editor.ts';
import { allKeys, type CommandSpec, oneKey } from '../table/command-spec.ts';
import { putDocument, textOf } from './json-document.ts';

/** The whole value at a key that is there. */
export function readValue(context: CommandContext, key: string, raw: Buffer): RdbValue {
  const { slot } = context;
  const type = typeOf(raw);
  if (hasFlag(raw, ValueFlag.elementsOutside) && type !== ValueType.string && type !== ValueType.json) {
    assertCanBeCopied(raw);
    const { count, bytes } = readLargeHead(raw);
    // The bytes are in the elements, and then in the dump.
    new ElementGathering().hold(count, 2 * bytes);
  }
  if (type === ValueType.hash) {
    const fields = new Map<string, { value: string; expire_ms: number }>();
    findHash(context, slot, key)?.visit((field, { buffer, start, end }, expire_ms) => {
      return fields.set(field, { value: buffer.latin1Slice(start, end), expire_ms }).size > 0;
    });
    return { type: 'hash', fields };
  }
  if (type === ValueType.set) return { type: 'set', members: new Set(findSet(context, slot, key)?.members()) };
  if (type === ValueType.sortedSet) {
    const entries: { member: string; score: number }[] = [];
    const set = findSortedSet(context, slot, key);
    // The highest first, as Redis writes them.
    set?.visitRanks(0, set.count, true, (member, score) => entries.push({ member, score }) > 0);
    return { type: 'sortedSet', entries };
  }
  if (type === ValueType.list) {
    const elements: string[] = [];
    findList(context, slot, key)?.visit(0, false, (buffer, start, end) => {
      return elements.push(buffer.latin1Slice(start, end)) > 0;
    });
    return { type: 'list', elements };
  }
  if (type === ValueType.stream) return dumpStream(new RedisStream(context, key, raw));
  if (type === ValueType.json) return { type: 'json', text: new StoredText(context.keyspace, slot, raw).whole() };
  return { type: 'string', value: bytesOf(context, raw) };
}

export const dump = {
  name: 'DUMP',
  group: 'generic',
  since: '2.6.0',
  summary: 'Returns the value at a key as bytes that RESTORE takes, here and in Redis.',
  complexity: 'O(N), N bytes of the value',
  arity: 2,
  flags: ['readonly'],
  categories: ['keyspace'],
  tips: ['nondeterministic_output'],
  keys: [oneKey(1, 'RO', 'access')],
  note: 'The bytes differ from those of Redis, which packs small collections; both read either.',
  run(context: CommandContext): void {
    const key = context.key(1);
    const raw = context.keyspace.find(context.slot, key);
    if (raw === undefined) context.reply.null();
    else context.reply.bulk(writeDump(readValue(context, key, raw)));
  },
} as const satisfies CommandSpec;

interface RestoreOptions {
  replace: boolean;
  absolute: boolean;
  used_ms: number;
  frequency: number;
}

function parseOptions(context: CommandContext): RestoreOptions {
  const { request } = context;
  const options: RestoreOptions = {
    replace: false,
    absolute: false,
    used_ms: context.now_ms,
    frequency: FREQUENCY_NEW,
  };
  for (let index = 4; index < request.count; index += 1) {
    const word = request.word(index);
    const hasMore = index + 1 < request.count;
    if (word === 'REPLACE') options.replace = true;
    else if (word === 'ABSTTL') options.absolute = true;
    else if (word === 'IDLETIME' && hasMore) {
      index += 1;
      if (context.integer(index) < 0n) throw replyError('ERR Invalid IDLETIME value, must be >= 0');
      options.used_ms = context.now_ms - context.number(index) * 1_000;
    } else if (word === 'FREQ' && hasMore) {
      index += 1;
      const value = context.integer(index);
      if (value < 0n || value > 255n) throw replyError('ERR Invalid FREQ value, must be >= 0 and <= 255');
      options.frequency = Number(value);
    } else context.syntaxError();
  }
  return options;
}

/** Throws if its elements do not fit into memory: a few bytes of a dump can stand for one. */
export function gatherDump(bytes: Buffer): RdbValue {
  return readDump(bytes, new ElementGathering());
}

/** How many entries and bytes the value takes in the store. A list has a page for many elements. */
function storedSize(value: Exclude<RdbValue, { type: 'string' | 'json' }>): [entries: number, bytes: number] {
  let bytes = 0;
  switch (value.type) {
    case 'list':
      return [0, lengthOfAll(value.elements)];
    case 'set':
      return [value.members.size, lengthOfAll(value.members)];
    case 'hash':
      for (const [field, { value: text }] of value.fields) bytes += field.length + text.length;
      return [value.fields.size, bytes];
    case 'sortedSet':
      for (const { member } of value.entries) bytes += member.length;
      return [2 * value.entries.length, 2 * bytes];
    case 'stream': {
      let entries = value.entries.length;
      for (const { consumers } of value.groups) for (const { pending } of consumers) entries += 2 * pending.length;
      for (const { fields } of value.entries) bytes += lengthOfAll(fields);
      return [entries, bytes];
    }
  }
}

function lengthOfAll(texts: Iterable<string>): number {
  let length = 0;
  for (const text of texts) length += text.length;
  return length;
}

function parseDump(bytes: Buffer, gathering: ElementGathering): RdbValue {
  if (!isDump(bytes)) throw replyError('ERR DUMP payload version or checksum are wrong');
  try {
    return readDump(bytes, gathering);
  } catch (error) {
    if (error instanceof RdbError) throw replyError('ERR Bad data format');
    throw error;
  }
}

export function writeValue(context: CommandContext, key: string, value: RdbValue, expire_ms: number): void {
  if (value.type === 'string') {
    setString(context, key, value.value, 0, value.value.length, expire_ms);
    return;
  }
  if (value.type === 'json') {
    putDocument(context, key, parseJson(textOf(value.text)), expire_ms);
    return;
  }
  context.keyspace.written.write(...storedSize(value));
  const collection = build(context, key, value);
  collection.expire_ms = expire_ms;
  collection.save();
}

function build(context: CommandContext, key: string, value: Exclude<RdbValue, { type: 'string' | 'json' }>) {
  const { slot } = context;
  if (value.type === 'stream') return restoreStream(new RedisStream(context, key), value);
  if (value.type === 'list') {
    const list = newList(context, slot, key);
    list.replace(value.elements);
    return list;
  }
  if (value.type === 'set') {
    const set = newSet(context, slot, key);
    set.replace(value.members);
    return set;
  }
  if (value.type === 'hash') {
    const hash = newHash(context, slot, key);
    hash.replace(value.fields);
    return hash;
  }
  const set = newSortedSet(context, slot, key);
  set.replace(value.entries);
  return set;
}

function parseTtl(context: CommandContext, index: number): number {
  const ttl_ms = context.number(index);
  if (ttl_ms < 0) throw replyError('ERR Invalid TTL value, must be >= 0');
  return ttl_ms;
}

interface RestoredKey {
  readonly key: string;
  readonly value: RdbValue;
  /** 0 for never. */
  readonly expire_ms: number;
}

function restoreKey(
  context: CommandContext,
  { key, value, expire_ms }: RestoredKey,
  use: Pick<RestoreOptions, 'used_ms' | 'frequency'>,
): void {
  const { keyspace, slot, now_ms } = context;
  if (expire_ms !== 0 && expire_ms <= now_ms) keyspace.remove(slot, key);
  else {
    writeValue(context, key, value, Math.min(expire_ms, Number.MAX_SAFE_INTEGER));
    context.meter?.accesses.set(slot, key, now_ms, use);
  }
}

export const restore = {
  name: 'RESTORE',
  group: 'generic',
  since: '2.6.0',
  summary: 'Makes a key of the bytes that DUMP returned, here or in Redis.',
  complexity: 'O(N log N), N elements of the value',
  arity: -4,
  flags: ['write', 'denyoom'],
  categories: ['keyspace', 'dangerous'],
  keys: [oneKey(1, 'OW', 'update')],
  note: 'Takes strings, lists, sets, sorted sets, hashes, streams and JSON documents of Redis up to 8.8 and of Valkey.',
  run(context: CommandContext): void {
    const { keyspace, slot } = context;
    const options = parseOptions(context);
    const key = context.key(1);
    if (!options.replace && keyspace.find(slot, key) !== undefined) {
      throw replyError('BUSYKEY Target key name already exists.');
    }
    const ttl_ms = parseTtl(context, 2);
    const value = parseDump(context.request.bytes(3), new ElementGathering());
    const expire_ms = ttl_ms === 0 || options.absolute ? ttl_ms : ttl_ms + Math.floor(context.keyspace.lifeBegins_ms);
    restoreKey(context, { key, value, expire_ms }, options);
    context.reply.ok();
  },
} as const satisfies CommandSpec;

function versionObstacleOf({ door }: ClientConnection): string | null {
  return versionObstacle(door.executor.router.view(), ClusterVersion.v0_7, 'MRESTORE');
}

/** For imports: the way of a command to its tablet and through the log costs about as much as restoring a small key. */
export const mrestore = {
  name: 'MRESTORE',
  group: 'generic',
  since: '7.2.0',
  summary: 'Replaces several keys with what DUMP returned, all at once.',
  complexity: 'O(N log N), N elements of the values',
  arity: -4,
  // A transaction or script would bring it to a leader of 0.6.
  flags: ['write', 'denyoom', 'noscript', 'no_multi'],
  categories: ['keyspace', 'dangerous'],
  doesWorkOf: 'restore',
  keys: [allKeys(1, 3, 'OW', 'update')],
  note: 'Only in Folkmoot, for imports. `MRESTORE key unix-time-milliseconds dump ...` is RESTORE with REPLACE and ABSTTL for each key, and needs the right to RESTORE too.',
  startsIf: (connection: ClientConnection): boolean => versionObstacleOf(connection) !== null,
  start(connection: ClientConnection): void {
    throw replyError(`ERR ${versionObstacleOf(connection)}`);
  },
  run(context: CommandContext): void {
    const { request } = context;
    if (request.count % 3 !== 1) throw replyError(arityText('mrestore'));
    const gathering = new ElementGathering();
    const keys: RestoredKey[] = [];
    for (let index = 1; index < request.count; index += 3) {
      const expire_ms = parseTtl(context, index + 1);
      keys.push({ key: context.key(index), value: parseDump(request.bytes(index + 2), gathering), expire_ms });
    }
    const use = { used_ms: context.now_ms, frequency: FREQUENCY_NEW };
    try {
      for (const each of keys) restoreKey(context, each, use);
    } catch (error) {
      // A document is parsed when it is written. Only a refusal takes back the keys before it.
      throw error instanceof ReplyError ? new AbandonedError(error.message) : error;
    }
    context.reply.ok();
  },
} as const satisfies CommandSpec;
