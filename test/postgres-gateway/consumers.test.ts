/** Replication connections through a gateway, to one server. */
import { once } from 'node:events';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

let primary: RealServer;
let servers: TestServers;
let door: PostgresDoor;
let majorVersion: number;

async function consumer(user = 'postgres'): Promise<pg.Client> {
  const config = { host: '127.0.0.1', port: door.port, user, database: 'postgres', replication: 'database' };
  const client = new pg.Client(config);
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => void client.connection.stream.destroy());
  return client;
}

/** Resolves with 'streams', or with the code of the error. */
function stream(client: pg.Client, slot: string): Promise<string> {
  const command = `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names 'p')`;
  const begun = once(client.connection, 'replicationStart').then(() => 'streams');
  return Promise.race([begun, client.query(command).catch(({ code }) => code)]);
}

describe.skipIf(!hasPostgres)(`a consumer${needsPostgres}`, () => {
  beforeAll(async () => {
    primary = await RealServer.primary(1);
    primary.sql('ALTER SYSTEM SET wal_level = logical; ALTER SYSTEM SET max_wal_senders = 20');
    primary.signal('SIGINT');
    await primary.ended();
    await primary.start();
    majorVersion = Math.floor(Number(primary.sql('SHOW server_version_num')) / 10_000);
    primary.sql('CREATE ROLE dora LOGIN REPLICATION');
    servers = new TestServers([primary]);
    door = await startGateway(servers, { authentication: false });
  }, 120_000);

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  test('streams a temporary slot', async () => {
    const client = await consumer();
    await client.query('CREATE_REPLICATION_SLOT passing TEMPORARY LOGICAL pgoutput');
    expect(await stream(client, 'passing')).toBe('streams');
  });

  test('has its slot marked for copying, and a second one is told that the slot is in use', async () => {
    const client = await consumer();
    await client.query('CREATE_REPLICATION_SLOT shared LOGICAL pgoutput');
    expect(await stream(client, 'Shared')).toBe('streams');
    const marked = primary.sql(
      "SELECT to_jsonb(s) -> 'failover' FROM pg_replication_slots s WHERE slot_name = 'shared'",
    );
    expect(marked).toBe(majorVersion >= 17 ? 'true' : '');
    expect(await stream(await consumer(), '"shared"')).toBe('55006');
  });

  test.each(['REVOKE ALL ON SCHEMA public FROM dora', 'ALTER ROLE dora CREATEDB'])('is refused %s', async (sql) => {
    await expect((await consumer()).query(sql)).rejects.toMatchObject({ code: '0A000' });
  });

  test('does not begin to stream after its role has lost REPLICATION', async () => {
    const client = await consumer('dora');
    await client.query('CREATE_REPLICATION_SLOT late LOGICAL pgoutput');
    primary.sql('ALTER ROLE dora NOREPLICATION');
    expect(await stream(client, 'late')).toBe('42501');
  });

  test('waits for a primary that opens', async () => {
    const check = vi.spyOn(door.first.admissions, 'check');
    servers.set('failing-over', { primary: 0, upcoming: 1, epoch: 2 });
    const outcome = consumer().then(
      () => 'in',
      ({ code }) => code,
    );
    await vi.waitUntil(() => check.mock.calls.length > 0, { timeout: 60_000 });
    // Log-ins are checked in their order.
    await new Promise((answered) =>
      door.first.admissions.check({ kind: 'primary', user: 'postgres', database: 'postgres', answered }),
    );
    servers.set('serving', { primary: 1 });
    expect(await outcome).toBe('in');
  });
});
