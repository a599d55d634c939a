/** Clients of node 1 that leave, or do not read. Node 1 leads the slot of `b`, and node 2 that of `a`. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { ReplyBacklog } from '../../../cluster/transport/reply-backlog.ts';
import { Service } from '../../../cluster/view.ts';
import { answerShare } from '../../common/gathering.ts';
import type { Connection } from '../connection/connection.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { Executor } from '../execution/executor.ts';
import { CommandOperation } from '../execution/operation.ts';
import { ReadAttempt } from '../execution/read-attempt.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { RunAsk } from './run-codec.ts';

const WAIT = { timeout: 20_000 };
const VALUE_BYTES = 200_000;
const VALUE = `$${VALUE_BYTES}`;
/** Three pieces of replies: one is sent, and two are evaluated ahead. */
const READS_AHEAD_MAX = 33;
const { limit_bytes } = answerShare;
const { run } = Executor.prototype;

let doors: TestDoors;
let other: RawClient;
let evaluated: string[];
let counted_bytes_max: number;

beforeEach(async () => {
  doors = await startDoors(2, 2, { deadline_ms: 20_000 });
  doors.cluster.formedVersion = ClusterVersion.v0_7;
  doors.cluster.version += 1;
  other = await doors.single(2);
  for (const key of ['a', 'b']) await other.call('SET', key, Buffer.alloc(VALUE_BYTES));
  evaluated = [];
  counted_bytes_max = 0;
  Executor.prototype.run = function (operation, transaction) {
    evaluated.push(operation.command.fullName);
    counted_bytes_max = Math.max(counted_bytes_max, answerShare.used_bytes);
    return run.call(this, operation, transaction);
  };
});
afterEach(async () => {
  Executor.prototype.run = run;
  answerShare.limit_bytes = limit_bytes;
  vi.restoreAllMocks();
  await doors.stop();
  await expect.poll(() => answerShare.used_bytes, WAIT).toBe(0);
});

const times = <T>(count: number, ...items: T[]): T[] => Array.from({ length: count }, () => items).flat();
const evaluations = (name: string): number => evaluated.filter((each) => each === name).length;
const connections = (): ClientConnection[] => [...(doors.doors[0]?.clients.all() ?? [])];

async function send(lines: readonly string[]): Promise<RawClient> {
  const client = await doors.single();
  client.socket.pause();
  client.write(`${lines.join('\r\n')}\r\n`);
  return client;
}

/** The first word of each reply. */
async function read(client: RawClient, count: number): Promise<string[]> {
  const replies = Array.from(
    { length: count },
    async () => (await client.next()).toString('latin1', 0, 9).split(/\s/)[0],
  );
  client.socket.resume();
  return (await Promise.all(replies)) as string[];
}

/** The client leaves before any other node has answered. Resolves when all its commands have ended. */
async function sendAndLeave(lines: readonly string[]): Promise<void> {
  doors.cluster.isDelayed = () => true;
  const client = await send(lines);
  await expect.poll(() => connections()[0]?.commandCount, WAIT).toBe(lines.length);
  client.socket.resetAndDestroy();
  await expect.poll(() => connections().length, WAIT).toBe(0);
  doors.cluster.isDelayed = () => false;
  await settle();
}

/** Until no node has called another, or evaluated anything, for many turns and a delay of retries. */
async function settle(): Promise<void> {
  for (let before = -1; before !== doors.cluster.calls + evaluated.length;) {
    before = doors.cluster.calls + evaluated.length;
    for (let round = 0; round < 20; round += 1) await new Promise<void>((next) => doors.clock.after(2, next));
  }
}

function beOld(): void {
  doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] };
  doors.cluster.version += 1;
  doors.cluster.refusalOf = (request) =>
    (request[0] ?? 0) >= RunAsk.gone && request.length === 5 ? expect.unreachable() : null;
}

test.each([6, 7])('at version %i, the forwarded reads of a client that has gone end', async (version) => {
  if (version === 6) beOld();
  await sendAndLeave(times(300, 'GET a'));
  expect(evaluations('get')).toBeLessThanOrEqual(READS_AHEAD_MAX);
});

test.each([6, 7])('at version %i, its writes between and behind them are done once, in order', async (version) => {
  if (version === 6) beOld();
  const numbers = Array.from({ length: 12 }, (_, at) => String(at));
  await sendAndLeave(numbers.flatMap((number) => [...times(50, 'GET a'), `RPUSH {a}list ${number}`]));
  await expect.poll(() => other.line('LRANGE {a}list 0 -1'), WAIT).toEqual(numbers);
  // Each of the two runs begins before it is told.
  if (version === 7) expect(evaluations('get')).toBeLessThanOrEqual(2 * READS_AHEAD_MAX);
});

test('runs that wait at their leader evaluate none of its reads', async () => {
  const waiting: (() => void)[] = [];
  const backlog = new ReplyBacklog(doors.clock);
  vi.spyOn(backlog, 'holdsUp', 'get').mockReturnValue(true);
  vi.spyOn(backlog, 'wait').mockImplementation((_, resume) => void waiting.push(() => resume(true)));
  doors.cluster.replyBacklog = backlog;
  await sendAndLeave([...times(600, 'GET a'), 'INCR {a}n']);
  doors.cluster.replyBacklog = undefined;
  for (const resume of waiting) resume();
  await expect.poll(() => evaluations('incr'), WAIT).toBe(1);
  expect(evaluations('get')).toBe(0);
});

test('a run that has stopped for its long replies goes on when they are dropped behind an open write', async () => {
  const { complete } = CommandOperation.prototype;
  const commits: (() => void)[] = [];
  const held = vi.spyOn(CommandOperation.prototype, 'complete');
  held.mockImplementation(function (this: CommandOperation, outcome) {
    if (this.command.isWrite) commits.push(() => complete.call(this, outcome));
    else complete.call(this, outcome);
  });
  await sendAndLeave(['RPUSH {a}list 1', ...times(100, 'GET a'), 'RPUSH {a}list 2']);
  held.mockRestore();
  for (const commit of commits) commit();
  await expect.poll(() => other.line('LRANGE {a}list 0 -1'), WAIT).toEqual(['1', '2']);
});

test('its writes keep their order when the leader changes among dropped reads', async () => {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  vi.spyOn(router, 'call').mockImplementation((node, service, request, onReply) => {
    if (service === Service.redisCommand && request[0] !== RunAsk.run)
      doors.cluster.setLeader(doors.cluster.tabletOf(slotOfString('a')).id, 1);
    call(node, service, request, onReply);
  });
  await sendAndLeave(['1', '2', '3'].flatMap((number) => [`RPUSH {a}list ${number}`, ...times(100, 'GET a')]));
  await expect.poll(() => other.line('LRANGE {a}list 0 -1'), WAIT).toEqual(['1', '2', '3']);
  expect(evaluations('get')).toBeLessThanOrEqual(READS_AHEAD_MAX);
});

test('its queued reads and split reads are dropped from between its writes and messages', async () => {
  await other.line('MSET {a}small 1 {b}small 1');
  const lines = times(400, 'INCR {a}n', 'GET {b}small', 'MGET {a}small {b}small', 'INCR {b}n');
  const subscriber = await doors.single(2);
  await subscriber.line('SUBSCRIBE news');
  await sendAndLeave([...lines, 'PUBLISH news last']);
  await expect.poll(() => String(subscriber.rest), WAIT).toContain('last');
  // The first window was under way, and had 102 of the parts for the other node.
  expect([evaluations('get'), evaluations('mget') <= 102]).toEqual([0, true]);
  expect([await other.line('GET {a}n'), await other.line('GET {b}n')]).toEqual(['400', '400']);
});

test('its split read is not tried again', async () => {
  doors.cluster.unreachable.add(2);
  const attempts = vi.spyOn(ReadAttempt.prototype, 'start');
  await sendAndLeave(['MGET a b']);
  attempts.mockClear();
  await settle();
  expect(attempts).not.toHaveBeenCalled();
});

test('its KEYS visits no further tablet', async () => {
  for (const { id } of doors.cluster.tablets) doors.cluster.setLeader(id, 2);
  await sendAndLeave(['KEYS *']);
  expect(evaluations('@keys')).toBe(1);
});

test('its aggregation asks for no further piece', async () => {
  await other.line('FT.CREATE i SCHEMA t TEXT');
  await other.line('HSET {a}document t word');
  await sendAndLeave(['FT.AGGREGATE i word ADDSCORES']);
  expect([evaluations('@ft.tally'), evaluations('@ft.search')]).toEqual([2, 0]);
});

test('a client that has only closed its side gets all replies', async () => {
  const client = await send([...times(60, 'GET a'), 'INCR {a}n', 'MGET a b', 'KEYS *']);
  client.socket.end();
  await settle();
  expect(await read(client, 63)).toEqual([...times(60, VALUE), ':1', '*2', '*3']);
});

test('a client that does not read is not fetched for, takes no room at the leader, and gets all later', async () => {
  const client = await send(times(300, 'GET a'));
  await expect.poll(() => evaluations('get'), WAIT).toBeGreaterThan(0);
  await settle();
  await expect.poll(() => answerShare.used_bytes, WAIT).toBe(0);
  expect(connections()[0]?.outputBytes).toBeLessThan(READS_AHEAD_MAX * VALUE_BYTES);
  expect(await read(client, 300)).toEqual(times(300, VALUE));
});

// The lane rests until all is sent. A client that reads a part and then stops leaves less than made it rest.
test.each([100_000, 2_000_000])('with %i bytes unsent, it is closed as idle though its reads rest', async (bytes) => {
  await send(times(300, 'GET a'));
  await expect.poll(() => evaluations('get'), WAIT).toBeGreaterThan(0);
  await settle();
  await expect.poll(() => answerShare.used_bytes, WAIT).toBe(0);
  await settle();
  vi.spyOn((connections()[0] as Connection).link.socket, 'writableLength', 'get').mockReturnValue(bytes);
  await (await doors.single()).line('CONFIG SET timeout 1');
  await expect.poll(() => connections().length, WAIT).toBe(0);
});

test('it is not idle for the time that it has waited for its first reply', async () => {
  doors.cluster.isDelayed = () => true;
  await other.call('SET', 'a', Buffer.alloc(16_000_000));
  await send(times(2, 'GET a'));
  await expect.poll(() => connections()[0]?.commandCount, WAIT).toBe(2);
  const connection = Object.assign(connections()[0] as Connection, { lastActive_ms: 0 });
  doors.cluster.isDelayed = () => false;
  await expect.poll(() => connection.outputBytes, WAIT).toBeGreaterThan(0);
  expect(connection.lastActive_ms).toBeGreaterThan(0);
});

test('its reads outlast a SWAPDB of other databases', async () => {
  const client = await send(times(300, 'GET a'));
  await expect.poll(() => evaluations('get'), WAIT).toBeGreaterThan(0);
  expect(await other.last('SWAPDB 1 2|SWAPDB 2 3')).toBe('OK');
  expect(await read(client, 300)).toEqual(times(300, VALUE));
});

test('its reads do not wait beyond a change of rights', async () => {
  await send(times(150, 'GET a'));
  await expect.poll(() => evaluations('get'), WAIT).toBeGreaterThan(0);
  await settle();
  await other.line('ACL SETUSER somebody');
  await expect.poll(() => connections()[0]?.inFlightCount, WAIT).toBe(0);
});

test('its write does not wait for it to read', async () => {
  await send([...times(100, 'GET a'), 'SET {a}done 1']);
  await expect.poll(() => other.line('GET {a}done'), WAIT).toBe('1');
});

test('the replies of all served runs keep to the share of answers, and none is refused', async () => {
  answerShare.limit_bytes = 10 * VALUE_BYTES;
  const clients = await Promise.all(times(8, 0).map(() => send([...times(25, 'GET a'), 'INCR {a}n'])));
  const replies = await Promise.all(clients.map((client) => read(client, 26)));
  expect(replies.map((each) => each.slice(0, 25))).toEqual(times(8, times(25, VALUE)));
  expect([evaluations('get'), await other.line('GET {a}n')]).toEqual([200, '8']);
  expect(counted_bytes_max).toBeGreaterThan(VALUE_BYTES);
  expect(counted_bytes_max).toBeLessThanOrEqual(answerShare.limit_bytes);
});

test('a run whose sender asks no more gives back what it has counted', async () => {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  vi.spyOn(router, 'call').mockImplementation((node, service, request, onReply) => {
    if (service !== Service.redisCommand || request[0] === RunAsk.run) call(node, service, request, onReply);
  });
  const after = doors.clock.after.bind(doors.clock);
  const longTimers: (() => void)[] = [];
  vi.spyOn(doors.clock, 'after').mockImplementation((delay_ms, callback) => {
    if (delay_ms >= 30_000) longTimers.push(callback);
    return after(delay_ms, callback);
  });
  const client = await send(times(100, 'GET a'));
  await expect.poll(() => answerShare.used_bytes, WAIT).toBeGreaterThan(10 * VALUE_BYTES);
  await settle();
  for (const expire of longTimers) expire();
  expect(answerShare.used_bytes).toBe(0);
  client.socket.resetAndDestroy();
});
