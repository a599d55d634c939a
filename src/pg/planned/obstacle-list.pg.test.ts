import { describe, expect, test } from 'vitest';
import { blockersAmong, passObstacles } from '../../base/obstacles.ts';
import type { Ask } from '../group/ask-server.ts';
import { needsPostgres, oneValue, PATIENCE, useServers } from '../server/postgres.test-support.ts';
import { findObstacles, type Plan } from './obstacle-list.ts';
import { OldTransactionWait } from './old-transactions.ts';

describe.skipIf(needsPostgres !== '')(`planned operations${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('each has its own verdict on what the primary has', async () => {
    const server = await rig.primary('one');
    await server.setSettings({ max_prepared_transactions: '1', wal_level: 'logical' });
    await server.stop('fast');
    await server.startPrimary();
    const ask: Ask = (sql, database) => server.query(sql, database);
    const moveOf = async (database: string): Promise<Plan> => {
      await ask(`CREATE DATABASE ${database}`);
      const oid = (await oneValue(server, `SELECT oid FROM pg_database WHERE datname = '${database}'`)) ?? '';
      return { operation: 'move', oid, database, isOpen: true };
    };
    const [shop, blog] = [await moveOf('shop'), await moveOf('blog')];
    const verdicts = async (plan: Plan): Promise<string[]> =>
      (await findObstacles(plan, ask)).map((obstacle) => {
        const stops = [false, true].flatMap((force) => blockersAmong([obstacle], { force })).length;
        return `${['warn', 'refuse', 'forbid'][stops]} ${/unlogged|slot|prepared|subscription|pg_dumpall|long/.exec(obstacle.problem)}`;
      });
    expect(await verdicts({ operation: 'upgrade' })).toEqual([]);

    await ask("SELECT pg_create_logical_replication_slot('changes', 'pgoutput')", 'shop');
    await ask('CREATE UNLOGGED TABLE public.scratch ()', 'shop');
    await ask("BEGIN; PREPARE TRANSACTION 'half'", 'shop');
    expect(await verdicts({ operation: 'switchover' })).toEqual(['refuse slot', 'warn unlogged']);
    expect(await verdicts({ operation: 'removal' })).toEqual(['refuse slot']);
    expect(await verdicts({ operation: 'switch' })).toEqual(['refuse unlogged', 'refuse slot']);
    expect(await verdicts({ operation: 'promotion' })).toEqual(['warn unlogged']);
    expect(await verdicts(shop)).toEqual(['refuse unlogged', 'refuse slot', 'forbid prepared', 'warn pg_dumpall']);
    expect(await verdicts(blog)).toEqual(['warn pg_dumpall']);
    await expect
      .poll(() => verdicts({ operation: 'upgrade' }))
      .toEqual(['refuse slot', 'warn unlogged', 'refuse prepared']);
    await ask('INSERT INTO public.scratch DEFAULT VALUES', 'shop');
    expect(await verdicts({ operation: 'switchover' })).toEqual(['refuse unlogged', 'refuse slot', 'warn unlogged']);
    expect(await verdicts({ operation: 'upgrade' })).toContain('refuse unlogged');

    await ask("CREATE SUBSCRIPTION feed CONNECTION '' PUBLICATION p WITH (connect = false)", 'shop');
    const obstacles = await findObstacles(blog, ask);
    expect(() => passObstacles(obstacles, { force: true })).toThrow('both groups: feed');
    expect(await verdicts({ operation: 'follow' })).toEqual([]);
    await ask('UPDATE pg_subscription SET subenabled = true');
    expect(await verdicts({ operation: 'follow' })).toEqual(['forbid subscription']);
  });

  test('a move waits for an old transaction, unless that began after its first minute of waiting', async () => {
    const server = await rig.primary('one');
    const oid = (await oneValue(server, "BEGIN; SELECT oid FROM pg_database WHERE datname = 'postgres'")) ?? '';
    const servers = [{ name: 'one', ask: (sql: string) => server.inspect(sql) }];
    let now_ms = 0;
    const wait = new OldTransactionWait({ monotonic_ms: () => now_ms });
    await expect.poll(() => wait.isOver(oid, servers)).toBe(false);
    expect(wait.remark).toMatch(/backend \d+ on one/);
    now_ms = 3_600_000;
    expect([await wait.isOver(oid, servers), wait.remark]).toEqual([true, '']);
  });
});
