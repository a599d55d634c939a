/** What a function leaves in its session stays with its client, and reaches no other: as in PostgreSQL alone. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { PostgresDoor } from '../src/doors/postgres/door.ts';
import { startGateway } from '../src/doors/postgres/gateway.test-support.ts';
import { ask, RawClient } from '../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../src/doors/postgres/real-servers.test-support.ts';

const WAIT = { timeout: 15_000 };

describe.skipIf(!hasPostgres)(`what functions leave in a pooled session${needsPostgres}`, () => {
  let primary: RealServer;
  let door: PostgresDoor;
  let databases = 0;

  beforeAll(async () => {
    primary = await RealServer.primary(1);
  });
  afterEach(() => door?.stop());
  afterAll(() => primary?.stop());

  /** Two clients in a new database, of which the first has run `definitions`. */
  async function begin(definitions: string): Promise<[RawClient, RawClient]> {
    const database = `d${++databases}`;
    primary.sql(`CREATE DATABASE ${database}`);
    door = await startGateway(new TestServers([primary]), { authentication: false });
    const one = await RawClient.open(door.port, { database });
    const other = await RawClient.open(door.port, { database });
    await other.value('SELECT 1');
    await one.ask(ask(definitions));
    await settled();
    return [one, other];
  }

  const body = (statements: string, parameters = '') =>
    `CREATE FUNCTION f(${parameters}) RETURNS void LANGUAGE plpgsql AS $$BEGIN ${statements}; END$$`;
  const pinned = () => door.poolRows().reduce((sum, { clientsPinned }) => sum + clientsPinned, 0);
  const settled = () => expect.poll(() => door.poolRows()[0]?.clientsActive === pinned(), WAIT).toBe(true);

  /** The other client asks first, on the connection of the first if that is free. */
  async function answers([one, other]: [RawClient, RawClient], sql: string): Promise<unknown[]> {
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
    const clients = await begin(`${body('SET ROLE pg_monitor')}; CREATE TABLE t ();
      CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM f(); RETURN NULL; END';
      CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION g()`);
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

  test('a role that may not read the catalog of functions still shares connections', async () => {
    await begin('CREATE ROLE berta LOGIN; REVOKE SELECT ON pg_proc FROM PUBLIC');
    const client = await RawClient.open(door.port, { user: 'berta', database: `d${databases}` });
    for (let turn = 0; turn < 2; turn++) expect(await client.value('SELECT 1')).toBe('1');
    expect(pinned()).toBe(0);
  });

  test('functions that leave nothing keep no connection', async () => {
    const clients = await begin(`CREATE TABLE t (role text);
      ${body("UPDATE t SET role = 'x'; PERFORM set_config('app.tenant', 'b', true), pg_advisory_xact_lock(1)")}`);
    await clients[0].ask(ask('SELECT f()'));
    expect(await answers(clients, "SELECT coalesce(current_setting('app.tenant', true), '')")).toEqual(['', '']);
    expect(pinned()).toBe(0);
  });
});
