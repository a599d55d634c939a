import { afterEach, describe, expect, test } from 'vitest';
import { startDoors, type TestDoors } from './door.test-support.ts';
import type { RawClient } from './raw-client.test-support.ts';

const LOADING = /^-LOADING this node is starting/;
let doors: TestDoors;
afterEach(() => doors.stop());

async function untilAnswers(client: RawClient): Promise<void> {
  while (LOADING.test(String(await client.line('PING')))) await new Promise((resolve) => setTimeout(resolve, 5));
}

describe('a node that starts', () => {
  test('lets nobody in before it knows its users', async () => {
    let tellUsers: (known: boolean) => void = () => undefined;
    const users = new Promise<boolean>((resolve) => {
      tellUsers = resolve;
    });
    let asked = 0;
    doors = await startDoors(2, 4, { catchUp: () => (++asked === 1 ? Promise.resolve(true) : users) });
    const first = await doors.single(1);
    await untilAnswers(first);
    const second = [await doors.single(2), await doors.clustered(2)];
    for (const client of second) {
      for (const line of [
        'PING',
        'GET k',
        'AUTH secret',
        'HELLO 3',
        'CLUSTER SLOTS',
        'MULTI',
        'EXEC',
        'CONFIG GET *',
      ]) {
        expect(await client.line(line), line).toMatch(LOADING);
      }
      expect(await client.line('INFO')).toContain('\r\nloading:1\r\n');
    }
    expect(await first.line('ACL SETUSER default on >secret ~* +@all')).toBe('OK');
    tellUsers(true);
    for (const client of second) {
      await untilAnswers(client);
      expect(await client.line('GET k')).toBe('-NOAUTH Authentication required.');
      expect(await client.line('AUTH secret')).toBe('OK');
      expect(await client.line('INFO')).toContain('\r\nloading:0\r\n');
    }
  });

  test.each(['MULTI', 'WATCH k', 'SELECT 1'])('runs nothing that was sent behind a refused %s', async (line) => {
    let knowsUsers = false;
    doors = await startDoors(1, 4, { catchUp: () => Promise.resolve(knowsUsers) });
    const client = await doors.single();
    expect(await client.line(line)).toMatch(LOADING);
    knowsUsers = true;
    await client.closed;
  });

  test('says so when it is in no cluster', async () => {
    let tellUsers: (known: boolean) => void = () => undefined;
    const users = new Promise<boolean>((resolve) => {
      tellUsers = resolve;
    });
    doors = await startDoors(1, 4, { catchUp: () => users });
    const client = await doors.clustered();
    doors.cluster.clusterId = '';
    doors.cluster.version += 1;
    expect(await client.line('PING')).toMatch(/^-LOADING this node is in no cluster yet: .*`folkmoot init`/);
    doors.cluster.clusterId = 'test';
    doors.cluster.version += 1;
    tellUsers(true);
    await untilAnswers(client);
  });

  test('answers on the cluster port when it knows who leads what', async () => {
    let tellUsers: (known: boolean) => void = () => undefined;
    const users = new Promise<boolean>((resolve) => {
      tellUsers = resolve;
    });
    doors = await startDoors(1, 4, { deadline_ms: 60_000, catchUp: () => users });
    doors.cluster.setLeader(1, 0);
    tellUsers(true);
    await untilAnswers(await doors.single());
    const client = await doors.clustered();
    expect(await client.line('CLUSTER NODES')).toMatch(LOADING);
    doors.cluster.setLeader(1, 1);
    await untilAnswers(client);
    expect(await client.line('CLUSTER NODES')).toContain(' 0-16383');
  });
});

describe('a tablet without a leader', () => {
  test('is shown at its last owner until it has a new one', async () => {
    doors = await startDoors(3);
    const client = await doors.clustered(1);
    await untilAnswers(client);
    for (const kind of ['SLOTS', 'SHARDS', 'NODES']) {
      const before = await client.raw('CLUSTER', kind);
      const { leader } = doors.cluster.tabletOf(0);
      doors.cluster.setLeader(1, 0);
      const between = await client.raw('CLUSTER', kind);
      // Lines of CLUSTER NODES also tell the highest term, which has changed.
      if (kind === 'NODES') expect(between.match(/ \d+-\d+/g)).toEqual(before.match(/ \d+-\d+/g));
      else expect(between).toBe(before);
      doors.cluster.setLeader(1, leader);
    }
  });

  test('that can elect none makes CLUSTER INFO say fail', async () => {
    doors = await startDoors(3);
    const client = await doors.clustered(1);
    await untilAnswers(client);
    expect(await client.line('CLUSTER INFO')).toContain('cluster_state:ok\r\n');
    doors.cluster.setAlive(3, false);
    expect(await client.line('CLUSTER INFO')).toMatch(/^cluster_state:ok[\s\S]*cluster_slots_pfail:[1-9]/);
    doors.cluster.setAlive(2, false);
    expect(await client.line('CLUSTER INFO')).toMatch(/^cluster_state:fail[\s\S]*cluster_slots_fail:16384/);
  });
});
