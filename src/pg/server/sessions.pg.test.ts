import { describe, expect, test } from 'vitest';
import { binaries, needsPostgres, PATIENCE, useServers } from './postgres.test-support.ts';
import { Sessions } from './sessions.ts';

describe.skipIf(needsPostgres !== '')(`the node's own sessions${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('run no function of a user, also when it fits better than PostgreSQL itself has', async () => {
    const server = await rig.primary('a');
    // PostgreSQL's own takes a name, and the type of a text in quotes is not said.
    await server.query(
      "CREATE FUNCTION public.shobj_description(oid, text) RETURNS text LANGUAGE sql AS $$ SELECT 'a user' $$",
    );
    const asked = "SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = 'postgres'";
    expect(await server.query(asked)).toEqual([['a user']]);
    const sessions = new Sessions(server.socketPath, binaries?.majorVersion ?? 0);
    for (const ask of [sessions.look, sessions.work, sessions.once]) {
      expect(await ask.call(sessions, asked)).toEqual([[null]]);
    }
    sessions.close();
  });

  test('take no role, library or timeout that users have set for the database', async () => {
    const server = await rig.primary('a');
    const hasTimeout = server.majorVersion >= 17;
    const settings = ['role = owner', 'local_preload_libraries = missing', 'session_preload_libraries = missing'];
    if (hasTimeout) settings.push('transaction_timeout = 1');
    await server.query('CREATE ROLE owner');
    for (const setting of settings) await server.query(`ALTER DATABASE postgres SET ${setting}`);
    const sessions = new Sessions(server.socketPath, server.majorVersion);
    expect(await sessions.once('SELECT current_user FROM pg_sleep(0.05)')).toEqual([['postgres']]);
    sessions.close();
  });
});
