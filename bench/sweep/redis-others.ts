/** The cases of the Redis door that are not about collections (redis-collections.ts). */
import { createHash } from 'node:crypto';
import { inMulti, loading, type RedisCase, read, stepping, write } from './redis-case.ts';
import { PipelineClient } from './redis-client.ts';
import { BITMAPS, COUNTERS, DOCUMENTS, INDEX, JSON_DOCUMENTS, PENDING, STREAM, STRINGS } from './redis-data.ts';
import { counted, drawn, listOf, sized, textOf, wordOf } from './values.ts';

const [SMALL, , , LARGEST] = STRINGS;
const depthFor = (bytes: number): number => (bytes < 10_000 ? 128 : 4);
const keysOf = (n: number, count: number): string[] => listOf(count, (at) => SMALL.key(n * count + at));
const AMONG_SMALL = { depth: 32, needs: SMALL.needs };
const OF_ALL_KEYS = { depth: 4, needs: SMALL.needs, varies: true };

const STRING_CASES = [
  ...STRINGS.flatMap(({ size, needs, key }) => [
    read(`GET of ${sized(size)}`, { depth: depthFor(size), needs }, (n) => ['GET', key(n)]),
    write(`SET of ${sized(size)} with EX`, { depth: depthFor(size), needs }, (n) => [
      ...['SET', key(n), textOf(n, size)],
      ...['EX', 3_600],
    ]),
  ]),
  ...[10, 100].map((count) => read(`MGET of ${count} keys`, AMONG_SMALL, (n) => ['MGET', ...keysOf(n, count)])),
  read('EXISTS of 10 keys', AMONG_SMALL, (n) => ['EXISTS', ...keysOf(n, 10)]),
  read('GET of a key that is not there', { depth: 128 }, (n) => ['GET', `absent:${n}`]),
  read('GETRANGE of 100 B in 1 MB', { depth: 4, needs: LARGEST.needs }, (n) => {
    const start = drawn(n, LARGEST.size - 100);
    return ['GETRANGE', LARGEST.key(n), start, start + 99];
  }),
  write('MSET of 10 keys in a slot', { depth: 32 }, (n) => [
    'MSET',
    ...listOf(10, (at) => [`{cart${drawn(n, 1_000)}}${at}`, textOf(n + at, 64)]).flat(),
  ]),
  write('SET NX of a lock, DEL', { depth: 64 }, (n) => [
    ['SET', `lock:${n}`, n, 'NX', 'PX', 30_000],
    ['DEL', `lock:${n}`],
  ]),
  write('MULTI: INCR, EXPIRE', { depth: 64 }, (n) =>
    inMulti(['INCR', `rate:${drawn(n, 5_000)}`], ['EXPIRE', `rate:${drawn(n, 5_000)}`, 3_600]),
  ),
];

const SERVER_CASES = [
  read('RANDOMKEY', OF_ALL_KEYS, () => ['RANDOMKEY']),
  read('DBSIZE', OF_ALL_KEYS, () => ['DBSIZE']),
  read('INFO', OF_ALL_KEYS, () => ['INFO']),
  read('SCAN of a hundred keys', OF_ALL_KEYS, () => ['SCAN', 0, 'COUNT', 100]),
  stepping('connect, PING', false, { depth: 1 }, 0, () => (_, { endpoint }) => {
    const client = new PipelineClient(endpoint);
    return client.send([['PING']]).finally(() => client.close());
  }),
];

const BIT_CASES = [
  ...BITMAPS.flatMap(({ size, needs, key, keyAt }) => {
    const traits = { depth: depthFor(size), needs };
    return [
      read(`GETBIT in ${sized(size)}`, traits, (n) => ['GETBIT', key(n), drawn(n + 1, 8 * size)]),
      read(`BITCOUNT of ${sized(size)}`, traits, (n) => ['BITCOUNT', key(n)]),
      write(`BITOP of three with ${sized(size)}`, traits, (n, connection) => [
        ...['BITOP', 'AND', `{sum}and:${connection}`],
        ...listOf(3, (at) => keyAt(n + at)),
      ]),
      write(`SETBIT in ${sized(size)}`, { depth: 64, needs }, (n) => ['SETBIT', key(n), drawn(n + 1, 8 * size), 1]),
    ];
  }),
  ...COUNTERS.flatMap(({ size, needs, key, keyAt }) => [
    read(`PFCOUNT of ${counted(size)}`, { depth: 32, needs }, (n) => ['PFCOUNT', key(n)]),
    read(`PFCOUNT of two with ${counted(size)}`, { depth: 8, needs }, (n) => ['PFCOUNT', keyAt(n), keyAt(n + 1)]),
    write(`PFADD in ${counted(size)}`, { depth: 64, needs, varies: true }, (n) => ['PFADD', key(n), n % (2 * size)]),
  ]),
];

const GROUPS = loading(() => listOf(4, (at) => ['XGROUP', 'CREATE', `jobs:${at}`, 'group', '$', 'MKSTREAM']));
const AMONG_PENDING = { depth: 4, needs: PENDING.needs };

const STREAM_CASES = [
  read('XRANGE of a hundred', { depth: 16, needs: STREAM.needs }, (n) => [
    ...['XRANGE', STREAM.key(n), drawn(n, STREAM.size - 100), '+'],
    ...['COUNT', 100],
  ]),
  read('XPENDING of ten in 20,000', AMONG_PENDING, (n) => ['XPENDING', PENDING.key(n), 'group', '-', '+', 10]),
  read('XPENDING with IDLE, none of 20,000', AMONG_PENDING, (n) => [
    ...['XPENDING', PENDING.key(n), 'group'],
    ...['IDLE', 1e9, '-', '+', 10],
  ]),
  write('XADD with MAXLEN', { depth: 128, varies: true }, (n, connection) => [
    ...['XADD', `log:${connection}`, 'MAXLEN', '~', 1_000],
    ...['*', 'line', textOf(n, 100)],
  ]),
  write('XADD, XREADGROUP, XACK', { depth: 64, needs: [GROUPS] }, (n, connection) => [
    ['XADD', `jobs:${connection}`, `${n + 1}-0`, 'job', textOf(n, 100)],
    ['XREADGROUP', 'GROUP', 'group', 'worker', 'COUNT', 1, 'STREAMS', `jobs:${connection}`, '>'],
    ['XACK', `jobs:${connection}`, 'group', `${n + 1}-0`],
  ]),
];

const LIMITER = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return { count, redis.call('PTTL', KEYS[1]) }`;
const LIMITER_SHA = createHash('sha1').update(LIMITER).digest('hex');
const MESSAGES = 32;

function publishing(subscribers: number): RedisCase {
  return stepping(`PUBLISH to ${subscribers}`, false, { depth: MESSAGES }, 1 + subscribers, () => {
    const channel = `news:${subscribers}`;
    let subscribed: Promise<unknown> | undefined;
    return async ([publisher, ...others]) => {
      subscribed ??= Promise.all(others.map((client) => client.send([['SUBSCRIBE', channel]])));
      await subscribed;
      const heard = Promise.all(others.map((client) => client.receive(MESSAGES)));
      const sent = (publisher as PipelineClient).send(listOf(MESSAGES, (n) => ['PUBLISH', channel, textOf(n, 200)]));
      return (await Promise.all([sent, heard]))[0];
    };
  });
}

const WORKERS = 16;

const MESSAGE_CASES = [
  publishing(1),
  publishing(50),
  write('EVALSHA of a rate limiter', { depth: 64, needs: [loading(() => [['SCRIPT', 'LOAD', LIMITER]])] }, (n) => [
    ...['EVALSHA', LIMITER_SHA, 1],
    ...[`limit:${drawn(n, 2_000)}`, 600_000],
  ]),
  stepping('BLPOP, RPUSH', true, { depth: WORKERS }, 1 + WORKERS, () => async ([first, ...workers]) => {
    const producer = first as PipelineClient;
    const woken = Promise.all(workers.map((worker) => worker.send([['BLPOP', 'queue', 0]])));
    // Meanwhile the workers begin to wait.
    await producer.send([['PING']]);
    await producer.send(listOf(WORKERS, (n) => ['RPUSH', 'queue', textOf(n, 200)]));
    return (await woken).flat();
  }),
];

const SEARCH = { depth: 1, needs: [INDEX], isOursOnly: true };
const AMONG = `among ${counted(DOCUMENTS)}`;

/** A plain build of Redis has no modules. */
const MODULE_CASES = [
  ...JSON_DOCUMENTS.flatMap(({ size, needs, key }) => {
    const traits = { depth: 16, needs, isOursOnly: true };
    return [
      read(`JSON.GET of a field in ${sized(size)}`, traits, (n) => ['JSON.GET', key(n), '$.name']),
      write(`JSON.NUMINCRBY in ${sized(size)}`, traits, (n) => ['JSON.NUMINCRBY', key(n), '$.views', 1]),
    ];
  }),
  read(`FT.SEARCH for a word ${AMONG}`, SEARCH, (n) => ['FT.SEARCH', 'items', wordOf(n)]),
  read(`FT.SEARCH for a tag, sorted, ${AMONG}`, SEARCH, (n) => [
    ...['FT.SEARCH', 'items', `@kind:{kind${n % 20}}`],
    ...['SORTBY', 'price'],
  ]),
  read(`FT.AGGREGATE with GROUPBY ${AMONG}`, SEARCH, () =>
    'FT.AGGREGATE items * GROUPBY 1 @kind REDUCE COUNT 0 AS count REDUCE AVG 1 @price AS price'.split(' '),
  ),
];

export const OTHER_CASES: readonly RedisCase[] = [
  ...STRING_CASES,
  ...SERVER_CASES,
  ...BIT_CASES,
  ...STREAM_CASES,
  ...MESSAGE_CASES,
  ...MODULE_CASES,
];
