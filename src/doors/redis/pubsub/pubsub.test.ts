import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { hasRedis, startRedis } from '../differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import { subscriptionLimit } from './pubsub.ts';

const next = async (client: RawClient): Promise<unknown> => decode(await client.next());

const DIALOGUE = [
  'SUBSCRIBE a b a',
  'PSUBSCRIBE p* a',
  'SSUBSCRIBE {t}1 {t}2',
  'UNSUBSCRIBE a none',
  'PUNSUBSCRIBE',
  'PUNSUBSCRIBE',
  'SUNSUBSCRIBE {t}1',
  'SUNSUBSCRIBE',
  'SUNSUBSCRIBE x',
  'UNSUBSCRIBE',
  'UNSUBSCRIBE x',
  'PUBLISH a',
  'SUBSCRIBE',
  'PUBSUB NUMSUB a b',
  'PUBSUB CHANNELS a b c',
  'PUBSUB NUMPAT',
  'PUBSUB NONE',
  'SUBSCRIBE last',
  'UNSUBSCRIBE last',
  'ECHO end',
];

test.skipIf(!hasRedis()).each(['2', '3'])('answers in RESP%s are those of redis-server 7', async (version) => {
  const [doors, { server, client: theirs }] = [await startDoors(), await startRedis()];
  const said = async (client: RawClient): Promise<string> => {
    await client.raw('HELLO', version);
    client.write(Buffer.concat(DIALOGUE.map((line) => encode(line.split(' ')))));
    let all = '';
    while (!all.endsWith('$3\r\nend\r\n')) all += (await client.next()).latin1Slice();
    return all;
  };
  expect(await said(await doors.single())).toBe(await said(theirs));
  theirs.close();
  server.kill('SIGKILL');
  await doors.stop();
});

describe('pub/sub', () => {
  let doors: TestDoors;
  afterEach(() => doors.stop());

  test('refuses a new name when the names of all nodes take too much memory', async () => {
    const before = { ...subscriptionLimit };
    onTestFinished(() => void Object.assign(subscriptionLimit, before));
    subscriptionLimit.bytes_max = 1_000;
    doors = await startDoors(3);
    const [first, second, third] = [await doors.single(1), await doors.single(2), await doors.single(1)];
    const [taken, refused] = ['a'.repeat(600), 'b'.repeat(600)];
    await first.call('SUBSCRIBE', taken);
    expect(await second.raw('PSUBSCRIBE', 'short', refused)).toMatch(/^-ERR the subscriptions of the cluster/);
    expect(await second.call('PUBSUB', 'NUMPAT')).toBe(0);
    expect(await third.call('SUBSCRIBE', taken)).toEqual(['subscribe', taken, 1]);
    for (const each of [first, third]) await each.call('UNSUBSCRIBE');
    await vi.waitUntil(async () => (await second.call('PUBLISH', taken, '')) === 0);
    expect(await second.call('SUBSCRIBE', refused)).toEqual(['subscribe', refused, 1]);
  });

  test('reaches listeners on every node, through both ports, as soon as they are confirmed', async () => {
    doors = await startDoors(3);
    const listeners = [await doors.single(1), await doors.clustered(2), await doors.single(3)];
    for (const [index, listener] of listeners.entries()) {
      expect(await listener.call('SUBSCRIBE', 'news')).toEqual(['subscribe', 'news', 1]);
      const publisher = await doors.clustered(((index + 1) % 3) + 1);
      expect(await publisher.call('PUBLISH', 'news', `m\r\n${index}`)).toBe(index + 1);
      for (const earlier of listeners.slice(0, index + 1)) {
        expect(await next(earlier)).toEqual(['message', 'news', `m\r\n${index}`]);
      }
    }
  });

  /** Node 1's calls to other nodes wait until the returned function is called. */
  function holdCalls(): () => void {
    const router = doors.cluster.router(1);
    const call = router.call.bind(router);
    const held: Parameters<typeof call>[] = [];
    router.call = (...args) => void held.push(args);
    return () => {
      router.call = call;
      for (const args of held) call(...args);
    };
  }

  const pipeline = (lines: readonly string[]): Buffer => Buffer.concat(lines.map((line) => encode(line.split(' '))));

  test('registers a subscription when it arrives, and confirms it when all nodes know', async () => {
    doors = await startDoors(2);
    const [listener, publisher] = [await doors.single(1), await doors.clustered(1)];
    const release = holdCalls();
    listener.write(pipeline(['SUBSCRIBE a', 'PSUBSCRIBE b*', 'UNSUBSCRIBE a', 'SSUBSCRIBE s', 'PING']));
    await expect.poll(() => publisher.line('PUBSUB SHARDNUMSUB s')).toEqual(['s', 1]);
    publisher.write(pipeline(['PUBLISH a gone', 'PUBLISH b1 early']));
    await expect.poll(() => doors.doors[0]?.statistics.commandsProcessed).toBeGreaterThanOrEqual(8);
    expect(listener.rest).toHaveLength(0);
    release();
    expect([await next(publisher), await next(publisher)]).toEqual([0, 1]);
    for (const expected of [
      ['subscribe', 'a', 1],
      ['psubscribe', 'b*', 2],
      ['unsubscribe', 'a', 1],
      ['ssubscribe', 's', 1],
      ['pong', ''],
      ['pmessage', 'b*', 'b1', 'early'],
    ])
      expect(await next(listener)).toEqual(expected);
  });

  test('tells other nodes of pipelined subscriptions in batches, and keeps RESET and reads behind them', async () => {
    doors = await startDoors(3);
    const [listener, publisher] = [await doors.single(1), await doors.single(2)];
    const names = Array.from({ length: 500 }, (_, index) => `c${index}`);
    const before = doors.cluster.calls;
    listener.write(pipeline(['SUBSCRIBE old', 'RESET', ...names.map((name) => `SUBSCRIBE ${name}`)]));
    expect([await next(listener), await next(listener)]).toEqual([['subscribe', 'old', 1], 'RESET']);
    for (const [index, name] of names.entries()) expect(await next(listener)).toEqual(['subscribe', name, index + 1]);
    expect(doors.cluster.calls - before).toBeLessThan(names.length / 2);
    expect(await publisher.line('PUBSUB NUMSUB old c499')).toEqual(['old', 0, 'c499', 1]);
    listener.write(pipeline(['RESET', 'SUBSCRIBE a', 'UNSUBSCRIBE', 'GET k']));
    for (const expected of ['RESET', ['subscribe', 'a', 1], ['unsubscribe', 'a', 0], null])
      expect(await next(listener)).toEqual(expected);
  });

  test('sends a message only where somebody listens', async () => {
    doors = await startDoors(3);
    doors.clock.standStill = true;
    const listener = await doors.single(2);
    await listener.call('PSUBSCRIBE', 'a*');
    const publisher = await doors.single(1);
    // The first finds nodes that have not told yet.
    await publisher.call('PUBLISH', 'other', 'x');
    await expect
      .poll(async () => {
        const before = doors.cluster.calls;
        await publisher.call('PUBLISH', 'other', 'x');
        // Messages leave at the end of a turn.
        await publisher.call('PING');
        return doors.cluster.calls - before;
      })
      .toBe(0);
    await publisher.call('PUBLISH', 'abc', 'first');
    await next(listener);
    const before = doors.cluster.calls;
    expect(await publisher.call('PUBLISH', 'abc', 'x')).toBe(1);
    expect(await next(listener)).toEqual(['pmessage', 'a*', 'abc', 'x']);
    // The message, and the listener's node asks the two others who keeps messages for it.
    expect(doors.cluster.calls - before).toBeLessThanOrEqual(3);
  });

  test('keeps the order of a connection, between answers in RESP3', async () => {
    doors = await startDoors(2);
    const client = await doors.single(1);
    await client.raw('HELLO', '3');
    expect(await client.raw('SUBSCRIBE', 'c', 'd')).toBe('>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n');
    expect(await next(client)).toEqual(['subscribe', 'd', 2]);
    const other = await doors.single(2);
    await Promise.all(Array.from({ length: 100 }, (_, index) => other.call('PUBLISH', 'c', index)));
    for (let index = 0; index < 100; index += 1) expect(await next(client)).toEqual(['message', 'c', String(index)]);
    expect(await client.call('SET', 'k', 'v')).toBe('OK');
    // To itself: the message is there before the answer, or after it.
    client.write('*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$1\r\nx\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n');
    const replies = [await next(client), await next(client), await next(client)];
    expect(replies).toContainEqual(['message', 'c', 'x']);
    expect(replies.filter((reply) => !Array.isArray(reply))).toEqual([1, 'v']);
  });

  test('in RESP2 leaves room for nothing else', async () => {
    doors = await startDoors();
    const client = await doors.single();
    await client.call('SUBSCRIBE', 'c');
    expect(await client.call('GET', 'k')).toBe(
      "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
    );
    expect(await client.call('PING')).toEqual(['pong', '']);
    expect(await client.call('PING', 'x')).toEqual(['pong', 'x']);
    expect(await client.call('UNSUBSCRIBE')).toEqual(['unsubscribe', 'c', 0]);
    expect(await client.call('UNSUBSCRIBE')).toEqual(['unsubscribe', null, 0]);
    expect(await client.call('GET', 'k')).toBe(null);
    await client.call('SUBSCRIBE', 'c');
    expect(await client.call('RESET')).toBe('RESET');
    expect(await client.call('PUBSUB', 'CHANNELS')).toEqual([]);
  });

  test('counts listeners: of all nodes on the single-endpoint port, of its own on the cluster port', async () => {
    doors = await startDoors(2);
    const listeners = [await doors.single(1), await doors.single(2), await doors.single(2)];
    for (const listener of listeners) {
      await listener.call('SUBSCRIBE', 'c');
      await listener.call('PSUBSCRIBE', 'p*');
      await listener.call('SSUBSCRIBE', 's');
    }
    const [single, clustered] = [await doors.single(1), await doors.clustered(1)];
    expect(await single.call('PUBSUB', 'NUMSUB', 'c', 'x')).toEqual(['c', 3, 'x', 0]);
    expect(await clustered.call('PUBSUB', 'NUMSUB', 'c')).toEqual(['c', 1]);
    expect(await single.call('PUBSUB', 'SHARDNUMSUB', 's')).toEqual(['s', 3]);
    expect(await single.call('PUBSUB', 'NUMPAT')).toBe(1);
    expect(await single.call('PUBSUB', 'CHANNELS', 'c*')).toEqual(['c']);
    expect(await single.call('SPUBLISH', 's', 'm')).toBe(3);
    for (const listener of listeners) expect(await next(listener)).toEqual(['smessage', 's', 'm']);
    expect(await single.call('PUBLISH', 's', 'm')).toBe(0);
    expect(String(await single.call('CLIENT', 'LIST', 'TYPE', 'PUBSUB'))).toMatch(/flags=P .* sub=1 psub=1 ssub=1 /);
    for (const listener of listeners) listener.close();
    await expect.poll(() => single.call('PUBSUB', 'NUMSUB', 'c')).toEqual(['c', 0]);
  });

  test('in transactions and scripts comes with what they write', async () => {
    doors = await startDoors(3);
    const listener = await doors.single(2);
    await listener.call('SUBSCRIBE', 'c');
    const client = await doors.single(1);
    await client.call('MULTI');
    await client.call('SET', 'k', 1);
    await client.call('PUBLISH', 'c', 'from a transaction');
    expect(await client.call('EXEC')).toEqual(['OK', 1]);
    expect(await next(listener)).toEqual(['message', 'c', 'from a transaction']);
    const script = "redis.call('set', KEYS[1], 2) return redis.call('publish', 'c', 'from a script')";
    for (const key of ['a', 'b', 'c']) {
      expect(await client.call('EVAL', script, 1, key)).toBe(1);
      expect(await next(listener)).toEqual(['message', 'c', 'from a script']);
    }
    expect(await client.call('EVAL_RO', "return redis.call('publish', 'c', 'x')", 0)).toMatch(/^-ERR Write commands/);
    await client.call('MULTI');
    expect(await client.call('SSUBSCRIBE', 's')).toBe('-ERR Command not allowed inside a transaction');
  });

  test('is bounded by the rights to channels', async () => {
    doors = await startDoors();
    const admin = await doors.single();
    await admin.call('ACL', 'SETUSER', 'eve', 'on', '>pw', '+@all', '~*', '&news.*');
    const eve = await doors.single();
    await eve.call('AUTH', 'eve', 'pw');
    const refusal = '-NOPERM this user has no permissions to access one of the channels used as arguments';
    expect(await eve.call('PUBLISH', 'x', 'm')).toBe(refusal);
    expect(await eve.call('PUBLISH', 'news.a', 'm')).toBe(0);
    expect(await eve.call('SUBSCRIBE', 'news.a', 'x')).toBe(refusal);
    expect(await eve.call('PSUBSCRIBE', 'news.a*')).toBe(refusal);
    expect(await eve.call('EVAL', "return redis.call('publish', 'x', 'm')", 0)).toMatch(
      /^-ERR The user executing the script can't access at least one of the channels/,
    );
    expect(await eve.call('PSUBSCRIBE', 'news.*')).toEqual(['psubscribe', 'news.*', 1]);
    expect(await admin.call('ACL', 'DRYRUN', 'eve', 'PUBLISH', 'x', 'm')).toBe(
      "This user has no permissions to access the 'x' channel",
    );
    await admin.call('ACL', 'SETUSER', 'eve', 'resetchannels');
    await eve.closed;
  });

  test('cuts off who does not read', async () => {
    doors = await startDoors(1, 1, {
      configuration: { 'client-output-buffer-limit': 'normal 0 0 0 pubsub 1000000 0 0' },
    });
    const listener = await doors.single();
    await listener.call('SUBSCRIBE', 'c');
    listener.socket.pause();
    const publisher = await doors.single();
    const message = 'x'.repeat(100_000);
    let sent = 0;
    while ((await publisher.call('PUBLISH', 'c', message)) === 1) sent += 1;
    expect(sent).toBeGreaterThan(10);
    expect(await publisher.call('PUBSUB', 'CHANNELS')).toEqual([]);
  });
});
