import pg from 'pg';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { ask, describe, RawClient } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

test.skipIf(!hasPostgres)(`a read that waits for a dead standby goes elsewhere${needsPostgres}`, async () => {
  const primary = await RealServer.primary(1);
  const standby = await RealServer.standby(2, primary);
  const servers = new TestServers([primary, standby]);
  onTestFinished(() => servers.stop());
  const door = await startGateway(servers, { authentication: false });
  onTestFinished(() => door.stop());
  servers.set('serving', { down: [2] });
  const client = new pg.Client({ host: '127.0.0.1', port: door.readPort, user: 'postgres' });
  await client.connect();
  onTestFinished(() => client.end());

  await standby.stop();
  servers.replayed.set(2, 1n << 50n);
  servers.set('serving', { down: [] });
  const connect = vi.spyOn(servers, 'connect');
  const read = client.query('SELECT 1 AS n');
  await expect.poll(() => connect.mock.calls.filter(([node]) => node === 2).length).toBeGreaterThan(2);
  servers.set('serving', { down: [2] });
  expect((await read).rows).toEqual([{ n: 1 }]);
});

test.skipIf(!hasPostgres)(`a cancelled commit on the read port counts as load no more${needsPostgres}`, async () => {
  const primary = await RealServer.primary(1);
  onTestFinished(() => primary.stop());
  const door = await startGateway(new TestServers([primary]), { authentication: false });
  onTestFinished(() => door.stop());
  const client = await RawClient.open(door.readPort);
  const { routes } = door.databaseOf('postgres');
  const [begins, ends] = [vi.spyOn(routes, 'readBegins'), vi.spyOn(routes, 'readEnds')];
  primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'lost'; SELECT pg_reload_conf()");
  await expect.poll(() => primary.sql('CHECKPOINT; SHOW synchronous_standby_names')).toBe('lost');
  client.send(ask("SELECT pg_logical_emit_message(true, 'test', '')"));
  const waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query ~ '''test'''";
  await expect.poll(() => primary.sql(waiting)).toBe('1');
  door.clusterSessions.cancel(client.processId, client.key);
  expect((await client.ended()).map(describe)).toContain('E08007 ');
  expect(ends.mock.calls).toEqual(begins.mock.calls);
});
