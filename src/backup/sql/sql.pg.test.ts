/** Capture and recovery with real servers. The group is left out: test/backup/histories.test.ts has it. */
import { rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NO_DATA } from '../../cluster/backup/messages.ts';
import type { SqlHandlers } from '../../pg/backup/calls.ts';
import { CaptureService } from '../../pg/backup/capture-service.ts';
import { RestoreService } from '../../pg/backup/restore-service.ts';
import type { PostgresGroup } from '../../pg/group/postgres-group.ts';
import { makePrivate } from '../../pg/server/folders.ts';
import {
  binaries,
  needsPostgres,
  oneValue,
  PATIENCE,
  systemUser,
  until,
  useServers,
} from '../../pg/server/postgres.test-support.ts';
import type { PostgresServer } from '../../pg/server/postgres-server.ts';
import { openRepository } from '../repository/repository.ts';
import type { Seal } from '../repository/types.ts';
import type { SqlOptions } from './capture.ts';
import { PostgresCapture, PostgresRestore } from './groups.ts';

async function backupOf(first: PostgresServer, folder: string) {
  let server = first;
  const group = {
    record: { phase: 'serving', primary: 1, epoch: 1, settings: {} },
    view: () => ({ servers: [] }),
    watch: () => () => undefined,
    connect: () => connect(server.socketPath),
  } as unknown as PostgresGroup;
  const source = new CaptureService(group);
  const reserve = async (name: string) => name !== 'elsewhere';
  const sink = new RestoreService({
    group,
    primary: source.primary,
    server: () => server,
    isRestoring: () => false,
    reserve,
  });
  const handlers: SqlHandlers = { ...source.handlers, ...sink.handlers };
  const hooks = { before: (_name: string, _args: { index?: number }): void => undefined };
  const link = {
    ask: async (name: keyof SqlHandlers | 'sql-groups', args: never, { data = NO_DATA } = {}) => {
      if (name === 'sql-groups') return { result: { groups: [1], databases: [], isSplitting: false } };
      hooks.before(name, args);
      return handlers[name](args, data);
    },
    clusterVersion: 7,
  } as unknown as SqlOptions['link'];
  const repository = await openRepository({ target: join(folder, 'backups') }, { create: true });
  const writer = await repository.openWriter('one');
  const reports: string[] = [];
  const options = {
    link,
    repository,
    report: (line: string) => reports.push(line),
    signal: new AbortController().signal,
  };
  onTestFinished(async () => {
    source.stop();
    await Promise.all([sink.stop(), writer.close()]);
  });
  let parent: Seal | null = null;
  return {
    hooks,
    restore: new PostgresRestore(options),
    warnings: () => reports.filter((line) => line.startsWith('warning')),
    recopies: () => reports.filter((line) => line.startsWith('copying SQL again')),
    async failOverTo(next: PostgresServer) {
      await server.fence();
      await next.follow(null);
      await next.setSynchronous([], 0);
      await next.promote();
      server = next;
      source.primary.disconnect();
    },
    async seal(time_ms: number, afterMark?: () => Promise<unknown>) {
      const capture = new PostgresCapture(options, 'chain', parent);
      try {
        await capture.prepare();
        const mark = await source.mark();
        await afterMark?.();
        const parts = await capture.complete(mark);
        parent = await writer.commit({ chain: 'chain', parent, time_ms, pause_ms: 0, parts });
      } finally {
        capture.close();
      }
    },
  };
}

async function now_us(server: PostgresServer): Promise<number> {
  return Number(await oneValue(server, 'SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint'));
}

describe.skipIf(binaries === null)(`backups of SQL${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('go on across a failover, and an interrupted restore ends exactly at the mark', async () => {
    const a = await rig.primary('a');
    await a.stop('fast');
    await a.setSettings({ max_prepared_transactions: '1' });
    await a.startPrimary();
    await a.query('CREATE TABLE t AS SELECT 1 AS n');
    await a.query("BEGIN; CREATE TABLE undecided (); PREPARE TRANSACTION 'open'");
    const b = await rig.standby('b', a);
    const backup = await backupOf(a, rig.folder);
    await backup.seal(1);
    await a.query('INSERT INTO t VALUES (2); SELECT pg_switch_wal()');
    const failOver = async (): Promise<void> => {
      await a.query('INSERT INTO t VALUES (3)');
      await until(async () => (await oneValue(b, 'SELECT max(n) FROM t').catch(() => '')) === '3');
      await b.setSettings({ max_prepared_transactions: '1' });
      await backup.failOverTo(b);
    };
    await expect(backup.seal(2, failOver)).rejects.toThrow('changed while the restore point was created');
    await b.query('INSERT INTO t VALUES (4)');
    await backup.seal(3, () => b.query('DROP TABLE t'));
    expect(backup.recopies()).toEqual([]);

    const sent: unknown[] = [];
    backup.hooks.before = (name, { index }) => {
      if (name === 'sql-put' && sent.push(index) === 3) throw new Error('interrupted');
    };
    await expect(backup.restore.restoreDatabase('postgres', 'Was "So"')).rejects.toThrow('interrupted');
    await backup.restore.restoreDatabase('postgres', 'Was "So"');
    expect(sent.slice(0, 5)).toEqual([0, 1, 2, 2, 3]);
    expect(await b.query('SELECT array_agg(n ORDER BY n) FROM public.t', 'Was "So"')).toEqual([['{1,2,3,4}']]);
    await expect(backup.restore.restoreDatabase('postgres', 'Was "So"')).rejects.toThrow('exists');
  });

  test('restore a database to any instant between two seals, across a failover and up to its DROP', async () => {
    const a = await rig.primary('a');
    await a.query('CREATE DATABASE shop');
    await a.query('CREATE TABLE public.t (n int, filler text)', 'shop');
    const b = await rig.standby('b', a);
    const backup = await backupOf(a, rig.folder);
    await backup.seal(Date.now());
    const instants = [await now_us(a)];
    // The records of rows, and the commits with their subtransactions, reach over several pages.
    const insert = async (server: PostgresServer, n: number): Promise<void> => {
      const row = `INSERT INTO public.t SELECT ${n}, string_agg(md5(g::text), '') FROM generate_series(1, i % 100) g`;
      const loop = `FOR i IN 1..3000 LOOP BEGIN ${row}; EXCEPTION WHEN OTHERS THEN RAISE; END; END LOOP`;
      await server.query(`DO $$ BEGIN ${loop}; END $$`, 'shop');
      instants.push(await now_us(server));
    };
    await insert(a, 1);
    await a.query('SELECT pg_switch_wal()');
    await insert(a, 2);
    await until(async () => (await b.query('SELECT max(n) FROM public.t', 'shop').catch(() => []))[0]?.[0] === '2');
    await backup.failOverTo(b);
    await insert(b, 3);
    await b.query('DROP DATABASE shop WITH (FORCE)');
    await backup.seal(Date.now());
    for (const [n, time_us] of instants.entries()) {
      await backup.restore.restoreDatabase('shop', `at${n}`, time_us);
      expect(await b.query('SELECT count(*) FROM public.t', `at${n}`)).toEqual([[String(3_000 * n)]]);
    }
    expect(backup.warnings()).toEqual([]);
    await backup.restore.restoreDatabase('postgres', 'late', await now_us(b), true);
    expect(backup.warnings()).toEqual([expect.stringContaining('the log in the backup ends there')]);
  });

  test.each([
    ['behind', -30_000],
    ['ahead of', 30_000],
  ])("find the instant although the clock of the seals is %s the primary's", async (_, shift_ms) => {
    const a = await rig.primary('a');
    await a.query('CREATE TABLE t (n int)');
    const backup = await backupOf(a, rig.folder);
    await backup.seal(Date.now() - 40_000);
    const instants: number[] = [];
    for (let n = 0; n < 3; n += 1) {
      await a.query('INSERT INTO t VALUES (1)');
      instants.push(await now_us(a));
      await a.query('INSERT INTO t VALUES (2)');
      await backup.seal(Date.now() + shift_ms);
    }
    await backup.restore.restoreDatabase('postgres', 'was', instants[1]);
    expect(await a.query('SELECT count(*) FROM public.t', 'was')).toEqual([['3']]);
    expect(backup.warnings().filter((line) => line.includes('--time'))).toEqual([]);
    const beforeBase = backup.restore.restoreDatabase('postgres', 'early', (instants[0] as number) - 35e6, true);
    await expect(beforeBase).rejects.toThrow('may have later commits');
  });

  test('restore a database by the name that it had at the instant', async () => {
    const a = await rig.primary('a');
    await a.query('CREATE DATABASE shop');
    const backup = await backupOf(a, rig.folder);
    await backup.seal(Date.now());
    await a.query('ALTER DATABASE shop RENAME TO store');
    const time_us = await now_us(a);
    await backup.seal(Date.now() + 1);
    await backup.restore.restoreDatabase('store', 'was', time_us);
    await expect(backup.restore.restoreDatabase('shop', 'shop', time_us)).rejects.toMatchObject({
      code: 'NOT_FOUND',
      cure: expect.stringContaining('--time'),
    });
  });

  test('have the databases of the mark, and give none a name that another group has', async () => {
    const a = await rig.primary('a');
    await a.query('CREATE DATABASE shop');
    const backup = await backupOf(a, rig.folder);
    await backup.seal(1, () => a.query('ALTER DATABASE shop ALLOW_CONNECTIONS false'));
    await expect(backup.restore.restoreDatabase('shop', 'elsewhere')).rejects.toThrow('"elsewhere" exists');
    expect(await a.query('SELECT datname FROM pg_database WHERE oid >= 16384')).toEqual([['shop']]);
  });

  test('take a new base after lost transactions, removed log, and a new tablespace', async () => {
    const a = await rig.primary('a');
    const b = await rig.standby('b', a);
    await until(() =>
      b.position().then(
        () => true,
        () => false,
      ),
    );
    await b.follow(null);
    const backup = await backupOf(a, rig.folder);
    await backup.seal(1);
    await backup.failOverTo(b);
    const passLog = async (): Promise<void> => {
      for (let n = 0; n < 4; n++) await b.query('SELECT pg_switch_wal(); CHECKPOINT');
    };
    await passLog();
    await backup.seal(2);
    await b.setSettings({ wal_keep_size: '0' });
    await passLog();
    await b.setSettings({});
    await backup.seal(3);
    await makePrivate(join(rig.folder, 'space'), systemUser);
    await b.query(`CREATE TABLESPACE space LOCATION '${join(rig.folder, 'space')}'`);
    await b.query('CREATE TABLE t TABLESPACE space AS SELECT 7 AS n');
    await backup.seal(4);
    expect(backup.recopies().join('\n')).toMatch(/given up transactions.*\n.*no longer has.*\n.*tablespace/);
    await backup.restore.restoreDatabase('postgres', 'copy');
    expect(await b.query('SELECT n FROM public.t', 'copy')).toEqual([['7']]);
  });

  test('are restored although a tablespace came and went between two seals', async () => {
    const a = await rig.primary('a');
    const backup = await backupOf(a, rig.folder);
    await backup.seal(1);
    // Their records are long, so that some reach from one page of the log into the next.
    const space = join(rig.folder, 's'.repeat(250));
    await makePrivate(space, systemUser);
    for (let round = 0; round < 40; round += 1) {
      await a.query(`CREATE TABLESPACE space LOCATION '${space}'`);
      if (round === 0)
        await a.query('CREATE TABLE t TABLESPACE space AS SELECT 7 AS n; ALTER TABLE t SET TABLESPACE pg_default');
      await a.query('DROP TABLESPACE space');
    }
    await rm(space, { recursive: true });
    await backup.seal(2);
    await backup.restore.restoreDatabase('postgres', 'copy');
    expect(await a.query('SELECT n FROM public.t', 'copy')).toEqual([['7']]);
  });
});
