import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClusterClient } from '../../clients/redis/cluster-client.ts';
import { RespConnection } from '../../clients/redis/resp-connection.ts';
import { anyOne } from '../writes/write-load.ts';
import { CqlSession, connectCql } from './cql-session.ts';
import { NotDone } from './outcome.ts';
import { connectPostgres, PostgresSession } from './postgres-session.ts';
import { connectTo, Session } from './session.ts';

const timeout_ms = 200;

async function silentServer() {
  const server = createServer((socket) => socket.resume().on('error', () => undefined)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

test('sessions that are closed while they connect do not connect again', async () => {
  const endpoint = await silentServer();
  const options = { endpoints: () => [endpoint], prng: anyOne, timeout_ms };
  const connects = [vi.fn(connectTo), vi.fn(connectCql), vi.fn(connectPostgres)] as const;
  const redis = new Session({ ...options, connect: connects[0] });
  const cql = new CqlSession({ ...options, connect: connects[1] });
  const sql = new PostgresSession({ ...options, connect: connects[2] });
  const requests = [redis.transaction('k', [['GET', 'k']]), cql.execute('SELECT 1'), sql.execute('SELECT 1')];
  for (const session of [redis, cql, sql]) session.close();
  const outcomes = await Promise.allSettled(requests);
  expect(connects.map(({ mock }) => mock.calls.length)).toEqual([1, 1, 1]);
  for (const outcome of outcomes) expect(outcome).toMatchObject({ reason: expect.any(NotDone) });
});

test('nor does a cluster client', async () => {
  const connect = vi.fn(({ host, port }) => new RespConnection(host, port, { timeout_ms }));
  const client = new ClusterClient([await silentServer()], connect);
  const request = client.execute('k', 'GET', 'k');
  client.close();
  await expect(request).rejects.toThrow('closed');
  expect(connect).toHaveBeenCalledOnce();
});
