/** Programs that pass on plain PostgreSQL pass under default pooling. Environment: DIFFERENTIAL_SEED draws other sessions. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { message, query } from '../../src/doors/postgres/protocol/messages.ts';
import { RawClient } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  postgresProgram,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { RealClock } from '../../src/node/real-clock.ts';

const SEED = Number(process.env['DIFFERENTIAL_SEED'] ?? '1');
const POOL_SIZE = 8;
const SCHEMA = `CREATE TABLE t (id serial, who text); GRANT ALL ON t, t_id_seq TO PUBLIC;
  CREATE FUNCTION become(name text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', name, false)$$;
  CREATE FUNCTION try_lock() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(2)';
  CREATE FUNCTION step_down() RETURNS void LANGUAGE plpgsql AS 'BEGIN SET ROLE low; END'`;
/** Each is one request that leaves no transaction open. */
const STEPS =
  `SET work_mem = '#MB'|RESET work_mem|SET app.tenant = '#'|SELECT become('#')|RESET ALL|SET synchronous_commit = remote_apply
  SET ROLE low|RESET ROLE|SELECT step_down()|SET ROLE nobody|SET log_statement = 'ddl'|SET SESSION AUTHORIZATION low|RESET SESSION AUTHORIZATION
  CREATE TEMP TABLE mine AS SELECT # AS n|SELECT n FROM mine|DROP TABLE mine|DISCARD ALL
  SELECT pg_try_advisory_lock(1)|SELECT try_lock()|SELECT pg_advisory_unlock_all()
  DECLARE c CURSOR WITH HOLD FOR SELECT generate_series(1, 3)|FETCH c|CLOSE c|PREPARE p AS SELECT #|EXECUTE p|DEALLOCATE p
  LISTEN a|LISTEN b|UNLISTEN a|UNLISTEN *|NOTIFY a, '#'|NOTIFY b, '#'|NOTIFY a, '#'|LISTEN a; NOTIFY a, 'own #'|DO 'BEGIN LISTEN b; END'`
    .split(/\||\n/)
    .map((step) => step.trim());
const STATE = `SELECT current_user, session_user, current_setting('work_mem') AS a, current_setting('log_statement') AS b,
  current_setting('synchronous_commit') AS c, nullif(current_setting('app.tenant', true), '') AS d`;

describe.skipIf(!hasPostgres)(`the gateway beside plain PostgreSQL${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;

  beforeAll(async () => {
    primary = await RealServer.primary(1);
    primary.sql('CREATE DATABASE plain');
    primary.sql('CREATE ROLE low; CREATE ROLE app LOGIN');
    servers = new TestServers([primary, await RealServer.standby(2, primary), await RealServer.standby(3, primary)]);
    door = await startGateway(servers, { authentication: false, limits: { pool_max: POOL_SIZE } });
    for (const database of ['postgres', 'plain']) {
      const client = new pg.Client({ host: primary.folder, user: 'postgres', database });
      await client.connect();
      await client.query(SCHEMA);
      await client.end();
    }
  }, 120_000);

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  async function open(config: pg.ClientConfig = { host: '127.0.0.1', port: door.port, database: 'postgres' }) {
    const client = new pg.Client({ user: 'postgres', ...config });
    const heard: string[] = [];
    client.on('notification', ({ channel, payload }) => heard.push(`${channel} ${payload}`));
    client.on('notice', ({ message: text }) => heard.push(`notice ${text}`));
    client.on('error', (error) => heard.push(`end ${(error as pg.DatabaseError).code}`));
    await client.connect();
    onTestFinished(() => client.end());
    const ask = (sql: string): Promise<unknown> =>
      client.query(sql).then(
        (results) => [results].flat().map(({ command, rows }) => [command, rows]),
        ({ code }) => code,
      );
    return { client, heard, ask };
  }
  const several = (count: number, config?: pg.ClientConfig) =>
    Promise.all(Array.from({ length: count }, () => open(config)));

  test('random sessions get the same results, errors and notifications', async () => {
    const prng = new Prng(SEED);
    const [ours, theirs] = [await several(3), await several(3, { host: primary.folder, database: 'plain' })];
    const log: string[] = [];
    for (let count = 1; count <= 500; count += 1) {
      const at = prng.below(ours.length);
      const step = (STEPS[prng.below(STEPS.length)] as string).replace('#', String(count));
      const forms = [
        [step],
        [step],
        [step],
        ['BEGIN', step, 'COMMIT'],
        ['BEGIN', step, 'ROLLBACK'],
        [`${step}; SELECT 1 / 0`],
      ];
      for (const sql of [...(forms[prng.below(forms.length)] as string[]), STATE]) {
        if (sql !== STATE) log.push(`${at}: ${sql}`);
        expect(await ours[at]?.ask(sql), log.slice(-40).join('\n')).toEqual(await theirs[at]?.ask(sql));
      }
      // An idle backend sends its notifications before it answers.
      for (const { ask } of theirs) await ask('SELECT 1');
      const heard = (sessions: typeof ours) => sessions.map((session) => session.heard.toSorted());
      await expect
        .poll(() => heard(ours), { interval: 2, timeout: 20_000, message: log.slice(-40).join('\n') })
        .toEqual(heard(theirs));
    }
  }, 180_000);

  test('lastval() and currval() follow an INSERT, also with more clients than connections', async () => {
    // Connections are kept for a time, which a slow machine must not use up.
    const still = vi.spyOn(RealClock.prototype, 'monotonic_ms').mockReturnValue(door.now_ms);
    onTestFinished(() => still.mockRestore());
    for (const count of [POOL_SIZE / 4, 3 * POOL_SIZE]) {
      const work = async (): Promise<void> => {
        for (let round = 0; round < 5; round += 1) {
          const client = new pg.Client({ host: '127.0.0.1', port: door.port, user: 'postgres' });
          await client.connect();
          try {
            const { rows } = await client.query('INSERT INTO t DEFAULT VALUES RETURNING id');
            expect((await client.query("SELECT lastval()::int AS id WHERE currval('t_id_seq') > 0")).rows).toEqual(
              rows,
            );
          } finally {
            await client.end();
          }
        }
      };
      await Promise.all(Array.from({ length: count }, work));
    }
  });

  test('SET ROLE holds no connection, and outlasts a change of primary', async () => {
    const sessions = await several(2 * POOL_SIZE);
    for (const { client } of sessions) await client.query('SET ROLE low');
    await door.quiesce(20_000);
    servers.set('serving', { epoch: servers.view().epoch + 1 });
    for (const { client } of sessions)
      expect((await client.query('SELECT current_user AS name')).rows).toEqual([{ name: 'low' }]);
  });

  test('a role that a pinned session took unseen moves with it', async () => {
    await (await open()).client.query('GRANT low TO app');
    const { client } = await open({ host: '127.0.0.1', port: door.port, user: 'app', database: 'template1' });
    await client.query("PREPARE step_down AS SELECT set_config('role', 'low', false)");
    await client.query('EXECUTE step_down');
    await client.query('DEALLOCATE step_down');
    await expect.poll(() => door.poolRows().some((row) => row.clientsPinned > 0), { timeout: 20_000 }).toBe(false);
    await door.quiesce(20_000);
    servers.set('serving', { epoch: servers.view().epoch + 1 });
    expect((await client.query('SELECT current_user AS name')).rows).toEqual([{ name: 'low' }]);
  });

  test('from its first notification on, a listener gets each one once', async () => {
    const sender = await open({ host: primary.folder, database: 'postgres' });
    await sender.client.query('SET synchronous_commit = off');
    let isSending = true;
    const sending = (async () => {
      for (let count = 1; isSending; count += 1) await sender.client.query(`NOTIFY counted, '${count}'`);
    })();
    try {
      for (let round = 0; round < 3; round += 1) {
        const { client, heard } = await open();
        for (const sql of ['LISTEN counted; COMMIT; SELECT pg_sleep(0.05)', 'UNLISTEN *; LISTEN counted']) {
          await client.query(sql);
          const enough = heard.length + 5;
          await expect.poll(() => heard.length, { timeout: 20_000 }).toBeGreaterThan(enough);
        }
        await client.query('UNLISTEN *');
        const numbers = heard.filter((text) => text.startsWith('counted')).map((text) => Number(text.slice(8)));
        expect(numbers.filter((number, at) => at > 0 && number !== (numbers[at - 1] as number) + 1)).toEqual([]);
      }
    } finally {
      isSending = false;
      await sending;
    }
  });

  test('an UNLISTEN that has failed is not taken for the next one', async () => {
    const { ask, heard } = await open();
    await ask('LISTEN kept; LISTEN other');
    for (const sql of ['BEGIN; SAVEPOINT s', 'SELECT 1 / 0; UNLISTEN kept', 'ROLLBACK TO s; UNLISTEN other; COMMIT'])
      await ask(sql);
    await ask('NOTIFY other; NOTIFY kept');
    await expect.poll(() => heard, { timeout: 20_000 }).toEqual(['kept ']);
  });

  test('a listener that may have missed something is ended', async () => {
    const { ask, heard } = await open();
    await ask('LISTEN news');
    await door.quiesce(20_000);
    servers.set('serving', { epoch: servers.view().epoch + 1 });
    await expect.poll(() => heard[0], { timeout: 20_000 }).toBe('end 57P01');
  });

  test('what is sent right before Terminate is run', async () => {
    for (let count = 0; count < 2 * POOL_SIZE; count += 1) {
      const { socket } = await RawClient.open(door.port);
      socket.end(
        Buffer.concat([query("INSERT INTO t (who) SELECT 'gone' FROM pg_sleep(0.05)"), message(Client.terminate)]),
      );
    }
    const { client } = await open();
    const count = async () => (await client.query("SELECT FROM t WHERE who = 'gone'")).rowCount;
    await expect.poll(count, { timeout: 20_000 }).toBe(2 * POOL_SIZE);
  });

  test('a role needs no right to read pg_roles', async () => {
    const { client } = await open();
    await client.query('REVOKE SELECT ON pg_roles FROM PUBLIC');
    const { ask } = await open({ host: '127.0.0.1', port: door.port, user: 'app', database: 'postgres' });
    expect(await ask('SELECT 1 AS n')).toEqual([['SELECT', [{ n: 1 }]]]);
  });

  test('synchronous_commit may be raised, and stays lowered by no means', async () => {
    const { client, ask, heard } = await open();
    await client.query('ALTER ROLE app SET synchronous_commit = on');
    await client.query('SELECT set_config($1, $2, false)', ['synchronous_commit', 'off']);
    expect(await ask('SHOW synchronous_commit')).toEqual([['SHOW', [{ synchronous_commit: 'on' }]]]);
    await client.query("CREATE FUNCTION quick() RETURNS void LANGUAGE sql AS 'SET LOCAL synchronous_commit = off'");
    expect(heard).toEqual([]);
  });

  test('the workers of pg_dump read one standby', async () => {
    // Otherwise only the standby that was asked first is known to have caught up.
    for (const node of [2, 3]) servers.replayed.set(node, 2n ** 60n);
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-dump-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const place = ['-h', '127.0.0.1', '-p', String(door.readPort), '-U', 'postgres', 'postgres'];
    const { stderr } = await promisify(execFile)(postgresProgram('pg_dump'), [
      '-j4',
      '-Fd',
      '-f',
      join(folder, 'dump'),
      ...place,
    ]);
    expect(stderr).toBe('');
  });
});
