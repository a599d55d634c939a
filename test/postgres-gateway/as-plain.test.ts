/** Programs that pass on plain PostgreSQL pass under default pooling. Environment: DIFFERENTIAL_SEED draws other sessions. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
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
import {
  bind,
  describeStatement,
  execute,
  flush,
  parse,
  RawClient,
  sync,
} from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  postgresProgram,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { SessionSettings } from '../../src/doors/postgres/session/settings.ts';
import { RealClock } from '../../src/node/system/real-clock.ts';

const SEED = Number(process.env['DIFFERENTIAL_SEED'] ?? '1');
const POOL_SIZE = 8;
const SCHEMA = `CREATE TABLE t (id serial, who text); GRANT ALL ON t, t_id_seq TO PUBLIC;
  CREATE FUNCTION become(name text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', name, false)$$;
  CREATE FUNCTION try_lock() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_lock(2)';
  CREATE FUNCTION step_down() RETURNS void LANGUAGE plpgsql AS 'BEGIN SET ROLE low; END';
  CREATE EXTENSION IF NOT EXISTS pg_trgm; SELECT pg_replication_origin_create(current_database());
  CREATE FUNCTION replicate() RETURNS void LANGUAGE sql AS 'SELECT pg_replication_origin_session_setup(current_database())';
  GRANT EXECUTE ON FUNCTION pg_replication_origin_session_is_setup TO PUBLIC`;
/** Each is one request that leaves no transaction open. */
const STEPS =
  `SET work_mem = '#MB'|RESET work_mem|SET app.tenant = '#'|SELECT become('#')|RESET ALL|SET synchronous_commit = remote_apply
  SET ROLE low|RESET ROLE|SELECT step_down()|SET ROLE nobody|SET log_statement = 'ddl'|SET SESSION AUTHORIZATION low|RESET SESSION AUTHORIZATION
  CREATE TEMP TABLE mine AS SELECT # AS n|SELECT n FROM mine|DROP TABLE mine|DISCARD ALL
  SELECT pg_try_advisory_lock(1)|SELECT try_lock()|SELECT pg_advisory_unlock_all()
  DECLARE c CURSOR WITH HOLD FOR SELECT generate_series(1, 3)|FETCH c|CLOSE c|PREPARE p AS SELECT #|EXECUTE p|DEALLOCATE p
  LISTEN a|LISTEN b|UNLISTEN a|UNLISTEN *|NOTIFY a, '#'|NOTIFY b, '#'|NOTIFY a, '#'|LISTEN a; NOTIFY a, 'own #'|DO 'BEGIN LISTEN b; END'
  EXPLAIN (ANALYZE, COSTS off, TIMING off, SUMMARY off) CREATE TEMP TABLE mine AS SELECT # AS n|SELECT public.set_limit(0.#)
  SET search_path = 'pg_temp', public|RESET search_path|CREATE TABLE mine AS SELECT # AS n|SET SESSION AUTHORIZATION DEFAULT
  -- a comment\rSET work_mem = '#MB'|SET standard_conforming_strings = off|SELECT 'it\\'s'; SET work_mem = '#MB'
  SELECT pg_replication_origin_session_setup(current_database())|SELECT replicate()|SELECT pg_replication_origin_session_reset()`
    .split(/\||\n/)
    .map((step) => step.trim());
const STATE = `SELECT current_user, session_user, current_setting('work_mem') AS a, current_setting('log_statement') AS b,
  current_setting('synchronous_commit') AS c, nullif(current_setting('app.tenant', true), '') AS d,
  public.show_limit(), pg_replication_origin_session_is_setup(), to_regclass('pg_temp.mine') IS NULL AS e`;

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

  async function handOver(): Promise<void> {
    await door.quiesce(20_000);
    for (const pool of door.first.pools.values())
      for (const { usedBy, served } of [...pool.connections])
        if (usedBy && !served) pool.clientGone(usedBy, SessionSettings.none);
  }

  test('random sessions get the same results, errors and notifications', async () => {
    const prng = new Prng(SEED);
    const [ours, theirs] = [await several(3), await several(3, { host: primary.folder, database: 'plain' })];
    const log: string[] = [];
    for (let count = 1; count <= 500; count += 1) {
      const at = prng.below(ours.length);
      const step = (STEPS[prng.below(STEPS.length)] as string).replace('#', String(count));
      // Each session gets a cleaned backend next, so what the gateway has missed is lost at once.
      if (prng.chance(0.5)) await handOver();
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
      // The pool remembers such calls while it has neither clients nor connections.
      const pools = [...door.first.pools.values()];
      const isEmptied = (pool: (typeof pools)[number]) => {
        pool.spare();
        return pool.size + pool.sessions === 0;
      };
      await expect.poll(() => pools.every(isEmptied), { timeout: 20_000 }).toBe(true);
      expect(pools.map(({ isUnused }) => isUnused)).toContain(false);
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

  test('a password is not sent to PostgreSQL in one request with an EXPLAIN', async () => {
    const [session] = await several(1, { host: '127.0.0.1', port: door.port, user: 'postgres', database: 'postgres' });
    const { client } = session as { client: pg.Client };
    for (const sql of [
      "CREATE ROLE explained PASSWORD 'secret'",
      "DO $$ BEGIN CREATE ROLE explained PASSWORD 'secret'; END $$",
      "CREATE SUBSCRIPTION s CONNECTION 'postgresql://a:secret@127.0.0.1:1/b' PUBLICATION p WITH (connect = false)",
    ])
      await expect(client.query(`${sql}; EXPLAIN SELECT 1`), sql).rejects.toMatchObject({ code: '0A000' });
    await client.query("CREATE TEMP TABLE logins (password text); EXPLAIN SELECT FROM logins WHERE password = 'a'");
  });

  test('a role that asks for it finds the address of each client in a setting, on a backend that they share', async () => {
    primary.sql(`CREATE ROLE audited LOGIN; ALTER ROLE audited SET folkmoot.pool_size = 1;
      ALTER ROLE audited SET folkmoot.client_addr = ''`);
    const addresses = ['127.0.0.7', '127.0.0.8'];
    const open = async (user: string, localAddress: string) => {
      const socket = new Socket();
      const dial = socket.connect.bind(socket);
      Object.assign(socket, { connect: (port: number, host: string) => dial({ port, host, localAddress }) });
      const client = new pg.Client({
        host: '127.0.0.1',
        port: door.port,
        user,
        database: 'postgres',
        stream: () => socket,
      });
      onTestFinished(() => client.end());
      await client.connect();
      return client;
    };
    const addressOf = async (client: pg.Client) =>
      (await client.query("SELECT current_setting('folkmoot.client_addr', true) AS address")).rows[0].address;
    const clients = await Promise.all(addresses.map((address) => open('audited', address)));
    for (const sql of ['SELECT 1', "SET work_mem = '5MB'", 'RESET ALL', 'DISCARD ALL']) {
      for (const client of clients) await client.query(sql);
      expect(await Promise.all(clients.map(addressOf)), sql).toEqual(addresses);
    }
    expect(await addressOf(await open('postgres', '127.0.0.7'))).toBe(null);
  });

  test('a notification has the process id that its sender knows, also when the backend changes hands', async () => {
    primary.sql('CREATE ROLE narrow LOGIN; ALTER ROLE narrow SET folkmoot.pool_size = 1');
    const sessions = await several(3, { host: '127.0.0.1', port: door.port, user: 'narrow', database: 'postgres' });
    const [listener, , asker] = sessions.map(({ client }) => client) as [pg.Client, pg.Client, pg.Client];
    const matches: boolean[] = [];
    listener.on('notification', ({ processId, payload }) => matches.push(payload === String(processId)));
    await listener.query('LISTEN ids');
    const notify = async ({ client }: { client: pg.Client }) => {
      const sql =
        client === asker
          ? "SELECT pg_backend_pid(), pg_notify('ids', pg_backend_pid()::text)"
          : `NOTIFY ids, '${Reflect.get(client, 'processID')}'`;
      for (let count = 0; count < 30; count += 1) await client.query(sql);
    };
    await Promise.all(sessions.map(notify));
    await expect.poll(() => matches.length).toBe(90);
    expect(matches).not.toContain(false);
  });

  test('the shared listener forgets a channel that nobody listens to', async () => {
    const { ask } = await open();
    for (const sql of ['LISTEN stays; LISTEN job', 'UNLISTEN job']) await ask(sql);
    const queries = () => primary.sql("SELECT query FROM pg_stat_activity WHERE application_name = 'folkmoot'");
    await expect.poll(queries).toContain('UNLISTEN "job"');
  });

  test("Npgsql's reset pins nobody", async () => {
    const { client } = await open();
    const before = { ...door.statistics.pinned };
    await client.query('SET SESSION AUTHORIZATION DEFAULT; RESET ALL; CLOSE ALL; UNLISTEN *; DISCARD TEMP');
    await client.query('SELECT');
    expect(door.statistics.pinned).toEqual(before);
  });

  test('a new client is told a changed setting of the server', async () => {
    const greeting = async () => {
      const client = await RawClient.open(door.port);
      client.close();
      return client.greeting.map(({ bytes }) => bytes).join();
    };
    expect(await greeting()).not.toContain('Asia/Tokyo');
    primary.sql("ALTER SYSTEM SET timezone = 'Asia/Tokyo'; SELECT pg_reload_conf()");
    await expect.poll(() => primary.sql('SHOW timezone')).toBe('Asia/Tokyo');
    expect(await greeting()).toContain('Asia/Tokyo');
  });

  test.each(['', 'named'])('a lone read does not fail for the lock of its own Parse: "%s"', async (name) => {
    // The gateway keeps the sessions of pg_dump on a standby, however slow that is.
    const reader = await RawClient.open(door.readPort, { application_name: 'pg_dump' });
    onTestFinished(() => reader.close());
    reader.send(parse(name, 'SELECT count(*) FROM t'), describeStatement(name), flush);
    await reader.until('T');
    primary.sql('TRUNCATE t');
    expect(await reader.ask(bind(name), execute, sync)).toBe('2DCZ');
  });

  test('the read port serves a role whose default isolation is serializable', async () => {
    primary.sql(`CREATE ROLE strict LOGIN; ALTER ROLE strict SET default_transaction_isolation = serializable;
      ALTER ROLE strict SET folkmoot.pool_size = 1`);
    const place = { host: '127.0.0.1', port: door.readPort, database: 'postgres', application_name: 'pg_dump' };
    await (await open(place)).client.query('SELECT');
    const sessions = await several(2, { ...place, user: 'strict' });
    for (const { ask } of [...sessions, ...sessions]) {
      const sql =
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SET search_path = 'a'; SELECT pg_is_in_recovery() AS is; COMMIT";
      expect(await ask(sql)).toContainEqual(['SELECT', [{ is: true }]]);
    }
  });

  test('the read port refuses writes where it leads to the primary', async () => {
    const alone = await startGateway(new TestServers([primary]), { authentication: false });
    onTestFinished(() => alone.stop());
    const { ask } = await open({ host: '127.0.0.1', port: alone.readPort, database: 'postgres' });
    for (const wish of [
      'BEGIN READ WRITE',
      'BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ /* and */ WRITE',
      'BEGIN; SET LOCAL transaction_read_only = 0',
      'BEGIN; RESET transaction_read_only',
      'SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE; COMMIT',
      "SET default_transaction_read_only TO 'off'; COMMIT",
      "SELECT set_config('default_transaction_read_only', 'f', false); COMMIT",
      "SELECT set_config('default_transaction_read_only', false::text, false); COMMIT",
      'RESET ALL; COMMIT',
    ]) {
      expect(await ask(`${wish}; INSERT INTO t DEFAULT VALUES`), wish).toBe('25006');
      await ask('ROLLBACK');
    }
    await ask("SELECT set_config(lower('default_transaction_read_only'), 'off', false)");
    expect(await ask('INSERT INTO t DEFAULT VALUES')).toBe('25006');
    expect(await ask("SELECT 'BEGIN READ WRITE' AS text")).toEqual([['SELECT', [{ text: 'BEGIN READ WRITE' }]]]);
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
