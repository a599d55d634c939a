import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import type { RouterRig } from '../cluster/routing/router-rig.test-support.ts';
import { ManualClock } from '../cluster/transport/world.test-support.ts';
import { ClientMemory } from '../doors/common/client-memory.ts';
import { startDoor } from '../doors/cql/conformance/test-door.test-support.ts';
import { startDoors } from '../doors/redis/door.test-support.ts';
import { MemoryBudget } from './memory-budget.ts';

const MIB = 1_024 * 1_024;
const PATIENCE = { timeout: 20_000 };

test('as memory runs out, a node collects garbage, is short, and closes large clients only', async () => {
  const clock = new ManualClock();
  let used_mib = 0;
  let collections = 0;
  const budget = new MemoryBudget(clock, {
    limit_bytes: 512 * MIB,
    used_bytes: () => used_mib * MIB,
    collect: () => collections++,
  });
  const memory = new ClientMemory(clock, 128 * MIB, silentLogger, budget);
  const reasons: string[] = [];
  const clients = [1_000, 2 * MIB].map((bufferedBytes) => ({
    bufferedBytes,
    evict: (reason: string) => reasons.push(reason),
  }));
  memory.watch(() => clients);
  budget.start();
  const at = async (mib: number) => {
    used_mib = mib;
    clock.advance(500);
    const looked = [collections, budget.isShort];
    memory.noteTraffic(8 * MIB);
    await turn();
    return [...looked, reasons.length];
  };
  expect(await at(300)).toEqual([0, false, 0]);
  expect(await at(330)).toEqual([1, false, 0]);
  expect(await at(340)).toEqual([1, false, 0]);
  expect(await at(400)).toEqual([2, true, 0]);
  expect(await at(470)).toEqual([3, true, 1]);
  expect(await at(300)).toEqual([3, false, 1]);
  expect(reasons[0]).toContain('the memory of the node is used up');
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
    const { rig, connect } = await start(memory);
    const clients = await Promise.all(Array.from({ length: 10 }, (_, key) => connect(key)));
    const value = 'v'.repeat(300_000);
    rig.setLeader(1, 0);
    const writes = Promise.all(clients.map((client) => client.write(value)));
    await expect.poll(() => memory.window.waitingCount, PATIENCE).toBe(clients.length);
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
    rig.hasReplyBacklog = true;
    const { calls } = rig;
    const read = reader.read();
    await expect.poll(() => rig.calls, PATIENCE).toBeGreaterThan(calls);
    await writer.write('late');
    rig.hasReplyBacklog = false;
    expect(String(await read)).toContain('late');
  });
});
