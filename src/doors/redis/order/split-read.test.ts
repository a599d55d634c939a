/** A read that is split over tablets shows one moment. The reader is on node 1, which leads `b`. Node 2 leads `c`, and node 3 `a`. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { Service } from '../../../cluster/view.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { RunAsk } from '../forwarding/run-codec.ts';
import { slotOfString } from '../protocol/slot.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let reader: RawClient;
let writer: RawClient;
const tabletOf = (key: string): number => doors.cluster.tabletOf(slotOfString(key)).id;

beforeEach(async () => {
  doors = await startDoors(3, 3, { deadline_ms: 20_000 });
  [reader, writer] = [await doors.single(1), await doors.single(2)];
  await pipeline(reader, 'SET a 0|SET b 0|SET c 0');
});
afterEach(() => doors.stop());

async function pipeline(client: RawClient, lines: string): Promise<unknown[]> {
  const commands = lines.split('|');
  client.write(Buffer.concat(commands.map((line) => encode(line.split(' ')))));
  const replies: unknown[] = [];
  for (const _ of commands) replies.push(decode(await client.next()));
  return replies;
}

/** The next run of node 1 for node 3 arrives only after `meanwhile`. */
function delayRun(meanwhile: () => Promise<unknown>): void {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) => {
    const isRun = node === 3 && service === Service.redisCommand && request[0] === RunAsk.run;
    // The evictor asks by its own timer.
    if (!isRun || Buffer.from(request).includes('@USAGE')) return call(node, service, request, onReply);
    router.call = call;
    void meanwhile().then(() => call(node, service, request, onReply));
  };
}

async function inTurn(...lines: string[]): Promise<void> {
  for (const line of lines) await writer.line(line);
}

describe.each([
  ['alone', (read: string) => reader.line(read)],
  ['in a pipeline', async (read: string) => (await pipeline(reader, `GET b|${read}|GET c`))[1]],
])('%s', (_, ask) => {
  test('MGET does not show a later write without the earlier one', async () => {
    delayRun(() => inTurn('SET b 1', 'SET a 1'));
    expect(await ask('MGET b a')).toEqual(['1', '1']);
  });

  test('JSON.MGET does not either', async () => {
    await pipeline(reader, 'DEL a b|JSON.SET a $ 0|JSON.SET b $ 0');
    delayRun(() => inTurn('JSON.SET b $ 1', 'JSON.SET a $ 1'));
    expect(await ask('JSON.MGET b a $')).toEqual(['[1]', '[1]']);
  });

  test.each(['EXISTS', 'TOUCH'])('%s finds a token that moves from one key to the other', async (name) => {
    await reader.line('DEL b');
    delayRun(() => inTurn('SET b 0', 'DEL a'));
    expect(await ask(`${name} b a`)).toBe(1);
  });

  test('a change of leader hides no write', async () => {
    delayRun(async () => {
      doors.cluster.setLeader(tabletOf('a'), 2);
      await inTurn('SET b 1', 'SET a 1');
      doors.cluster.setLeader(tabletOf('a'), 3);
    });
    expect(await ask('MGET b a')).toEqual(['1', '1']);
  });

  test('a key that is evicted meanwhile counts as written', async () => {
    await pipeline(reader, 'EXPIRE a 1000|CONFIG SET maxmemory-policy volatile-lru');
    const third = await doors.single(3);
    delayRun(async () => {
      await inTurn('SET b 1', 'CONFIG SET maxmemory 1');
      await expect.poll(() => third.line('EXISTS a'), { timeout: 20_000 }).toBe(0);
    });
    expect(await ask('MGET b a')).toEqual(['1', null]);
  });

  test('a leader of release 0.6 whose slots are never free is read without a claim', async () => {
    doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n3'], older: ['n3'] };
    doors.cluster.version += 1;
    const router = doors.cluster.router(1);
    const call = router.call.bind(router);
    router.call = (node, service, request, onReply) => {
      if (node !== 3) return call(node, service, request, onReply);
      // A claim of no slots is denied.
      if (service === Service.redisClaims) return call(node, service, request.subarray(0, 1), onReply);
      void writer.line('SET a 0').then(() => call(node, service, request, onReply));
    };
    expect(await ask('MGET b a')).toEqual(['0', '0']);
  });

  test.each([0, 1])('a key that expires meanwhile counts as written (background removal: %i)', async (removes) => {
    await (await doors.single(3)).line(`DEBUG SET-ACTIVE-EXPIRE ${removes}`);
    await reader.line('EXPIRE a 1000');
    const { statistics } = doors.doors[2] as (typeof doors.doors)[number];
    delayRun(async () => {
      await inTurn('SET b 1');
      for (const clock of [doors.clock, doors.cluster.host.clock]) clock.offset_ms += 2_000_000;
      await expect.poll(() => statistics.expiredKeys, { timeout: 20_000 }).toBe(removes);
    });
    expect(await ask('MGET b a')).toEqual(['1', null]);
  });
});

test.each([
  ['', (request: Uint8Array) => request],
  [', also from leaders of release 0.6, which never wait for a claim', withoutWaiting],
])('keys that are written all the time are read at one moment%s', async (_, asUnderstood) => {
  const router = doors.cluster.router(1);
  const call = router.call.bind(router);
  router.call = (node, service, request, onReply) =>
    call(node, service, service === Service.redisClaims ? asUnderstood(request) : request, onReply);
  let isReading = true;
  const write = async (): Promise<void> => {
    for (let value = 1; isReading; value += 2)
      await pipeline(writer, [value, value + 1].flatMap((n) => [...'abc'].map((key) => `SET ${key} ${n}`)).join('|'));
  };
  const read = async (lines: string): Promise<unknown[]> => {
    const client = await doors.single(1);
    const seen: unknown[] = [];
    for (let round = 0; round < 25; round += 1) seen.push(...(await pipeline(client, lines)));
    return seen;
  };
  const writing = write();
  const seen = (await Promise.all([read('MGET a b c'), read('MGET a b c|MGET a b c')])).flat();
  isReading = false;
  await writing;
  const isMoment = (reply: unknown): boolean => {
    const [a = 0, b = 0, c = 0] = (reply as string[]).map(Number);
    return a >= b && b >= c && a - c <= 1;
  };
  expect(seen.filter((reply) => !isMoment(reply))).toEqual([]);
  expect(new Set(seen.map(String)).size).toBeGreaterThan(1);
});

/** Release 0.6 does not read a byte behind the last slot. */
function withoutWaiting(request: Uint8Array): Uint8Array {
  return request[0] === 4 ? request.subarray(0, request.length - ((request.length - 1) % 3)) : request;
}

test('keys that nobody writes cost one call for each other leader, and local ones none', async () => {
  const { calls } = vi.spyOn(doors.cluster.router(1), 'call').mock;
  // Clocks and pub/sub call other nodes by their own timers.
  const unrelated: number[] = [Service.redisClock, Service.redisPubSub];
  const services = (): number[] =>
    calls.splice(0).flatMap(([, service]) => (unrelated.includes(service) ? [] : [service]));
  expect(await reader.line('MGET a b c')).toEqual(['0', '0', '0']);
  expect(services()).toEqual([Service.redisCommand, Service.redisCommand]);
  for (const key of 'ac') doors.cluster.setLeader(tabletOf(key), 1);
  await doors.cluster.elected();
  const submit = vi.spyOn(doors.cluster.router(1), 'submit');
  expect(await reader.line('MGET a b c')).toEqual(['0', '0', '0']);
  expect([services(), submit.mock.calls.length]).toEqual([[], 0]);
});
