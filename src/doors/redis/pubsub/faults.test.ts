import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { TestClock } from '../../../base/test-clock.test-support.ts';
import type { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { Outcome } from '../../../tablet/operation.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import { Heard } from './listeners.ts';
import { BATCH_SPAN_MS } from './outbox.ts';
import { PubSub } from './pubsub.ts';

const PATIENCE = { timeout: 10_000 };
let doors: TestDoors;
let publisher: RawClient;
let listener: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 1, { deadline_ms: 30_000 });
  [publisher, listener] = [await doors.single(1), await doors.single(2)];
  await listener.line('SUBSCRIBE c');
});
afterEach(() => doors.stop());

test('the listeners of a dead node are not counted', async () => {
  doors.cluster.setAlive(2, false);
  expect(await publisher.line('PUBSUB NUMSUB c')).toEqual(['c', 0]);
  expect(await publisher.line('PUBSUB CHANNELS')).toEqual([]);
});

test('nor are those that a node had before it was restarted', async ({ onTestFinished }) => {
  doors.cluster.unreachable.add(1);
  await doors.doors[1]?.stop();
  await listener.closed;
  doors.cluster.unreachable.clear();
  const restarted = new PubSub(doors.cluster.routers[1] as RigRouter, doors.clock, 'next life');
  restarted.start();
  onTestFinished(() => restarted.stop());
  await expect.poll(() => publisher.line('PUBSUB NUMSUB c'), PATIENCE).toEqual(['c', 0]);
});

test('a node that seemed dead for a moment learns of the subscriptions of that moment', async () => {
  doors.cluster.setAlive(1, false);
  await listener.line('SUBSCRIBE d');
  doors.cluster.setAlive(1, true);
  await expect.poll(() => publisher.line('PUBLISH d x'), PATIENCE).toBe(1);
});

test('a burst of messages does not use up the calls between nodes', async () => {
  const before = doors.cluster.calls;
  await publisher.call('EVAL', "for i = 1, 1000 do redis.call('publish', 'c', i) end", 0);
  for (let count = 1; count <= 1_000; count += 1) expect(decode(await listener.next())).toContain(String(count));
  expect(doors.cluster.calls - before).toBeLessThan(200);
});

test('a message does not overtake the write that was sent before it', async () => {
  doors.cluster.setLeader(1, 0);
  publisher.write(Buffer.concat(['PING', 'SET k v', 'PUBLISH c written'].map((line) => encode(line.split(' ')))));
  await publisher.next();
  await (await doors.single(1)).line('PUBLISH c waiting');
  doors.cluster.setLeader(1, 1);
  expect(decode(await listener.next())).toContain('waiting');
  expect(decode(await listener.next())).toContain('written');
});

test('a batch whose answer was lost is delivered once', async () => {
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    router.call = call;
    call(node, service, request, () => onReply(null, true));
  };
  await publisher.line('PUBLISH c first');
  await publisher.line('PUBLISH c second');
  expect([decode(await listener.next()), decode(await listener.next())].flat()).toEqual(
    'message c first message c second'.split(' '),
  );
});

test('a subscriber is closed when a write that publishes has an unknown outcome', async () => {
  doors.cluster.nextOutcome = Outcome.unknown;
  const script = "redis.call('set', KEYS[1], 1) redis.call('publish', 'c', 'x')";
  expect(await publisher.raw('EVAL', script, 1, 'k')).toContain('TIMEOUT');
  await listener.closed;
});

/** Node 1 keeps `earlier` for the listener, who has got `later` from its own node. */
async function overtakeKeptMessage(): Promise<void> {
  doors.cluster.unreachable.add(2);
  await publisher.line('PUBLISH c earlier');
  await (await doors.single(2)).line('PUBLISH c later');
  expect(decode(await listener.next())).toContain('later');
}

test('and when a message that was kept for its node would come behind a later one', async () => {
  await overtakeKeptMessage();
  doors.cluster.unreachable.clear();
  await listener.closed;
});

test.each([
  ['half a second', 500],
  ['a minute', 60_000],
])('also when the kept message is on its way for %s', async (_, transit_ms) => {
  await overtakeKeptMessage();
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    if (Buffer.from(request).includes('earlier')) doors.clock.monotonicOffset_ms += transit_ms;
    call(node, service, request, onReply);
  };
  doors.cluster.unreachable.clear();
  await listener.closed;
});

/** Three nodes, of which the listener's has not heard of the third, and gets no batch from the first. */
async function missJoin(): Promise<{ learn(): void; heal(transit_ms: number): void }> {
  await doors.stop();
  doors = await startDoors(3, 1, { deadline_ms: 30_000 });
  [publisher, listener] = [await doors.single(1), await doors.single(2)];
  await listener.line('SUBSCRIBE c');
  const [first, second] = [doors.cluster.router(1), doors.cluster.router(2)];
  const stale = { ...second.view(), nodes: doors.cluster.nodes.slice(0, 2) };
  const view = vi.spyOn(second, 'view').mockReturnValue(stale);
  const call = first.call.bind(first);
  first.call = (node, service, request, onReply) =>
    node === 2 ? void setImmediate(() => onReply(null, false)) : call(node, service, request, onReply);
  await publisher.line('PUBLISH c earlier');
  return {
    learn: () => view.mockRestore(),
    heal(transit_ms) {
      view.mockRestore();
      first.call = (node, service, request, onReply) => {
        if (node === 2 && Buffer.from(request).includes('earlier')) doors.clock.monotonicOffset_ms += transit_ms;
        call(node, service, request, onReply);
      };
    },
  };
}

const nextOrClosed = (): Promise<unknown> =>
  Promise.race([listener.next().then(decode, () => 'closed'), listener.closed.then(() => 'closed')]);

test('also when a third node has joined meanwhile', async () => {
  const { heal } = await missJoin();
  await (await doors.single(2)).line('PUBLISH c later');
  expect(await nextOrClosed()).toContain('later');
  heal(5_000);
  expect(await nextOrClosed()).toBe('closed');
});

test('but not a subscriber who has come after the join', async () => {
  const { heal, learn } = await missJoin();
  const local = await doors.single(2);
  await local.line('PUBLISH c later');
  learn();
  listener = await doors.single(2);
  await listener.line('SUBSCRIBE d');
  await local.line('PUBLISH d guarded');
  expect(await nextOrClosed()).toContain('guarded');
  doors.clock.monotonicOffset_ms += 5_000;
  await publisher.line('PUBLISH d kept');
  heal(0);
  expect(await nextOrClosed()).toContain('kept');
});

test('a message of a third node that is not known yet does not pass one that is kept', async () => {
  await missJoin();
  await (await doors.single(3)).line('PUBLISH c later');
  expect(await nextOrClosed()).toBe('closed');
});

test('also when a copy whose call has failed arrives just before the next', async () => {
  await overtakeKeptMessage();
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  let stalled: Buffer | undefined;
  router.call = (node, service, request, onReply) => {
    if (!Buffer.from(request).includes('earlier')) call(node, service, request, onReply);
    else if (stalled === undefined) {
      stalled = Buffer.from(request);
      doors.clock.monotonicOffset_ms += 4_000;
      setImmediate(() => onReply(null, true));
    } else {
      doors.clock.monotonicOffset_ms += 500;
      call(node, service, stalled, () => undefined);
      call(node, service, request, onReply);
    }
  };
  doors.cluster.unreachable.clear();
  await listener.closed;
});

test('and when a message was under way for so long that a later one has passed it', async () => {
  const router = doors.cluster.routers[0] as RigRouter;
  const call = router.call.bind(router);
  const held: (() => void)[] = [];
  router.call = (node, service, request, onReply) => {
    // What follows it on the link is held up too.
    if (held.length === 0 && !Buffer.from(request).includes('earlier')) call(node, service, request, onReply);
    else held.push(() => call(node, service, request, onReply));
  };
  await publisher.line('PUBLISH c earlier');
  await (await doors.single(2)).line('PUBLISH c later');
  expect(decode(await listener.next())).toContain('later');
  router.call = call;
  for (const arrive of held) arrive();
  await listener.closed;
});

test('a node that was restarted passes over what was kept for its last run', async ({ onTestFinished }) => {
  doors.cluster.setAlive(2, false);
  await doors.doors[1]?.stop();
  await publisher.line('PUBLISH c stale');
  const clock = new TestClock();
  // Its subscribers come when the stale batch is complete.
  const kept_ms = clock.monotonic_ms();
  await expect.poll(() => clock.monotonic_ms() - kept_ms, PATIENCE).toBeGreaterThan(2 * BATCH_SPAN_MS);
  const restarted = new PubSub(doors.cluster.routers[1] as RigRouter, clock, 'next life');
  onTestFinished(() => restarted.stop());
  const heard: string[] = [];
  restarted.listeners.add('channel', 'c', {
    resp3: false,
    heard: new Heard(),
    push: (bytes) => heard.push(bytes.toString()),
    pushBehind: () => undefined,
    prepare: () => expect.unreachable(),
    missedMessage: () => heard.push('closed'),
  });
  doors.cluster.setAlive(2, true);
  await publisher.line('PUBLISH c fresh');
  await expect.poll(() => heard.join(), PATIENCE).toContain('fresh');
  expect(heard).toHaveLength(1);
});
