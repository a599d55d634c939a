import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import type { GatewayLimits } from '../../src/doors/postgres/limits.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { message } from '../../src/doors/postgres/protocol/messages.ts';
import {
  ask,
  bind,
  execute,
  describe as letterOf,
  parse,
  RawClient,
  sync,
} from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

const PATIENCE = { timeout: 30_000 };
const SESSION_POOLING = { options: '-c folkmoot.pool_mode=session' };
const BINARY_TRUE = '\x01';
const BINARY_FALSE = '\0';

/** If the last value is a binary flag, all are sent as binary: a text is the same in both formats. */
function bindFlag(name: string, values: string[]): Buffer {
  const text = bind(name, ...values);
  if (values.at(-1) !== BINARY_TRUE && values.at(-1) !== BINARY_FALSE) return text;
  const formats = 5 + 1 + name.length + 1;
  return message(Client.bind, text.subarray(5, formats), Buffer.from([0, 1, 0, 1]), text.subarray(formats + 2));
}

describe.skipIf(!hasPostgres)(`a session on shared connections${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;

  beforeAll(async () => {
    primary = await RealServer.primary(1);
    primary.sql(`CREATE ROLE anna LOGIN; CREATE ROLE berta LOGIN; CREATE TABLE t (n serial);
      CREATE DATABASE latin ENCODING LATIN1 LOCALE 'C' TEMPLATE template0`);
    servers = new TestServers([primary, await RealServer.standby(2, primary)]);
  });

  afterEach(async () => {
    await door?.stop();
  });

  afterAll(() => servers?.stop());

  /** A gateway with one connection in each pool, and two of its clients. */
  async function begin(limits: Partial<GatewayLimits> = {}): Promise<[RawClient, RawClient]> {
    // Each gateway has a catalog of its own, and would take the roles that the last one knew for removed.
    primary.sql('ALTER ROLE anna IN DATABASE template0 RESET ALL; ALTER ROLE berta IN DATABASE template0 RESET ALL');
    door = await startGateway(servers, { authentication: false, limits: { pool_max: 1, wait_ms: 30_000, ...limits } });
    await new Promise((resolve) => door.first.roles.look(resolve));
    return [await open(), await open()];
  }

  function open(parameters: Record<string, string> = {}): Promise<RawClient> {
    return RawClient.open(door.port, parameters);
  }

  /** Until the gateway has looked at its sessions twice more. */
  async function swept(): Promise<void> {
    for (let i = 0; i < 2; i += 1) {
      const before = door.now_ms;
      await expect.poll(() => door.now_ms, PATIENCE).toBeGreaterThan(before);
    }
  }

  test('keeps a setting whose statement was parsed in one request and run in the next', async () => {
    const [one, other] = await begin();
    await one.ask(parse('', "SELECT set_config('app.tenant', $1, false)"), sync);
    await one.ask(bind('', 'blue'), execute, sync);
    await other.ask(ask('SELECT 1'));
    expect(await one.value('SHOW app.tenant')).toBe('blue');
  });

  test('leaves nothing to the next one by a DISCARD ALL that was parsed and never run', async () => {
    const [one, other] = await begin();
    await one.ask(ask("SET app.tenant = 'blue'"));
    await one.ask(parse('', 'DISCARD ALL'), sync);
    expect(await other.value('SHOW app.tenant')).toBe('');
  });

  test.each(['DEALLOCATE a', 'DEALLOCATE ALL', 'DISCARD ALL'])(
    'loses nothing by %s that is only bound',
    async (sql) => {
      const [one, other] = await begin();
      await one.ask(ask("SET app.tenant = 'blue'"));
      await one.ask(parse('a', 'SELECT 1'), parse('', sql), bind(''), sync);
      expect(await other.value('SHOW app.tenant')).toBe('');
      expect(await one.ask(bind('a'), execute, sync)).toBe('2DCZ');
      expect(await one.ask(bind(''), execute, sync)).toBe('2CZ');
      expect(await one.ask(bind('a'), execute, sync)).toBe('E26000 Z');
    },
  );

  test('has passwords hashed as it has asked for itself', async () => {
    const [one] = await begin();
    const old = await open({ password_encryption: 'md5' });
    const hashBy = async (client: RawClient) => {
      expect(await client.ask(ask("ALTER ROLE anna PASSWORD 'x'"))).toMatch(/CZ$/);
      return one.value("SELECT rolpassword FROM pg_authid WHERE rolname = 'anna'");
    };
    expect(await hashBy(old)).toMatch(/^md5/);
    expect(await hashBy(one)).toMatch(/^SCRAM/);
  });

  test('signals other sessions with the rights of the role that it has set', async () => {
    const [admin] = await begin();
    const [anna, berta] = [await open({ user: 'anna' }), await open({ user: 'berta' })];
    await admin.ask(ask('BEGIN; SET LOCAL ROLE berta'));
    for (const { processId } of [anna, berta]) {
      expect(await admin.ask(ask(`SELECT pg_terminate_backend(${processId})`))).toBe('TNDCZ');
    }
    await berta.ended();
    expect(await anna.value('SELECT 1')).toBe('1');
    expect(await admin.value('SELECT current_user')).toBe('berta');
  });

  test('runs what is sent in one text with DEALLOCATE', async () => {
    const [one] = await begin();
    await one.ask(parse('a', 'SELECT 1'), parse('b', 'SELECT 2'), sync);
    expect(await one.value('DEALLOCATE a; DEALLOCATE b; SELECT 3')).toBe('3');
    expect(await one.ask(parse('a', 'SELECT 1'), parse('b', 'DEALLOCATE a'), bind('b'), execute, sync)).toBe('112CZ');
  });

  test('neither sees nor loses statements because of the DO block of another one', async () => {
    const [one, other] = await begin();
    await other.ask(parse('mine', 'SELECT 1'), sync);
    await one.ask(ask("DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; EXECUTE 'PREPARE hidden AS SELECT 1'; END$$"));
    one.close();
    expect(await other.ask(ask('EXECUTE hidden'))).toBe('E26000 Z');
    expect(await other.ask(bind('mine'), execute, sync)).toBe('2DCZ');
  });

  test.each([
    ['a temporary sequence', ['CREATE TEMP SEQUENCE s'], "SELECT nextval('s') = 1"],
    [
      'a lock taken beside lastval',
      ['BEGIN; INSERT INTO t DEFAULT VALUES', 'SELECT lastval(), pg_advisory_lock(7)', 'COMMIT'],
      'SELECT pg_advisory_unlock(7)',
    ],
    [
      'a setting of a very long text',
      [`SET app.x = 'y' --${' '.repeat(3e6)}`],
      "SELECT current_setting('app.x') = 'y'",
    ],
  ])('keeps %s', async (_what, statements, check) => {
    const [one, other] = await begin({ pool_max: 2 });
    for (const statement of statements) await one.ask(ask(statement));
    await swept();
    await other.ask(ask('BEGIN'));
    expect(await one.value(check)).toBe('t');
  });

  test('keeps a very long unnamed statement until it has run', async () => {
    const [one, other] = await begin();
    await one.ask(parse('', `SELECT 1 --${' '.repeat(3e6)}`), sync);
    await swept();
    expect(await one.ask(bind(''), execute, sync)).toBe('2DCZ');
    expect(await other.value('SELECT 2')).toBe('2');
  });

  test('keeps no connection for a local set_config, or for a word like "now" in a sentence', async () => {
    const [one] = await begin();
    await one.ask(parse('', 'SELECT set_config($1, lower($2), true)'), bind('', 'app.a', 'b'), execute, sync);
    await one.ask(parse('offer', "SELECT 'Order now'"), sync);
    expect(door.statistics.pinned).toMatchObject({ setting: 0, prepare: 0 });
  });

  test.each([
    ['$3', 't'],
    ['$3::BOOLEAN', ' TRUE '],
    ['CAST($3 AS bool)', '1'],
    ['$3', BINARY_TRUE],
    ["('TRUE'::boolean)", null],
  ])('keeps no connection for a set_config whose flag %s is %j', async (flag, value) => {
    const [one, other] = await begin();
    const values = ['app.tenant', '7', ...(value === null ? [] : [value])];
    for (const name of ['', 'named']) {
      const sql = `SELECT set_config($1::VARCHAR, $2::VARCHAR, ${flag})`;
      expect(await one.ask(parse(name, sql), bindFlag(name, values), execute, sync)).toBe('12DCZ');
    }
    expect(door.statistics.pinned.setting).toBe(0);
    expect(await other.value("SELECT current_setting('app.tenant', true)")).toBe('');
  });

  test.each([
    ['set_config($1, $2, $3)', ['f']],
    ['set_config($1, $2, $3)', [BINARY_FALSE]],
    ['set_config($1, $2, NOT $3)', ['t']],
    ['set_config($1, $2, $3 AND false)', ['t']],
    ['set_config($1, $2, $3::text::bool)', ['off']],
    ["set_config($1, $2, $4), set_config('app.other', $2, $3)", ['t', 'f']],
  ])('keeps what %s has set with the flags %j', async (calls, flags) => {
    const [one, other] = await begin();
    await one.ask(parse('s', `SELECT ${calls}`), bindFlag('s', ['app.tenant', '7', ...flags]), execute, sync);
    expect(door.statistics.pinned.setting).toBe(1);
    expect(await other.value("SELECT coalesce(current_setting('app.tenant', true), '')")).toBe('');
    expect(await one.value("SELECT current_setting('app.tenant')")).toBe('7');
  });

  test.each(['', 's'])('reads the flag of set_config at each Bind of the statement %j', async (name) => {
    const [one, other] = await begin();
    const run = (flag: string) => [bind(name, 'app.tenant', '7', flag), execute, sync];
    await one.ask(parse(name, 'SELECT set_config($1, $2, $3)'), ...run('t'));
    expect(door.statistics.pinned.setting).toBe(0);
    await one.ask(...run('f'));
    expect(await other.value("SELECT coalesce(current_setting('app.tenant', true), '')")).toBe('');
    expect(await one.value("SELECT current_setting('app.tenant')")).toBe('7');
  });

  test('leaves the next one no statement that a function has prepared from a text', async () => {
    primary.sql('CREATE FUNCTION run(text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE $1; END$$');
    const [one, other] = await begin();
    await one.ask(parse('', 'SELECT run($1)'), bind('', 'PREPARE secret AS SELECT 1'), execute, sync);
    const backend = await one.value('SELECT pg_backend_pid()');
    one.close();
    await expect.poll(() => door.poolRows()[0]?.clients, PATIENCE).toBe(1);
    expect(await other.value('SELECT pg_backend_pid()')).toBe(backend);
    expect(await other.ask(ask('EXECUTE secret'))).toBe('E26000 Z');
    primary.sql('DROP FUNCTION run');
  });

  test.each([
    ['-c folkmoot.causal_reads=t', 'SELECT 1'],
    ['-c folkmoot.causal_reads=off', 'SET folkmoot.causal_reads = on'],
  ])('waits for fresh reads with %s and after %s', async (options, sql) => {
    await begin();
    const reader = await RawClient.open(door.readPort, { options });
    await expect.poll(() => door.first.revocations.floor, PATIENCE).not.toBeNull();
    await reader.ask(ask(sql));
    door.first.routes.hasReplayed = () => true;
    const choose = vi.spyOn(door.first.causalReads, 'choose');
    await reader.value('SELECT 1');
    expect(choose).toHaveBeenCalled();
  });

  test('does not go back to what its own function set earlier on another server', async () => {
    await begin({ pool_max: 2 });
    const reader = await RawClient.open(door.readPort, { options: '-c folkmoot.causal_reads=off' });
    for (const [node, tenant] of [
      [1, 'old'],
      [2, 'new'],
    ] as const) {
      door.first.routes.standbyWith = () => node;
      door.first.routes.isFollowing = () => false;
      await reader.ask(ask(`DO $$BEGIN PERFORM set_config('app.tenant', '${tenant}', false); END$$`));
    }
    door.first.routes.standbyWith = () => 1;
    door.first.routes.isFollowing = () => false;
    expect(await reader.value("SELECT coalesce(current_setting('app.tenant', true), '')")).toBe('new');
  });

  test('finds its backend again when reads go to the servers in turn', async () => {
    await begin({ pool_max: 1 });
    const reader = await RawClient.open(door.readPort, { options: '-c folkmoot.causal_reads=off' });
    const backends = new Set();
    for (const node of [1, 2, 1, 2]) {
      door.first.routes.standbyWith = () => node;
      door.first.routes.isFollowing = () => false;
      backends.add(await reader.value('SELECT pg_backend_pid()'));
    }
    expect(backends.size).toBe(2);
  });

  test("stays with a view's lock when reads go elsewhere, and else leaves a server that is silent", async () => {
    await begin({ pool_max: 2 });
    primary.sql('CREATE VIEW job AS SELECT pg_try_advisory_lock(1)');
    const read = () => RawClient.open(door.readPort, { options: '-c folkmoot.causal_reads=off' });
    const [holder, reader] = [await read(), await read()];
    door.first.routes.isFollowing = () => false;
    door.first.routes.standbyWith = () => 1;
    await expect.poll(() => door.first.revocations.floor, PATIENCE).not.toBeNull();
    servers.replayed.set(2, 2n ** 60n);
    expect([await holder.value('TABLE job'), await reader.value('TABLE job')]).toEqual(['t', 'f']);
    door.first.routes.standbyWith = () => 2;
    expect(await holder.value('SELECT pg_advisory_unlock(1)')).toBe('t');
    door.first.lockHolders.ask = () => undefined;
    expect(await reader.value('SELECT pg_is_in_recovery()')).toBe('t');
    servers.replayed.delete(2);
  });

  test('that such a lock keeps on a late standby reads nothing stale there', async () => {
    const [writer] = await begin();
    const standby = servers.servers[1] as RealServer;
    primary.sql('CREATE VIEW late AS SELECT pg_is_in_recovery() AND pg_try_advisory_lock(2); CREATE TABLE news ()');
    const reader = await RawClient.open(door.readPort);
    await expect.poll(() => reader.value('TABLE late'), PATIENCE).toBe('t');
    standby.sql('SELECT pg_wal_replay_pause()');
    await writer.ask(ask('INSERT INTO news DEFAULT VALUES'));
    const count = reader.value('SELECT count(*) FROM news');
    await expect.poll(() => door.statistics.pinned.advisory, PATIENCE).toBe(1);
    await swept();
    standby.sql('SELECT pg_wal_replay_resume()');
    expect(await count).toBe('1');
  });

  test('can have temp_buffers after another one has used temporary tables', async () => {
    const [one] = await begin();
    await one.ask(ask('CREATE TEMP TABLE x ON COMMIT DROP AS SELECT 1'));
    expect(await (await open({ temp_buffers: '2MB' })).value('SHOW temp_buffers')).toBe('2MB');
  });

  test('hears notifications in a database of another encoding, and none after UNLISTEN while pinned', async () => {
    await begin({ pool_max: 2 });
    const one = await open({ database: 'latin', client_encoding: 'UTF8' });
    await one.ask(ask('LISTEN gone; LISTEN plain; LISTEN "tür"'));
    await one.ask(ask('SELECT pg_advisory_lock(1); UNLISTEN gone'));
    const other = await open({ database: 'latin', client_encoding: 'UTF8' });
    await other.ask(ask(`NOTIFY gone; NOTIFY "tür", 'größe'; NOTIFY plain`));
    expect((await one.until('A'))[0]?.bytes.toString('utf8', 9)).toBe('tür\0größe\0');
  });

  test('misses no notification while the gateway asks something on its connection', async () => {
    const [other] = await begin({ pool_max: 2 });
    const one = await open(SESSION_POOLING);
    await one.ask(ask('LISTEN news'));
    await other.ask(ask('BEGIN; LOCK pg_settings; NOTIFY news'));
    await one.ask(ask("SET work_mem = '9MB'"));
    await other.ask(ask('COMMIT'));
    await expect.poll(() => one.received.map(letterOf), PATIENCE).toEqual(['A']);
  });

  test('is told reported settings in its own encoding', async () => {
    primary.sql(`CREATE ROLE U&"m\\00FCller" LOGIN`);
    await begin();
    const { greeting } = await open({ user: 'müller', client_encoding: 'UTF8', database: 'postgres' });
    expect(greeting.map(({ bytes }) => bytes.toString('utf8', 5))).toContain('session_authorization\0müller\0');
    const one = await open({ client_encoding: 'LATIN1', search_path: 'tür' });
    // PostgreSQL reports search_path from version 18 on.
    const path = one.greeting.find(({ bytes }) => bytes.includes('search_path'));
    if (path !== undefined) expect(path.bytes.toString('latin1', 5)).toBe('search_path\0tür\0');
  });

  test('starts with its parameters over its options, and RESET ROLE goes back to them', async () => {
    await begin();
    const one = await open({ search_path: 'first', options: '-c search_path=second -S 2048 -c role=anna' });
    expect([await one.value('SHOW search_path'), await one.value('SHOW work_mem')]).toEqual(['first', '2MB']);
    await one.ask(ask("SET ROLE berta; SET work_mem = '3MB'"));
    expect(await one.value('SELECT current_user')).toBe('berta');
    expect(await one.value('RESET ROLE; SELECT current_user')).toBe('anna');
    expect(await (await open({ options: '-c role=anna' })).value('SELECT current_user')).toBe('anna');
  });

  test('is ended by its idle_session_timeout, and no other one is', async () => {
    const [one, other] = await begin();
    await one.ask(ask("SET idle_session_timeout = '3s'"));
    await other.ask(ask('SELECT 1'));
    await expect.poll(() => one.isEnded, PATIENCE).toBe(true);
    expect(await other.value('SELECT 2')).toBe('2');
  });

  test('may set its own limit for an idle transaction', async () => {
    const [one] = await begin();
    await one.ask(ask("BEGIN; SET LOCAL idle_in_transaction_session_timeout = '1h'"));
    const now = door.clock.monotonic_ms.bind(door.clock);
    door.clock.monotonic_ms = () => now() + 600_000;
    await swept();
    expect(await one.ask(ask('COMMIT'))).toBe('CZ');
  });

  test('is not idle while its statement runs', async () => {
    const [one, other] = await begin({ pool_max: 2 });
    await other.ask(ask('SELECT pg_advisory_lock(3)'));
    await one.ask(ask("SET idle_session_timeout = '5min'"));
    one.send(ask('SELECT pg_advisory_xact_lock(3)'));
    await expect.poll(() => other.value('SELECT count(*) FROM pg_locks WHERE NOT granted'), PATIENCE).toBe('1');
    const now = door.clock.monotonic_ms.bind(door.clock);
    door.clock.monotonic_ms = () => now() + 600_000;
    await swept();
    await other.ask(ask('SELECT pg_advisory_unlock(3)'));
    await one.until('Z');
    await swept();
    expect(await one.value('SELECT 1')).toBe('1');
  });

  test('is cancelled and ended by SQL with the process id that it was given, by those who may', async () => {
    const [admin] = await begin();
    const [anna, berta] = [await open({ user: 'anna' }), await open({ user: 'berta' })];
    expect(await berta.value(`SELECT pg_terminate_backend(${anna.processId})`)).toBe('f');
    anna.send(ask('SELECT pg_sleep(30)'));
    const sleepers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    await expect.poll(() => admin.value(sleepers), PATIENCE).toBe('1');
    await admin.ask(parse('', 'SELECT pg_cancel_backend($1)'), bind('', String(anna.processId)), execute, sync);
    expect(await anna.ask()).toBe('TE57014 Z');
    expect(await admin.value(`SELECT pg_terminate_backend(${anna.processId})`)).toBe('t');
    expect((await anna.ended()).map(letterOf)).toEqual(['E57P01 ']);
    expect(await admin.value(`SELECT pg_terminate_backend(${anna.processId})`)).toBe('f');
  });

  test('gets a connection though a busy pool of another role has all that the server may have', async () => {
    primary.sql('ALTER ROLE ALL SET folkmoot.pool_size = 3; ALTER ROLE ALL SET folkmoot.server_connections = 2');
    try {
      const [one, two] = await begin();
      const three = await open();
      for (const client of [one, two]) await client.ask(ask('BEGIN'));
      three.send(ask('BEGIN'));
      const anna = open({ user: 'anna' });
      await expect.poll(() => door.poolRows().map(({ clientsWaiting }) => clientsWaiting), PATIENCE).toEqual([1, 1]);
      await one.ask(ask('COMMIT'));
      await anna;
    } finally {
      primary.sql('ALTER ROLE ALL RESET ALL');
    }
  });

  test('cannot begin in a database that its role may no longer connect to', async () => {
    const [admin] = await begin();
    await open({ user: 'anna', database: 'latin' });
    await admin.ask(ask('REVOKE CONNECT ON DATABASE latin FROM PUBLIC'));
    await expect(open({ user: 'anna', database: 'latin' })).rejects.toThrow('42501');
  });

  test('makes no tablespace by a named statement that a standby could not make', async () => {
    const [one] = await begin();
    const make = parse('make', "CREATE TABLESPACE s LOCATION '/no/such/folder'");
    expect(await one.ask(make, bind('make'), execute, sync)).toContain('E55000');
  });

  test('that finds no primary while it starts is told so, and not that its log-in was slow', async () => {
    door = await startGateway(servers, { authentication: false, limits: { startup_ms: 1_000 } });
    servers.set('failing-over');
    try {
      await expect.poll(() => open().catch(String), PATIENCE).toContain('57P03');
    } finally {
      servers.set('serving');
    }
  });

  test('is told that an unlogged table does not survive a change of the primary', async () => {
    const [one] = await begin();
    expect(await one.ask(ask('CREATE UNLOGGED TABLE cache (n int)'))).toBe('CNZ');
    expect(await one.ask(ask('CREATE UNLOGGED TABLE cache (n int)'))).toBe('E42P07 Z');
    await one.ask(ask('SET client_min_messages = warning'));
    expect(await one.ask(ask('ALTER TABLE cache SET UNLOGGED'))).toBe('CZ');
  });
});
