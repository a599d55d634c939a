import { createClient } from 'redis';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { scriptCommands } from '../differential/comparison.test-support.ts';
import { CURRENT, hasCurrent, hasRedis, startRedis, startServer } from '../differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { BACKLOG_BYTES_MAX } from '../pubsub/outbox.ts';
import { decode, RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
/** On node 1, which leads the only tablet, and on node 2. */
let writer: RawClient;
let reader: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 1, { deadline_ms: 30_000 });
  doors.clock.standStill = true;
  [writer, reader] = [await doors.single(1), await doors.single(2)];
});
afterEach(() => doors.stop());

const next = async (client: RawClient) => decode(await client.next());

const WRITES = `
SELECT 3|SET a 1|SET a 2 EX 900|SET a 3 KEEPTTL|SETNX a 1|INCR a|DECRBY a 2|INCRBYFLOAT a 1.5|APPEND a x|SETRANGE a 1 y|PERSIST a
SETEX b 900 v|GETSET b w|GETEX b EX 900|GETEX b PERSIST|GETDEL b|MSET b 1 c 2|RENAME b d|COPY d e|EXPIRE d 900|EXPIRE d -1|UNLINK c e x
SETBIT bits 3 1|BITFIELD bits SET u8 8 1|BITOP NOT other bits|PFADD p a|PFCOUNT p|PFMERGE q p|LPUSH a wrong
RPUSH l 1 2 3 4 5 6 7 8 9|LPUSHX l 0|LSET l 0 5|LINSERT l AFTER 1 7|LREM l 1 7|SORT l STORE sorted|LTRIM l 0 8|LPOP l|BRPOP l 0
RPUSH m 1|RPOPLPUSH l m|LMOVE l l LEFT RIGHT|BLMOVE l m RIGHT RIGHT 0|LMPOP 1 l RIGHT|BLMPOP 0 1 l LEFT COUNT 9
HSET h a 1|HSETNX h b 1|HINCRBY h a 1|HINCRBYFLOAT h a 1|HDEL h x|HDEL h a b
SADD s a b c|SADD s a|SADD t z|SMOVE s t a|SREM s b|SUNIONSTORE u s t|SINTERSTORE u s t|SPOP s
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f|ZADD z XX INCR 1 a|ZINCRBY z 1 a|ZUNIONSTORE y 1 z|ZRANGESTORE y z 0 1|ZREM z f|ZPOPMIN z|BZPOPMAX z 0
ZMPOP 1 z MIN|ZREMRANGEBYRANK z 0 0|ZREMRANGEBYSCORE z 0 9|GEOADD g 1 1 a|GEORADIUS g 1 1 5 km STORE near
XADD x 1 f v|XADD x MAXLEN 1 2 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c STREAMS x >|XACK x g 2|XGROUP SETID x g 0
XGROUP DELCONSUMER x g c|XGROUP DESTROY x g|XDEL x 2|XSETID x 5|XADD x 6 f v|XTRIM x MAXLEN 0
COPY bits copied DB 0|MULTI|SET a 1|DEL a|EXEC|EVAL redis.call('set','a',1);redis.call('incr','a') 0|PUBLISH end end`;

describe('keyspace notifications', () => {
  test.skipIf(!hasRedis()).each(['KEA', 'Egl', 'Kn'])(
    'of the classes %s are those of redis-server',
    async (classes) => {
      const redis = await startRedis();
      onTestFinished(() => void redis.server.kill('SIGKILL'));
      const play = async (from: RawClient, to: RawClient): Promise<string[]> => {
        await to.line(`CONFIG SET notify-keyspace-events ${classes}`);
        const heard = [String(await from.line('CONFIG GET notify-keyspace-events'))];
        await to.line('PSUBSCRIBE *');
        for (const words of scriptCommands(WRITES)) await from.call(...words);
        while (!heard.at(-1)?.endsWith('end,end')) heard.push(String(await next(to)));
        return heard;
      };
      const expected = await play(redis.client, await RawClient.connect(redis.client.socket.remotePort ?? 0));
      expect(await play(writer, reader)).toEqual(expected);
    },
  );

  test('of MOVE follow its steps', async () => {
    await reader.last('CONFIG SET notify-keyspace-events Eg|PSUBSCRIBE *');
    await writer.last('SET a 1|MOVE a 4');
    expect(await next(reader)).toContain('__keyevent@4__:move_to');
    expect(await next(reader)).toContain('__keyevent@0__:move_from');
  });

  test('of MSETEX follow from its options, not from its keys and values', async () => {
    await reader.line('CONFIG SET notify-keyspace-events Kg');
    await reader.line('SUBSCRIBE __keyspace@0__:a');
    for (const line of ['MSETEX 1 a keepttl EX 900', 'MSETEX 1 a v KEEPTTL', 'DEL a']) await writer.line(line);
    expect(await next(reader)).toContain('expire');
    expect(await next(reader)).toContain('del');
  });

  test('tell of expiry, whether a write or the background meets it', async () => {
    await reader.line('CONFIG SET notify-keyspace-events Ex');
    await reader.line('SUBSCRIBE __keyevent@0__:expired');
    for (const key of ['a', 'b']) await writer.line(`SET ${key} 1 EX 100`);
    doors.clock.offset_ms = 200_000;
    await writer.line('INCR a');
    expect(await next(reader)).toContain('a');
    doors.clock.standStill = false;
    expect(await next(reader)).toContain('b');
  });
});

describe('client-side caching', () => {
  async function track(options: string, ...lines: string[]): Promise<void> {
    await reader.line('HELLO 3');
    expect(await reader.line(`CLIENT TRACKING ${options}`)).toBe('OK');
    for (const line of lines) await reader.line(line);
  }

  test.each([
    ['ON', 'GET b'],
    ['ON BCAST PREFIX b', 'PING'],
    ['ON OPTIN', 'CLIENT CACHING YES|MULTI|GET b|EXEC|GET a'],
    ['ON OPTOUT', 'CLIENT CACHING NO|GET a|GET b'],
  ])('%s, then %s: hears of b alone', async (options, lines) => {
    await track(options, ...lines.split('|'));
    for (const key of ['a', 'b']) await writer.line(`SET ${key} 1`);
    expect(await next(reader)).toEqual(['invalidate', ['b']]);
  });

  test('many prefixes are compared with their neighbours only, and a key with one of them', async () => {
    const prefixes = Array.from({ length: 300 }, (_, index) => `PREFIX p${index}:`);
    const startsWith = vi.spyOn(String.prototype, 'startsWith');
    onTestFinished(() => startsWith.mockRestore());
    const comparisons = () => startsWith.mock.calls.filter(([text]) => /^p\d+:$/.test(text)).length;
    await track(`ON BCAST ${prefixes.join(' ')}`);
    for (const key of ['a', 'p29', 'q', 'p299:x']) await writer.line(`SET ${key} 1`);
    expect(await next(reader)).toEqual(['invalidate', ['p299:x']]);
    expect(comparisons()).toBeLessThan(prefixes.length + 10);
  });

  test('prefixes may be repeated, but not overlap', async () => {
    await track('ON BCAST PREFIX b PREFIX ab PREFIX b');
    for (const prefixes of ['a', 'bc', 'cd PREFIX e PREFIX c'])
      expect(JSON.stringify(await reader.line(`CLIENT TRACKING ON BCAST PREFIX ${prefixes}`))).toContain('overlaps');
    await track('ON BCAST');
    await writer.line('SET z 1');
    expect(await next(reader)).toEqual(['invalidate', ['z']]);
  });

  test('RESP2 is told on another connection', async () => {
    const client = await doors.single(2);
    await client.line(`CLIENT TRACKING ON REDIRECT ${await reader.line('CLIENT ID')}`);
    await reader.line('SUBSCRIBE __redis__:invalidate');
    await client.line('GET a');
    await writer.line('FLUSHALL');
    expect(await next(reader)).toEqual(['message', '__redis__:invalidate', null]);
  });

  test('a report that is lost voids the whole cache', async () => {
    await track('ON', 'GET a');
    doors.cluster.setAlive(2, false);
    await writer.line('SET a 1');
    await writer.call('PUBLISH', 'c', 'x'.repeat(BACKLOG_BYTES_MAX));
    await writer.line('PUBLISH c overflow');
    doors.cluster.setAlive(2, true);
    doors.clock.standStill = false;
    expect(await next(reader)).toEqual(['invalidate', null]);
  });

  test('a full table gives up its oldest key', async () => {
    await track('ON', 'CONFIG SET tracking-table-max-keys 1', 'GET a', 'GET b');
    expect(await next(reader)).toEqual(['invalidate', ['a']]);
  });

  test('node-redis serves from its cache, reads its own writes and sees those of others', async () => {
    const socket = { host: '127.0.0.1', port: reader.socket.remotePort ?? 0 };
    const client = await createClient({ socket, RESP: 3, clientSideCache: {} }).connect();
    try {
      expect([await client.get('a'), await client.get('a')]).toEqual([null, null]);
      expect(client.clientSideCache?.stats().hitCount).toBe(1);
      await client.set('a', 'own');
      expect(await client.get('a')).toBe('own');
      await writer.line('SET a other');
      await expect.poll(() => client.get('a'), { timeout: 15_000 }).toBe('other');
    } finally {
      client.destroy();
    }
  });
});

test('MONITOR shows commands without passwords, until its user loses the right', async () => {
  const monitor = await doors.single(1);
  await writer.line('ACL SETUSER watcher on >secret +monitor %R~*');
  await monitor.line('AUTH watcher secret');
  expect(await monitor.line('MONITOR')).toBe('OK');
  await writer.call('SET', 'a', '"\n\xff');
  await writer.line('AUTH default hidden');
  expect(await next(monitor)).toMatch(/^\d+\.\d{6} \[0 127.0.0.1:\d+\] "SET" "a" "\\"\\n\\xff"$/);
  expect(await next(monitor)).toMatch(/"AUTH" "\(redacted\)" "\(redacted\)"$/);
  await writer.line('ACL SETUSER watcher -monitor');
  await monitor.closed;
});

test("SLOWLOG has the commands of clients, and not the door's own steps", async () => {
  await writer.line('CONFIG SET slowlog-log-slower-than 0');
  const lines = 'WATCH l|MULTI|RPUSH l 1|EXEC|BLPOP l 0|KEYS a*|DBSIZE|ACL SETUSER anna on nopass ~l +@all|AUTH anna x';
  for (const line of [...lines.split('|'), 'EVAL return 1 l']) await writer.line(line);
  const entries = (await writer.last('RESET|SLOWLOG GET')) as string[][][];
  expect(entries.map((entry) => entry[3]?.join(' '))).toEqual(['EVAL return 1 l', 'KEYS a*', 'BLPOP l 0', 'EXEC']);
});

test('SLOWLOG keeps the newest commands above its threshold', async () => {
  await writer.line('CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2');
  for (const line of ['GET a', 'GET b', `SET c ${'x'.repeat(130)}`]) await writer.line(line);
  const entries = (await writer.line('SLOWLOG GET')) as unknown[][];
  expect(entries.map((entry) => entry[3])).toEqual([
    ['SET', 'c', `${'x'.repeat(128)}... (2 more bytes)`],
    ['GET', 'b'],
  ]);
  await writer.line('SLOWLOG RESET');
  expect(await writer.line('COMMANDLOG LEN slow')).toBe(0);
});

test.each([
  [1, 'BCAST NOLOOP'],
  [2, 'BCAST NOLOOP'],
  [2, 'NOLOOP'],
])('a client of node %i with %s hears only of the writes of others', async (node, options) => {
  const client = await doors.single(node);
  await client.last(`HELLO 3|CLIENT TRACKING ON ${options}|MGET a b l`);
  expect(await client.last('SET a 1|MULTI|INCR a|EXEC|RPUSH l 1|BLPOP l 0|DEL a l')).toBe(1);
  await writer.last('SET b 1|SET a 1');
  expect([await next(client), await next(client)]).toEqual([
    ['invalidate', ['b']],
    ['invalidate', ['a']],
  ]);
});

test.each([1, 2])('a BCAST client of node %i hears of the keys of one command in one message', async (node) => {
  const client = await doors.single(node);
  await client.last('HELLO 3|CLIENT TRACKING ON BCAST PREFIX {k}');
  await writer.line('MSET {k}a 1 {k}b 1 x{k} 1');
  expect(await next(client)).toEqual(['invalidate', ['{k}a', '{k}b']]);
});

describe.each([
  ['a write', 'CLIENT TRACKING ON|GET k', 'SET k 1'],
  ['a write under BCAST', 'CLIENT TRACKING ON BCAST', 'SET k 1'],
  ['a write in a transaction', 'CLIENT TRACKING ON|GET k|MULTI|SET k 1', 'EXEC'],
  ['a message in a transaction', 'SUBSCRIBE c|MULTI|PUBLISH c m|SET k 1', 'EXEC'],
  ['a transaction of only a message', 'SUBSCRIBE c|MULTI|PUBLISH c m', 'EXEC'],
  ['a message of a script', 'SUBSCRIBE c', "EVAL return(redis.call('publish','c','m')) 1 k"],
  ['a message of a script without keys', 'SUBSCRIBE c', "EVAL return(redis.call('publish','c','m')) 0"],
])('in RESP3, the reply to %s comes before what it pushes to its own client', (_, before, line) => {
  async function play(client: RawClient): Promise<void> {
    await client.last(`HELLO 3|${before}`);
    expect(await client.raw(...line.split(' '))).toMatch(/^[^>-]/);
    expect(String(await client.next())).toMatch(/^>.*(invalidate|message)/s);
  }
  test('on the leader', () => play(writer));
  test('on another node', () => play(reader));
  test.skipIf(!hasCurrent)('as in Redis 8 (skipped without REDIS_8_BIN and VALKEY_9_BIN)', async () => {
    const { server, client } = await startServer(CURRENT.redis);
    onTestFinished(() => void server.kill('SIGKILL'));
    await play(client);
  });
});

describe('CLIENT TRACKING SYNC', () => {
  beforeEach(() => reader.last('HELLO 3|CLIENT TRACKING ON BCAST'));

  test('is answered behind a report that is still on its way', async () => {
    const router = doors.cluster.router(1);
    const send = router.call.bind(router);
    const held: (() => void)[] = [];
    const asked = vi.spyOn(doors.cluster.router(2), 'call');
    const call = vi.spyOn(router, 'call').mockImplementation((...words) => void held.push(() => send(...words)));
    await writer.line('SET a 1');
    const first = reader.line('CLIENT TRACKING SYNC');
    await expect.poll(() => asked.mock.calls.some(([, , bytes]) => Buffer.from(bytes).includes('SYNC'))).toBe(true);
    await (await doors.single(2)).line('GET a');
    call.mockRestore();
    for (const release of held) release();
    expect(await first).toEqual(['invalidate', ['a']]);
    while ((await next(reader)) !== 'OK');
  });

  test('voids the cache when a node cannot be asked', async () => {
    await reader.line('CLIENT TRACKING SYNC').then((reply) => reply === 'OK' || next(reader));
    doors.cluster.unreachable.add(1);
    expect([await reader.line('CLIENT TRACKING SYNC'), await next(reader)]).toEqual([['invalidate', null], 'OK']);
  });
});
