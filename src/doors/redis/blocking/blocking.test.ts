import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { turns } from '../../../tablet/host-rig.test-support.ts';
import { Outcome } from '../../../tablet/operation.ts';
import { hasRedis, startRedis } from '../differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { CommandOperation } from '../execution/operation.ts';
import { TurnBudget } from '../protocol/turn-budget.ts';
import { type Decoded, RawClient } from '../raw-client.test-support.ts';
import { BlockedCommand } from './blocked-command.ts';
import { SharedCalls } from './shared-calls.ts';
import { WaitQueues } from './wait-queues.ts';

vi.setConfig({ testTimeout: 60_000 });

let doors: TestDoors;
/** On node 1, which leads the only tablet. */
let main: RawClient;
beforeEach(async () => {
  doors = await startDoors(3, 1, { deadline_ms: 30_000 });
  main = await doors.single();
});
afterEach(() => doors.stop());

const until = (client: RawClient, line: string, pattern: RegExp) =>
  vi.waitFor(async () => expect(await client.line(line)).toMatch(pattern), { timeout: 30_000, interval: 5 });

/** Resolves when the command waits. */
async function blockOn(open: () => Promise<RawClient>, line: string) {
  const [client, observer] = [await open(), await open()];
  const id = await client.line('CLIENT ID');
  const reply = client.line(line);
  await until(observer, `CLIENT LIST ID ${id}`, /flags=b/);
  return { client, observer, id, reply };
}

const block = (node: number, line: string) => blockOn(() => doors.single(node), line);

test.skipIf(!hasRedis()).each([
  ['', 'BLPOP q 0|BRPOP q 0|BLMPOP 0 2 {q}2 q LEFT COUNT 2|BLPOP q q 0', 'RPUSH q a b c d e f'],
  ['', 'BZPOPMIN q 0|BZPOPMAX q 0|BZMPOP 0 1 q MIN COUNT 5', 'ZADD q 1 a 2 b 3 c 4 d'],
  ['', 'BLPOP {q}3 0|BRPOPLPUSH {q}2 {q}3 0|BLMOVE q {q}2 LEFT LEFT 0', 'RPUSH q a'],
  ['', 'BLPOP q 0', 'SET q text|DEL q|MULTI|RPUSH q gone|DEL q|EXEC|RPUSH {q}2 a|RENAME {q}2 q'],
  ['SET {q}2 text', 'BRPOPLPUSH q {q}2 0|BLPOP q 0', "EVAL redis.call('rpush','q','a') 1 q"],
  ['XADD q 1 f old', 'XREAD BLOCK 0 STREAMS q $|XREAD BLOCK 0 STREAMS {q}2 q $ 1', 'XADD q 2 f new'],
  [
    'XGROUP CREATE q g $ MKSTREAM',
    'XREADGROUP GROUP g a COUNT 1 BLOCK 0 STREAMS q >|XREADGROUP GROUP g b COUNT 1 BLOCK 0 STREAMS q >',
    'XADD q 1 f v|XADD q 2 f v',
  ],
])('clients of three nodes are served as redis-server serves them: %s %s', async (before, waits, after) => {
  const redis = await startRedis();
  onTestFinished(() => void redis.server.kill('SIGKILL'));
  const play = async (open: (node: number) => Promise<RawClient>): Promise<Decoded[]> => {
    const writer = await open(1);
    await writer.line(before || 'PING');
    const replies: Promise<Decoded>[] = [];
    for (const [index, line] of waits.split('|').entries())
      replies.push((await blockOn(() => open(3 - (index % 3)), line)).reply);
    for (const line of after.split('|')) await writer.line(line);
    return Promise.all(replies);
  };
  expect(await play(doors.single)).toEqual(await play(() => RawClient.connect(redis.client.socket.remotePort ?? 0)));
});

test('a wait times out, and what was sent behind it runs afterwards', async () => {
  const lines = ['BLPOP q 0.02', 'RPUSH q a', 'BLPOP q 0', 'XREAD BLOCK 10 STREAMS s $'];
  expect(await Promise.all(lines.map((line) => main.line(line)))).toEqual([null, 1, ['q', 'a'], null]);
  await until(main, 'INFO clients', /total_blocking_keys:0/);
});

test.each([1, 2])('nothing is taken for a client that has left node %i', async (node) => {
  const { client } = await block(node, 'BLPOP q 0');
  client.close();
  await until(main, 'INFO clients', /total_blocking_keys:0/);
  await main.line('RPUSH q a');
  expect(await main.line('LLEN q')).toBe(1);
});

test('waits follow a new leader: unnoticed on the single-endpoint port, by MOVED on the cluster port', async () => {
  const pop = await block(2, 'BLPOP q 0');
  const read = await block(1, 'XREAD BLOCK 0 STREAMS s $');
  const moved = await blockOn(() => doors.clustered(1), 'BLPOP q 0');
  doors.cluster.setLeader(1, 3);
  await main.line('RPUSH q a');
  await main.line('XADD s 1 f v');
  expect(await pop.reply).toEqual(['q', 'a']);
  expect(await read.reply).toEqual([['s', [['1-0', ['f', 'v']]]]]);
  expect(await moved.reply).toMatch(/^-MOVED/);
});

test('nothing is taken for a wait that was ended during an election', async () => {
  await main.line('RPUSH q a');
  const client = await doors.single();
  const id = await client.line('CLIENT ID');
  doors.cluster.setLeader(1, 0);
  const reply = client.line('BLPOP q 0');
  await until(main, `CLIENT LIST ID ${id}`, /cmd=blpop/);
  expect(await main.line(`CLIENT UNBLOCK ${id} ERROR`)).toBe(1);
  doors.cluster.setLeader(1, 2);
  expect(await reply).toMatch(/^-UNBLOCKED/);
  expect(await main.line('LLEN q')).toBe(1);
});

test('a node that does not answer loses its turn, and its client is served when it is back', async () => {
  const silent = await block(2, 'BLPOP q 0');
  const next = await block(3, 'BLPOP q 0');
  doors.cluster.unreachable.add(2);
  await main.line('RPUSH q a b');
  expect(await next.reply).toEqual(['q', 'a']);
  doors.cluster.unreachable.clear();
  expect(await silent.reply).toEqual(['q', 'b']);
});

test('a pop whose outcome is unknown is not repeated', async () => {
  await main.line('RPUSH q a b');
  doors.cluster.nextOutcome = Outcome.unknown;
  expect(await main.line('BLPOP q 0')).toMatch(/^-TIMEOUT/);
  expect(await main.line('LLEN q')).toBe(1);
});

test.each(['DEL s', 'FLUSHALL', 'XGROUP DESTROY s g'])('a blocked consumer hears of %s', async (line) => {
  await main.line('XGROUP CREATE s g $ MKSTREAM');
  const { reply } = await block(2, 'XREADGROUP GROUP g a BLOCK 0 STREAMS s >');
  await main.line(line);
  expect(await reply).toMatch(/^-NOGROUP/);
});

test('a wait ends when its user loses the right to the key', async () => {
  expect(await main.line('ACL SETUSER worker on >secret +@all ~q')).toBe('OK');
  const client = await doors.single();
  expect(await client.line('AUTH worker secret')).toBe('OK');
  const reply = client.line('BLPOP q 0');
  await until(main, 'INFO clients', /blocked_clients:1/);
  expect(await main.line('ACL SETUSER worker resetkeys')).toBe('OK');
  expect(await reply).toMatch(/^-NOPERM/);
});

test('a push costs a few messages between nodes, however many clients wait', async () => {
  const clients = await Promise.all(Array.from({ length: 200 }, () => doors.single(2)));
  const replies = clients.map((client) => client.line('BLPOP q 0'));
  await until(await doors.single(2), 'INFO clients', /blocked_clients:200/);
  const before = doors.cluster.calls;
  await main.line('RPUSH q first');
  await Promise.race(replies);
  expect(doors.cluster.calls - before).toBeLessThan(30);
  await main.call('RPUSH', 'q', ...Array.from({ length: 199 }, (_, index) => index));
  expect(new Set((await Promise.all(replies)).map(String)).size).toBe(200);
});

test('a newcomer gets an element that a waiter does not come for', async () => {
  await block(2, 'BLPOP q 0');
  doors.cluster.unreachable.add(2);
  await main.line('RPUSH q a');
  expect(await main.line('BLPOP q 0.05')).toEqual(['q', 'a']);
});

describe('workers that are woken together', () => {
  const jobs = (count: number): string[] => Array.from({ length: count }, (_, index) => `job${index}`);
  const jobsIn = (reply: Decoded): string[] => String(reply).match(/job\d+/g) ?? [];
  const logEntries = (): number => doors.cluster.storeOf(0).replica.raft.lastIndex;

  /** They begin to wait one after the other. */
  async function startWorkers(count: number, line: string, nodeOf = (_index: number) => 2) {
    const workers: { client: RawClient; reply: Promise<Decoded> }[] = [];
    for (let index = 0; index < count; index += 1) {
      const client = await doors.single(nodeOf(index));
      const clients = doors.doors[nodeOf(index) - 1]?.clients;
      const id = Number(await client.line('CLIENT ID'));
      workers.push({ client, reply: client.line(line.replace('%', String(index))) });
      while (clients?.get(id)?.blocked?.isWaiting !== true) await turns(1);
    }
    return workers;
  }

  const jobsOf = async (workers: readonly { reply: Promise<Decoded> }[]): Promise<string[]> =>
    (await Promise.all(workers.map(({ reply }) => reply))).flatMap(jobsIn);

  // Calls and log entries are counted. On a slow host, time would cut runs, end turns and start the background.
  beforeEach(() => {
    vi.spyOn(TurnBudget.prototype, 'spend').mockReturnValue();
    doors.clock.standStill = true;
  });
  afterEach(() => vi.restoreAllMocks());

  const GROUP = 'XGROUP CREATE q g $ MKSTREAM';
  /** The group cannot tell how many entries it has yet to read. */
  const GROUP_WITH_GAP = `${GROUP}|XADD q 1 f v|XADD q 2 f v|XADD q 3 f v|XDEL q 2|XGROUP SETID q g 3`;
  const READ_GROUP = 'XREADGROUP GROUP g c% COUNT 1 BLOCK 0 STREAMS q >';
  const add = {
    left: (all: string[]) => `LPUSH q ${all.join(' ')}`,
    right: (all: string[]) => `RPUSH q ${all.join(' ')}`,
    rising: (all: string[]) => `ZADD q ${all.map((job, index) => `${index} ${job}`).join(' ')}`,
    falling: (all: string[]) => `ZADD q ${all.map((job, index) => `${-index} ${job}`).join(' ')}`,
    stream: (all: string[]) => `MULTI|${all.map((job) => `XADD q * f ${job}`).join('|')}|EXEC`,
  };

  test.each([
    ['BLPOP {q}2 q 0', 'right', 1, 'PING'],
    ['BRPOP q 0', 'left', 1, 'PING'],
    ['BLMPOP 0 1 q LEFT COUNT 3', 'right', 3, 'PING'],
    ['BLMOVE q {q}2 LEFT LEFT 0', 'right', 1, 'PING'],
    ['BRPOPLPUSH q {q}2 0', 'left', 1, 'PING'],
    ['BZPOPMIN q 0', 'rising', 1, 'PING'],
    ['BZPOPMAX q 0', 'falling', 1, 'PING'],
    ['BZMPOP 0 1 q MIN COUNT 2', 'rising', 2, 'PING'],
    [READ_GROUP, 'stream', 1, GROUP],
    [READ_GROUP.replace('COUNT 1', 'COUNT 2 CLAIM 600000'), 'stream', 2, GROUP],
    [READ_GROUP, 'stream', 1, GROUP_WITH_GAP],
  ] as const)('share calls and log entries, and keep their order: %s %s %i %s', async (line, how, count, before) => {
    await main.last(before);
    const workers = await startWorkers(100, line);
    const call = vi.spyOn(RigRouter.prototype, 'call');
    const entries = logEntries();
    const all = jobs(100 * count);
    await main.last(add[how](all));
    expect(await jobsOf(workers)).toEqual(all);
    const calls = call.mock.calls.filter(([, , request]) => /WAKE|@BLOCK/.test(Buffer.from(request).latin1Slice()));
    // A round trip is a wake-up and a run. Entries that cannot be counted take seven.
    expect(calls.length).toBeLessThanOrEqual(before === GROUP_WITH_GAP ? 20 : 4);
    expect(logEntries() - entries).toBeLessThan(50);
  });

  test("on the leader's node share the log entry of the push", async () => {
    const workers = await startWorkers(50, 'BLPOP q 0', () => 1);
    const entries = logEntries();
    await main.line(add.right(jobs(50)));
    expect(await jobsOf(workers)).toEqual(jobs(50));
    expect(logEntries() - entries).toBe(1);
  });

  test('are those that have waited longest, on whichever node', async () => {
    const workers = await startWorkers(90, 'BLPOP q {q}2 0', (index) => 1 + (index % 3));
    const entries = logEntries();
    await main.line(add.right(jobs(60)));
    const taken = await jobsOf(workers.slice(0, 60));
    expect(logEntries() - entries).toBeLessThan(30);
    expect(taken.toSorted()).toEqual(jobs(60).toSorted());
    for (const node of [0, 1, 2]) {
      const ofNode = taken.filter((_, index) => index % 3 === node);
      expect(ofNode).toEqual(jobs(60).filter((job) => ofNode.includes(job)));
    }
  });

  test.each([
    ['BLPOP q 0', 'right', 1, 1],
    ['BLPOP q 0', 'right', 10, 10],
    ['BLMPOP 0 1 q LEFT COUNT 10', 'right', 25, 3],
    ['XREADGROUP GROUP g c% BLOCK 0 STREAMS q >', 'stream', 30, 1],
    [READ_GROUP, 'stream', 5, 5],
  ] as const)('are no more than get something, and one: %s %s %i', async (line, how, pushed, served) => {
    if (how === 'stream') await main.line(GROUP);
    const workers = await startWorkers(40, line);
    const attempts = vi.spyOn(BlockedCommand.prototype, 'wake');
    const keyChanged = vi.spyOn(WaitQueues.prototype, 'keyChanged');
    await main.last(add[how](jobs(pushed)));
    expect(await jobsOf(workers.slice(0, served))).toEqual(jobs(pushed));
    await vi.waitUntil(() => !(keyChanged.mock.contexts[0] as WaitQueues).hasWoken);
    expect(attempts.mock.calls.length).toBeLessThanOrEqual(served + 1);
  });

  test('keep their order when some attempts have to be repeated', async () => {
    const workers = await startWorkers(20, 'BLPOP q 0');
    const { send } = SharedCalls.prototype;
    let count = 0;
    vi.spyOn(SharedCalls.prototype, 'send').mockImplementation(function (this: SharedCalls, node, attempt) {
      count += 1;
      if (count === 3 || count === 7) (attempt as CommandOperation).complete(Outcome.notLeader);
      else send.call(this, node, attempt);
    });
    await main.line(add.right(jobs(20)));
    expect(await jobsOf(workers)).toEqual(jobs(20));
  });

  /** Runs `event` once, when the workers behind the first have been called and have not heard of it yet. */
  function beforeSecondWakeUp(event: () => void): void {
    let count = 0;
    doors.cluster.refusalOf = (request) => {
      if (request.includes('WAKE') && ++count === 2) event();
      return null;
    };
  }

  test('pass on the turns of those that leave or lose their rights', async () => {
    const workers = await startWorkers(30, 'BLPOP q 0');
    const blocked = doors.doors[1]?.clients.all().map((client) => client.blocked) ?? [];
    beforeSecondWakeUp(() => {
      for (const each of blocked.slice(1, 6)) each?.timeOut();
      for (const each of blocked.slice(6, 11)) each?.fail('NOPERM');
    });
    await main.line(add.right(jobs(15)));
    expect(await jobsOf(workers.slice(0, 25))).toEqual(jobs(15));
    expect(await jobsOf(workers.slice(1, 11))).toEqual([]);
  });

  test.each([2, 3])('get every job once when node %i becomes the leader meanwhile', async (leader) => {
    const workers = await startWorkers(30, 'BLPOP q 0');
    // Nodes look for a new leader at intervals.
    doors.clock.standStill = false;
    beforeSecondWakeUp(() => doors.cluster.setLeader(1, leader));
    await main.line(add.right(jobs(30)));
    expect((await jobsOf(workers)).toSorted()).toEqual(jobs(30).toSorted());
  });

  test('get their jobs when the replies of their run are lost', async () => {
    const workers = await startWorkers(30, 'BLPOP q 0');
    beforeSecondWakeUp(() => {
      doors.cluster.loseNextReply = true;
    });
    await main.line(add.right(jobs(30)));
    expect(await jobsOf(workers)).toEqual(jobs(30));
  });
});
