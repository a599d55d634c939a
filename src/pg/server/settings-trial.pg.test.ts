import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';

describe.skipIf(binaries === null)(`settings that need a restart${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('they are tried on another server, and refused with its reason when it does not start', async () => {
    const server = await rig.primary('a');
    const { pid } = server;
    await expect(server.trySetting('shared_buffers', { shared_buffers: '7TB' })).rejects.toMatchObject({
      code: 'BAD_REQUEST',
      message: expect.stringMatching(/does not start.*memory/),
    });
    await expect(server.trySetting('Max_Connections', { Max_Connections: 'many' })).rejects.toMatchObject({
      code: 'BAD_REQUEST',
      message: expect.stringMatching(/does not start.*"max_connections".*"many"/i),
    });
    const good = { shared_preload_libraries: 'pg_stat_statements', 'pg_stat_statements.max': '200' };
    await server.trySetting('shared_preload_libraries', good);
    // Nothing of the trials is left, and nobody has noticed them.
    await expect(access(join(rig.folder, 'a', 'trial'))).rejects.toMatchObject({ code: 'ENOENT' });
    expect(server.pid).toBe(pid);
    expect(await oneValue(server, 'SHOW shared_preload_libraries')).toBe('');
  });

  test('a standby gets as much of a setting as its primary has, whatever users have set', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    const follow = { applicationName: 'b', socketFolder: primary.socketFolder };
    // As the group does it: all servers get the setting, and each has it after its next start.
    for (const server of [primary, standby]) await server.setSettings({ max_connections: '150' });
    await primary.stop('fast');
    await primary.startPrimary();
    // It stops replaying, and is started with enough.
    await until(async () => {
      await standby.endOutgrown().catch(() => undefined);
      return standby.state === 'failed';
    });
    await standby.startStandby(follow);
    expect(await oneValue(standby, 'SHOW max_connections')).toBe('150');
    await standby.setSettings({ max_connections: '60' });
    await standby.stop('fast');
    await standby.startStandby(follow);
    expect(await oneValue(standby, 'SHOW max_connections')).toBe('150');
    await standby.setSettings({ max_connections: '200' });
    await standby.stop('fast');
    await standby.startStandby(follow);
    expect(await oneValue(standby, 'SHOW max_connections')).toBe('200');
    const { received } = await primary.position();
    await until(async () => (await standby.position()).replayed >= received);
  });

  test('all such settings are matched in one start, and fall when the standby is promoted', async () => {
    const primary = await rig.primary('a');
    const high = {
      max_connections: '150',
      max_worker_processes: '9',
      max_prepared_transactions: '3',
      max_locks_per_transaction: '70',
    };
    const show = `SELECT concat_ws(' ', ${Object.keys(high).map((name) => `current_setting('${name}')`)})`;
    await primary.setSettings(high);
    await primary.stop('fast');
    await primary.startPrimary();
    const standby = await rig.standby('b', primary);
    expect(await oneValue(standby, show)).toBe('150 9 3 70');
    await standby.setSettings({ max_connections: '60' });
    await primary.query('CREATE TABLE public.kept AS SELECT 7 AS n');
    const { received } = await primary.position();
    await until(async () => (await standby.position()).replayed >= received);
    await primary.stop('fast');
    await standby.setSynchronous([], 0);
    expect((await standby.promote()).timeline).toBe(2);
    expect(await oneValue(standby, show)).toBe('60 8 0 64');
    expect(await oneValue(standby, 'SELECT n FROM public.kept')).toBe('7');
  });

  test('a server that does not start with a lower setting is promoted with the one that it had', async () => {
    const server = await rig.primary('a');
    await server.setSettings({ max_prepared_transactions: '3' });
    await server.stop('fast');
    await server.startPrimary();
    await server.query("BEGIN; CREATE TABLE public.t (); PREPARE TRANSACTION 'open'");
    await server.setSettings({});
    await server.stop('fast');
    await server.startStandby(null);
    await expect(server.promote()).rejects.toThrow(/prepared transactions/);
    await server.fence();
    await server.startStandby(null);
    await server.promote();
    expect(await oneValue(server, 'SELECT gid FROM pg_prepared_xacts')).toBe('open');
  });

  test('two trials at once do not disturb each other', async () => {
    const server = await rig.server('a');
    const trials = ['2', '50'].map((count) => server.trySetting('max_connections', { max_connections: count }));
    expect(await Promise.allSettled(trials)).toMatchObject([
      { reason: { code: 'BAD_REQUEST', message: expect.stringMatching(/must be less than/) } },
      { status: 'fulfilled' },
    ]);
  });

  test('a standby learns what it has to have also where users want a log without details', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    const quiet = { log_error_verbosity: 'terse', log_min_messages: 'panic' };
    for (const server of [primary, standby]) await server.setSettings({ ...quiet, max_connections: '150' }, true);
    await primary.stop('fast');
    await primary.startPrimary();
    await until(async () => {
      await standby.endOutgrown().catch(() => undefined);
      return standby.state === 'failed';
    });
    await standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
    expect(await oneValue(standby, 'SHOW max_connections')).toBe('150');
  });

  test('what clients write into the log neither hides what a standby has to have nor makes it up', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    for (const server of [primary, standby]) await server.setSettings({ max_connections: '150' });
    await primary.stop('fast');
    await primary.startPrimary();
    await until(async () => (await oneValue(standby, 'SELECT pg_is_wal_replay_paused()')) === 't');
    const told = 'max_connections = 1 is a lower setting than on the primary server, where its value was 262000';
    const aborted = 'recovery aborted because of insufficient parameter settings';
    await standby.query(`DO $$ BEGIN RAISE WARNING '${aborted}' USING DETAIL = '${told}'; END $$`);
    await standby.query(`DO $$ BEGIN RAISE LOG 'FATAL:  ${aborted}' USING DETAIL = '${told}'; END $$`);
    const much = "DO $$ BEGIN RAISE LOG '%', repeat('x', 20000); END $$";
    for (let round = 0; round < 3; round++) await standby.query(much);
    await until(async () => {
      await standby.endOutgrown().catch(() => undefined);
      return standby.state === 'failed';
    });
    await standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
    expect(await oneValue(standby, 'SHOW max_connections')).toBe('150');
  });

  test('what is stored of settings that users may not set any more does not keep out the others', async () => {
    const server = await rig.primary('a');
    await server.setSettings({ archive_command: '/bin/true', work_mem: '8MB' }, true);
    expect(await oneValue(server, 'SHOW work_mem')).toBe('8MB');
    expect(await readFile(join(rig.folder, 'a', 'conf', 'users.conf'), 'utf8')).not.toContain('archive');
  });
});
