/**
 * The cases of hashes, sets, sorted sets, lists and places. A write leaves its collection at about the size that it had.
 * Stored results come before the writes that make the sides differ.
 */
import { inMulti, type RedisCase, read, write } from './redis-case.ts';
import type { Words } from './redis-client.ts';
import { type Family, HASHES, JOBS, jobOf, LISTS, PLACES, positionOf, SCORE_END, SETS, ZSETS } from './redis-data.ts';
import { counted, drawn, listOf, nameOf, textOf } from './values.ts';

/** `member` is mostly in the collection. */
type Operation = (key: string, member: string, n: number, size: number) => Words | readonly Words[];

/** One case for each size. `whole`: the work grows with the size. */
function bySize(kind: typeof read, name: string, families: readonly Family[], operation: Operation, whole = false) {
  return families.map(({ size, needs, key }): RedisCase => {
    const depth = whole ? Math.min(64, Math.ceil(8_000 / size)) : 64;
    return kind(`${name} ${counted(size)}`, { depth, needs, varies: kind === write }, (n) =>
      operation(key(n), nameOf(drawn(n + 1, size)), n, size),
    );
  });
}

const reads = bySize.bind(undefined, read);
const writes = bySize.bind(undefined, write);
const large = (families: readonly Family[]): readonly Family[] => families.slice(1);
const someOf = (n: number, size: number): string[] => listOf(10, (at) => nameOf(drawn(10 * n + at, size)));

function ofTwo(
  kind: typeof read,
  name: string,
  { needs, keyAt }: Family,
  words: (keys: string[], to: string) => Words,
) {
  return kind(`${name} of two with 1,000`, { depth: 4, needs }, (n, connection) =>
    words([keyAt(n), keyAt(n + 1)], `{sum}${name}:${connection}`),
  );
}

const PLACE = { depth: 16, needs: PLACES.needs };

export const COLLECTION_CASES: readonly RedisCase[] = [
  ...reads('HGETALL of', HASHES, (key) => ['HGETALL', key], true),
  ...reads('HGET in', HASHES, (key, field) => ['HGET', key, field]),
  ...reads('HMGET of ten in', large(HASHES), (key, _, n, size) => ['HMGET', key, ...someOf(n, size)]),
  ...reads('HSCAN of a hundred in', large(HASHES), (key) => ['HSCAN', key, 0, 'COUNT', 100]),
  ...reads('HRANDFIELD in', large(HASHES), (key) => ['HRANDFIELD', key, 5, 'WITHVALUES']),
  ...writes('HSET in', HASHES, (key, field, n) => ['HSET', key, field, textOf(n, 24)]),
  ...writes('HINCRBY in', large(HASHES), (key, _, n) => ['HINCRBY', key, `count${n % 8}`, 1]),
  ...writes('HEXPIRE in', large(HASHES), (key, field) => ['HEXPIRE', key, 3_600, 'FIELDS', 1, field]),
  write('HSET of a new session, EXPIRE', { depth: 64 }, (n) => [
    ['HSET', `session:${n}`, ...listOf(10, (at) => [`field${at}`, textOf(n + at, 20)]).flat()],
    ['EXPIRE', `session:${n}`, 3_600],
  ]),

  ...reads('SMEMBERS of', SETS, (key) => ['SMEMBERS', key], true),
  ...reads('SISMEMBER in', SETS, (key, member) => ['SISMEMBER', key, member]),
  ...reads('SMISMEMBER of ten in', large(SETS), (key, _, n, size) => ['SMISMEMBER', key, ...someOf(n, size)]),
  ...reads('SRANDMEMBER in', SETS, (key) => ['SRANDMEMBER', key]),
  ...['SINTER', 'SUNION', 'SDIFF'].map((verb) => ofTwo(read, verb, SETS[1], (keys) => [verb, ...keys])),
  ofTwo(write, 'SINTERSTORE', SETS[1], (keys, to) => ['SINTERSTORE', to, ...keys]),
  ...writes('SADD, SREM in', SETS, (key, _, n) => [
    ['SADD', key, `guest${n}`],
    ['SREM', key, `guest${n}`],
  ]),

  ...reads('ZRANGE of', ZSETS, (key) => ['ZRANGE', key, 0, -1, 'WITHSCORES'], true),
  ...reads('ZSCORE in', ZSETS, (key, member) => ['ZSCORE', key, member]),
  ...reads('ZREVRANK in', ZSETS, (key, member) => ['ZREVRANK', key, member]),
  ...reads('ZREVRANGE of twenty in', large(ZSETS), (key, _, n, size) => {
    const first = drawn(n, size - 20);
    return ['ZREVRANGE', key, first, first + 19, 'WITHSCORES'];
  }),
  ...reads('ZRANGEBYSCORE of a hundred in', large(ZSETS), (key, _, n) => [
    ...['ZRANGEBYSCORE', key, drawn(n, SCORE_END / 2), '+inf'],
    ...['LIMIT', 0, 100],
  ]),
  ...reads('ZCOUNT in', large(ZSETS), (key, _, n) => ['ZCOUNT', key, drawn(n, SCORE_END), '+inf']),
  ofTwo(write, 'ZUNIONSTORE', ZSETS[1], (keys, to) => ['ZUNIONSTORE', to, 2, ...keys]),
  ...writes('ZINCRBY in', ZSETS, (key, member, n) => ['ZINCRBY', key, 1 + drawn(n, 100), member]),
  ...writes('ZADD, ZPOPMIN in', large(ZSETS), (key, _, n) => [
    ['ZADD', key, SCORE_END + n, `job${n}`],
    ['ZPOPMIN', key],
  ]),
  ...[20, 500].map((size) =>
    write(`MULTI: a sliding window of ${size}`, { depth: 64 }, (n, connection) => {
      const key = `window:${size}:${connection}`;
      // Four connections share the numbers.
      return inMulti(['ZREMRANGEBYSCORE', key, 0, n - 4 * size], ['ZADD', key, n, n], ['ZCARD', key]);
    }),
  ),

  ...reads('LRANGE of', LISTS, (key) => ['LRANGE', key, 0, -1], true),
  ...reads('LINDEX in', large(LISTS), (key, _, n, size) => ['LINDEX', key, drawn(n, size)]),
  ...reads('LPOS in', large(LISTS), (key, member) => ['LPOS', key, member], true),
  ...writes(
    'LREM, RPUSH in',
    large(LISTS),
    (key, member) => [
      ['LREM', key, 1, member],
      ['RPUSH', key, member],
    ],
    true,
  ),
  write('LREM, RPUSH in 100,000 jobs of 520 bytes', { depth: 1, needs: JOBS.needs }, (n) => [
    ['LREM', JOBS.key(n), 0, jobOf(drawn(n, JOBS.size))],
    ['RPUSH', JOBS.key(n), jobOf(drawn(n, JOBS.size))],
  ]),
  ...writes('LPUSH, LTRIM to', LISTS, (key, member, _, size) => [
    ['LPUSH', key, member],
    ['LTRIM', key, 0, size - 1],
  ]),
  ...writes('LMOVE in', large(LISTS), (key) => ['LMOVE', key, key, 'LEFT', 'RIGHT']),

  read('GEOSEARCH for the ten nearest of 30,000', PLACE, (n) => [
    ...['GEOSEARCH', PLACES.key(n), 'FROMLONLAT', ...positionOf(n)],
    ...['BYRADIUS', 3, 'km', 'ASC', 'COUNT', 10],
  ]),
  write('GEOADD in 30,000', PLACE, (n) => ['GEOADD', PLACES.key(n), ...positionOf(n + 1e6), nameOf(drawn(n, 30_000))]),
];
