/** Version 0.1 kept some of a role in PostgreSQL alone. */
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };

test.skipIf(!hasRelease || !hasPostgres)(
  `the upgrade from 0.1 keeps memberships and limits that were given by SQL${needsRelease}${needsPostgres}`,
  async () => {
    const nodes = await StartedNodes.make('--postgres=on', '--tablets=2', '--replication-factor=1');
    onTestFinished(() => nodes.close());
    const [address] = (await freeAddresses(1)) as [NodeAddress];
    const { host, ports } = address;
    const sql = async (text: string, user = 'postgres'): Promise<unknown[]> => {
      const client = new pg.Client({ host, port: ports.postgres, user, password: 'secret', database: 'postgres' });
      await client.on('error', () => undefined).connect();
      return (await client.query(text).finally(() => client.end())).rows;
    };
    const app = () => sql("SELECT rolconnlimit, rolvaliduntil FROM pg_roles WHERE rolname = 'app'");

    nodes.script = await buildRelease('0.1');
    await nodes.start(0, address, [address]).ready(DEADLINE_MS);
    const redis = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
    expect(String(await redis.send('ACL', 'SETUSER', 'app', 'on', '>secret'))).toBe('OK');
    redis.close();
    await expect.poll(app, POLL).toHaveLength(1);
    await sql(`CREATE TABLE t AS SELECT 1 AS n; CREATE ROLE staff; GRANT SELECT ON t TO staff; GRANT staff TO app;
      ALTER ROLE app CONNECTION LIMIT 50 VALID UNTIL '2099-01-01 00:00Z'`);
    await nodes.stop(0);

    nodes.script = undefined;
    await nodes.start(0, address, [address]).ready(DEADLINE_MS);
    // It is answered when both sides have been compared.
    await sql('CREATE ROLE later');
    expect(await app()).toEqual([{ rolconnlimit: 50, rolvaliduntil: new Date('2099-01-01T00:00Z') }]);
    expect(await sql('TABLE t', 'app')).toEqual([{ n: 1 }]);
    await sql('REVOKE staff FROM app');
    await expect(sql('TABLE t', 'app')).rejects.toMatchObject({ code: '42501' });
  },
);
