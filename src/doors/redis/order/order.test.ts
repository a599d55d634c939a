/** Refusals and lost answers at chosen moments. Leaders that really move are in test/redis/order.test.ts. */

import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { type RoutedOperation, Service } from '../../../cluster/view.ts';
import { Outcome } from '../../../tablet/operation.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { findNoReceipts } from '../forwarding/lost-replies.test-support.ts';
import { slotOf, slotOfString } from '../protocol/slot.ts';
import { PreparedInbox } from '../pubsub/prepared.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import type { ClientConnection } from '../server/connection-view.ts';

let doors: TestDoors;
beforeEach(async () => {
  doors = await startDoors(2, 2);
});
afterEach(() => doors.stop());

/** Node 1 leads `b`, node 2 leads `a`. */
const tabletOf = (key: string): number => doors.cluster.tabletOf(slotOf(Buffer.from(key), 0, key.length)).id;

async function pipeline(client: RawClient, lines: string): Promise<unknown[]> {
  const commands = lines.split('|');
  client.write(Buffer.concat(commands.map((line) => encode(line.split(' ')))));
  const replies: unknown[] = [];
  for (const _ of commands) replies.push(decode(await client.next()));
  return replies;
}

test.each([
  ['b', 'notLeader'],
  ['a', 'notLeader'],
  ['b', 'overloaded'],
  ['a', 'overloaded'],
] as const)('what follows a write to %s that is refused as %s stays behind it', async (key, outcome) => {
  doors.cluster.nextOutcome = Outcome[outcome];
  const replies = await pipeline(await doors.single(), `RPUSH ${key} 1|LLEN ${key}|RPUSH ${key} 2|LRANGE ${key} 0 -1`);
  expect(replies).toEqual([1, 1, 2, ['1', '2']]);
});

test('a write waits for an earlier one whose tablet has no leader, unless the connection asks for less', async () => {
  const [strict, loose, reader] = [await doors.single(), await doors.single(), await doors.single()];
  await loose.line('CLIENT ORDER TABLET');
  doors.cluster.setLeader(tabletOf('a'), 0);
  strict.write(Buffer.concat(['PING', 'SET a 1', 'RPUSH b strict'].map((line) => encode(line.split(' ')))));
  await strict.next();
  const looseReplies = pipeline(loose, 'SET a 2|RPUSH b loose');
  await expect.poll(() => reader.line('LRANGE b 0 -1')).toEqual(['loose']);
  doors.cluster.setLeader(tabletOf('a'), 2);
  await looseReplies;
  await expect.poll(() => reader.line('LRANGE b 0 -1')).toEqual(['loose', 'strict']);
});

test('commands behind one that finds no leader fail with it, instead of waiting in turn', async () => {
  const client = await doors.single();
  doors.cluster.setLeader(tabletOf('a'), 0);
  client.write(Buffer.concat(['PING', 'SET a 1', 'SET a 2', 'SET b 3'].map((line) => encode(line.split(' ')))));
  await client.next();
  doors.cluster.endWaiting();
  const replies = [await client.next(), await client.next(), await client.next()];
  expect(replies.map((reply) => String(reply).split(/\s/)[0])).toEqual(['-CLUSTERDOWN', '-CLUSTERDOWN', '+OK']);
});

test.each(['GET a', 'MGET a a'])('who sees a later write of a window waits for the earlier one: %s', async (read) => {
  const [writer, reader] = [await doors.single(1), await doors.single(2)];
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  const delayed: (() => void)[] = [];
  router.call = (node, service, request, onReply) => {
    if (service === Service.redisCommand) delayed.push(() => call(node, service, request, onReply));
    else call(node, service, request, onReply);
  };
  const written = pipeline(writer, 'SET a job|SET b name');
  await expect.poll(() => reader.line('GET b')).toBe('name');
  const replies = pipeline(reader, read);
  await expect.poll(() => doors.doors[1]?.clients.all()[0]?.inFlightCount).toBe(1);
  for (const send of delayed) send();
  expect([await written, (await replies).flat().at(-1)]).toEqual([['OK', 'OK'], 'job']);
});

/** Keeps the next operations of node 1 from its router. */
async function intercept(client: RawClient, lines: string) {
  await client.line('SET b 0');
  await client.line('READONLY');
  const router = doors.cluster.routers[0] as RigRouter;
  const submit = router.submit.bind(router);
  const operations: RoutedOperation[] = [];
  router.submit = (operation) => {
    operations.push(operation);
    if (!operation.staleRead)
      doors.cluster.storeOf(operation.slot).run((transaction) => operation.execute(transaction));
  };
  const replies = pipeline(client, lines);
  await expect.poll(() => operations.length).toBe(lines.split('|').length);
  router.submit = submit;
  return { operations, replies, submit };
}

test('a read of a replica that has waited in the router is repeated behind a write that has returned', async () => {
  const { operations, replies, submit } = await intercept(await doors.clustered(), 'SET b 1|GET a');
  operations[0]?.complete(Outcome.notLeader);
  submit(operations[1] as RoutedOperation);
  expect(await replies).toEqual(['OK', null]);
});

test('a read that finds its replica damaged is tried again', async () => {
  const { operations, replies } = await intercept(await doors.single(), 'GET a');
  doors.cluster.storeOf(slotOfString('a')).run((transaction) => operations[0]?.execute(transaction));
  operations[0]?.elsewhere(2);
  expect(await replies).toEqual([null]);
});

test('a write that was given up does not take effect behind a later window', async () => {
  findNoReceipts();
  const client = await doors.single(1);
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  let arrive = async () => {};
  router.call = (node, service, request, onReply) => {
    if (service !== Service.redisCommand) return call(node, service, request, onReply);
    router.call = call;
    const copy = Buffer.from(request);
    arrive = () => new Promise((answered) => call(node, service, copy, () => answered()));
    setImmediate(() => onReply(null, true));
  };
  expect(await client.raw('RPUSH', 'a', 'given up')).toContain('TIMEOUT');
  expect(await pipeline(client, 'RPUSH b 1|RPUSH a later')).toEqual([1, 1]);
  await arrive();
  expect(await client.line('LRANGE a 0 -1')).toEqual(['later']);
});

/** Holds back node 1's calls to a service until `release`. */
function holdCalls(held: number) {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  const calls: Parameters<typeof call>[] = [];
  router.call = (...args) => (args[1] === held ? void calls.push(args) : call(...args));
  const release = (): void => {
    router.call = call;
    for (const args of calls) call(...args);
  };
  const sent = (text: string) =>
    expect.poll(() => calls.some((args) => Buffer.from(args[2]).includes(text))).toBe(true);
  return { sent, release };
}

test.each([
  ['GET a', 'SET b 2|SET a 2', ['2', '2']],
  ['MGET d a', 'SET b 2|SET a 2', [[null, '2'], '2']],
  ['GET a', 'DEL b|DEL d a', [null, null]],
  ['GET a', 'FLUSHALL', [null, null]],
])('a read without claims is not older than the one before it: %s, overtaken by %s', async (read, writes, expected) => {
  const [reader, writer] = [await doors.single(1), await doors.single(2)];
  await pipeline(reader, 'SET a 1|SET b 1');
  const { sent, release } = holdCalls(Service.redisCommand);
  const replies = pipeline(reader, `${read}|GET b`);
  await sent('GET');
  await writer.last(writes);
  release();
  expect(await replies).toEqual(expected);
});

test('nor when another leader has written in between', async () => {
  const [reader, writer] = [await doors.single(1), await doors.single(1)];
  await pipeline(reader, 'SET a 1|SET b 1');
  const { sent, release } = holdCalls(Service.redisCommand);
  const replies = pipeline(reader, 'GET a|GET b');
  await sent('GET');
  doors.cluster.setLeader(tabletOf('a'), 1);
  await doors.cluster.elected();
  await writer.last('SET b 2|SET a 2');
  doors.cluster.setLeader(tabletOf('a'), 2);
  await doors.cluster.elected();
  release();
  expect(await replies).toEqual(['2', '2']);
});

/** Until node 2 has told, any message may be heard there. */
async function tellSubscriptions(): Promise<void> {
  await (await doors.single(2)).line('SUBSCRIBE other');
}

/** The next command for the key's slot is evaluated, and waits. Resolves with what tells it its outcome. */
function holdCommit(key: string) {
  const { cluster } = doors;
  const run = cluster.run.bind(cluster);
  return new Promise<(outcome: Outcome) => void>((held) => {
    cluster.run = (router, replica, operation) => {
      if (!('slot' in operation) || operation.slot !== slotOfString(key)) return run(router, replica, operation);
      cluster.run = run;
      run(router, replica, {
        execute: (transaction) => operation.execute(transaction),
        complete: () => held((outcome) => operation.complete(outcome)),
      });
    };
  });
}

const nextMessage = async (listener: RawClient) => (decode(await listener.next()) as unknown[]).at(-1);

test.each([
  ['a', 1, 'SUBSCRIBE c', 'PUBLISH'],
  ['b', 1, 'PSUBSCRIBE c*', 'PUBLISH'],
  ['a', 2, 'PSUBSCRIBE c*', 'PUBLISH'],
  ['b', 2, 'SSUBSCRIBE c', 'SPUBLISH'],
])('nothing is heard before the write to %s is committed: node %i, %s', async (key, node, subscribe, publish) => {
  await tellSubscriptions();
  const [writer, listener, other] = [await doors.single(1), await doors.single(node), await doors.single(1)];
  await listener.line(subscribe);
  const held = holdCommit(key);
  const written = pipeline(writer, `SET ${key} 1|${publish} c committed|SET a 2|SET b 2`);
  const end = await held;
  await other.line(`${publish} c held`);
  end(Outcome.done);
  expect([await nextMessage(listener), await nextMessage(listener)]).toEqual(['held', 'committed']);
  expect(await written).toEqual(['OK', 1, 'OK', 'OK']);
});

test('a write waits until the message before it is confirmed, also by a node that has not told', async () => {
  const [writer, reader] = [await doors.single(1), await doors.single(1)];
  vi.spyOn(doors.cluster.router(2), 'call').mockImplementation(() => undefined);
  const { sent, release } = holdCalls(Service.redisPubSub);
  const written = pipeline(writer, 'SET b 1|PUBLISH c between|SET b 2');
  await sent('between');
  expect(await reader.line('GET b')).toBe('1');
  release();
  expect(await written).toEqual(['OK', 0, 'OK']);
});

test('who subscribes and then misses a write gets the message behind it, after the commit', async () => {
  await tellSubscriptions();
  const [writer, listener, reader] = [await doors.single(1), await doors.single(2), await doors.single(2)];
  const { sent, release } = holdCalls(Service.redisClaims);
  const written = pipeline(writer, 'SET a 1|PUBLISH c committed|SET b 1');
  await sent('');
  await listener.line('SUBSCRIBE c');
  expect(await reader.line('GET a')).toBe(null);
  const held = holdCommit('a');
  release();
  const end = await held;
  await reader.line('PUBLISH c held');
  end(Outcome.done);
  expect(await written).toEqual(['OK', 1, 'OK']);
  expect([await nextMessage(listener), await nextMessage(listener)]).toEqual(['held', 'committed']);
});

test('an unheard message is repeated behind a write that is retried', async () => {
  await tellSubscriptions();
  const [writer, listener] = [await doors.single(1), await doors.single(1)];
  const held = holdCommit('b');
  const written = pipeline(writer, 'SET b 1|PUBLISH c m|GET a');
  const end = await held;
  await listener.line('SUBSCRIBE c');
  end(Outcome.notLeader);
  expect(await written).toEqual(['OK', 1, null]);
});

test('who subscribes in time for the message of a script also gets the next one', async () => {
  await tellSubscriptions();
  const [writer, listener] = [await doors.clustered(), await doors.single(1)];
  const script = "EVAL redis.call('publish','c','first') 1 b";
  await writer.line(script);
  const held = holdCommit('b');
  const written = pipeline(writer, `${script}|PUBLISH c second`);
  const end = await held;
  await listener.line('SUBSCRIBE c');
  end(Outcome.done);
  expect([await nextMessage(listener), await written]).toEqual(['first', [null, 1]]);
});

test.each([
  ['clustered', 'b', 1],
  ['single', 'b', 1],
  ['single', 'a', 2],
] as const)('a blocked client is served between unheard messages: %s, %s', async (port, key, leader) => {
  await tellSubscriptions();
  const [writer, blocked] = [await doors[port](1), await doors.single(leader)];
  const held = holdCommit(key);
  const popped = blocked.line(`BLPOP ${key} 0`);
  (await held)(Outcome.done);
  const lines = [`SET {${key}}x 1`, `RPUSH ${key} job`, `LPOP ${key}`, `SET {${key}}x 2`];
  const replies = await pipeline(writer, lines.join('|PUBLISH c m|'));
  expect(replies).toEqual(['OK', 0, 1, 0, null, 0, 'OK']);
  expect(await popped).toEqual([key, 'job']);
});

test('large replies of a run come in pieces, and in their order', async () => {
  const client = await doors.single(1);
  await client.line('SETRANGE a 999999 x');
  const before = doors.cluster.calls;
  const replies = await pipeline(client, Array(8).fill('APPEND a x|GET a').join('|'));
  const lengths = replies.map((reply) => (typeof reply === 'string' ? reply.length : reply));
  expect(lengths).toEqual(replies.map((_, index) => 1_000_001 + (index >> 1)));
  expect(doors.cluster.calls - before).toBeGreaterThanOrEqual(4);
});

test('a part whose tablet has been split is divided in its place', async () => {
  const client = await doors.single(1);
  await client.line('SET b 1');
  const router = doors.cluster.router(1);
  const view = router.view();
  const tablets = view.tablets.slice(1).map((tablet) => ({ ...tablet, slotFirst: 0 }));
  const beforeSplit = vi.spyOn(router, 'view').mockReturnValue({ ...view, version: 0, tablets });
  const { sent, release } = holdCalls(Service.redisCommand);
  const replies = pipeline(client, 'SET a 1|DEL a b|INCR a|INCR b');
  await sent('DEL');
  beforeSplit.mockRestore();
  release();
  expect(await replies).toEqual(['OK', 2, 1, 1]);
});

test.each([
  ['b', 'INCR b|PUBLISH c m|INCR b|PUBLISH c m|INCR b', [1, 0, 2, 0, 3]],
  ['a', 'INCR a|PUBLISH c m|INCR b', [1, 0, 1]],
  ['b', 'INCR b|INCR a', [1, 1]],
  ['a', 'DEL {a}x {b}x|GET b', [2, null]],
])('a pipeline waits while the tablet of %s has no room: %s', async (key, lines, expected) => {
  await tellSubscriptions();
  const client = await doors.single(1);
  await client.last('SET {a}x 1|SET {b}x 1');
  const { replica } = doors.cluster.storeOf(slotOfString(key));
  const submit = vi.spyOn(replica, 'submit');
  replica.throttle.hasMemory = false;
  const replies = pipeline(client, lines);
  await expect.poll(() => submit.mock.calls.length).toBeGreaterThan(1);
  replica.throttle.hasMemory = true;
  expect(await replies).toEqual(expected);
});

test('windows share a slot where they write different keys, and not where they write the same', async () => {
  const [first, other, same] = [await doors.single(1), await doors.single(2), await doors.single(2)];
  const { sent, release } = holdCalls(Service.redisCommand);
  const written = pipeline(first, 'APPEND {a}1 first|SET b 1');
  await sent('first');
  expect(await pipeline(other, 'APPEND {a}2 other|SET {b}2 1')).toEqual([5, 'OK']);
  const later = pipeline(same, 'APPEND {a}1 !|SET {b}3 1');
  await expect.poll(() => doors.doors[1]?.clients.all()[1]?.inFlightCount).toBe(2);
  release();
  expect([await written, await later]).toEqual([
    [5, 'OK'],
    [6, 'OK'],
  ]);
});

describe.each([1, 2])('prepared messages for a subscriber on node %i', (node) => {
  const MIXED = 'SET b 1|PUBLISH c one|SET a 1|PUBLISH c two|GET b';
  let writer: RawClient;
  let listener: RawClient;
  let other: RawClient;
  beforeEach(async () => {
    await tellSubscriptions();
    [writer, listener, other] = [await doors.single(1), await doors.single(node), await doors.single(node)];
    await listener.last('CLIENT SETNAME subscriber|SUBSCRIBE c');
  });
  const subscriber = () => doors.doors[node - 1]?.clients.all().find(({ name }) => name === 'subscriber');
  const heard = async (count: number) => {
    const messages = [];
    while (messages.length < count) messages.push(await nextMessage(listener));
    return messages;
  };

  test('keep their place, and are not sent before the writes are committed', async () => {
    const held = holdCommit('a');
    const before = subscriber()?.bytesOut;
    const written = pipeline(writer, MIXED);
    const end = await held;
    await other.line('PUBLISH c three');
    await other.line('PING');
    expect([subscriber()?.bytesOut, subscriber()?.inFlightCount]).toEqual([before, 3]);
    end(Outcome.done);
    expect([await written, await heard(3)]).toEqual([
      ['OK', 1, 'OK', 1, '1'],
      ['one', 'two', 'three'],
    ]);
  });

  test('are published again, and heard once, behind a write that is retried', async () => {
    const held = holdCommit('a');
    const written = pipeline(writer, MIXED);
    const end = await held;
    await other.line('PUBLISH c between');
    end(Outcome.notLeader);
    expect([await written, await heard(3)]).toEqual([
      ['OK', 1, 'OK', 1, '1'],
      ['one', 'between', 'two'],
    ]);
  });

  test('outlast a slow commit', async () => {
    const refresh = vi.spyOn(PreparedInbox.prototype, 'refresh').mockClear();
    const held = holdCommit('a');
    const written = pipeline(writer, MIXED);
    await expect.poll(() => refresh.mock.calls.length, { timeout: 30_000 }).toBeGreaterThan(12);
    (await held)(Outcome.done);
    expect([await written, await heard(2)]).toEqual([
      ['OK', 1, 'OK', 1, '1'],
      ['one', 'two'],
    ]);
  });

  test('close it, before it hears anything later, when their commit does not come', async () => {
    const take = vi.spyOn(PreparedInbox.prototype, 'take').mockReturnValue();
    onTestFinished(() => take.mockRestore());
    const connection = subscriber();
    const before = connection?.bytesOut;
    expect(await pipeline(writer, MIXED)).toEqual(['OK', 1, 'OK', 1, '1']);
    await other.line('PUBLISH c later');
    await expect.poll(subscriber, { timeout: 30_000 }).toBeUndefined();
    expect(connection?.bytesOut).toBe(before);
  });

  test('do not let more than its output limit pile up', async () => {
    await other.raw('CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 1000 0 0');
    const held = holdCommit('a');
    const written = pipeline(writer, MIXED);
    const end = await held;
    await other.line(`PUBLISH c ${'m'.repeat(2_000)}`);
    await expect.poll(subscriber).toBeUndefined();
    end(Outcome.done);
    await written;
  });

  test('are the last that it hears once it is being closed', async () => {
    const held = holdCommit('a');
    const written = pipeline(writer, MIXED);
    const end = await held;
    subscriber()?.closeAfterReplies();
    await other.line('PUBLISH c secret');
    expect(subscriber()?.inFlightCount).toBe(2);
    end(Outcome.done);
    await written;
  });

  test('do not keep its own commands waiting where they overlap', async () => {
    const { pubsub } = (subscriber() as ClientConnection).door;
    const prepare = (text: string) => {
      const messages = pubsub.prepare();
      messages.add({ kind: 'channel', channel: 'c' }, Buffer.from(text));
      messages.whenPlaced(() => undefined);
      return messages;
    };
    const connection = subscriber();
    const first = prepare('one');
    listener.write(Buffer.concat([encode(['PING', 'early']), encode(['SUBSCRIBE', 'd'])]));
    await expect.poll(() => connection?.inFlightCount).toBe(3);
    const second = prepare('two');
    first.commit(1);
    expect(await heard(3)).toEqual(['one', 'early', 2]);
    listener.write(encode(['PING', 'late']));
    await expect.poll(() => connection?.lastCommand).toBe('ping');
    prepare('three');
    second.commit(1);
    expect(await heard(2)).toEqual(['two', 'late']);
  });
});

test('a window gives up its claims when its messages are not placed, and they are heard once', async () => {
  const [writer, listener, reader] = [await doors.single(1), await doors.single(2), await doors.single(2)];
  await listener.line('SUBSCRIBE c');
  const { sent, release } = holdCalls(Service.redisPubSub);
  const written = pipeline(writer, 'SET b 1|PUBLISH c one|SET a 1|PUBLISH c two|SET b 2');
  await sent('two');
  expect([await reader.line('GET a'), await reader.line('GET b')]).toEqual([null, '1']);
  expect(doors.doors[0]?.clients.all()[0]?.door.pubsub.mayPrepare).toBe(false);
  release();
  expect(await written).toEqual(['OK', 1, 'OK', 1, 'OK']);
  await reader.line('PUBLISH c end');
  for (const text of ['one', 'two', 'end']) expect(await nextMessage(listener)).toBe(text);
});

test('a write waits for the message before it when the publisher hears that itself', async () => {
  const [writer, listener, reader] = [await doors.single(1), await doors.single(2), await doors.single(1)];
  await listener.line('SUBSCRIBE c');
  await writer.last('HELLO 3|SUBSCRIBE c');
  const { sent, release } = holdCalls(Service.redisPubSub);
  void pipeline(writer, 'PUBLISH c mine|SET b 1');
  await sent('mine');
  expect(await reader.line('GET b')).toBe(null);
  release();
  await expect.poll(() => reader.line('GET b')).toBe('1');
});

test('a pipeline of scripts lets another connection in between', async () => {
  const [first, second] = [await doors.single(1), await doors.single(1)];
  const script = "EVAL return(redis.call('incr','b')) 1 b";
  await first.line(script);
  // Each command seems to take 2 ms, however fast the machine is.
  const executor = doors.doors[0]?.clients.all()[0]?.door.executor;
  Object.defineProperty(executor, 'took_ms', { get: () => 2, set: () => undefined });
  const scripts = pipeline(first, Array(6).fill(script).join('|'));
  expect(await second.line('INCR b')).toBeLessThan(8);
  await scripts;
});

test('a connection takes no more commands than its slices of scripts get through', async () => {
  const [writer, other] = [await doors.clustered(), await doors.single(1)];
  const script = "EVAL return(redis.call('incr','b')) 1 b";
  await writer.line(script);
  const [connection] = doors.doors[0]?.clients.all() ?? [];
  Object.defineProperty(connection?.door.executor, 'took_ms', { get: () => 2, set: () => undefined });
  const scripts = pipeline(writer, Array(200).fill(script).join('|'));
  await other.line('CLIENT PAUSE 60000 WRITE');
  expect(connection?.commandCount).toBeLessThan(100);
  await other.line('CLIENT UNPAUSE');
  expect((await scripts).at(-1)).toBe(201);
});

test('the commit of prepared messages is sent again, and meanwhile they do not count as each subscriber’s memory', async () => {
  const [writer, listener] = [await doors.single(1), await doors.single(2)];
  await listener.line('SUBSCRIBE c');
  const buffered = (): number => Reflect.get(doors.doors[1]?.clients.all()[0] ?? {}, 'bufferedBytes');
  const ofSubscription = buffered();
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  router.call = (...args) => (Buffer.from(args[2]).includes('COMMIT') ? args[3](null, false) : call(...args));
  await pipeline(writer, 'SET b 1|PUBLISH c one|SET a 1|PUBLISH c two|SET b 2');
  router.call = call;
  expect.soft(buffered()).toBe(ofSubscription);
  expect([await nextMessage(listener), await nextMessage(listener)]).toEqual(['one', 'two']);
});
