import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { PostgresDoor } from '../../doors/postgres/door.ts';
import { PASSWORD, startGateway } from '../../doors/postgres/gateway.test-support.ts';
import { hasPostgres, needsPostgres, RealServer, TestServers } from '../../doors/postgres/real-servers.test-support.ts';
import { WireClient } from '../../pg/server/wire-client.ts';
import { PostgresConnection, type PostgresConnectionOptions } from './postgres-connection.ts';

const HOST = '127.0.0.1';
const LOGIN = { user: 'postgres', database: 'postgres' };

function open(port: number, options: Partial<PostgresConnectionOptions> = {}): PostgresConnection {
  const connection = new PostgresConnection(HOST, port, { ...LOGIN, password: PASSWORD, ...options });
  onTestFinished(() => connection.close());
  return connection;
}

function sendAll(connection: PostgresConnection, ...queries: string[]): Promise<unknown[]> {
  return Promise.all(queries.map((sql) => connection.send(sql).catch((error: unknown) => error)));
}

test('the timeout covers the login, before which nothing is sent', async () => {
  const silent = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, HOST);
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const connection = open((silent.address() as AddressInfo).port, { timeout_ms: 20 });
  await expect(connection.send('SELECT 1')).rejects.toMatchObject({ sent: false, message: 'no answer within 20 ms' });
  expect(connection.lost).toBe(true);
});

describe.skipIf(!hasPostgres)(`a connection to the PostgreSQL door${needsPostgres}`, () => {
  let server: RealServer;
  let door: PostgresDoor;

  beforeAll(async () => {
    server = await RealServer.primary(1);
    door = await startGateway(new TestServers([server]));
  });

  afterAll(async () => {
    await door?.stop();
    await server?.stop();
  });

  test('a failed transaction is rolled back before the next query, which gets the rows of each statement', async () => {
    const replies = await sendAll(open(door.port), 'BEGIN; SELECT 1 / 0', 'SELECT 1, NULL; SELECT WHERE false');
    expect(replies).toMatchObject([{ severity: 'ERROR', sqlstate: '22012' }, [[['1', null]], []]]);
  });

  test('a refused login is the reply', async () => {
    expect(await open(door.port, { password: 'wrong' }).send('SELECT 1')).toMatchObject({ sqlstate: '28P01' });
  });

  test('a fatal error is the reply to its query, and the next one is not sent', async () => {
    const replies = await sendAll(open(door.port), 'SELECT pg_terminate_backend(pg_backend_pid())', 'SELECT 1');
    expect(replies).toMatchObject([{ severity: 'FATAL' }, { sent: false }]);
  });

  test('when the connection ends, only the query that has left counts as sent', async () => {
    const connection = open(door.port);
    const replies = sendAll(connection, 'SELECT pg_sleep(600)', 'SELECT 1');
    const sleepers = () => server.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
    await expect.poll(sleepers, { timeout: 30_000 }).toBe('1');
    connection.close();
    expect(await replies).toMatchObject([{ sent: true }, { sent: false }]);
  });

  test("the node's own connections give no password", async () => {
    await expect(WireClient.open(connect(door.port, HOST), LOGIN)).rejects.toThrow('asks for a password');
  });
});
