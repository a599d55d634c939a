/** Forwarded writes whose replies are lost. The client is on node 1; node 2 leads the slot of `a`, and node 3 that of `c`. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { Service } from '../../../cluster/view.ts';
import { Outcome, type Transaction } from '../../../tablet/operation.ts';
import { Ending } from '../../common/leader-operation.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import { slotOfString } from '../protocol/slot.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import { RunAsk } from './run-codec.ts';
import { RECEIPT_REPLY_BYTES_MAX, RunReceipts } from './run-receipts.ts';

let doors: TestDoors;
let client: RawClient;
const tabletOf = (key: string): number => doors.cluster.tabletOf(slotOfString(key)).id;

beforeEach(async () => {
  doors = await startDoors(3, 3, { deadline_ms: 2_000 });
  doors.cluster.setLeader(tabletOf('a'), 2);
  doors.cluster.setLeader(tabletOf('c'), 3);
  await doors.cluster.elected();
  // The replicas have run for a while.
  for (const clock of [doors.clock, doors.cluster.host.clock]) clock.monotonicOffset_ms += 3_600_000;
  await hearClocks();
  client = await doors.single(1);
});
afterEach(() => doors.stop());

/** Until node 1 has new readings of both other nodes. */
async function hearClocks(): Promise<void> {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  const answered = new Set<number>();
  const spy = vi.spyOn(router, 'call').mockImplementation((node, service, request, onReply) =>
    call(node, service, request, (reply, sent) => {
      onReply(reply, sent);
      if (service === Service.redisClock) answered.add(node);
    }),
  );
  await vi.waitUntil(
    () => {
      for (const watcher of router.watchers) watcher.viewChanged();
      return answered.size === 2;
    },
    { interval: 1, timeout: 10_000 },
  );
  spy.mockRestore();
}

async function pipeline(lines: string): Promise<unknown[]> {
  const commands = lines.split('|');
  client.write(Buffer.concat(commands.map((line) => encode(line.split(' ')))));
  const replies: unknown[] = [];
  for (const _ of commands) replies.push(decode(await client.next()));
  return replies;
}

/** The next run for node 2 loses its replies, or never arrives. Then `meanwhile` happens, and node 1 learns that the call is over. */
function loseRun(what: 'replies' | 'request', meanwhile: () => unknown = () => undefined): void {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    if (node !== 2 || service !== Service.redisCommand || request[0] !== RunAsk.run)
      return call(node, service, request, onReply);
    router.call = call;
    const giveUp = async (): Promise<void> => {
      await meanwhile();
      onReply(null, true);
    };
    if (what === 'replies') call(node, service, request, giveUp);
    else setImmediate(giveUp);
  };
}

describe.each([
  ['the same leader', () => undefined],
  ['a successor elsewhere', () => doors.cluster.setLeader(tabletOf('a'), 3)],
  ['a successor here', () => doors.cluster.setLeader(tabletOf('a'), 1)],
])('%s', (_, failOver) => {
  describe.each(['replies', 'request'] as const)('knows what became of a run with lost %s', (what) => {
    test('of a write, a script, a transaction and a blocking pop', async () => {
      const once = async (lines: string): Promise<unknown> => {
        loseRun(what, failOver);
        const reply = await client.last(lines);
        doors.cluster.setLeader(tabletOf('a'), 2);
        await doors.cluster.elected();
        return reply;
      };
      expect(await once('RPUSH a 1 2')).toBe(2);
      expect(await once("EVAL return(redis.call('RPUSH',KEYS[1],3)) 1 a")).toBe(3);
      expect(await once('MULTI|RPUSH a 4|LPOP a|EXEC')).toEqual([4, '1']);
      expect(await once('BLPOP a 0')).toEqual(['a', '2']);
      expect(await client.line('LRANGE a 0 -1')).toEqual(['3', '4']);
    });

    test('of reads and of writes that change nothing, before and behind a write', async () => {
      await client.line('SET a old');
      loseRun(what, failOver);
      expect(await pipeline('GET a|SETNX a new|DEL a|GET a|LPOP a')).toEqual(['old', 0, 1, null, null]);
      expect(await client.line('EXISTS a')).toBe(0);
    });

    test('of a script that only publishes', async () => {
      const subscriber = await doors.single(1);
      await subscriber.line('SUBSCRIBE news');
      loseRun(what, failOver);
      expect(await client.line("EVAL return(redis.call('PUBLISH','news','once')) 1 a")).toBe(1);
      await client.line('PUBLISH news end');
      const heard = [decode(await subscriber.next()), decode(await subscriber.next())];
      expect(heard).toEqual(['once', 'end'].map((text) => ['message', 'news', text]));
    });
  });
});

test('a write that never arrived is not repeated behind a later one on another tablet', async () => {
  loseRun('request');
  expect(await pipeline('INCR a|INCR c')).toEqual([expect.stringMatching(/^-TRYAGAIN/), 1]);
  expect(await client.line('GET a')).toBe(null);
});

test('the writes of a window get their replies', async () => {
  loseRun('replies');
  expect(await pipeline('INCR a|INCR c|INCR a')).toEqual([1, 1, 2]);
  expect(doors.doors[0]?.statistics).toMatchObject({ recoveredReplies: 2, unknownOutcomes: 0 });
});

test('a pipeline only waits while its node has yet to learn of a new term, as after a split', async () => {
  const router = doors.cluster.router(1);
  const known = router.view();
  const view = vi.spyOn(router, 'view').mockReturnValue(known);
  doors.cluster.setLeader(tabletOf('a'), 2);
  await doors.cluster.elected();
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    if (service === Service.redisCommand) view.mockRestore();
    call(node, service, request, onReply);
  };
  expect(await pipeline('INCR a|INCR c')).toEqual([1, 1]);
});

test("a window's run is evaluated in no later term than its sender knew, also if its grant names no term", async () => {
  const router = doors.cluster.router(1);
  const known = router.view();
  const view = vi.spyOn(router, 'view').mockReturnValue(known);
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) =>
    call(node, service, request, (reply, sent) =>
      onReply(service === Service.redisClaims ? (reply?.subarray(0, 6) ?? null) : reply, sent),
    );
  doors.cluster.setLeader(tabletOf('a'), 2);
  await doors.cluster.elected();
  const replies = await pipeline('INCR a|INCR c');
  view.mockRestore();
  expect([replies, await client.line('GET a')]).toEqual([[expect.stringMatching(/^-TRYAGAIN/), 1], null]);
});

test.each([
  [RECEIPT_REPLY_BYTES_MAX - 16, /^x+$/],
  [RECEIPT_REPLY_BYTES_MAX, /^-TIMEOUT/],
])('a pop of %i bytes is not repeated', async (bytes, reply) => {
  await client.call('RPUSH', 'a', 'x'.repeat(bytes), 'next');
  loseRun('replies');
  expect(String(await client.line('LPOP a')).slice(0, 20)).toMatch(reply);
  expect(await client.line('LRANGE a 0 -1')).toEqual(['next']);
});

test('a large read before a committed write is neither logged nor repeated behind it', async () => {
  await client.call('SET', 'a', 'x'.repeat(5_000));
  loseRun('replies');
  expect(await pipeline('GET a|DEL a')).toEqual([expect.stringMatching(/^-TRYAGAIN/), 1]);
});

test('a leader that has forgotten the receipt says so, and the write is not repeated', async () => {
  loseRun('replies', () => {
    for (const clock of [doors.clock, doors.cluster.host.clock]) clock.monotonicOffset_ms += 3_600_000;
    doors.cluster.host.tick();
  });
  expect(await client.line('INCR a')).toMatch(/^-TIMEOUT/);
  expect(await client.line('GET a')).toBe('1');
});

describe('at cluster version 6', () => {
  beforeEach(() => {
    doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n3'] };
    doors.cluster.version += 1;
  });

  test('a write that never arrived is repeated, after a question that release 0.6 understands', async () => {
    const call = vi.spyOn(doors.cluster.router(1), 'call');
    loseRun('request');
    expect(await client.line('INCR a')).toBe(1);
    const asks = call.mock.calls.filter(([, service]) => service === Service.redisCommand).map(([, , ask]) => ask[0]);
    expect(asks).toEqual([RunAsk.inquire, RunAsk.run]);
  });

  test('the time of day tells that the sender has slept for longer than the receipt was kept', async () => {
    loseRun('replies', () => {
      // The leader forgets the receipt, and an hour passes without a write.
      for (const _ of [1, 2]) {
        doors.cluster.host.clock.monotonicOffset_ms += 3_600_000;
        doors.cluster.host.tick();
      }
      Object.assign(doors.clock, { machineAhead_ms: 7_200_000 });
    });
    expect(await client.line('INCR a')).toMatch(/^-TIMEOUT/);
    expect(await client.line('GET a')).toBe('1');
  });
});

test('without a leader the outcome stays unknown', async () => {
  loseRun('replies', () => doors.cluster.unreachable.add(2));
  expect(await client.line('INCR a')).toMatch(/^-TIMEOUT/);
  expect(doors.doors[0]?.statistics.unknownOutcomes).toBe(1);
});

test.each([Outcome.unavailable, Outcome.overloaded])(
  'a node that cannot answer the question is not the last one asked (%i)',
  async (outcome) => {
    loseRun('replies', () => {
      doors.cluster.nextOutcome = outcome;
    });
    expect(await client.line('INCR a')).toBe(1);
  },
);

test.each([
  ['PUBLISH news x', [null, 1]],
  ["EVAL return(redis.call('PUBLISH','news','x')) 0", [null, 1]],
  ['SET a x', expect.stringMatching(/^-MISCONF/)],
  ["EVAL return(redis.call('SET','a','x')) 0", expect.stringMatching(/^-MISCONF/)],
])('on a full disk, a transaction with %s is refused only for what it writes to keys', async (line, replies) => {
  await (await doors.single(1)).line('SUBSCRIBE news');
  doors.cluster.storeOf(slotOfString('a')).replica.room.takesWrites = false;
  expect(await client.last(`MULTI|GET a|${line}|EXEC`)).toEqual(replies);
  expect(await client.line('GET a')).toBe(null);
});

test('replies that are too long for a receipt are not kept for the next write of their run', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const receipts = new RunReceipts(1, 1);
  const transaction = { lineage: {} } as Transaction;
  const replies = Array.from({ length: 10 }, (_, index) => {
    const replyBuffer = Buffer.alloc(index === 0 ? 100_000 : 1_000);
    const reply = { ending: Ending.done, replyForm: ReplyForm.bytes, replyBuffer, replyStart: 0, replyEnd: 0 };
    receipts.carry(index, reply, transaction);
    return new WeakRef(reply);
  });
  await new Promise(setImmediate);
  collect();
  expect(replies.flatMap((reply, index) => (reply.deref() === undefined ? [] : [index]))).toEqual([1, 2, 3, 4]);
  // It is still in use.
  expect(receipts).toBeInstanceOf(RunReceipts);
});
