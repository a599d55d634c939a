/** What clients can make the Redis door keep is counted at about its real size. */

import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { KEPT_CHARS_MAX } from '../../base/kept-text.ts';
import { doorCacheMemory } from '../common/cache-share.ts';
import { ClientMemory } from '../common/client-memory.ts';
import {
  emptyCaches,
  expectCached,
  expectCounted,
  retained_bytes,
  spreadOut,
} from '../common/retained.test-support.ts';
import { AclLog } from './acl/acl-log.ts';
import { WaitQueues } from './blocking/wait-queues.ts';
import { startDoors, type TestDoors } from './door.test-support.ts';
import { ScanBookmarks } from './keys/scan-bookmarks.ts';
import { prefixLimit } from './notifications/prefixes.ts';
import type { RedirectServices } from './notifications/sibling-redirect.ts';
import { type TrackedClient, Tracking } from './notifications/tracking.ts';
import { QuietScripts } from './order/quiet-scripts.ts';
import { Request } from './protocol/request.ts';
import { Neighbours } from './pubsub/neighbours.ts';
import type { PubSub } from './pubsub/pubsub.ts';
import { encode, type RawClient } from './raw-client.test-support.ts';
import { ScriptEngine } from './scripting/engine.ts';
import { ScriptStore } from './scripting/script-store.ts';
import { SlowLog } from './stats/slow-log.ts';
import type { Command } from './table/command-table.ts';

const names = (count: number, prefix: string): string[] =>
  Array.from({ length: count }, (_, at) => `{k}${prefix}:${at}`);

let doors: TestDoors;
let client: RawClient;
let buffered: () => number;

beforeEach(async () => {
  const watch = vi.spyOn(ClientMemory.prototype, 'watch');
  doors = await startDoors();
  const [connections] = watch.mock.calls[0] ?? [];
  watch.mockRestore();
  buffered = () => [...(connections?.() ?? [])].reduce((sum, { bufferedBytes }) => sum + bufferedBytes, 0);
  client = await doors.single();
});

afterEach(() => doors.stop());

async function pipeline(commands: readonly (readonly (string | number)[])[]): Promise<void> {
  client.write(Buffer.concat(commands.map(encode)));
  await Promise.all(commands.map(() => client.next()));
}

describe('caches', () => {
  test('marks of absent keys', async () => {
    await expectCached(async () => {
      await spreadOut(100, (index) => client.call('WATCH', ...names(100, `absent${index}`)));
      await client.call('UNWATCH');
    });
  });

  // Without a door, where a new view of the cluster empties the table.
  test('tracked keys, whose reader is told when they go', async () => {
    const pubsub = { track: (_isOn: boolean, done?: () => void) => done?.() } as unknown as PubSub;
    const services = { rpc: { serve: () => undefined } } as unknown as RedirectServices;
    const tracking = new Tracking(pubsub, new Map(), { trackedKeys_max: 1_000_000 }, services);
    let told = 0;
    const reader: TrackedClient = {
      options: { mode: 'default', prefixes: [], prefixBytes: 0, redirect: 0, noLoop: false },
      sight: null,
      isException: false,
      keys: new Set(),
      connection: { resp3: true, created_ms: 0, isListening: false, push: () => told++ },
      ownChanges: '',
    };
    const get = { isReadOnly: true, keyIndexes: () => [{ index: 1 }] } as unknown as Command;
    await expectCached(() =>
      spreadOut(10_000, (index) => tracking.note(reader, get, Request.of('GET', `user:${index}`))),
    );
    expect([told, reader.keys.size, tracking.clientCount]).toEqual([10_000, 0, 0]);
  });

  test('estimates of HyperLogLogs', async () => {
    const keys = names(4_000, 'visitors');
    await pipeline(keys.map((key) => ['PFADD', key, 'a']));
    await client.call('SET', '{k}later', 'write');
    await expectCached(() => pipeline(keys.map((key) => ['PFCOUNT', key])));
  });

  test.each([10, 1_000])('indexes of sorted sets with members of %i bytes', async (length) => {
    const keys = names(length === 10 ? 500 : 150, 'ranks');
    const members = Array.from({ length: 200 }, (_, at) => [at, `${at}`.padEnd(length, 'm')]).flat();
    await pipeline(keys.map((key) => ['ZADD', key, ...members]));
    await expectCached(() =>
      pipeline(
        keys.flatMap((key) => [
          ['ZRANGE', key, 100, 100],
          ['ZPOPMIN', key],
          ['ZPOPMIN', key],
        ]),
      ),
    );
  });

  test("Lua's memory, which the heap's statistics do not show", async () => {
    const run = vi.spyOn(ScriptEngine.prototype, 'run');
    emptyCaches();
    await client.call('EVAL', 'return 1', 0);
    expect(doorCacheMemory.used_bytes).toBeLessThan(10_000);
    await client.call('EVAL', "return #string.rep('x', 12000000)", 0);
    const machine = new WeakRef((run.mock.contexts[0] as ScriptEngine).machine);
    run.mockRestore();
    expect(doorCacheMemory.used_bytes / (machine.deref()?.grownBytes ?? 0)).toBeCloseTo(1, 1);
    emptyCaches();
    await retained_bytes();
    expect(machine.deref()).toBeUndefined();
  });

  test('scripts that only this node has', async () => {
    const store = new ScriptStore(doors.catalog, doors.clock, () => undefined);
    await expectCached(() => spreadOut(100, (index) => store.remember(`${index}`, Buffer.alloc(60_000).latin1Slice())));
    expect(store.text('0')).toBeUndefined();
  });

  test('scripts go on working when there is no room for them', async () => {
    doorCacheMemory.limitTo(0);
    onTestFinished(emptyCaches);
    const grows = "local text = string.rep('x', 12000000)";
    const sha = (await client.call('SCRIPT', 'LOAD', `${grows} return redis.call('INCR', KEYS[1])`)) as string;
    await client.call('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
    expect(await client.last(`EVALSHA ${sha} 1 n|EVALSHA ${sha} 1 n`)).toBe(2);
    expect(await client.last('FCALL seven 0|FCALL seven 0')).toBe(7);
  });

  test('the logs keep only the start of long names', () => {
    const log = new SlowLog({ slowCommand_ms: 0, slowLogEntries_max: 128 });
    log.add(Request.of('PING'), 0, 1, { name: 'n'.repeat(100_000), replyReady: () => undefined });
    expect(log.entries[0]?.[5]).toHaveLength(KEPT_CHARS_MAX);
    const refusals = new AclLog(doors.clock, { aclLogEntries_max: 128 });
    refusals.add({ reason: 'key', context: 'toplevel', object: 'k'.repeat(100_000), username: 'app', client: '' });
    expect(refusals.entries[0]?.object).toHaveLength(KEPT_CHARS_MAX);
  });

  test('verdicts on scripts', async () => {
    const scripts = new QuietScripts(() => undefined);
    await expectCached(() =>
      spreadOut(4_000, (index) => scripts.isQuiet('eval', Request.of('EVAL', `return ${index}`.padEnd(400)))),
    );
    expect(scripts.isQuiet('eval', Request.of('EVAL', 'return 1'))).toBe(true);
  });

  test('bookmarks of scans', async () => {
    const bookmarks = new ScanBookmarks();
    const add = (index: number): number =>
      bookmarks.add(1, 1, { from: Buffer.alloc(1_000, index).latin1Slice(), previous: index });
    await expectCached(() => spreadOut(2_000, add));
    expect(bookmarks.use(1, add(0))).toBeDefined();
  });
});

describe('what connections keep', () => {
  const connect = (count: number): Promise<RawClient[]> =>
    Promise.all(Array.from({ length: count }, () => doors.single()));

  test('watched keys', async () => {
    await spreadOut(300, (index) => client.call('WATCH', ...names(20, `watched${index}`)));
    emptyCaches();
    await expectCounted(buffered, () => client.call('UNWATCH'));
  });

  test('subscriptions', async () => {
    const channels = names(5_000, 'channel');
    const send = async (command: string): Promise<void> => {
      client.write(encode([command, ...channels]));
      await Promise.all(channels.map(() => client.next()));
    };
    await send('SUBSCRIBE');
    await expectCounted(buffered, () => send('UNSUBSCRIBE'));
  });

  test("the copies of other nodes' subscriptions", async () => {
    const neighbours = new Neighbours(() => true);
    neighbours.begin(2, 'life');
    for (const name of names(20_000, 'channel')) neighbours.set(2, 'channel', Buffer.from(name).latin1Slice(), 1);
    await expectCounted(
      () => neighbours.liveBytes,
      () => neighbours.begin(2, 'life'),
    );
  });

  const track = (prefixes: readonly string[]): Promise<string> =>
    client.raw('CLIENT', 'TRACKING', 'ON', 'BCAST', ...prefixes.flatMap((prefix) => ['PREFIX', `${prefix}:`]));

  test('prefixes of BCAST', async () => {
    await spreadOut(20, (index) => track(names(2_000, `prefix${index}`)));
    await client.call('PING');
    await expectCounted(buffered, () => client.call('CLIENT', 'TRACKING', 'OFF'));
  });

  test('prefixes past the limit are refused, and the earlier ones stay', async () => {
    const before = { ...prefixLimit };
    onTestFinished(() => void Object.assign(prefixLimit, before));
    prefixLimit.bytes_max = 1_000;
    expect(await track(['a'.repeat(600)])).toBe('+OK\r\n');
    expect(await track(['b'.repeat(600)])).toMatch(/^-ERR the prefixes of this client .* CLIENT TRACKING OFF/);
    expect(await client.call('CLIENT', 'TRACKINGINFO')).toContainEqual([`${'a'.repeat(600)}:`]);
  });

  test('queued commands', async () => {
    // The running node's own buffers come and go by half a megabyte, so the queues must be much larger.
    const clients = await connect(500);
    await spreadOut(clients.length, async (index) => {
      const each = clients[index] as RawClient;
      const commands = [['MULTI'], ...names(10, 'queued').map((key) => ['SET', key, 'v'.repeat(1_000)])];
      each.write(Buffer.concat(commands.map(encode)));
      await Promise.all(commands.map(() => each.next()));
    });
    // The clients keep their last replies, each in another block of the pool.
    await Promise.all(clients.map((each) => each.call('PING')));
    await expectCounted(buffered, () => Promise.all(clients.map((each) => each.call('DISCARD'))));
  });

  test.each([1, 20])('clients that are blocked on %i keys', async (count) => {
    const clients = await connect(400);
    await spreadOut(clients.length, async (index) => {
      clients[index]?.write(encode(['BLPOP', ...names(count, `jobs${index}`), 0]));
      await client.call('PING');
    });
    await vi.waitUntil(async () => (await client.raw('INFO', 'clients')).includes('blocked_clients:400'));
    await expectCounted(buffered, async () => {
      for (const { id, blocked } of doors.doors[0]?.clients.all() ?? [])
        if (blocked) await client.call('CLIENT', 'UNBLOCK', id);
      await Promise.all(clients.map((each) => each.next()));
    });
  });
});

describe('what a leader keeps for the blocked clients of another node', () => {
  let queues: WaitQueues;
  let cluster: TestDoors;

  beforeEach(async () => {
    cluster = await startDoors(2, 1, { deadline_ms: 30_000 });
    const enter = vi.spyOn(WaitQueues.prototype, 'enter');
    await (await cluster.single(1)).line('BLPOP q 0.001');
    queues = enter.mock.contexts[0] as WaitQueues;
    enter.mockRestore();
  });

  afterEach(() => cluster.stop());

  test.each([
    ['a key of their own', (index: number) => ['BLPOP', `jobs${index}`, 0]],
    ['20 keys of their own', (index: number) => ['BLPOP', ...names(20, `jobs${index}`), 0]],
    ['the same 20 keys', () => ['BLPOP', ...names(20, 'jobs'), 0]],
    ['a long key', (index: number) => ['BZPOPMIN', `${index}`.padEnd(3_000), 0]],
    ['20 streams', () => ['XREAD', 'BLOCK', 0, 'STREAMS', ...names(20, 'events'), ...Array(20).fill('$')]],
  ])('is counted, and holds no chunk of a link: %s', async (_name, commandOf) => {
    const observer = await cluster.single(2);
    await spreadOut(400, async (index) => (await cluster.single(2)).write(encode(commandOf(index))));
    await vi.waitUntil(async () => (await observer.raw('INFO', 'clients')).includes('blocked_clients:400'), 30_000);
    // The clients go on waiting, so only the leader's part is freed.
    cluster.cluster.router(1).call = () => undefined;
    await expectCounted(
      () => queues.foreignBytes,
      () => queues.evict(() => true),
    );
    expect(queues.foreignBytes).toBe(0);
  });

  test('is limited', async () => {
    queues.foreignBytes_max = 5_000;
    const [own, foreign] = [await cluster.single(1), await cluster.single(2)];
    const keys = names(20, 'jobs');
    expect(await foreign.call('BLPOP', ...keys, 0.01)).toMatch(/^-OOM .* blocked clients of other nodes/);
    expect(await foreign.call('BLPOP', 'q', 0.01)).toBeNull();
    expect(await own.call('BLPOP', ...keys, 0.01)).toBeNull();
    await own.call('RPUSH', keys[0] as string, 'job');
    expect(await foreign.call('BLPOP', ...keys, 0)).toEqual([keys[0], 'job']);
  });

  test('goes when that node has restarted', () => {
    for (const id of ['first:1', 'first:2', 'second:1'])
      queues.enter({ id, owner: 3, isForeign: true, slot: 0, wait: { keys: [id], interest: 'list', timeout_ms: 0 } });
    expect(queues.keyCount).toBe(1);
  });
});
