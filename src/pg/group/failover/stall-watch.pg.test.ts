import { rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from '../../server/postgres.test-support.ts';
import type { PostgresServer } from '../../server/postgres-server.ts';
import { WireClient } from '../../server/wire-client.ts';
import { SILENCE_MS, STALL_MS, StallWatch } from './stall-watch.ts';

const PROBE = "SELECT pid FROM pg_stat_activity WHERE query LIKE '%walinitsync%' AND pid <> pg_backend_pid()";

describe.skipIf(binaries === null)(`a server${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  const untilProbed = (server: PostgresServer): Promise<void> =>
    until(async () => (await server.makesProgress()) && (await oneValue(server, PROBE)) !== null);

  test('makes progress while a user has locked its catalogs, also when the probe has lost its session', async () => {
    const server = await rig.primary('a');
    await untilProbed(server);
    const probe = await oneValue(server, PROBE);
    const user = await WireClient.open(connect(server.socketPath), { user: 'postgres', database: 'postgres' });
    await user.query('BEGIN; LOCK pg_authid, pg_proc, pg_attribute, pg_class IN ACCESS EXCLUSIVE MODE');
    for (let i = 0; i < 3; i++) expect(await server.makesProgress()).toBe(true);
    await user.query(`SELECT pg_terminate_backend(${probe}, 60000)`);
    for (let i = 0; i < 3; i++) expect(await server.makesProgress()).toBe(true);
    user.close();
  });

  test('makes none when its socket file was deleted, though its sessions answer', async () => {
    const server = await rig.primary('a');
    await untilProbed(server);
    await rm(server.socketPath);
    expect(await server.makesProgress()).toBe(false);
  });

  test('makes none while a writer of its log stands still, though it answers', async () => {
    const server = await rig.primary('a');
    await untilProbed(server);
    const writer = await WireClient.open(connect(server.socketPath), { user: 'postgres', database: 'postgres' });
    const pid = Number((await writer.query('SELECT pg_backend_pid()'))[0]?.[0]);
    const commits = "DO $$ BEGIN LOOP PERFORM pg_logical_emit_message(true, '', ''); COMMIT; END LOOP; END $$";
    writer.query(commits).catch(() => undefined);
    // Until it is stopped in the middle of a write or a sync, as on a volume that hangs.
    await until(async () => {
      process.kill(pid, 'SIGSTOP');
      const thirdAnswer = server
        .makesProgress()
        .then(() => server.makesProgress())
        .then(() => server.makesProgress());
      // Stopped with a spinlock, it keeps the probe from answering at all.
      if (!(await Promise.race([thirdAnswer, sleep(30_000, false, { ref: false })]))) return true;
      process.kill(pid, 'SIGCONT');
      return false;
    });
    process.kill(pid, 'SIGCONT');
    await until(() => server.makesProgress());
    writer.close();
  });

  test.skipIf(process.platform !== 'linux')(
    'that stands still as a standby is found, but not for a pause of its node',
    async () => {
      const standby = await rig.standby('b', await rig.primary('a'));
      const watch = new StallWatch(standby, silentLogger);
      process.kill(standby.pid, 'SIGSTOP');
      for (const now_ms of [0, 600_000]) watch.look(now_ms);
      expect(watch.isStalled).toBe(false);
      for (let passed_ms = 0; passed_ms < STALL_MS; passed_ms += 100) watch.look(600_000 + passed_ms);
      expect(watch.isStalled).toBe(true);
      await standby.fence();
      let now_ms = 700_000;
      await until(() => {
        now_ms += 100;
        watch.look(now_ms);
        return !watch.isStalled;
      });
    },
  );
});

test.each([
  ['primary', 10],
  ['standby', 3],
] as const)(
  'a sleeping %s is asked %i times in three seconds, and its stall is found in time',
  async (state, count) => {
    let answers = 0;
    let now_ms = 0;
    const makesProgress = async (): Promise<boolean> => now_ms < 3_000 && ++answers > 0;
    const watch = new StallWatch({ state, makesProgress }, silentLogger);
    for (; now_ms < 3_000 + STALL_MS; now_ms += 100) {
      watch.look(now_ms, true);
      await Promise.resolve();
    }
    expect([answers, watch.isStalled]).toEqual([count, true]);
  },
);

test('a primary that answers nothing counts as stalled sooner than one whose log is slow', async () => {
  const stalledAfter_ms = async (makesProgress: () => Promise<boolean>): Promise<number> => {
    const watch = new StallWatch({ state: 'primary', makesProgress }, silentLogger);
    for (let now_ms = 0; ; now_ms += 100) {
      watch.look(now_ms);
      if (watch.isStalled) return now_ms;
      await Promise.resolve();
    }
  };
  expect(await stalledAfter_ms(() => new Promise(() => undefined))).toBe(SILENCE_MS);
  expect(await stalledAfter_ms(() => Promise.resolve(false))).toBe(STALL_MS);
});
