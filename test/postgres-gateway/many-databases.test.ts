/** Three gateways with default limits share a server with default limits, and their clients use more databases than fit into it. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { newRole } from '../../src/cluster/access/role.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway, TestNodes } from '../../src/doors/postgres/gateway.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

const NODES = [1, 2, 3];
const DATABASES = Array.from({ length: 36 }, (_, index) => `tenant${index}`);

describe.skipIf(!hasPostgres)(`many databases${needsPostgres}`, () => {
  let primary: RealServer;
  let doors: PostgresDoor[];
  const clients: pg.Client[] = [];

  beforeAll(async () => {
    primary = await RealServer.primary(1, 'max_connections = 100\nsuperuser_reserved_connections = 5');
    primary.sql('CREATE TABLE visits (n int); GRANT ALL ON visits TO PUBLIC', 'template1');
    primary.sql(DATABASES.map((name) => `CREATE DATABASE ${name} STRATEGY file_copy;`).join('\n'));
  });
  beforeEach(async () => {
    const nodes = new TestNodes(NODES);
    const roles = [newRole('app', { login: true })];
    const start = (node: number) =>
      startGateway(new TestServers([primary]), { authentication: false, router: nodes.router(node), roles });
    doors = await Promise.all(NODES.map(start));
  });
  afterEach(async () => {
    await Promise.all(clients.splice(0).map((client) => client.end()));
    await Promise.all(doors.map((door) => door.stop()));
  });
  afterAll(() => primary?.stop());

  async function open(config: pg.ClientConfig): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', user: 'app', ...config });
    client.on('error', () => undefined);
    await client.connect();
    clients.push(client);
    return client;
  }

  const places = (): pg.ClientConfig[] =>
    DATABASES.flatMap((database) => doors.map(({ port }) => ({ database, port })));
  const visit = async (place: pg.ClientConfig) => (await open(place)).query('INSERT INTO visits VALUES (1)');
  const refusals = (): number => doors.reduce((sum, { statistics }) => sum + statistics.serversFailed, 0);

  test('are visited one after the other, and the server refuses no connection', async () => {
    for (const place of places()) await visit(place);
    expect(refusals()).toBe(0);
  });

  test('are visited all at once by a superuser, who could take the places that are kept for the nodes', async () => {
    await Promise.all(places().map((place) => visit({ ...place, user: 'postgres' })));
    expect(refusals()).toBe(0);
  });

  test('one busy pool grows beyond the share of its node, and gives that back', async () => {
    const place = { port: doors[0]?.port ?? 0, database: DATABASES[0], user: 'postgres' };
    primary.sql(`ALTER DATABASE ${place.database} SET folkmoot.pool_size = 25`);
    const busy = await Promise.all(Array.from({ length: 25 }, () => open(place)));
    await Promise.all(busy.map((client) => client.query('BEGIN')));
    await Promise.all(busy.map((client) => client.query('COMMIT').then(() => client.end())));
    const count = `SELECT count(*) FROM pg_stat_activity WHERE datname = '${place.database}'`;
    await expect.poll(() => primary.sql(count), { interval: 500 }).toBe('20');
  });

  describe('pinned clients', () => {
    const database = DATABASES[1];
    const backends = (): number =>
      Number(primary.sql(`SELECT count(*) FROM pg_stat_activity WHERE datname = '${database}'`));

    async function pinned(port: number): Promise<pg.Client> {
      const client = await open({ database, port, user: 'postgres' });
      await client.query('SELECT pg_advisory_lock(pg_backend_pid())');
      return client;
    }

    test('leave their pool its size, to which it returns afterwards', async () => {
      const port = doors[0]?.port ?? 0;
      const holders: pg.Client[] = [];
      while (holders.length < 25) holders.push(await pinned(port));
      const busy = await Promise.all(Array.from({ length: 20 }, () => open({ database, port, user: 'postgres' })));
      await Promise.all(busy.map((client) => client.query('BEGIN')));
      expect(backends()).toBe(45);
      await Promise.all(holders.map((client) => client.query('SELECT pg_advisory_unlock_all(); BEGIN')));
      await Promise.all([...busy, ...holders].map((client) => client.query('COMMIT')));
      await expect.poll(backends, { interval: 500 }).toBeLessThanOrEqual(20);
    });

    test('of all nodes leave room for other pools, and the error names the pin', async () => {
      const refusals: unknown[] = [];
      const fill = async ({ port }: PostgresDoor): Promise<void> => {
        for (;;) await pinned(port);
      };
      await Promise.all(doors.slice(0, 2).map((door) => fill(door).catch((error) => refusals.push(error))));
      const refusal = {
        code: '53300',
        detail: expect.stringMatching(/pinned.*\d+ by a session advisory lock/),
        hint: expect.stringMatching(/pg_advisory_xact_lock.*max_connections/),
      };
      expect(refusals).toMatchObject([refusal, refusal]);
      expect(backends()).toBeGreaterThan(60);
      expect(backends()).toBeLessThanOrEqual(70);
      for (const { port } of doors.slice(0, 2)) await visit({ database: DATABASES[2], port });
      const place = { database: DATABASES[2], port: doors[2]?.port ?? 0 };
      const share = await Promise.all(Array.from({ length: 20 }, () => open(place)));
      await Promise.all(share.map((client) => client.query('BEGIN')));
      expect(doors.map(({ statistics }) => statistics.serversFailed)).toEqual([0, 0, 0]);
    });

    test('of one node leave places for the nodes themselves, although the other nodes then get busy', async () => {
      const [first, ...others] = doors.map(({ port }) => port);
      const count = "SELECT count(*) FROM pg_stat_activity WHERE datname LIKE 'tenant%'";
      for (let i = 0; i < 48; i += 1) await pinned(first ?? 0);
      for (const port of others) {
        const busy: pg.Client[] = [];
        while (busy.length < 30)
          busy.push(await open({ database: DATABASES[2 + (busy.length % 2)], port, user: 'postgres' }));
        for (const client of busy) client.query('BEGIN').catch(() => undefined);
        // Long enough to forget twice that the server is crowded.
        await sleep(5_000);
      }
      expect(doors.map(({ statistics }) => statistics.serversFailed)).toEqual([0, 0, 0]);
      // Each node may just be trying one more.
      expect(Number(primary.sql(count))).toBeLessThanOrEqual(92);
    });
  });

  test('a refusal of the server closes an idle connection', async () => {
    const port = doors[0]?.port ?? 0;
    for (const database of DATABASES.slice(0, 3)) await visit({ database, port });
    for (let hasRoom = true; hasRoom;)
      await open({ host: primary.folder, database: 'postgres' }).catch(() => (hasRoom = false));
    await visit({ database: DATABASES[3], port });
  });

  test("the question how full the server is runs no operator of a database's owner", async () => {
    const database = DATABASES.at(-2);
    primary.sql(
      `CREATE FUNCTION differs(oid, int) RETURNS bool LANGUAGE sql AS 'INSERT INTO visits VALUES (-1) RETURNING true';
      CREATE OPERATOR <> (LEFTARG = oid, RIGHTARG = int, FUNCTION = differs)`,
      database,
    );
    await visit({ database, port: doors[0]?.port ?? 0, user: 'postgres' });
    expect(primary.sql('SELECT count(*) FROM visits WHERE n < 0', database)).toBe('0');
  });

  test("a node's first listener gets a place on a server that others keep nearly full", async () => {
    const used = 'SELECT count(*) FROM pg_stat_activity WHERE datid IS NOT NULL';
    const client = await open({ database: DATABASES[0], port: doors[0]?.port ?? 0 });
    for (let count = Number(primary.sql(used)); count < 94; count += 1)
      await open({ host: primary.folder, database: 'postgres', user: 'postgres' });
    await client.query('LISTEN news');
    const heard = once(client, 'notification');
    primary.sql('NOTIFY news', DATABASES[0]);
    await heard;
  });

  test('listeners take the place of idle connections, and leave room for statements', async () => {
    let listening = 0;
    let refusal: unknown;
    for (const place of places()) {
      const client = await open(place);
      client.on('error', (error) => (refusal ??= error));
      // The transaction is acknowledged before its session ends.
      await client.query('LISTEN news');
      await client.query('SELECT').catch((error) => (refusal ??= error));
      if (refusal !== undefined) break;
      listening += 1;
    }
    expect(refusal).toMatchObject({ code: '53300', message: expect.stringContaining('LISTEN') });
    expect(listening).toBeGreaterThan(60);
    for (const { port } of doors) await visit({ database: DATABASES.at(-1), port });
  });
});
