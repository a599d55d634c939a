/** Reads a key by ordinary commands, from a server that has no DUMP or writes a form that is not known here. */
import { RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import type { RdbStream } from '../../doors/redis/rdb/stream.ts';
import { type RdbValue, writeDump } from '../../doors/redis/rdb/value.ts';
import { parseId } from '../../doors/redis/streams/id.ts';
import { unsupportedType } from './rdb-commands.ts';
import type { RedisServer } from './server.ts';

type Ask = (...words: string[]) => Promise<RespValue>;

const READS: Readonly<Record<string, (key: string) => string[]>> = {
  string: (key) => ['GET', key],
  list: (key) => ['LRANGE', key, '0', '-1'],
  set: (key) => ['SMEMBERS', key],
  zset: (key) => ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
  hash: (key) => ['HGETALL', key],
  stream: (key) => ['XINFO', 'STREAM', key, 'FULL', 'COUNT', '0'],
  'ReJSON-RL': (key) => ['JSON.GET', key],
};
const FIELDS_PER_CALL = 1_000;

/** Resolves with the key's dump, or null when it is gone. */
export async function readPlainly(
  server: RedisServer,
  database: number,
  key: string,
): Promise<string | RespError | null> {
  const ask: Ask = async (...words) => (await server.batch(database, [words]))[0] ?? null;
  const type = await ask('TYPE', key);
  if (type instanceof RespError) return type;
  if (type === 'none') return null;
  const read = READS[String(type)];
  if (read === undefined) return new RespError(unsupportedType(String(type)));
  const reply = await ask(...read(key));
  if (reply instanceof RespError) return reply;
  if (reply === null || (Array.isArray(reply) && reply.length === 0)) return null;
  const value = type === 'hash' ? await hashOf(ask, key, reply as string[]) : toValue(String(type), reply);
  return writeDump(value).latin1Slice();
}

function pairsOf<T>(words: readonly T[]): [T, T][] {
  return Array.from({ length: words.length / 2 }, (_, at) => [words[2 * at] as T, words[2 * at + 1] as T]);
}

function toValue(type: string, reply: RespValue): RdbValue {
  const words = reply as string[];
  if (type === 'string') return { type, value: Buffer.from(String(reply), 'latin1') };
  if (type === 'ReJSON-RL') return { type: 'json', text: Buffer.from(String(reply), 'latin1') };
  if (type === 'list') return { type, elements: words };
  if (type === 'set') return { type, members: new Set(words) };
  if (type === 'stream') return streamOf(reply);
  const entries = pairsOf(words).map(([member, score]) => ({
    member,
    score: Number(score.replace('inf', 'Infinity')),
  }));
  return { type: 'sortedSet', entries };
}

async function hashOf(ask: Ask, key: string, words: readonly string[]): Promise<RdbValue> {
  const fields = new Map<string, { value: string; expire_ms: number }>();
  for (let at = 0; at < words.length; at += 2 * FIELDS_PER_CALL) {
    const part = pairsOf(words.slice(at, at + 2 * FIELDS_PER_CALL));
    // An error from a server whose fields do not expire.
    const times = await ask('HPEXPIRETIME', key, 'FIELDS', String(part.length), ...part.map(([field]) => field));
    for (const [index, [field, value]] of part.entries()) {
      const time_ms = Array.isArray(times) ? Number(times[index]) : -1;
      // -2: it has expired since it was read.
      fields.set(field, { value, expire_ms: time_ms === -2 ? 1 : Math.max(0, time_ms) });
    }
  }
  return { type: 'hash', fields };
}

const recordOf = (reply: unknown): Record<string, unknown> => Object.fromEntries(pairsOf(reply as unknown[]));
const recordsOf = (reply: unknown): Record<string, unknown>[] => (reply as unknown[]).map(recordOf);
const idOf = (text: unknown): bigint => parseId(String(text ?? '0'));

function streamOf(reply: RespValue): RdbStream {
  const info = recordOf(reply);
  const entries = (info['entries'] as [string, string[]][]).map(([id, fields]) => ({ id: idOf(id), fields }));
  const groups = recordsOf(info['groups']).map((group) => ({
    name: String(group['name']),
    lastId: idOf(group['last-delivered-id']),
    entriesRead: BigInt(String(group['entries-read'] ?? -1)),
    consumers: recordsOf(group['consumers']).map((consumer) => ({
      name: String(consumer['name']),
      seen_ms: Number(consumer['seen-time']),
      active_ms: Number(consumer['active-time'] ?? consumer['seen-time']),
      pending: (consumer['pending'] as [string, number, number][]).map(([id, delivered_ms, deliveries]) => ({
        id: idOf(id),
        delivered_ms,
        deliveries: BigInt(deliveries),
      })),
    })),
  }));
  return {
    type: 'stream',
    entries,
    lastId: idOf(info['last-generated-id']),
    maxDeletedId: idOf(info['max-deleted-entry-id']),
    entriesAdded: BigInt(String(info['entries-added'] ?? entries.length)),
    groups,
  };
}
