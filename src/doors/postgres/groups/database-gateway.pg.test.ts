import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { hasDebianExtensions } from '../../../../test/support/probes.ts';
import { newRole, type Role } from '../../../cluster/access/role.ts';
import { Service } from '../../../cluster/view.ts';
import { PASSWORD, startGateway, TestNodes } from '../gateway.test-support.ts';
import { Line } from '../pool/questions.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { hasPostgres, needsPostgres, RealServer, TestServers } from '../real-servers.test-support.ts';
import { RoleSync } from '../roles/role-keeper.ts';
import type { PostgresDirectory } from '../servers.ts';

const WAIT = { timeout: 30_000 };
const WITH_CRON = 'shared_preload_libraries = pg_cron\ncron.database_name = shop';

describe.skipIf(!hasPostgres)(`a database that moves${needsPostgres}`, { timeout: 60_000 }, () => {
  let server: RealServer;

  beforeAll(async () => {
    server = await RealServer.primary(1, hasDebianExtensions() ? WITH_CRON : '');
    server.sql('CREATE DATABASE shop');
  }, 60_000);

  afterAll(() => server?.stop());

  /** One server stands for both groups. It is on another node than the gateway, which so leaves its roles alone. */
  async function beginMove(roles: Role[] = []) {
    const groupOf = (id: number) =>
      Object.assign(new TestServers([{ node: 2, socketPath: server.socketPath } as RealServer]), { id });
    const first = groupOf(1);
    let changed = (): void => undefined;
    let owner = 1;
    const directory = {
      all: [first],
      moving: { database: 'shop', to: 2, isHeld: false as boolean },
      ownerOf: (): number => owner,
      listedIn: () => undefined,
      reserve: async () => 1,
      watch: (listener: () => void) => {
        changed = listener;
        return () => undefined;
      },
    } satisfies PostgresDirectory;
    const nodes = new TestNodes([1]);
    nodes.router(2).serve(Service.postgresGateway, (_from, _request, respond) => respond(Buffer.of(RoleSync.done)));
    const door = await startGateway(first, { directory, roles, router: nodes.router(1) });
    const login = { user: 'postgres', password: PASSWORD, database: 'shop' };
    const client = new pg.Client({ host: '127.0.0.1', port: door.port, ...login });
    onTestFinished(() => client.end().then(() => door.stop()));
    await client.connect();
    await client.query('SELECT');
    const hold = (): void => {
      directory.moving.isHeld = true;
      changed();
    };
    const split = (servers: TestServers = groupOf(2)): void => {
      directory.all[1] ??= Object.assign(servers, { id: 2 });
      changed();
    };
    const arrive = async (): Promise<void> => {
      await door.quiesce(WAIT.timeout);
      owner = 2;
      directory.moving.isHeld = false;
      split();
    };
    return { door, client, login, hold, split, arrive, shop: door.databaseOf('shop') };
  }

  test.skipIf(!hasDebianExtensions())('its reads cost no other query for PostGIS and pg_cron', async () => {
    server.sql('CREATE EXTENSION postgis; CREATE EXTENSION pg_cron', 'shop');
    const { client, arrive } = await beginMove();
    await arrive();
    await client.query('SELECT');
    const asked = vi.spyOn(Line.prototype, 'ask');
    const run = vi.spyOn(Line.prototype, 'run');
    onTestFinished(() => {
      for (const spy of [asked, run]) spy.mockRestore();
    });
    for (let count = 0; count < 20; count++) await client.query('SELECT ST_Point(1, 2)');
    expect(asked.mock.calls.filter(([, sql]) => sql.includes('emit_message')).length + run.mock.calls.length).toBe(0);
  });

  test('its clients wait until the new group has opened it', async () => {
    const { door, client, arrive } = await beginMove();
    server.sql('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await arrive();
    const answer = client.query('SELECT').then(() => 'answered', String);
    await expect.poll(() => door.statistics.serversFailed, WAIT).toBeGreaterThan(0);
    server.sql('ALTER DATABASE shop ALLOW_CONNECTIONS true');
    expect(await answer).toBe('answered');
  });

  test('so does a replication connection, from the hold on', async () => {
    const { door, shop, login, hold, arrive } = await beginMove();
    const config = { host: '127.0.0.1', port: door.port, ...login, replication: 'database' };
    const consumer = new pg.Client(config);
    let outcome = 'waits';
    const expectWaiting = async (): Promise<void> => {
      const check = vi.spyOn(shop.group.admissions, 'check');
      await vi.waitUntil(() => outcome !== 'waits' || check.mock.calls.length > 1, WAIT);
      expect.soft(outcome).toBe('waits');
    };
    hold();
    server.sql('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    consumer.connect((error: Error | null) => (outcome = error?.message ?? 'connected'));
    await expectWaiting();
    await arrive();
    await expectWaiting();
    server.sql('ALTER DATABASE shop ALLOW_CONNECTIONS true');
    await vi.waitUntil(() => outcome !== 'waits', WAIT);
    expect([outcome, shop.group.consumers.sessions.size]).toEqual(['connected', 1]);
    await consumer.end();
  });

  test.each([
    ['NULL', false],
    ['EXECUTE sql', true],
  ])('its functions are surveyed for the new group before it arrives: %s', async (body, isDoubted) => {
    server.sql(
      `CREATE OR REPLACE FUNCTION run(sql text) RETURNS void LANGUAGE plpgsql AS 'BEGIN ${body}; END'`,
      'shop',
    );
    const { shop, arrive } = await beginMove();
    await arrive();
    const connect = vi.spyOn(shop.servers, 'connect');
    expect(shop.commits.doubts({ node: 2, database: 'shop' } as ServerConnection)).toBe(isDoubted);
    expect(connect).not.toHaveBeenCalled();
  });

  test('a role whose right PostgreSQL has not revoked yet goes on waiting', async () => {
    server.sql('CREATE ROLE staff; CREATE ROLE anna IN ROLE staff');
    const { door, shop, arrive } = await beginMove([newRole('staff', {}), newRole('anna', { memberOf: ['staff'] })]);
    const before = door.access.roles.get('anna') as Role;
    await door.access.record(() => [{ name: 'anna', before, after: { ...before, memberOf: [] } }]);
    await arrive();
    expect(shop.revocations.holds('anna')).toBe(true);
    server.sql('REVOKE staff FROM anna');
    await expect.poll(() => shop.revocations.holds('anna'), WAIT).toBe(false);
  });

  test('so does one whose right the first group revokes after the new one has split off', async () => {
    server.sql('CREATE ROLE crew; CREATE ROLE berta IN ROLE crew');
    const roles = [newRole('crew', {}), newRole('berta', { memberOf: ['crew'] })];
    const { door, shop, split, arrive } = await beginMove(roles);
    const before = door.access.roles.get('berta') as Role;
    await door.access.record(() => [{ name: 'berta', before, after: { ...before, memberOf: [] } }]);
    split(new TestServers([{ node: 2, socketPath: `${server.socketPath}.not-yet` } as RealServer]));
    server.sql('REVOKE crew FROM berta');
    await expect.poll(() => shop.revocations.holds('berta'), WAIT).toBe(false);
    await arrive();
    expect(shop.revocations.holds('berta')).toBe(true);
  });
});
