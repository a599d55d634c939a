import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Timer } from '../../base/clock.ts';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { needsPostgres, PATIENCE, until, useServers } from '../server/postgres.test-support.ts';
import type { PostgresServer } from '../server/postgres-server.ts';
import { Activity } from './activity.ts';
import type { GroupRecord } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { StepRunner } from './step-runner.ts';

/** An hour passes in a minute: timers of seconds fire early, those of milliseconds as they are. */
class HastyClock extends RealClock {
  override after(delay_ms: number, callback: () => void): Timer {
    return super.after(delay_ms >= 1_000 ? delay_ms / 60 : delay_ms, callback);
  }
}

describe.skipIf(needsPostgres !== '')(`the server of a node as a member of a group${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();
  let server: PostgresServer;
  let member: StepRunner;
  let record: GroupRecord;
  /** How often the member has decided what to do next. */
  let looks = 0;

  /** As the metadata group does it: what comes out of it is read anew, so nothing of it is the same object. */
  function change(request: GroupRequest): void {
    const after = changeGroup(record ?? null, request, 0);
    if (after === null || typeof after === 'string') throw new Error(String(after));
    record = JSON.parse(JSON.stringify(after)) as GroupRecord;
    member.wake();
  }
  const notes = new Set<string>();

  beforeEach(async () => {
    server = await rig.server('one');
    record = changeGroup(null, { type: 'form', voters: [{ node: 1, name: 'one' }] }, 0) as GroupRecord;
    member = await StepRunner.open({
      activity: new Activity(new HastyClock()),
      clock: new HastyClock(),
      logger: silentLogger,
      server,
      stateFile: join(rig.folder, 'member.json'),
      socketFolder: rig.folder,
      connectToPrimary: () => connect(server.socketPath),
      self: () => 1,
      record: () => record,
      isRecordCurrent: () => true,
      catchUp: async () => true,
      history: () => ({ clusterId: 'a', origin: 'a', rolledBack: 0 }),
      isServed: () => false,
      supports: () => false,
      mayVote: () => true,
      witnesses: { suffice: () => false, hasCaughtUp: () => true },
      othersSuffice: () => {
        looks += 1;
        return false;
      },
      holdsLease: () => true,
      tell: change,
      demand: () => undefined,
      isHeldElsewhere: () => false,
      quiesce: () => Promise.resolve(),
      standbys: () => [],
      hasFollowed: () => undefined,
    });
    member.wake();
    notes.clear();
    await until(() => {
      const { note } = member.report();
      notes.add(note);
      return record.phase === 'serving' && note === 'serving';
    });
  }, PATIENCE.timeout);

  afterEach(() => member.stop());

  test('has told in plain words what it was doing', () => {
    expect([...notes]).toContain('creating the database');
  });

  const reloads = async (): Promise<number> => {
    const log = await readFile(join(rig.folder, 'one', 'postgres.log'), 'utf8');
    return log.split('received SIGHUP').length - 1;
  };

  test('makes settings when they change, and does nothing for a record that has changed otherwise', async () => {
    const before = await reloads();
    for (let turn = 0; turn < 5; turn++) {
      const seen = looks;
      change({ type: 'set', name: 'work_mem', value: null });
      await until(() => looks > seen);
    }
    change({ type: 'set', name: 'work_mem', value: '5MB' });
    await until(async () => (await server.query('SHOW work_mem'))[0]?.[0] === '5MB');
    expect(await reloads()).toBe(before + 1);
  });

  test('hides no warnings before the record says so', async () => {
    const before = await reloads();
    expect(await member.trySetting('Client_Min_Messages', 'ERROR')).toEqual({ afterRestart: [] });
    expect(await reloads()).toBe(before);
  });

  test('lets a server that was killed replay its log, however long that takes', async () => {
    await server.fence();
    const { startStandby, fence } = server;
    let fences = 0;
    server.fence = () => {
      fences += 1;
      return fence.call(server);
    };
    server.startStandby = async (follow) => {
      await startStandby.call(server, follow);
      // Minutes on the clock of this test.
      await new Promise((resolve) => setTimeout(resolve, 2_000));
    };
    await until(() => record.epoch === 2 && record.phase === 'serving');
    expect(fences).toBe(0);
  });

  test('starts without the settings that its machine cannot have', async () => {
    change({ type: 'set', name: 'work_mem', value: '5MB' });
    // Tried on the primary's machine, which had more memory.
    change({ type: 'set', name: 'shared_buffers', value: '7TB' });
    await until(async () => (await server.query('SHOW work_mem'))[0]?.[0] === '5MB');
    await server.fence();
    await until(() => record.epoch === 2 && record.phase === 'serving');
    await until(async () => (await server.query('SHOW work_mem'))[0]?.[0] === '5MB');
  });
});
