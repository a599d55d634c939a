/** Node 1 publishes and dies, node 2 has the subscriber, node 3 looks on. */

import { afterEach, beforeEach, expect, test } from 'vitest';
import type { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, type RawClient } from '../raw-client.test-support.ts';
import { spanCode } from './newest-terms.ts';
import { PubSub } from './pubsub.ts';

let doors: TestDoors;
let publisher: RawClient;
let listener: RawClient;
/** The nodes that node 1 does not reach. */
let cut: Set<number>;

beforeEach(async () => {
  doors = await startDoors(3, 1, { deadline_ms: 30_000 });
  [publisher, listener] = [await doors.single(1), await doors.single(2)];
  await listener.line('SUBSCRIBE c');
  cut = new Set();
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    if (cut.has(node)) setImmediate(() => onReply(null, false));
    else call(node, service, request, onReply);
  };
});
afterEach(() => doors.stop());

function kill(): void {
  cut.add(2).add(3);
  doors.cluster.setAlive(1, false);
}

test('a subscriber is closed when a node dies with a message that it has acknowledged', {
  timeout: 20_000,
}, async () => {
  cut.add(2);
  expect(await publisher.line('PUBLISH c kept')).toBe(1);
  kill();
  await listener.closed;
});

test('a keeper that the others have taken for dead acknowledges no more messages', { timeout: 60_000 }, async () => {
  cut.add(2);
  expect(await publisher.line('PUBLISH c kept')).toBe(1);
  kill();
  await listener.closed;
  expect(String(await publisher.line('PUBLISH c unknown'))).toContain('unknown');
});

test('a subscriber is closed when a node dies between a write and its message', { timeout: 20_000 }, async () => {
  doors.cluster.setLeader(1, 1);
  const router = doors.cluster.routers[0] as RigRouter;
  const submit = router.submit.bind(router);
  router.submit = (operation) => {
    operation.complete = kill;
    submit(operation);
  };
  publisher.line(`EVAL redis.call('set',KEYS[1],1);redis.call('publish','c','x') 1 k`).catch(() => undefined);
  await listener.closed;
});

test('but not when a debtor seems dead for a moment', { timeout: 20_000 }, async () => {
  const resume = await stallAfterWrite();
  const other = await doors.single(3);
  doors.cluster.setAlive(1, false);
  await other.line('PUBLISH c meanwhile');
  doors.cluster.setAlive(1, true);
  expect(await nextEvent()).toContain('meanwhile');
  resume();
  expect(await nextEvent()).toContain('earlier');
});

test('a node that nobody hears acknowledges no message', { timeout: 40_000 }, async () => {
  cut.add(2).add(3);
  expect(await publisher.raw('PUBLISH', 'c', 'alone')).toContain('the outcome is unknown');
});

test('a node that dies with all its messages delivered closes nobody', async () => {
  await publisher.line('PUBLISH c first');
  expect(decode(await listener.next())).toContain('first');
  kill();
  await (await doors.single(3)).line('PUBLISH c second');
  expect(decode(await listener.next())).toContain('second');
});

test('no later message reaches a subscriber that has a gap', { timeout: 20_000 }, async () => {
  const other = await doors.single(3);
  cut.add(2);
  expect(await publisher.line('PUBLISH c kept')).toBe(1);
  kill();
  const next = Promise.race([listener.closed.then(() => 'closed'), listener.next().then(decode, () => 'closed')]);
  await other.line('PUBLISH c later');
  expect(await next).toBe('closed');
});

/** What the subscriber meets next. */
function nextEvent(): Promise<unknown> {
  return Promise.race([listener.closed.then(() => 'closed'), listener.next().then(decode, () => 'closed')]);
}

const write = (message: string): string =>
  `EVAL redis.call('set',KEYS[1],1);redis.call('publish','c','${message}') 1 k`;

test('nor while the death of the node that kept a message is not noticed', { timeout: 20_000 }, async () => {
  const other = await doors.single(3);
  cut.add(2);
  expect(await publisher.line('PUBLISH c kept')).toBe(1);
  cut.add(3);
  doors.cluster.unreachable.add(1);
  const next = nextEvent();
  await other.line('PUBLISH c later');
  expect(await next).toBe('closed');
});

test.each([2, 3])(
  'nor from node %i while the keeper lives and does not reach the subscriber',
  { timeout: 20_000 },
  async (node) => {
    const [other, elsewhere] = [await doors.single(node), await doors.single(2)];
    await elsewhere.line('SUBSCRIBE d');
    cut.add(2);
    expect(await publisher.line('PUBLISH c kept')).toBe(1);
    await other.line('PUBLISH d unrelated');
    expect(decode(await elsewhere.next())).toContain('unrelated');
    const next = nextEvent();
    await other.line('PUBLISH c later');
    expect(await next).toBe('closed');
  },
);

test('nor on a node that asked for its keepers just before the link broke', { timeout: 20_000 }, async () => {
  const other = await doors.single(2);
  await other.line('PUBLISH c first');
  expect(decode(await listener.next())).toContain('first');
  cut.add(2);
  await publisher.line('PUBLISH c kept');
  const next = nextEvent();
  await other.line('PUBLISH c later');
  expect(await next).toBe('closed');
});

test('nor on a node that reaches no majority', { timeout: 20_000 }, async () => {
  const other = await doors.single(2);
  cut.add(2);
  await publisher.line('PUBLISH c kept');
  doors.cluster.unreachable.add(1).add(3);
  const next = nextEvent();
  other.line('PUBLISH c later').catch(() => undefined);
  expect(await next).toBe('closed');
});

test('nor when the only other witness has been restarted', { timeout: 20_000 }, async ({ onTestFinished }) => {
  const other = await doors.single(2);
  cut.add(2);
  await publisher.line('PUBLISH c kept');
  await doors.doors[2]?.stop();
  const restarted = new PubSub(doors.cluster.routers[2] as RigRouter, doors.clock, 'next life');
  onTestFinished(() => restarted.stop());
  // Node 1 no longer gets through to node 3 by itself, but answers it.
  cut.add(3);
  refuseCalls(2, 1);
  const next = nextEvent();
  await other.line('PUBLISH c later');
  expect(await next).toBe('closed');
});

function refuseCalls(from: number, to: number): void {
  const router = doors.cluster.routers[from - 1] as RigRouter;
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    if (node === to) setImmediate(() => onReply(null, false));
    else call(node, service, request, onReply);
  };
}

test('a subscriber stays when a keeper delivers everything and leaves', { timeout: 20_000 }, async () => {
  cut.add(2);
  await publisher.line('PUBLISH c kept');
  cut.clear();
  expect(await nextEvent()).toContain('kept');
  refuseCalls(2, 1);
  await (await doors.single(3)).line('PUBLISH c later');
  expect(await nextEvent()).toContain('later');
});

test('a subscriber stays when the kept messages arrive before any other', { timeout: 20_000 }, async () => {
  cut.add(2);
  await publisher.line('PUBLISH c kept');
  cut.clear();
  expect(await nextEvent()).toContain('kept');
  await publisher.line('PUBLISH c second');
  expect(await nextEvent()).toContain('second');
  await (await doors.single(3)).line('PUBLISH c third');
  expect(await nextEvent()).toContain('third');
});

/** Node 1 commits a write and does not get to its message. Resolves with what lets it go on. */
function stallAfterWrite(): Promise<() => void> {
  const router = doors.cluster.routers[0] as RigRouter;
  const submit = router.submit.bind(router);
  return new Promise((stalled) => {
    router.submit = (operation) => {
      router.submit = submit;
      const complete = operation.complete.bind(operation);
      operation.complete = (outcome) => stalled(() => complete(outcome));
      submit(operation);
    };
    publisher.line(write('earlier')).catch(() => undefined);
  });
}

test.each([2, 3])('nor from node %i, which leads before the death is noticed', { timeout: 20_000 }, async (leader) => {
  await stallAfterWrite();
  cut.add(2).add(3);
  doors.cluster.unreachable.add(1);
  doors.cluster.setLeader(1, leader);
  const next = nextEvent();
  await (await doors.single(leader)).line(write('later'));
  expect(await next).toBe('closed');
});

test("a new leader's messages wait for those of a former one that lives", { timeout: 20_000 }, async () => {
  const resume = await stallAfterWrite();
  doors.cluster.setLeader(1, 3);
  const other = await doors.single(3);
  const answer = other.line(write('later').replace('KEYS[1],1', 'KEYS[1],2'));
  const reader = await doors.single(3);
  await expect.poll(() => reader.line('GET k'), { timeout: 10_000 }).toBe('2');
  resume();
  await answer;
  expect([await nextEvent(), await nextEvent()].flat()).toEqual('message c earlier message c later'.split(' '));
});

test('the messages of a tablet that was split leave before those of its successor on the same node', async () => {
  const pubsub = new PubSub(doors.cluster.routers[2] as RigRouter, doors.clock, 'life');
  const left: number[] = [];
  const stampOf = (slotLast: number, term: number) => ({ tablet: spanCode({ slotFirst: 0, slotLast }), term });
  const [source, successor] = [pubsub.reserve([], stampOf(99, 3)), pubsub.reserve([], stampOf(49, 103))];
  for (const publication of [successor, source]) {
    const finish = (): void => void left.push(publication.term);
    pubsub.publications.commit(publication, { finish, finishInDoubt: finish });
  }
  await expect.poll(() => left).toEqual([3, 103]);
});

test('a node is not removed before it has said that it owes nothing', { timeout: 20_000 }, async () => {
  const witness = doors.cluster.routers[2] as RigRouter;
  const resume = await stallAfterWrite();
  await expect.poll(() => witness.isNeeded(1), { timeout: 10_000 }).toBe(true);
  resume();
  expect(await nextEvent()).toContain('earlier');
  await expect.poll(() => witness.isNeeded(1), { timeout: 10_000 }).toBe(false);
});
