/** What the gateway itself asks of PostgreSQL at a log-in, a SET and a DISCARD ALL, and that the short ways lose nothing. */
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { ServerConnection } from '../../src/doors/postgres/pool/server-connection.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { ask, bind, execute, parse, RawClient, sync } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { CommandTracker } from '../../src/doors/postgres/session/command-tracker.ts';
import { MAKE_CLEAN } from '../../src/doors/postgres/session/settings.ts';
import { NEUTRAL_SETTINGS } from '../../src/doors/postgres/sql/routines.ts';

const FULL_READING = "pg_settings WHERE source = 'session' AND name NOT IN";
/** A setting that the session has not set must not travel with it either, so the source counts. */
const STATE = `SELECT concat_ws(' ', current_user, nullif(current_setting('app.tenant', true), ''),
  nullif(current_setting('session.id', true), ''),
  string_agg(name || '=' || setting, ' ' ORDER BY name)) FROM pg_settings
  WHERE source IN ('session', 'client') AND name NOT LIKE 'transaction%'`;

const CHANGES = [
  "SET work_mem = '4MB'",
  "SET work_mem = '5MB'",
  "SET work_mem = 'wrong'",
  'SET work_mem = 8192',
  "SET work_mem = '0777'",
  'SET enable_sort TO false',
  'SET default_text_search_config = german',
  "SET search_path = 'user'",
  "SET sort_mem = '6MB'",
  "SET LOCAL work_mem = '7MB'",
  'SET work_mem TO DEFAULT',
  'RESET work_mem',
  "SELECT set_config('work_mem', NULL, false)",
  "SELECT set_config('work_mem', '8MB', false) WHERE false",
  "SET SESSION TIME ZONE 'Asia/Tokyo'",
  `SET "TimeZone" TO 'Europe/Paris'`,
  'RESET TIME ZONE',
  'SET datestyle = ymd',
  'SET datestyle = german',
  `SET search_path = "Größe", public`,
  "SET SCHEMA 'other'",
  "SET application_name = 'later'",
  'RESET application_name',
  "SET log_statement = 'ddl'",
  "SET app.tenant = 'red'",
  "SET session.id = '7'",
  "SELECT set_config('app.tenant', 'blue', false)",
  'RESET app.tenant',
  'SET ROLE helper',
  'RESET ROLE',
  'RESET ALL',
  'DISCARD ALL',
  'SELECT sets_lock_timeout()',
  'SELECT 1 / 0',
  'BEGIN',
  'SAVEPOINT s',
  'ROLLBACK TO s',
  'ROLLBACK',
  'COMMIT',
];

const extended = (sql: string): Buffer[] => [parse('', sql), bind(''), execute];

describe.skipIf(!hasPostgres)(`the gateway's own work${needsPostgres}`, () => {
  let server: RealServer;
  let door: PostgresDoor;
  const clients: RawClient[] = [];
  const work = vi.spyOn(ServerConnection.prototype, 'work');

  beforeAll(async () => {
    server = await RealServer.primary(1);
    server.sql(`CREATE ROLE helper; CREATE ROLE plain LOGIN IN ROLE helper; CREATE DATABASE with_function;
      CREATE EXTENSION pg_trgm`);
    server.sql(
      `CREATE FUNCTION sets_lock_timeout() RETURNS text LANGUAGE sql AS $$ SELECT set_config('lock_timeout', '9s', false) $$`,
      'with_function',
    );
    door = await startGateway(new TestServers([server]), { authentication: false, limits: { pool_max: 1 } });
  });

  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });

  afterAll(async () => {
    await door?.stop();
    await server?.stop();
  });

  async function open(parameters: Record<string, string> = {}, port: number | string = door.port): Promise<RawClient> {
    const client = await RawClient.open(port, parameters);
    clients.push(client);
    return client;
  }

  const countOf = (piece: string): number => work.mock.calls.filter(([sql]) => sql.includes(piece)).length;

  /** How often all settings are read after a request. The next one waits until that has ended. */
  async function fullReadings(session: RawClient, ...request: Buffer[]): Promise<number> {
    await session.ask(ask('SELECT'));
    work.mockClear();
    await session.ask(...request);
    await session.ask(ask('SELECT'));
    return countOf(FULL_READING);
  }

  test.each([
    'SET statement_timeout = 5000',
    "SET SESSION timezone TO 'Asia/Tokyo'; SET intervalstyle = iso_8601",
    "BEGIN; SET work_mem = '5MB'; COMMIT",
    'RESET work_mem',
    "SET app.tenant = 'red'",
    "SELECT set_config('app.tenant', 'red', false)",
    'DISCARD ALL',
  ])('reads only what is named after %s', async (sql) => {
    const session = await open({ application_name: 'named' });
    expect(await fullReadings(session, ask(sql))).toBe(0);
    if (!sql.includes(';')) expect(await fullReadings(session, ...extended(sql), sync)).toBe(0);
  });

  test.each([
    'RESET ALL',
    "SELECT set_config('work_mem', '5MB', false)",
    "BEGIN; SET work_mem = '5MB'; ROLLBACK",
    "SET work_mem = '5MB'; SELECT 1 / 0",
    "SET work_mem = '5MB'; DO $$ BEGIN SET lock_timeout = 5000; END $$",
  ])('reads all settings after %s', async (sql) => {
    expect(await fullReadings(await open(), ask(sql))).toBe(1);
  });

  /** The gateway's own queries on backends of clients, up to the end of one more statement. */
  async function ownQueries(session: RawClient, act: () => Promise<unknown>): Promise<string[]> {
    await session.ask(ask('SELECT'));
    work.mockClear();
    await act();
    await session.ask(ask('SELECT'));
    // The survey of functions goes by the clock.
    return work.mock.calls
      .filter(
        ([sql], at) =>
          (work.mock.contexts[at] as ServerConnection).user === 'plain' && !sql.startsWith(NEUTRAL_SETTINGS),
      )
      .map(([sql]) => sql);
  }

  test.each([
    ['SET statement_timeout = 5000', 'statement_timeout', '5s'],
    ["SET lock_timeout = 1; SET SESSION lock_timeout TO '2min'", 'lock_timeout', '2min'],
    ['SET enable_sort = FALSE', 'enable_sort', 'off'],
    ["SET TIME ZONE 'asia/tokyo'", 'timezone', 'Asia/Tokyo'],
    ["SET application_name = 'job 17'", 'application_name', 'job 17'],
    ["SET work_mem = '5MB'; RESET work_mem", 'work_mem', '4MB'],
  ])('asks nothing after %s', async (sql, name, value) => {
    const [session, other] = [await open({ user: 'plain' }), await open({ user: 'plain' })];
    const usual = await other.value(`SHOW ${name}`);
    expect(await ownQueries(session, () => session.ask(ask(sql)))).toEqual([]);
    expect(await other.value(`SHOW ${name}`)).toBe(usual);
    expect(await session.value(`SHOW ${name}`)).toBe(value);
  });

  test.each([
    "SET default_tablespace = ''",
    "SET work_mem = '0777'",
    "SET lc_time = E'\\x43'",
    "SET work_mem = '5MB'; SELECT",
    "SET work_mem = '5MB'; SET work_mem = 7000.5",
    'SET temp_tablespaces = pg_default',
    'SET default_text_search_config = german',
  ])('asks for the value after %s', async (sql) => {
    const session = await open({ user: 'plain' });
    expect(await ownQueries(session, () => session.ask(ask(sql)))).toEqual([expect.stringMatching(/^SHOW /)]);
  });

  test('DISCARD ALL and the settings of the log-in are one request, whose answers are those of PostgreSQL', async () => {
    const login = { user: 'plain', application_name: 'first', work_mem: '6MB' };
    const [session, direct] = [await open(login), await open(login, server.socketPath)];
    const requests = vi.spyOn(CommandTracker.prototype, 'repair');
    for (const texts of [
      ['DISCARD ALL'],
      ["SET application_name = 'later'; SET work_mem = '7MB'", 'DISCARD ALL;'],
      ["SET work_mem = '7MB'", 'DISCARD ALL wrong'],
      ['BEGIN', 'DISCARD ALL', 'ROLLBACK'],
      ['DISCARD ALL; SELECT'],
    ]) {
      for (const text of texts) expect(await session.ask(ask(text)), text).toBe(await direct.ask(ask(text)));
      expect(await session.ask(bind(''), sync)).toBe(await direct.ask(bind(''), sync));
      expect(await session.value(STATE)).toBe(await direct.value(STATE));
    }
    expect(requests.mock.results.filter(({ value }) => value)).toEqual([]);
    requests.mockRestore();
  });

  /** Until its backend has been cleaned. */
  async function leave(session: RawClient): Promise<void> {
    await session.ask(ask('SELECT'));
    work.mockClear();
    session.close();
    await vi.waitFor(() => expect(countOf(MAKE_CLEAN)).toBe(1), 10_000);
  }

  test('a client that connects as the last one did finds its settings there, and no others', async () => {
    const login = { user: 'plain', application_name: 'web', timezone: 'Asia/Tokyo' };
    const first = await open(login);
    await first.ask(ask("SET application_name = 'changed'; SET work_mem = '5MB'; SET ROLE helper"));
    await leave(first);
    work.mockClear();
    const second = await open(login);
    expect(await second.value(STATE)).toBe('plain TimeZone=Asia/Tokyo application_name=web');
    expect(countOf('SET "application_name"')).toBe(0);
    await leave(second);
    expect(await (await open({ user: 'plain' })).value(STATE)).toBe('plain');
  });

  test('a DateStyle that names no order does not get that of the last client', async () => {
    await leave(await open({ user: 'plain', datestyle: 'SQL, YMD' }));
    await open({ user: 'plain', datestyle: 'SQL, DMY' });
    expect(await (await open({ user: 'plain', datestyle: 'ISO' })).value('SHOW datestyle')).toBe('ISO, MDY');
  });

  test('a SET that was bound and has not run gives the session nothing', async () => {
    const session = await open({ user: 'plain' });
    await session.ask(parse('', "SET log_statement = 'all'"), bind(''), sync);
    await (await open({ user: 'plain' })).ask(ask('SELECT'));
    expect(await session.value(STATE)).toBe('plain');
  });

  test('the setting of an extension goes with its session', async () => {
    const session = await open();
    await session.ask(ask("SELECT similarity('a', 'b'); SET pg_trgm.similarity_threshold = 0.5"));
    expect(await (await open()).value('SHOW pg_trgm.similarity_threshold')).toBe('0.3');
    expect(await session.value('SHOW pg_trgm.similarity_threshold')).toBe('0.5');
  });

  test.each(['local.id', 'transaction.id'])('%s, set by a block, goes with its session', async (name) => {
    const session = await open();
    const shown = `SELECT coalesce(current_setting('${name}', true), '')`;
    await session.ask(ask(`DO $$ BEGIN SET ${name} = '7'; END $$`));
    expect(await (await open()).value(shown)).toBe('');
    expect(await session.value(shown)).toBe('7');
  });

  test.each([1, 2, 3, 4])(
    'a session has what PostgreSQL alone would give it, and others have none of it (%i)',
    async (seed) => {
      const prng = new Prng(seed);
      const login = { user: 'plain', database: 'with_function', ...(seed % 2 === 0 && { application_name: 'first' }) };
      const [session, direct, other] = [await open(login), await open(login, server.socketPath), await open(login)];
      const untouched = await other.value(STATE);
      const history: string[] = [];
      for (let round = 0; round < 120; round += 1) {
        for (let left = 1 + prng.below(3); left > 0; left -= 1) {
          const texts = Array.from({ length: 1 + prng.below(2) }, () => prng.pick(CHANGES));
          const request = prng.chance(0.5) ? [ask(texts.join('; '))] : [...texts.flatMap(extended), sync];
          history.push(texts.join('; '));
          await Promise.all([session.ask(...request), direct.ask(...request)]);
        }
        await Promise.all([session.ask(ask('COMMIT')), direct.ask(ask('COMMIT'))]);
        // The pool has one backend, which is cleaned for the other client.
        expect(await other.value(STATE), history.slice(-6).join('\n')).toBe(untouched);
        expect(await session.value(STATE), history.slice(-6).join('\n')).toBe(await direct.value(STATE));
      }
    },
  );

  test('the check of log-ins is planned once', async () => {
    await open();
    const request = vi.spyOn(ServerConnection.prototype, 'request');
    await Promise.all([open(), open({ user: 'plain' }), open({ database: 'with_function' })]);
    const checks = request.mock.calls.map(([bytes]) => bytes).filter((bytes) => bytes.includes('question'));
    request.mockRestore();
    expect(new Set(checks.map(([type]) => type))).toEqual(new Set([Client.bind]));
  });
});
