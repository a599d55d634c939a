/** A cluster of release 0.2, with users and data behind all three doors, is upgraded node by node. */
import { chmod } from 'node:fs/promises';
import { dirname } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { withDoors } from '../support/with-doors.ts';

const WAIT_MS = 120_000;
const POLL = { timeout: WAIT_MS, interval: 200 };
const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];
const SETTING = "system_views.settings SET value = 'timestamp' WHERE name = 'write_order'";

test.skipIf(!hasRelease)(
  `every mix of 0.2 and this version serves all doors${needsRelease}`,
  async () => {
    const nodes = await StartedNodes.make(
      `--postgres=${hasPostgres ? 'on' : 'off'}`,
      '--tablets=3',
      '--auth=on',
      '--superuser=admin',
      '--superuser-password=admin-secret',
    );
    onTestFinished(() => nodes.close());
    // PostgreSQL may run under another account.
    await chmod(dirname(nodes.dataOf(0)), 0o755);
    const members = (await freeAddresses(3)).slice(0, 3);
    const first = members[0] as NodeAddress;
    nodes.script = await buildRelease('0.2');
    await nodes.startAll(members, WAIT_MS);
    nodes.script = undefined;
    await withDoors(first, 'admin', async (_redis, cql, sql) => {
      await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
      await cql.execute('CREATE TABLE k.t (id int, step int, PRIMARY KEY (id, step))');
      await expect
        .poll(async () => sql?.query('CREATE TABLE IF NOT EXISTS t (step int PRIMARY KEY)'), POLL)
        .not.toBeNull();
    });

    for (const step of [0, 1, 2, 3]) {
      const at = members[Math.max(0, step - 1)] as NodeAddress;
      if (step > 0) {
        await nodes.stop(step - 1);
        await nodes.start(step - 1, at, members).ready(WAIT_MS);
      }
      const user = `user${step}`;
      await withDoors(at, 'admin', (_redis, cql) =>
        cql.execute(`CREATE ROLE ${user} WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = '${user}-secret'`),
      );
      await withDoors(at, user, async (redis, cql, sql) => {
        for (const id of KEYS) {
          expect(await redis.incr(`steps:${id}`)).toBe(step + 1);
          await cql.execute(`INSERT INTO k.t (id, step) VALUES (${id}, ${step})`);
        }
        await expect
          .poll(async () => sql?.query(`INSERT INTO t VALUES (${step}) ON CONFLICT DO NOTHING`), POLL)
          .not.toBeNull();
        if (step === 1)
          await expect(cql.execute(`UPDATE ${SETTING}`)).rejects.toThrow(/Folkmoot 0\.3|not user-modifiable/);
      });
      for (const member of members) {
        await withDoors(member, user, async (redis, cql, sql) => {
          expect(await redis.get('steps:0')).toBe(String(step + 1));
          expect((await cql.execute('SELECT * FROM k.t')).rowLength).toBe(KEYS.length * (step + 1));
          if (sql) await expect.poll(async () => (await sql.query('SELECT * FROM t')).rowCount, POLL).toBe(step + 1);
        });
      }
    }

    const admin = new AdminClient({ host: first.host, port: first.ports.admin }, WAIT_MS);
    await expect.poll(() => admin.status(), POLL).toMatchObject({ clusterVersion: 5, replicationFactor: 3 });
    await withDoors(first, 'admin', async (_redis, cql) => {
      const order = "SELECT value FROM system_views.settings WHERE name = 'write_order'";
      expect((await cql.execute(order)).first()['value']).toBe('arrival');
      await cql.execute(`UPDATE ${SETTING}`);
      await cql.execute('DELETE FROM k.t WHERE id = 0');
      await cql.execute('INSERT INTO k.t (id, step) VALUES (0, 9) USING TIMESTAMP 1');
      expect((await cql.execute('SELECT * FROM k.t WHERE id = 0')).rows).toEqual([]);
    });
  },
  4 * WAIT_MS,
);
