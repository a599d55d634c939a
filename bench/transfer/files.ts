/** The files that are imported. Their contents are the same in each run. */
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ReplicatedRedis } from '../servers/redis.ts';
import { REDIS_PROGRAM } from '../speed/subjects.ts';
import { PipelineClient, type Words } from '../sweep/redis-client.ts';
import { drawn, listOf, nameOf, textOf, wordOf } from '../sweep/values.ts';

const COMMANDS_AT_ONCE = 2_000;
const ELEMENTS = 8;
const LIFETIME_S = 864_000;

export const CSV_COLUMNS = 'id int PRIMARY KEY, at timestamp, note text, owner text, score double';

export const stringKey = (n: number): Words => ['SET', `string:${n}`, textOf(n, 100)];

/** Of ten keys, five are strings, one of them with a lifetime; two are hashes; and one each is a list, a set and a sorted set. */
export function mixedKey(n: number): Words {
  const kind = n % 10;
  if (kind < 4) return stringKey(n);
  if (kind === 4) return [...stringKey(n), 'EX', LIFETIME_S];
  const members = listOf(ELEMENTS, (at) => nameOf(drawn(n, 1e8) + at));
  if (kind < 7) return ['HSET', `hash:${n}`, ...members.flatMap((member, at) => [wordOf(at), member])];
  if (kind === 7) return ['RPUSH', `list:${n}`, ...members];
  if (kind === 8) return ['SADD', `set:${n}`, ...members];
  return ['ZADD', `zset:${n}`, ...members.flatMap((member, at) => [at * 1.5, member])];
}

/** Redis writes it, since it packs and compresses values, and an export of Folkmoot does not. */
export async function writeRdbFile(path: string, count: number, commandOf: (n: number) => Words): Promise<void> {
  const setup = { folder: `${path}-redis`, program: REDIS_PROGRAM, nodeCount: 1, hasTls: false };
  const redis = await ReplicatedRedis.create(setup);
  const client = new PipelineClient(redis.nodes[0]);
  try {
    for (let first = 0; first < count; first += COMMANDS_AT_ONCE)
      await client.send(listOf(Math.min(COMMANDS_AT_ONCE, count - first), (at) => commandOf(first + at)));
    await client.send([['SAVE']]);
    copyFileSync(join(redis.folders[0] as string, 'dump.rdb'), path);
  } finally {
    client.close();
    await redis.stop();
  }
}

export function writeCsvFile(path: string, count: number): void {
  const rowOf = (n: number): string => {
    const at = new Date(1.7e12 + drawn(n, 1e10)).toISOString().replace('T', ' ').replace('Z', '+0000');
    return `${n},${at},"${textOf(n, 40)}, ${wordOf(n)}",${nameOf(n)},${drawn(n, 1e6) / 100}\n`;
  };
  writeFileSync(path, listOf(count, rowOf).join(''));
}
