import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Service } from '../../../cluster/view.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { RunAsk } from './run-codec.ts';

const LARGE_BYTES = 1_500_000;
const LARGE = `$${LARGE_BYTES}`;

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 1);
  client = await doors.single(2);
  await client.call('SET', 'large', Buffer.alloc(LARGE_BYTES));
  expect(doors.doors[1]?.statistics.forwardedOut).toBe(1);
});
afterEach(() => doors.stop());

const times = (count: number, text: string): string[] => new Array(count).fill(text);

/** The first word of each reply. */
async function pipeline(lines: readonly string[]): Promise<string[]> {
  client.write(`${lines.join('\r\n')}\r\n`);
  const replies: string[] = [];
  for (const _ of lines) replies.push((await client.next()).toString('latin1', 0, 20).split(/\s/)[0] as string);
  return replies;
}

/** As a full queue does: the leader's drops the reply, the sender's the request. */
function failCalls(ask: number, isSent: boolean, count = 1): void {
  const router = doors.cluster.router(2);
  const call = router.call.bind(router);
  let left = count;
  vi.spyOn(router, 'call').mockImplementation((node, service, request, onReply) => {
    if (service !== Service.redisCommand || request[0] !== ask || left-- <= 0) call(node, service, request, onReply);
    else if (isSent) call(node, service, request, () => onReply(null, true));
    else onReply(null, false);
  });
}

test('a piece that could not be asked for is asked for again', async () => {
  failCalls(RunAsk.more, false);
  expect(await pipeline([...times(2, 'GET large'), 'INCR n'])).toEqual([LARGE, LARGE, ':1']);
});

test('when a piece can never be asked for, its writes get their replies from the log', async () => {
  failCalls(RunAsk.more, false, Number.POSITIVE_INFINITY);
  expect((await pipeline([...times(2, 'GET large'), 'INCR n']))[2]).toBe(':1');
  expect(await pipeline(['INCR n'])).toEqual([':2']);
});

test.each(['run', 'more'] as const)('a lost answer to "%s" does not hold up the next run', async (ask) => {
  failCalls(RunAsk[ask], true);
  // Whatever waited for the leader to give the lost run up would wait for ever.
  const after = doors.clock.after.bind(doors.clock);
  vi.spyOn(doors.clock, 'after').mockImplementation((delay_ms, callback) =>
    after(delay_ms, delay_ms < 15_000 ? callback : () => undefined),
  );
  const replies = await pipeline([...times(10, 'GET large'), ...times(600, 'EXISTS large'), 'INCR n']);
  expect(replies).toEqual([...times(10, LARGE), ...times(600, ':1'), ':1']);
});

test('each command of a pipeline has the protocol and database of its place', async () => {
  const replies = await pipeline(['GET n', 'HELLO 3', 'GET n', 'INCR n', 'SELECT 1', 'INCR n', 'HELLO 2', 'GET m']);
  expect(replies).toEqual(['$-1', '%7', '_', ':1', '+OK', ':1', '*14', '$-1']);
});

test('a slow command that was forwarded can be traced to its client', async () => {
  await (await doors.single(1)).call('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
  await client.call('INCR', 'n');
  const origin = doors.doors[0]?.activity().slow.find(({ text }) => text === 'INCR n')?.origin;
  expect(origin?.node).toBe(2);
  const [found] = doors.doors[1]?.clientsOfLanes(new Set([origin?.lane ?? 0])) ?? [];
  expect(String(await client.call('CLIENT', 'INFO'))).toContain(` addr=${found?.client} `);
});
