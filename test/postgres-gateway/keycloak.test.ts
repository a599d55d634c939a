/** Keycloak with the door as its database. It lowers `synchronous_commit` before it stores a session. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { PASSWORD, startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { hasPostgres, RealServer, TestServers } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freePorts } from '../support/ports.ts';
import { KEYCLOAK } from '../support/probes.ts';
import { needs, Program } from '../support/programs.ts';

const isHere = hasPostgres && KEYCLOAK !== '';

async function startKeycloak(databasePort: number): Promise<string> {
  const { admin: port } = await freePorts();
  const keycloak = new Program('env', [
    'JAVA_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms512m -Xmx1g',
    // It would look for SSSD on the machine's message bus.
    `DBUS_SYSTEM_BUS_ADDRESS=unix:path=${join(KEYCLOAK, 'no-bus')}`,
    ...[join(KEYCLOAK, 'bin', 'kc.sh'), 'start', '--optimized', '--cache=local', '--hostname-strict=false'],
    ...['--http-enabled=true', '--http-host=127.0.0.1', `--http-port=${port}`],
    ...[
      `--db-url=jdbc:postgresql://127.0.0.1:${databasePort}/keycloak`,
      '--db-username=postgres',
      `--db-password=${PASSWORD}`,
    ],
    ...['--bootstrap-admin-username=admin', '--bootstrap-admin-password=admin'],
  ]);
  onTestFinished(async () => {
    keycloak.process.kill();
    await keycloak.ended;
  });
  await keycloak.printed(/Listening on/);
  const url = `http://127.0.0.1:${port}`;
  // It listens before it has made its tables.
  await expect
    .poll(async () => (await fetch(`${url}/realms/master`)).status, { timeout: 400_000, interval: 500 })
    .toBe(200);
  return url;
}

test.skipIf(!isHere)(`Keycloak makes its tables, and logs users in and out${needs(isHere, 'KEYCLOAK')}`, async () => {
  const primary = await RealServer.primary(1);
  onTestFinished(() => primary.stop());
  primary.sql('CREATE DATABASE keycloak');
  const door = await startGateway(new TestServers([primary]));
  onTestFinished(() => door.stop());
  const url = await startKeycloak(door.port);

  const post = (path: string, form: Record<string, string>): Promise<Response> =>
    fetch(`${url}/realms/master/protocol/openid-connect/${path}`, {
      method: 'POST',
      body: new URLSearchParams({ client_id: 'admin-cli', ...form }),
    });
  const logIn = async (username: string, password: string) => {
    const answer = await post('token', { grant_type: 'password', username, password });
    expect(answer.status).toBe(200);
    return (await answer.json()) as { access_token: string; refresh_token: string };
  };

  const admin = await logIn('admin', 'admin');
  const made = await fetch(`${url}/admin/realms/master/users`, {
    method: 'POST',
    headers: { authorization: `Bearer ${admin.access_token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ username: 'anna', enabled: true, credentials: [{ type: 'password', value: 'annas' }] }),
  });
  expect(made.status).toBe(201);

  const { refresh_token } = await logIn('anna', 'annas');
  expect(primary.sql('SELECT count(*) FROM offline_user_session', 'keycloak')).toBe('2');
  const refresh = async () => (await post('token', { grant_type: 'refresh_token', refresh_token })).status;
  expect(await refresh()).toBe(200);
  expect((await post('logout', { refresh_token })).status).toBe(204);
  expect(await refresh()).toBe(400);
});
