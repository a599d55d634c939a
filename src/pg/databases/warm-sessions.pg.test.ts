import { connect } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { needsPostgres, PATIENCE, until, useServers } from '../server/postgres.test-support.ts';
import { WarmSessions } from './warm-sessions.ts';

describe.skipIf(needsPostgres !== '')(`the sessions of a future primary${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('roles count as current only while they are those of the first group, in its epoch', async () => {
    const [first, copy] = await Promise.all([rig.primary('first'), rig.primary('copy')]);
    const view = { availability: 'serving', epoch: 1 };
    const groupOf = (server: typeof first) =>
      ({
        server,
        record: { phase: 'serving', epoch: 1, primary: 1 },
        view: () => view,
        connect: () => connect(server.socketPath),
      }) as unknown as PostgresGroup;
    const warm = new WarmSessions(groupOf(copy), groupOf(first), 1, 0, 'postgres');
    onTestFinished(() => warm.end());
    const changes = ['CREATE ROLE anna', 'GRANT pg_monitor TO anna', "ALTER ROLE anna SET work_mem = '5MB'"];
    for (const sql of [...changes, 'ALTER ROLE anna LOGIN']) {
      await first.query(sql);
      expect(await warm.hasCurrentRoles()).toBe(false);
      await copy.query(sql);
      await until(() => warm.hasCurrentRoles());
    }
    view.epoch = 2;
    expect(await warm.hasCurrentRoles()).toBe(false);
  });
});
