import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { ColdRig } from '../cluster/routing/cold-rig.test-support.ts';
import type { RouterRig } from '../cluster/routing/router-rig.test-support.ts';
import { FrameBuffer } from '../cluster/transport/frame-buffer.ts';
import { ReplyBacklog } from '../cluster/transport/reply-backlog.ts';
import { ManualClock } from '../cluster/transport/world.test-support.ts';
import { ClientMemory, type ClientMemoryOptions } from '../doors/common/client-memory.ts';
import { WindowShare } from '../doors/common/request-window.ts';
import { startDoor } from '../doors/cql/conformance/test-door.test-support.ts';
import { startDoors } from '../doors/redis/door.test-support.ts';
import { MemoryBudget } from './memory-budget.ts';
import { completeNodeOptions } from './options.ts';
import { fittedToMemory } from './system/machine-limits.ts';

const MIB = 1_024 * 1_024;
const TIMEOUT = { timeout: 20_000 };

/** `at` tells the collections so far, whether memory is short, and how many clients were closed. */
function nodeWithClients(options: ClientMemoryOptions = {}) {
  const clock = new ManualClock();
  let used_mib = 0;
  let collections = 0;
  const budget = new MemoryBudget(clock, {
    limit_bytes: 512 * MIB,
    used_bytes: () => used_mib * MIB,
    collect: () => collections++,
  });
  const memory = new ClientMemory(clock, 128 * MIB, silentLogger, budget, options);
  const reasons: string[] = [];
  const clients = [1_000, 4 * MIB, 4 * MIB].map((freeableBytes) => ({
    freeableBytes,
    bufferedBytes: 30 * MIB,
    evict: (reason: string) => reasons.push(reason),
  }));
  memory.watch(() => clients);
  budget.start();
  const at = async (mib: number, after_ms = 500) => {
    used_mib = mib;
    clock.advance(after_ms);
    const looked = [collections, budget.isShort];
    memory.noteTraffic(8 * MIB);
    await turn();
    return [...looked, reasons.length];
  };
  return { at, reasons, memory };
}

test('as memory runs out, a node collects garbage, is short, and closes clients if that did not help', async () => {
  const { at, reasons } = nodeWithClients();
  expect(await at(300)).toEqual([0, false, 0]);
  expect(await at(330)).toEqual([1, false, 0]);
  expect(await at(340)).toEqual([1, false, 0]);
  expect(await at(400)).toEqual([2, true, 0]);
  expect(await at(450, 100)).toEqual([3, true, 0]);
  expect(await at(440)).toEqual([3, true, 0]);
  expect(await at(450)).toEqual([4, true, 1]);
  expect(await at(450, 100)).toEqual([5, true, 1]);
  expect(await at(300)).toEqual([5, false, 1]);
  expect(reasons[0]).toContain('the memory of the node is used up');
});

test('nobody is closed if that frees too little, or below a limit that was set', async () => {
  expect(await nodeWithClients().at(470, 1_000)).toEqual([1, true, 0]);
  expect(await nodeWithClients({ isLimitGiven: true }).at(450, 1_000)).toEqual([1, true, 0]);
});

test('the window has room for a limit of bytes in flight that was set', () => {
  const embedded = completeNodeOptions({ dataFolder: 'unused', inflight_bytes_max: 64 * MIB });
  const started = (...given: 'max-inflight-bytes'[]) =>
    completeNodeOptions(fittedToMemory(embedded, 512 * MIB, new Set(given)));
  const fits = [embedded, started('max-inflight-bytes'), started()].map((options) => {
    const { window } = nodeWithClients({ window_bytes_min: options.requestWindow_bytes_min }).memory;
    return window.mayRead(new WindowShare(() => undefined), 60 * MIB, 0, MIB);
  });
  expect(fits).toEqual([true, true, false]);
});

test.each([
  [512, 16],
  [4_096, 128],
  [65_536, 256],
])('with %i MiB, a tablet may hold %i MiB of unflushed writes', (memory, unflushed) => {
  const options = fittedToMemory(completeNodeOptions({ dataFolder: 'unused' }), memory * MIB, new Set(), memory * MIB);
  expect(options.unflushed_bytes_max).toBe(unflushed * MIB);
});

function fillBacklog(rig: RouterRig) {
  const [clock, output] = [new ManualClock(), new FrameBuffer()];
  rig.replyBacklog = new ReplyBacklog(clock);
  rig.replyBacklog.add(output, 8 * MIB);
  return { clock, output };
}

test('a paused command and a queued transaction count in the window', async () => {
  const memory = new ClientMemory(new ManualClock(), 128 * MIB);
  const doors = await startDoors(1, 1, { memory });
  onTestFinished(doors.stop);
  const [client, operator] = [await doors.single(), await doors.single()];
  const [connection] = doors.doors[0]?.clients.all() ?? [];
  await client.call('MULTI');
  await client.call('SET', 'k', 'v'.repeat(MIB));
  expect.soft(memory.window.used_bytes).toBeGreaterThan(MIB);
  expect.soft(connection).toHaveProperty('freeableBytes', 0);
  await client.call('EXEC');
  await operator.call('CLIENT', 'PAUSE', 100_000, 'WRITE');
  const write = client.call('SET', 'k', 'v'.repeat(MIB));
  await expect.poll(() => Reflect.get(connection ?? {}, 'freeableBytes'), TIMEOUT).toBeGreaterThan(MIB);
  expect(memory.window.used_bytes).toBeGreaterThan(MIB);
  await operator.call('CLIENT', 'UNPAUSE');
  await write;
  expect(memory.window.used_bytes).toBe(0);
});

test('reads under a claim do not wait for earlier replies', async () => {
  const doors = await startDoors(2, 12);
  onTestFinished(doors.stop);
  const client = await doors.single();
  const lines = Array.from({ length: 40 }, (_, key) => (key < 20 ? `GET k${key}\r\n` : `SET k${key} v\r\n`));
  const pipeline = () => {
    client.write(lines.join(''));
    return Promise.all(lines.map(() => client.next()));
  };
  const replies = await pipeline();
  fillBacklog(doors.cluster);
  expect(await pipeline()).toEqual(replies);
});

interface Client {
  write(value: string): Promise<unknown>;
  read(): Promise<unknown>;
}

/** Two nodes with one tablet. Each client has a key of its own, and is connected to node 1. */
type Start = (memory: ClientMemory) => Promise<{ rig: RouterRig; connect(key: number): Promise<Client> }>;

const redis: Start = async (memory) => {
  const doors = await startDoors(2, 1, { memory });
  onTestFinished(doors.stop);
  const connect = async (key: number): Promise<Client> => {
    const client = await doors.single();
    return { write: (value) => client.call('SET', key, value), read: () => client.call('GET', key) };
  };
  return { rig: doors.cluster, connect };
};

const cql: Start = async (memory) => {
  const door = await startDoor(1, undefined, 2, { memory });
  onTestFinished(door.stop);
  const first = await door.connect();
  await first.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await first.query('CREATE TABLE k.t (id int PRIMARY KEY, v text)');
  const connect = async (key: number): Promise<Client> => {
    const client = await door.connect();
    return {
      write: (value) => client.query(`INSERT INTO k.t (id, v) VALUES (${key}, '${value}')`),
      read: () => client.query(`SELECT v FROM k.t WHERE id = ${key}`),
    };
  };
  return { rig: door.rig, connect };
};

describe.each(Object.entries({ redis, cql }))('at the %s door', (_, start) => {
  test('more large writes than the buffers hold wait, and are all served', async () => {
    const memory = new ClientMemory(new ManualClock(), 2 * MIB);
    const watch = vi.spyOn(memory, 'watch');
    const { rig, connect } = await start(memory);
    const clients = await Promise.all(Array.from({ length: 10 }, (_, key) => connect(key)));
    const value = 'v'.repeat(300_000);
    rig.setLeader(1, 0);
    const writes = Promise.all(clients.map((client) => client.write(value)));
    const connections = watch.mock.calls.flatMap(([all]) => [...all()]);
    await expect.poll(() => memory.window.waitingCount, TIMEOUT).toBe(clients.length - 1);
    expect(connections.filter((each) => Number(each.freeableBytes) > value.length)).toEqual([]);
    rig.setLeader(1, 2);
    await writes;
    for (const client of clients) expect(String(await client.read()).includes(value)).toBe(true);
    await clients[0]?.write(value.slice(0, 70_000));
    expect([memory.window.used_bytes, memory.window.waitingCount]).toEqual([0, 0]);
  });

  test('a forwarded read is evaluated when earlier replies have left', async () => {
    const { rig, connect } = await start(new ClientMemory(new ManualClock()));
    rig.setLeader(1, 2);
    const [reader, writer] = [await connect(1), await connect(1)];
    await writer.write('early');
    const { clock, output } = fillBacklog(rig);
    const read = reader.read();
    await expect.poll(() => clock.planned, TIMEOUT).toBe(1);
    await writer.write('late');
    output.reset(0);
    clock.advance(0);
    expect(String(await read)).toContain('late');
  });

  test('one that comes back from the disk waits too, up to its deadline', async () => {
    const { rig, connect } = await start(new ClientMemory(new ManualClock()));
    rig.setLeader(1, 2);
    const client = await connect(1);
    await client.write('cold');
    const disk = new ColdRig(rig);
    const release = disk.hold(() => true);
    const read = client.read();
    await expect.poll(() => disk.waits, TIMEOUT).toBeGreaterThan(0);
    const { clock } = fillBacklog(rig);
    release();
    await expect.poll(() => clock.planned, TIMEOUT).toBe(1);
    clock.advance(5_000);
    expect(String(await read)).toContain('cold');
  });
});
