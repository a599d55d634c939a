import { describe, expect, test } from 'vitest';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';

describe.skipIf(binaries === null)(`a copy${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('is made while users hold all replication slots', async () => {
    const primary = await rig.primary('a');
    await primary.query(`SELECT pg_create_physical_replication_slot('user_' || n)
      FROM generate_series(1, current_setting('max_replication_slots')::int) n`);
    await primary.query('CREATE TABLE t AS SELECT 7 AS n');
    const standby = await rig.standby('b', primary);
    await until(async () => (await standby.position().catch(() => null)) !== null);
    expect(await oneValue(standby, 'SELECT n FROM t')).toBe('7');
  });
});
