/** What a function leaves in its session stays with its client, and reaches no other: as in PostgreSQL alone. */
import { execFileSync } from 'node:child_process';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { ServerConnection } from '../../src/doors/postgres/pool/server-connection.ts';
import { ask, bind, execute, parse, RawClient, sync } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  postgresProgram,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { RealClock } from '../../src/node/system/real-clock.ts';
import { hasDebianExtensions } from '../support/probes.ts';

const WAIT = { timeout: 15_000 };

describe.skipIf(!hasPostgres)(`what functions leave in a pooled session${needsPostgres}`, () => {
  let primary: RealServer;
  let door: PostgresDoor;
  let servers: TestServers;
  let databases = 0;
  /** How far the gateways' clock is ahead. */
  let skipped_ms = 0;

  beforeAll(() => {
    const { monotonic_ms } = RealClock.prototype;
    RealClock.prototype.monotonic_ms = function (this: RealClock) {
      return monotonic_ms.call(this) + skipped_ms;
    };
    return () => {
      RealClock.prototype.monotonic_ms = monotonic_ms;
    };
  });
  beforeAll(async () => {
    primary = await RealServer.primary(1);
  });
  afterEach(() => door?.stop());
  afterAll(() => primary?.stop());

  /** Two clients in a new database, of which the first has run `definitions`. */
  async function begin(definitions: string, pool_max = 20): Promise<[RawClient, RawClient]> {
    const database = `d${++databases}`;
    primary.sql(`CREATE DATABASE ${database} STRATEGY file_copy`);
    servers = new TestServers([primary]);
    door = await startGateway(servers, { authentication: false, limits: { pool_max } });
    const one = await RawClient.open(door.port, { database });
    const other = await RawClient.open(door.port, { database });
    await other.value('SELECT 1');
    await one.ask(ask(definitions));
    await settled();
    return [one, other];
  }

  const body = (statements: string, parameters = '') =>
    `CREATE FUNCTION f(${parameters}) RETURNS void LANGUAGE plpgsql AS $$BEGIN ${statements}; END$$`;
  const trigger = (statements: string) => `CREATE TABLE t (n int);
    CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${statements}; RETURN NULL; END$$;
    CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION g()`;
  const pinned = () => door.poolRows().reduce((sum, { clientsPinned }) => sum + clientsPinned, 0);
  const settled = () => expect.poll(() => door.poolRows()[0]?.clientsActive === pinned(), WAIT).toBe(true);

  /** The other client asks first, on the connection of the first if that is free. */
  async function answers([one, other]: [RawClient, RawClient], sql: string): Promise<unknown[]> {
    await door.quiesce(WAIT.timeout);
    await settled();
    const second = await other.value(sql);
    return [await one.value(sql), second];
  }

  test('an advisory lock is held until its client releases it', async () => {
    const [one, other] = await begin('CREATE FUNCTION f() RETURNS bool RETURN pg_try_advisory_lock(1)');
    // The definition names the lock, which keeps the connection for a moment.
    await expect.poll(pinned, WAIT).toBe(0);
    expect(await one.value('SELECT f()')).toBe('t');
    expect(await answers([one, other], 'SELECT f()')).toEqual(['t', 'f']);
    expect(await one.value('SELECT pg_advisory_unlock(1) AND pg_advisory_unlock(1)')).toBe('t');
    await expect.poll(pinned, WAIT).toBe(0);
  });

  test.each([
    ['in place of its own', "SET app.tenant = 'a'", "PERFORM set_config('app.tenant', 'b', false)", 'app.tenant', ''],
    ['that it has never named', 'SELECT 1', "SET app.tenant = 'b'", 'app.tenant', ''],
    ["of PostgreSQL's", 'SELECT 1', 'SET search_path TO b', 'search_path', '"$user", public'],
  ])('a setting %s goes with the session', async (_what, before, statement, name, usual) => {
    const clients = await begin(body(statement));
    await clients[0].ask(ask(before));
    await clients[0].ask(ask('SELECT f()'));
    const sql = `SELECT coalesce(current_setting('${name}', true), '')`;
    for (let turn = 0; turn < 2; turn++) expect(await answers(clients, sql)).toEqual(['b', usual]);
    expect(pinned()).toBe(0);
  });

  test('a setting whose name is an argument stays', async () => {
    const clients = await begin(body("PERFORM set_config('app.' || name, 'b', false)", 'name text'));
    await clients[0].ask(ask("SELECT f('tenant')"));
    expect(await answers(clients, "SELECT coalesce(current_setting('app.tenant', true), '')")).toEqual(['b', '']);
  });

  test.each([
    ['a function', 'SELECT f()'],
    ['a trigger', 'INSERT INTO t DEFAULT VALUES'],
  ])('the role that %s has set stays', async (_what, call) => {
    const clients = await begin(`${body('SET ROLE pg_monitor')}; ${trigger('PERFORM f()')}`);
    await clients[0].ask(ask(call));
    expect(await answers(clients, 'SELECT current_user')).toEqual(['pg_monitor', 'postgres']);
  });

  test('what a block has made and set stays', async () => {
    const clients = await begin("DO 'BEGIN CREATE TEMP TABLE mine (); SET app.tenant = b; END'");
    const sql = "SELECT concat(to_regclass('mine'), current_setting('app.tenant', true))";
    expect(await answers(clients, sql)).toEqual(['mineb', '']);
  });

  test.each([
    ['with a name', "SELECT dblink_connect('far', 'PLACE')", "dblink('far', 'SELECT 7')"],
    ['without a name, by a function', 'SELECT f()', "dblink('SELECT 7')"],
  ])('a dblink connection %s is for its client alone, also when that has gone', async (_what, call, link) => {
    const place = `host=${primary.folder} user=postgres`;
    const wrapper = call === 'SELECT f()' ? body(`PERFORM dblink_connect('${place}')`) : '';
    const [one, other] = await begin(`CREATE EXTENSION dblink; ${wrapper};
      CREATE FUNCTION far() RETURNS int LANGUAGE plpgsql AS
        $$BEGIN RETURN (SELECT n FROM ${link} t(n int)); EXCEPTION WHEN connection_exception THEN RETURN 0; END$$`);
    await one.ask(ask(call.replace('PLACE', place)));
    expect(await answers([one, other], 'SELECT far()')).toEqual(['7', '0']);
    one.close();
    await expect.poll(() => door.clients, WAIT).toBe(1);
    const links = "SELECT count(*) FROM pg_stat_activity WHERE datname = 'postgres' AND query = 'SELECT 7'";
    await expect.poll(() => primary.sql(links), WAIT).toBe('0');
  });

  test("a setting that only the function's owner may set stays, too", async () => {
    await begin(`CREATE ROLE anna LOGIN; ${body('SET track_counts = off')} SECURITY DEFINER`);
    const login = { user: 'anna', database: `d${databases}` };
    const [one, other] = [await RawClient.open(door.port, login), await RawClient.open(door.port, login)];
    await one.ask(ask('SELECT f()'));
    await expect.poll(pinned, WAIT).toBe(1);
    expect([await other.value('SHOW track_counts'), await one.value('SHOW track_counts')]).toEqual(['on', 'off']);
  });

  test('a switchover waits until what a function has set is known', async () => {
    const [one] = await begin(body("SET app.tenant = 'b'"));
    await one.ask(ask('BEGIN; SELECT f()'));
    const active = door.quiesce(WAIT.timeout).then(() => door.poolRows()[0]?.clientsActive);
    await one.ask(ask('COMMIT'));
    expect(await active).toBe(0);
  });

  test('a role that may not read the catalog of functions shares connections, and keeps what they set', async () => {
    await begin('CREATE ROLE berta LOGIN; REVOKE SELECT ON pg_proc FROM PUBLIC');
    primary.sql(body("SET app.tenant = 'b'"), `d${databases}`);
    door.functionsChanged(`d${databases}`);
    const client = await RawClient.open(door.port, { user: 'berta', database: `d${databases}` });
    await client.ask(ask('SELECT f()'));
    await door.quiesce(WAIT.timeout);
    failOver();
    expect(await client.value(TENANT)).toBe('b');
    expect(pinned()).toBe(0);
  });

  const LOCKING_VIEW = 'CREATE VIEW job AS SELECT pg_try_advisory_lock(1)';
  const TENANT = "SELECT coalesce(current_setting('app.tenant', true), '')";
  const failOver = () => servers.set('serving', { epoch: servers.view().epoch + 1 });
  /** Until definitions pin nobody, and cause no more surveys. */
  async function surveyed(client: RawClient): Promise<void> {
    // They count as new for a second.
    skipped_ms += 1_000;
    const isOutdated = () => [...door.first.pools.values()].some(({ functions }) => functions.isOutdated);
    await expect.poll(() => client.value('SELECT 1').then(() => isOutdated() || pinned() > 0), WAIT).toBe(false);
    await door.quiesce(WAIT.timeout);
  }

  test.each([20, 2])("a view's lock has one holder in a pool of %i, and ends with it", async (size) => {
    const [one, other] = await begin(LOCKING_VIEW, size);
    const third = await RawClient.open(door.port, { database: `d${databases}` });
    await surveyed(one);
    expect(await one.value('TABLE job')).toBe('t');
    for (const client of [other, third, other]) expect(await client.value('TABLE job')).toBe('f');
    expect(await one.value('TABLE job')).toBe('t');
    one.close();
    await expect.poll(() => other.value('TABLE job'), WAIT).toBe('t');
  });

  test('it outlasts a renewal of the pool, and a switchover ends its holder alone', async () => {
    const [one, other] = await begin(LOCKING_VIEW);
    await surveyed(one);
    await one.value('TABLE job');
    door.renewConnections();
    expect(await other.value('TABLE job')).toBe('f');
    await door.quiesce(WAIT.timeout);
    failOver();
    await expect(one.value('SELECT 1')).rejects.toThrow('57P01');
    expect(await other.value('SELECT 1')).toBe('1');
  });

  test("a role's own operators hide no function from the survey that all roles share", async () => {
    await begin(`CREATE FUNCTION never(oid, int) RETURNS bool RETURN false;
      CREATE OPERATOR >= (FUNCTION = never, LEFTARG = oid, RIGHTARG = int);
      CREATE ROLE carla LOGIN; ALTER ROLE carla SET search_path = public, pg_catalog`);
    const database = `d${databases}`;
    primary.sql(body("SET app.tenant = 'b'"), database);
    door.functionsChanged(database);
    await (await RawClient.open(door.port, { user: 'carla', database })).value('SELECT 1');
    const knows = [...door.first.pools.values()].map(({ functions }) =>
      functions.customSettings.includes('app.tenant'),
    );
    expect(knows).toEqual([true, true]);
  });

  test('the function of a log-in trigger is attached to no statement, but its settings are known', async () => {
    // PostgreSQL has the event from 17 on, and earlier ones ignore this row.
    const [one] =
      await begin(`CREATE FUNCTION g() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN SET app.tenant = b; END';
      CREATE EVENT TRIGGER g ON sql_drop EXECUTE FUNCTION g(); UPDATE pg_event_trigger SET evtevent = 'login' WHERE evtname = 'g'`);
    await surveyed(one);
    const [pool] = door.first.pools.values();
    expect(pool?.functions.customSettings).toContain('app.tenant');
    expect(pool?.functions.calls.byAttached).toBe(0);
  });

  const LEAVES = 'SET search_path = b; CREATE TEMP TABLE mine ()';
  test.for([
    ['a function that nobody calls', body(LEAVES), 'SELECT 1'],
    ['a trigger', trigger(LEAVES), 'SELECT count(*) FROM t'],
    ['dynamic SQL that nobody calls', body('EXECUTE given', 'given text'), 'SELECT 1 AS f'],
    [
      'a trigger that composes the name of a table',
      `CREATE TABLE t_0 (n int); ${trigger("EXECUTE 'INSERT INTO t_' || TG_NARGS || ' SELECT 1'")}`,
      'INSERT INTO t VALUES (1) RETURNING n',
    ],
    [
      'PostGIS',
      'CREATE EXTENSION IF NOT EXISTS postgis; CREATE TABLE t (g geometry)',
      'INSERT INTO t VALUES (ST_Point(1, 2)) RETURNING 1',
    ],
    [
      'PostGIS and a trigger',
      `CREATE EXTENSION IF NOT EXISTS postgis; ${trigger(LEAVES)}`,
      'SELECT ST_AsText(ST_Buffer(ST_Point(1, 2), 1))',
    ],
  ] as const)('%s: no question, and no session lost at a failover', async ([what, definitions, sql], { skip }) => {
    skip(what.startsWith('PostGIS') && !hasDebianExtensions(), 'needs PostGIS');
    const clients = await begin(definitions);
    await surveyed(clients[0]);
    const work = vi.spyOn(ServerConnection.prototype, 'work');
    onTestFinished(() => work.mockRestore());
    for (const client of [...clients, ...clients]) await client.value(sql);
    expect(work.mock.calls.filter(([sql]) => /catalog.pg_(locks|settings)/.test(sql))).toEqual([]);
    failOver();
    for (const client of clients) expect(await client.value('SELECT 1')).toBe('1');
  });

  test.each([
    ['another function', "CREATE FUNCTION g() RETURNS void LANGUAGE sql AS 'SELECT F()'", 'SELECT g()'],
    ['a view', 'CREATE VIEW v AS SELECT f()::text', 'TABLE v'],
    [
      'dynamic SQL',
      "CREATE FUNCTION g(n int) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT ' || chr(n) || '()'; END$$",
      'SELECT g(102)',
    ],
    [
      'a quoted name',
      "CREATE FUNCTION g(n int) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE format('SELECT %I()', chr(n)); END$$",
      'SELECT g(102)',
    ],
    [
      'a trigger behind a view',
      `${trigger('PERFORM f()')}; CREATE FUNCTION h() RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (1) RETURNING n';
        CREATE VIEW v AS SELECT h()`,
      'TABLE v',
    ],
  ])('a setting of a function that %s calls outlasts a hand-over', async (_what, definition, call) => {
    const [one, other] = await begin(body("SET app.tenant = 'b'"), 1);
    await surveyed(one);
    await other.ask(ask(definition));
    await one.ask(parse('call', call), sync);
    await one.ask(bind('call'), execute, sync);
    expect([await other.value(TENANT), await one.value(TENANT)]).toEqual(['', 'b']);
  });

  test.each([
    ['a view', `${body("SET app.tenant = 'b'")}; CREATE VIEW v AS SELECT f()::text`, 'TABLE v', 'b'],
    ['a trigger that sets', trigger("SET app.tenant = 'b'"), 'INSERT INTO t VALUES (1)', 'b'],
    ['a trigger that only seems to', trigger('UPDATE t -- all rows\n SET n = 2'), 'INSERT INTO t VALUES (1)', ''],
  ])('sessions outlive a failover right after %s', async (_what, definitions, call, tenant) => {
    const [one, other] = await begin(definitions);
    await surveyed(one);
    await other.value('SELECT 1');
    await one.ask(ask(call));
    await settled();
    failOver();
    expect([await other.value(TENANT), await one.value(TENANT)]).toEqual(['', tenant]);
  });

  const RUN = body('EXECUTE given', 'given text');
  const ORDERS = (text: string) => `CREATE TABLE orders AS SELECT $$${text}$$ AS text`;
  const SET_UNKNOWN = "set_config('app.' || 'unknown', 'b', false)";
  test.each([
    ['a function that executes its argument', RUN, "SELECT f('SET app.unknown = b')"],
    [
      'a function that evaluates its argument',
      body("EXECUTE 'SELECT ' || e", 'e text'),
      `SELECT f($$${SET_UNKNOWN}$$)`,
    ],
    ['text from a table', `${ORDERS('SET app.unknown = b')}; ${body('EXECUTE (TABLE orders)')}`, 'SELECT f()'],
    ['a block', ORDERS('SET app.unknown = b'), "DO 'BEGIN EXECUTE (TABLE orders); END'"],
    ['query_to_xml', ORDERS(`SELECT ${SET_UNKNOWN}`), "SELECT query_to_xml(text, true, true, '') FROM orders"],
    ['a trigger', `${ORDERS('SET app.unknown = b')}; ${trigger('EXECUTE (TABLE orders)')}`, 'INSERT INTO t VALUES (1)'],
    [
      'a function behind another',
      `${body("PERFORM set_config('app.' || name, 'b', false)", 'name text')};
        CREATE FUNCTION g() RETURNS void LANGUAGE sql AS $$SELECT f('unknown')$$`,
      'SELECT g()',
    ],
    ['a function that is as new as its call', 'SELECT 1', `${RUN}; SELECT f('SET app.unknown = b')`],
    ['a view behind another', `CREATE VIEW v AS SELECT ${SET_UNKNOWN}; CREATE VIEW w AS TABLE v`, 'TABLE w'],
    ["a view's function", `${RUN}; CREATE VIEW v AS SELECT f('SET app.unknown = b')::text`, 'TABLE v'],
    [
      'a condition from a table',
      `${ORDERS(`${SET_UNKNOWN} = 'b'`)}; ${body("EXECUTE 'SELECT FROM pg_am WHERE ' || (TABLE orders)")}`,
      'SELECT f()',
    ],
    [
      'a condition that is passed from a table',
      `${ORDERS(`${SET_UNKNOWN} = 'b'`)}; ${body("EXECUTE 'SELECT FROM pg_am WHERE ' || condition", 'condition text')}`,
      'SELECT f(text) FROM orders',
    ],
    [
      'a condition that is passed to a function',
      body("EXECUTE 'SELECT FROM pg_am WHERE ' || condition", 'condition text'),
      `SELECT f($$${SET_UNKNOWN} = 'b'$$)`,
    ],
  ])('a setting whose name %s hides keeps its client on the backend', async (_what, definitions, call) => {
    const [, other] = await begin('SELECT 1', 1);
    primary.sql(definitions, `d${databases}`);
    door.functionsChanged(`d${databases}`);
    const one = await RawClient.open(door.port, { database: `d${databases}` });
    await surveyed(other);
    await one.ask(ask(call));
    expect(await answers([one, other], "SELECT coalesce(current_setting('app.unknown', true), '')")).toEqual(['b', '']);
    expect(pinned()).toBe(1);
  });

  // Not search_path, whose changes PostgreSQL reports from version 18 on.
  const SET_BOTH = "set_config('app.tenant', 'b', false) || set_config('lock_timeout', '9min', false)";
  const UNSEEN_SETTERS = [
    ['a view', `CREATE VIEW v AS SELECT ${SET_BOTH}`, 'TABLE v'],
    ['a default', `CREATE TABLE t (n text DEFAULT ${SET_BOTH})`, 'INSERT INTO t DEFAULT VALUES'],
    [
      'a value from a table',
      `${ORDERS(SET_BOTH)}; ${body("EXECUTE 'SELECT FROM pg_am WHERE amname = ' || (TABLE orders)")};
        CREATE POLICY own ON orders USING (text = current_setting('app.tenant'))`,
      'SELECT f()',
    ],
  ];
  test.each(UNSEEN_SETTERS)('what %s sets is read at a hand-over, and not before', async (_what, definitions, call) => {
    const [earlier, other] = await begin(definitions, 1);
    earlier.close();
    const one = await RawClient.open(door.port, { database: `d${databases}` });
    await surveyed(one);
    const work = vi.spyOn(ServerConnection.prototype, 'work');
    onTestFinished(() => work.mockRestore());
    for (let count = 0; count < 3; count += 1) await one.ask(ask(call));
    expect(work.mock.calls.filter(([sql]) => sql.includes('catalog.pg_settings'))).toEqual([]);
    const both = `SELECT (${TENANT}) || current_setting('lock_timeout')`;
    expect([await other.value(both), await one.value(both)]).toEqual(['0', 'b9min']);
    expect(pinned()).toBe(0);
  });

  test.each(UNSEEN_SETTERS)('a session ends whose backend is lost with what %s has set', async (_what, sql, call) => {
    const [one, other] = await begin(sql);
    await one.ask(ask("SET app.tenant = 'a'"));
    await surveyed(one);
    await one.ask(ask(call));
    await settled();
    failOver();
    await expect(one.value(TENANT)).rejects.toThrow('57P01');
    expect(await other.value(TENANT)).toBe('');
  });

  test.each([
    'BEGIN; SET plpgsql.print_strict_params = on; ROLLBACK',
    'BEGIN; SET plpgsql.misspelled = on; ROLLBACK',
    "DO 'BEGIN END'; SET plpgsql.variable_conflict = use_column",
  ])("an extension's setting is not carried after %s", async (sql) => {
    await begin(`CREATE ROLE r${databases + 1} LOGIN`, 1);
    const login = { user: `r${databases}`, database: `d${databases}` };
    const [one, other] = [await RawClient.open(door.port, login), await RawClient.open(door.port, login)];
    await one.ask(ask(sql));
    await other.ask(ask("DO 'BEGIN END'"));
    expect(await one.value('SHOW plpgsql.print_strict_params')).toBe('off');
  });

  test('an empty custom setting is carried, also over a default', async () => {
    const [one] = await begin(`ALTER DATABASE d${databases + 1} SET app.a = 'usual'`);
    await one.ask(ask("SET app.a = ''; SET app.b = ''"));
    await door.quiesce(WAIT.timeout);
    failOver();
    expect(await one.value("SELECT current_setting('app.a') || '.' || current_setting('app.b')")).toBe('.');
  });

  test.each([
    ['a comment that ends with CR', ["-- note\rSET work_mem = '7MB'"], 'SHOW work_mem', '7MB'],
    [
      'an escaped quote',
      ['SET standard_conforming_strings = off', "SELECT 'it\\'s'; SET work_mem = '7MB'"],
      'SHOW work_mem',
      '7MB',
    ],
    ['set_limit()', ['SELECT set_limit(0.7)'], 'SELECT show_limit()', '0.7'],
    ['EXPLAIN', ['EXPLAIN ANALYZE CREATE TEMP TABLE mine AS SELECT 7'], 'TABLE mine', '7'],
    ['the search path', ["SET search_path = 'pg_temp'", 'SELECT 7 INTO mine'], 'TABLE mine', '7'],
  ])('what a statement leaves by %s outlasts its backend, or keeps it', async (_what, steps, question, answer) => {
    const [one] = await begin('CREATE EXTENSION IF NOT EXISTS pg_trgm');
    for (const sql of steps) {
      await surveyed(one);
      await one.ask(ask(sql));
    }
    await door.quiesce(WAIT.timeout);
    door.renewConnections();
    expect(await one.value(question)).toBe(answer);
  });

  test.each([
    ['an origin', 'SELECT pg_replication_origin_session_setup(current_database())'],
    ["a function's origin", 'SELECT f()'],
    ['a seed', 'SELECT setseed(0.5)'],
  ])('a backend with %s serves no other client', async (_what, sql) => {
    const setUp = body('PERFORM pg_replication_origin_session_setup(current_database())');
    const [one, other] = await begin(`${setUp}; SELECT pg_replication_origin_create(current_database())`, 1);
    await surveyed(one);
    await one.ask(ask(sql));
    const backend = await one.value('SELECT pg_backend_pid()');
    await one.ask(ask('DISCARD ALL'));
    one.close();
    expect(await other.value('SELECT pg_backend_pid()')).not.toBe(backend);
  });

  test("a backend's temporary schema ends with the client that has made it", async () => {
    const [one, other] = await begin('CREATE TEMP TABLE mine (); DROP TABLE mine', 1);
    await surveyed(one);
    one.close();
    await expect.poll(() => door.clients, WAIT).toBe(1);
    expect(await other.value('SELECT pg_my_temp_schema()')).toBe('0');
  });

  const version = hasPostgres ? execFileSync(postgresProgram('postgres'), ['-V'], { encoding: 'utf8' }) : '';
  const poolSizes = Number(/\d+/.exec(version)) >= 17 ? [1, 20] : [];
  test.each(poolSizes)('a log-in trigger runs for each client of a pool of %i, and pins none', async (size) => {
    const [earlier] = await begin(
      `CREATE SEQUENCE logins; CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN
        IF session_user <> 'postgres' OR current_setting('application_name') <> '' THEN RETURN; END IF;
        PERFORM set_config('app.tenant', nextval('logins')::text, false); SET TimeZone = 'Asia/Tokyo'; SET ROLE pg_monitor;
      END$$; CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()`,
      size,
    );
    const clients: RawClient[] = [];
    while (clients.length < 6)
      clients.push(await RawClient.open(door.port, { database: `d${databases}`, timezone: 'UTC' }));
    const state = "SELECT concat_ws(' ', current_setting('app.tenant'), current_setting('TimeZone'), current_user)";
    await door.quiesce(WAIT.timeout);
    failOver();
    for (const [at, client] of clients.entries())
      expect(await client.value(state)).toBe(`${at + 1} Asia/Tokyo pg_monitor`);
    expect([await earlier.value(TENANT), pinned()]).toEqual(['', 0]);
  });

  test.each(poolSizes.slice(1))("log-ins beside a trigger do not use up a role's connection limit", async () => {
    await begin(`CREATE ROLE few LOGIN CONNECTION LIMIT 3;
      CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
      CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()`);
    for (let count = 0; count < 6; count += 1) {
      const client = await RawClient.open(door.port, { user: 'few', database: `d${databases}` });
      expect(await client.value('SELECT 1')).toBe('1');
      await door.quiesce(WAIT.timeout);
      client.close();
      await expect.poll(() => door.clients, WAIT).toBe(2);
    }
  });

  test('a function that can set up an origin pins only who has one', async () => {
    const [one, other] = await begin(`${body('PERFORM pg_replication_origin_session_setup(current_database())')};
      SELECT pg_replication_origin_create(current_database()); CREATE ROLE clara LOGIN; CREATE VIEW v AS SELECT f()::text;
      CREATE FUNCTION g() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT 1'; END$$`);
    await surveyed(one);
    await (await RawClient.open(door.port, { user: 'clara', database: `d${databases}` })).ask(ask('SELECT g()'));
    await (await RawClient.open(door.port, { database: `d${databases}` })).ask(ask('SET ROLE clara'));
    await door.quiesce(WAIT.timeout);
    expect(pinned()).toBe(0);
    await one.ask(ask('TABLE v'));
    expect(await answers([one, other], 'SELECT pg_replication_origin_session_is_setup()')).toEqual(['t', 'f']);
    expect(pinned()).toBe(1);
  });

  test('functions that leave nothing keep no connection', async () => {
    const clients = await begin(`CREATE TABLE t (role text);
      ${body("UPDATE t SET role = 'x'; PERFORM set_config('app.tenant', 'b', true), pg_advisory_xact_lock(1)")}`);
    await clients[0].ask(ask('SELECT f()'));
    expect(await answers(clients, "SELECT coalesce(current_setting('app.tenant', true), '')")).toEqual(['', '']);
    expect(pinned()).toBe(0);
  });
});
