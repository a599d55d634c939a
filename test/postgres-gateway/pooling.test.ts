import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import {
  ask,
  bind,
  closeStatement,
  describeStatement,
  execute,
  flush,
  describe as letters,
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
import { askBlockingTransactions } from '../../src/node/status/blocking-transactions.ts';

describe.skipIf(!hasPostgres)(`sessions over pooled connections${needsPostgres}`, () => {
  let servers: TestServers;
  let door: PostgresDoor;
  const clients: RawClient[] = [];

  beforeAll(async () => {
    servers = new TestServers([await RealServer.primary(1)]);
    door = await startGateway(servers, { authentication: false, limits: { pool_max: 2, wait_ms: 1_000 } });
  });

  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  async function open(parameters: Record<string, string> = {}): Promise<RawClient> {
    const client = await RawClient.open(door.port, parameters);
    clients.push(client);
    return client;
  }

  /** Holds one connection, so that the next session gets another one. */
  async function busy(): Promise<RawClient> {
    const client = await open();
    await client.ask(ask('BEGIN'));
    return client;
  }

  test('more sessions than connections share them, transaction by transaction', async () => {
    const sessions = await Promise.all(Array.from({ length: 20 }, () => open()));
    const pids = await Promise.all(sessions.map((session) => session.value('SELECT pg_backend_pid()')));
    expect(new Set(pids).size).toBeLessThanOrEqual(2);
    const [first] = sessions as [RawClient];
    await first.ask(ask('BEGIN'));
    const pid = await first.value('SELECT pg_backend_pid()');
    await Promise.all(sessions.slice(1).map((session) => session.value('SELECT pg_backend_pid()')));
    expect(await first.value('SELECT pg_backend_pid()')).toBe(pid);
    expect(await first.ask(ask('COMMIT'))).toBe('CZ');
  });

  test('the wait for a connection ends at the statement_timeout of the session or its role', async () => {
    await (await open()).ask(ask("CREATE ROLE hurried LOGIN; ALTER ROLE hurried SET statement_timeout = '400ms'"));
    for (const login of [{ statement_timeout: '400' }, { user: 'hurried' }]) {
      const [one, two, late] = await Promise.all([open(login), open(login), open(login)]);
      for (const client of [one, two]) await expect.poll(() => client.ask(ask('BEGIN'))).toBe('CZ');
      expect(await late.ask(ask('SELECT 1'))).toBe('E57014 Z');
      for (const client of [one, two]) await client.ask(ask('COMMIT'));
      await expect.poll(() => late.ask(ask('SELECT 1'))).toBe('TDCZ');
    }
  });

  test.each(['folkmoot.pool_mode=sesion', 'folkmoot.causal_reads=of course', 'folkmoot.causal_read=on'])(
    'the start-up parameter %s is refused',
    async (given) => {
      const [name = '', value = ''] = given.split('=');
      await expect(open({ [name]: value })).rejects.toThrow(/22023|42704/);
    },
  );

  test("open sessions get the servers' new idle_session_timeout", async () => {
    const [client, primary] = [await open(), servers.servers[0] as RealServer];
    await client.value('SELECT 1');
    const setTo = (value: string): void => {
      primary.sql(`ALTER SYSTEM SET idle_session_timeout = '${value}'`);
      primary.sql('SELECT pg_reload_conf()');
      servers.timeouts = value;
      servers.set('serving');
    };
    setTo('1h');
    onTestFinished(() => setTo('0'));
    const known = () => [...door.first.pools.values()].find(({ user }) => user === 'postgres')?.idleTimeout;
    await expect.poll(() => client.value('SELECT 1').then(known)).toBe('1h');
  });

  test('a session that has waited too long is told that nothing was done, and goes on', async () => {
    const [one, two, late] = await Promise.all([busy(), busy(), open()]);
    expect(await late.ask(ask('SELECT 1'))).toBe('E53300 Z');
    expect(await late.ask(parse('', 'SELECT 1'), bind(''), execute, sync)).toBe('E53300 Z');
    await Promise.all([one.ask(ask('ROLLBACK')), two.ask(ask('ROLLBACK'))]);
    expect(await late.ask(ask('SELECT 1'))).toBe('TDCZ');
  });

  test('a named statement goes with its session from connection to connection', async () => {
    const session = await open();
    expect(await session.ask(parse('mine', 'SELECT $1::int + 1'), sync)).toBe('1Z');
    const pids = new Set<string>();
    for (const holdsOther of [false, true]) {
      const other = holdsOther ? await busy() : null;
      const answer = await session.ask(bind('mine', '41'), execute, sync);
      expect(answer).toBe('2DCZ');
      pids.add(await session.value('SELECT pg_backend_pid()'));
      await other?.ask(ask('ROLLBACK'));
    }
    expect(await session.ask(describeStatement('mine'), sync)).toBe('tTZ');
    expect(await session.ask(closeStatement('mine'), sync)).toBe('3Z');
    expect(await session.ask(bind('mine', '1'), execute, sync)).toBe('E26000 Z');
  });

  test('what one session has prepared is answered in its place for another one', async () => {
    const text = 'SELECT $1::text';
    const [one, two] = await Promise.all([open(), open()]);
    expect(await one.ask(parse('a', text), bind('a', 'x'), execute, sync)).toBe('12DCZ');
    expect(
      await two.ask(parse('b', text), bind('b', 'x'), execute, parse('c', text), bind('c', 'y'), execute, sync),
    ).toBe('12DC12DCZ');
    expect(await two.ask(parse('b', 'SELECT 1'), sync)).toBe('E42P05 Z');
    expect(await one.ask(bind('b', 'x'), execute, sync)).toBe('E26000 Z');
  });

  test('a statement with an error is not kept', async () => {
    const session = await open();
    expect(await session.ask(parse('bad', 'SELECT FROM WHERE'), bind('bad'), execute, sync)).toBe('E42601 Z');
    expect(await session.ask(bind('bad'), execute, sync)).toBe('E26000 Z');
    expect(await session.ask(parse('bad', 'SELECT 1'), bind('bad'), execute, sync)).toBe('12DCZ');
  });

  test('the statement without a name is the session\u2019s own, whoever had the connection since', async () => {
    const [one, two] = await Promise.all([open(), open()]);
    expect(await one.ask(parse('', "SELECT 'one'"), sync)).toBe('1Z');
    expect(await two.ask(parse('', "SELECT 'two'"), sync)).toBe('1Z');
    one.send(bind(''), execute, sync);
    const row = (await one.until('Z')).find(({ type }) => type === 'D');
    expect(row?.bytes.toString()).toContain('one');
    expect(await (await open()).ask(bind(''), execute, sync)).toBe('E26000 Z');
  });

  test('DEALLOCATE reaches statements of the protocol, one or all', async () => {
    const session = await open();
    await session.ask(parse('one', 'SELECT 1'), parse('two', 'SELECT 2'), sync);
    const other = await busy();
    expect(await session.ask(ask('DEALLOCATE one'))).toBe('CZ');
    expect(await session.ask(bind('one'), execute, sync)).toBe('E26000 Z');
    expect(await session.ask(bind('two'), execute, sync)).toBe('2DCZ');
    expect(await session.ask(ask('DEALLOCATE ALL'))).toBe('CZ');
    expect(await session.ask(bind('two'), execute, sync)).toBe('E26000 Z');
    expect(await session.ask(parse('two', 'SELECT 2'), bind('two'), execute, sync)).toBe('12DCZ');
    await other.ask(ask('ROLLBACK'));
  });

  test('a changed table makes plans new, for a statement that is prepared again as well', async () => {
    const session = await open();
    await session.ask(
      ask('DROP TABLE IF EXISTS planned; CREATE TABLE planned (a int); INSERT INTO planned VALUES (1)'),
    );
    expect(await session.ask(parse('p', 'SELECT * FROM planned'), bind('p'), execute, sync)).toBe('12DCZ');
    await session.ask(ask('ALTER TABLE planned ADD COLUMN b int'));
    expect(await session.ask(bind('p'), execute, sync)).toMatch(/^(2)?E0A000 Z$/);
    await session.ask(closeStatement('p'), sync);
    expect(await session.ask(parse('p', 'SELECT * FROM planned'), bind('p'), execute, sync)).toBe('12DCZ');
  });

  test('settings go with their session, and nobody else has them', async () => {
    const [one, two] = await Promise.all([open({ application_name: 'one' }), open({ options: '-c search_path=two' })]);
    await one.ask(ask("SET statement_timeout = '7s'; SET app.tenant = 'blue'"));
    await one.ask(ask("SELECT set_config('work_mem', '5MB', false)"));
    for (const holdsOther of [false, true]) {
      const other = holdsOther ? await busy() : null;
      expect(
        await one.value(
          "SELECT current_setting('statement_timeout') || current_setting('work_mem') || current_setting('app.tenant')",
        ),
      ).toBe('7s5MBblue');
      expect(await one.value('SHOW application_name')).toBe('one');
      expect(await two.value('SHOW search_path')).toBe('two');
      expect(await two.value('SHOW statement_timeout')).toBe('0');
      expect(await two.value("SELECT coalesce(nullif(current_setting('app.tenant', true), ''), 'none')")).toBe('none');
      await other?.ask(ask('ROLLBACK'));
    }
    expect(door.statistics.pinned.setting).toBe(0);
  });

  test('session pooling is given however it is asked for, and no misspelt mode is stored', async () => {
    const [spelled, later] = [await open({ 'folkmoot.pool_mode': 'Session' }), await open()];
    await later.ask(ask("SET folkmoot.pool_mode = 'session'"));
    const backends = [await spelled.value('SELECT pg_backend_pid()'), await later.value('SELECT pg_backend_pid()')];
    const other = await open();
    expect(backends).not.toContain(await other.value('SELECT pg_backend_pid()'));
    expect(await other.ask(ask("ALTER ROLE postgres SET folkmoot.pool_mode = 'sesion'"))).toBe('E22023 Z');
  });

  test('an empty setting is one, too, and is not left to the next session', async () => {
    const one = await open();
    await one.ask(ask("SELECT set_config('search_path', '', false)"));
    const other = await busy();
    expect(await one.value("SELECT '<' || current_setting('search_path') || '>'")).toBe('<>');
    await other.ask(ask('ROLLBACK'));
    one.close();
    const two = await open();
    for (let i = 0; i < 4; i += 1) expect(await two.value('SHOW search_path')).toBe('"$user", public');
  });

  test('a setting that is rolled back, or local, is not kept', async () => {
    const session = await open();
    await session.ask(ask('BEGIN'));
    await session.ask(ask("SET search_path = 'gone'"));
    await session.ask(ask('ROLLBACK'));
    expect(await session.value('SHOW search_path')).toBe('"$user", public');
    await session.ask(ask("BEGIN; SET LOCAL search_path = 'gone'; COMMIT"));
    expect(await session.value('SHOW search_path')).toBe('"$user", public');
  });

  test('a reported setting is told to the session that set it, and is right for all', async () => {
    const [one, two] = await Promise.all([open(), open()]);
    expect(await one.ask(ask("SET DateStyle = 'German'"))).toBe('CSZ');
    expect(await two.value("SELECT date '2026-11-27'")).toBe('2026-11-27');
    expect(await one.value("SELECT date '2026-11-27'")).toBe('27.11.2026');
    expect(await two.ask(ask('SELECT 1'))).toBe('TDCZ');
  });

  test('an invalid setting at the start is PostgreSQL\u2019s own error', async () => {
    await expect(open({ options: '-c work_mem=much' })).rejects.toThrow('E22023');
    await expect(open({ database: 'nowhere' })).rejects.toThrow('E3D000');
    await expect(open({ user: 'stranger' })).rejects.toThrow('E28000');
  });

  test('DISCARD ALL makes a session as it was, and the connection, too', async () => {
    const session = await open({ application_name: 'begun' });
    await session.ask(ask('CREATE TEMP TABLE mine (a int)'));
    await session.ask(ask("SET application_name = 'other'; SET work_mem = '9MB'"));
    await session.ask(parse('kept', 'SELECT 1'), sync);
    expect(await session.ask(ask('DISCARD ALL'))).toBe('CSZ');
    expect(await session.value('SHOW application_name')).toBe('begun');
    expect(await session.value('SHOW work_mem')).toBe('4MB');
    expect(await session.ask(bind('kept'), execute, sync)).toBe('E26000 Z');
    expect(await session.ask(ask('TABLE mine'))).toBe('E42P01 Z');
  });

  test('what was sent ahead of the end of a DISCARD ALL that fails comes after it', async () => {
    const session = await open();
    await session.ask(ask("SET work_mem = '9MB'"));
    expect(await session.askAll(2, ask('DISCARD ALL at once'), ask('SHOW work_mem'))).toBe('E42601 ZTDCZ');
    expect(await session.value('SHOW work_mem')).toBe('9MB');
  });

  test('what cannot be pooled keeps its connection until the session ends, and then nothing of it is left', async () => {
    for (const [reason, sql] of [
      ['temporary', 'CREATE TEMP TABLE pinned_one (a int)'],
      ['advisory', 'SELECT pg_advisory_lock(77)'],
      ['prepare', 'PREPARE own AS SELECT 1'],
      ['hold', 'BEGIN; DECLARE held CURSOR WITH HOLD FOR SELECT 1; COMMIT'],
      ['role', 'CREATE ROLE other_role; SET SESSION AUTHORIZATION other_role'],
    ] as const) {
      const before = door.statistics.pinned[reason];
      const session = await open();
      await session.ask(ask(sql));
      expect(door.statistics.pinned[reason], reason).toBe(before + 1);
      const pid = await session.value('SELECT pg_backend_pid()');
      const others = await Promise.all([open(), open(), open()]);
      for (const other of others) expect(await other.value('SELECT pg_backend_pid()')).not.toBe(pid);
      expect(await session.value('SELECT pg_backend_pid()')).toBe(pid);
      session.close();
    }
    const sessions = await Promise.all([open(), open()]);
    for (const session of sessions) {
      expect(await session.value('SELECT current_user::text')).toBe('postgres');
      expect(await session.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")).toBe('0');
    }
  });

  test('what functions and DO leave on a connection is nobody else\u2019s', async () => {
    const owner = await open();
    await owner.ask(
      ask(`CREATE SEQUENCE counted;
        CREATE FUNCTION leave_all() RETURNS void LANGUAGE plpgsql AS $$BEGIN
          PERFORM set_config('app.' || 'tenant', 'blue', false), set_config('search_path', 'pg_catalog', false);
          PERFORM pg_advisory_lock(4711), nextval('public.counted');
          EXECUTE 'CREATE TEMP TABLE left_here (a int)';
        END$$`),
    );
    owner.close();
    const left = `SELECT (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')
      + (SELECT count(*) FROM pg_class WHERE relname = 'left_here')`;
    for (const leave of ['SELECT leave_all()', 'DO $$BEGIN PERFORM public.leave_all(); END$$']) {
      const [one, two, three] = await Promise.all([open(), open(), open()]);
      await one.ask(ask(leave));
      expect(await two.value(left)).toBe('2');
      one.close();
      await expect.poll(() => two.value(left), { timeout: 30_000 }).toBe('0');
      // Between them they have both connections.
      for (const client of [two, three]) await client.ask(ask('BEGIN'));
      for (const client of [two, three]) {
        expect(await client.value("SELECT coalesce(current_setting('app.tenant', true), '') || '.'")).toBe('.');
        expect(await client.value('SHOW search_path')).toBe('"$user", public');
        expect(await client.ask(ask('SELECT lastval()'))).toBe('TE55000 Z');
        client.close();
      }
    }
    servers.servers[0]?.sql('DROP FUNCTION leave_all');
  });

  test('a lock that a function has taken ends with its client', async () => {
    const [one, two] = await Promise.all([open(), open()]);
    await one.ask(ask('CREATE FUNCTION take() RETURNS void LANGUAGE sql AS $$SELECT pg_advisory_lock(4712)$$'));
    await two.ask(ask('BEGIN'));
    await one.ask(ask('SELECT take()'));
    expect(await two.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")).toBe('1');
    one.close();
    while ((await two.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")) !== '0');
  });

  test('session pooling is asked for at the start, or set for a role', async () => {
    const session = await open({ options: '-c folkmoot.pool_mode=session' });
    await session.ask(ask('SET enable_seqscan = off'));
    const pid = await session.value('SELECT pg_backend_pid()');
    const other = await open();
    expect(await other.value('SELECT pg_backend_pid()')).not.toBe(pid);
    expect(await session.value('SHOW enable_seqscan')).toBe('off');
    expect(await session.ask(parse('own', 'SELECT 1'), ask('SELECT name FROM pg_prepared_statements'))).toBe('1TDCZ');
    session.close();
    await other.ask(
      ask("CREATE ROLE pooled_by_session LOGIN; ALTER ROLE pooled_by_session SET folkmoot.pool_mode = 'session'"),
    );
    const set = await open({ user: 'pooled_by_session' });
    await set.ask(ask('SELECT 1'));
    expect(door.poolRows().find(({ user }) => user === 'pooled_by_session')).toMatchObject({
      mode: 'session',
      clientsPinned: 1,
    });
  });

  test('requests that are sent ahead are answered in order, errors up to their Sync', async () => {
    const session = await open();
    const good = [parse('', 'SELECT 1'), bind(''), execute];
    const bad = [parse('', 'SELECT 1/0'), bind(''), execute];
    expect(await session.askAll(3, ...good, sync, ...bad, ...good, sync, ...good, sync)).toBe('12DCZ1E22012 Z12DCZ');
    expect(await session.askAll(2, ask('SELECT 1'), ask('SELECT 2'))).toBe('TDCZTDCZ');
    session.send(...good, flush);
    await session.until('C');
    expect(await session.ask(sync)).toBe('Z');
    expect(await session.ask(sync)).toBe('Z');
  });

  test('a lower synchronous_commit is accepted in every form, and the setting stays on', async () => {
    const session = await open({ options: '-c synchronous_commit=off' });
    for (const sql of [
      'SET synchronous_commit = off',
      'set  session /* now */ SYNCHRONOUS_COMMIT to local',
      'SET "synchronous_commit" = remote_write',
      "SELECT set_config('synchronous_commit', 'off', false)",
      "UPDATE pg_settings SET setting = 'off' WHERE name = 'synchronous_commit'",
      'ALTER ROLE postgres SET synchronous_commit = off',
      'ALTER DATABASE postgres SET synchronous_commit TO off',
      'DO $$BEGIN SET synchronous_commit = off; END$$',
    ]) {
      expect(await session.ask(ask(sql)), sql).toMatch(/^(TD)?C+Z$/);
      expect(await session.ask(parse('', sql), bind(''), execute, sync), sql).toMatch(/^12D?CZ$/);
      expect(await session.value('SHOW synchronous_commit'), sql).toBe('on');
    }
    const stored = "SELECT string_agg(s, ' ') FROM pg_db_role_setting, unnest(setconfig) s WHERE s ~ '^synchronous'";
    expect(await session.value(stored)).toBe('synchronous_commit=on synchronous_commit=on');
    await session.ask(ask('ALTER ROLE postgres RESET synchronous_commit'));
    await session.ask(ask('ALTER DATABASE postgres RESET synchronous_commit'));
    expect(await session.ask(ask('SET synchronous_commit = sometimes'))).toBe('E22023 Z');
  });

  test('ALTER SYSTEM SET is refused, in its place', async () => {
    const session = await open();
    for (const sql of [
      'ALTER SYSTEM SET synchronous_commit = off',
      "ALTER SYSTEM SET synchronous_standby_names = ''",
      "ALTER SYSTEM SET work_mem = '5MB'",
      'SELECT 1; ALTER SYSTEM SET fsync = off',
    ]) {
      expect(await session.ask(ask(sql)), sql).toBe('E55P02 Z');
      expect(await session.ask(parse('', sql), bind(''), execute, sync), sql).toBe('12E55P02 Z');
      expect(await session.ask(parse('named', sql), bind('named'), execute, sync), sql).toBe('12E55P02 Z');
      await session.ask(closeStatement('named'), sync);
    }
    expect(await session.ask(ask('ALTER SYSTEM RESET work_mem'))).toBe('CZ');
    await session.ask(ask('BEGIN'));
    expect(await session.ask(ask('ALTER SYSTEM SET fsync = off'))).toBe('E55P02 Z');
    expect(await session.ask(ask('SELECT 1'))).toBe('E25P02 Z');
    await session.ask(ask('ROLLBACK'));
  });

  test('a session that ends within a transaction leaves nothing open', async () => {
    const session = await open();
    await session.ask(ask('DROP TABLE IF EXISTS left_open; CREATE TABLE left_open (a int)'));
    const other = await open();
    await other.ask(ask('BEGIN'));
    await other.ask(ask('INSERT INTO left_open VALUES (1)'));
    other.close();
    expect(await session.ask(ask('LOCK TABLE left_open'))).toContain('Z');
    expect(await session.value('SELECT count(*) FROM left_open')).toBe('0');
  });

  test('a large parameter and a large row pass in pieces', async () => {
    const session = await open();
    const large = 'x'.repeat(3_000_000);
    expect(await session.ask(parse('big', 'SELECT length($1::text)'), bind('big', large), execute, sync)).toBe('12DCZ');
    expect(await session.ask(parse('row', "SELECT repeat('y', 5000000)"), bind('row'), execute, sync)).toBe('12DCZ');
    expect(await session.value(`SELECT length('${large}')`)).toBe('3000000');
    expect(door.statistics.pinned.unseen).toBe(1);
  });
});

describe.skipIf(!hasPostgres)(`the limits of a gateway${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;

  beforeAll(async () => {
    primary = await RealServer.primary(1);
    servers = new TestServers([primary]);
    door = await startGateway(servers, {
      authentication: false,
      clients_max: 3,
      limits: { serverIdle_ms: 200, statements_max: 2 },
    });
  });

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  test.each(['BEGIN', 'BEGIN; SELECT 1 / 0', 'BEGIN; SAVEPOINT s; SELECT 1 / 0'])(
    'leave it to doctor to name a transaction that is forgotten after %s',
    async (sql) => {
      const client = await RawClient.open(door.port);
      const pid = Number(await client.value('SELECT pg_backend_pid() FROM pg_advisory_lock_shared(1)'));
      await client.ask(ask(sql));
      const namedAfter = (minutes: number) =>
        askBlockingTransactions(async (question) => {
          const answer = primary.sql(question.replaceAll('now()', `(now() + interval '${minutes} min')`));
          return answer === '' ? [] : answer.split('\n').map((row) => row.split('|'));
        });
      const [early, late] = [await namedAfter(4), await namedAfter(6)];
      client.close();
      expect(early).toEqual([]);
      expect(late).toContainEqual(expect.objectContaining({ pid, isIdle: true, waiting: 0 }));
    },
  );

  test('end a session that does nothing within its transaction', async () => {
    const client = await RawClient.open(door.port, { idle_in_transaction_session_timeout: '300' });
    await client.ask(ask('BEGIN'));
    const words = await client.ended();
    expect(words.map(letters)).toEqual(['E25P03 ']);
    expect(words[0]?.bytes.toString()).toContain('folkmoot pg set idle_in_transaction_session_timeout 0');
    const idle = await RawClient.open(door.port);
    await idle.ask(ask('SELECT 1'));
    expect(await idle.ask(ask('SELECT 1'))).toBe('TDCZ');
    idle.close();
  });

  test('close connections that nobody uses, and forget the pool', async () => {
    const client = await RawClient.open(door.port);
    const other = await RawClient.open(door.port);
    await other.ask(ask('BEGIN'));
    await client.ask(ask('SELECT 1'));
    await other.ask(ask('COMMIT'));
    other.close();
    // The last one stays as long as there is a client.
    await expect.poll(() => door.poolRows()[0]?.servers, { timeout: 30_000 }).toBe(1);
    expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
    client.close();
    while (door.poolRows().length > 0) await new Promise((resolve) => setImmediate(resolve));
    expect(door.prepared.size).toBe(0);
  });

  test('refuse one client too many, and statements without end', async () => {
    servers.servers[0]?.sql('CREATE ROLE plain LOGIN');
    const plain = { user: 'plain' };
    const clients = await Promise.all([1, 2, 3].map(() => RawClient.open(door.port, plain)));
    await expect(RawClient.open(door.port, plain)).rejects.toThrow('E53300');
    // A superuser still gets in, to see what is wrong.
    (await RawClient.open(door.port)).close();
    const [first, second] = clients as [RawClient, RawClient];
    first.send(parse('a', 'SELECT 1'), parse('b', 'SELECT 2'), parse('c', 'SELECT 3'), sync);
    expect((await first.ended()).map(letters).join('')).toContain('E53400');
    expect(await second.ask(ask('SELECT 1'))).toBe('TDCZ');
    for (const client of clients) client.close();
  });

  test.each([
    ['session', { sessionStatementBytes_max: 10_000 }, '1Z'],
    ['node', { statementBytes_max: 10_000 }, 'E53200 Z'],
  ])(
    'refuse new statements when those of a %s take too much memory, and keep the others',
    async (_of, limits, other) => {
      const small = await startGateway(servers, { authentication: false, limits });
      onTestFinished(() => small.stop());
      const [first, second] = [await RawClient.open(small.port), await RawClient.open(small.port)];
      expect(await first.ask(parse('long', `SELECT 1 /* ${'x'.repeat(6_000)} */`), sync)).toBe('1Z');
      expect(await first.ask(parse('more', 'SELECT 2'), bind('more'), execute, sync)).toBe('E53200 Z');
      expect(await second.ask(parse('own', 'SELECT 3'), sync)).toBe(other);
      expect(await first.ask(bind('long'), execute, parse('', 'SELECT 4'), bind(''), execute, sync)).toBe('2DC12DCZ');
      expect(await first.ask(closeStatement('long'), parse('more', 'SELECT 2'), sync)).toBe('31Z');
      for (const client of [first, second]) client.close();
    },
  );

  describe('for what a session keeps', () => {
    async function openTwo(): Promise<[RawClient, RawClient]> {
      const limits = { sessionStateBytes_max: 9_000 };
      const small = await startGateway(servers, { authentication: false, limits });
      const clients: [RawClient, RawClient] = [await RawClient.open(small.port), await RawClient.open(small.port)];
      onTestFinished(() => {
        for (const client of clients) client.close();
        return small.stop();
      });
      return clients;
    }

    const run = (client: RawClient, sql: string): Promise<string> =>
      client.ask(parse('', sql), bind(''), execute, sync);
    const DONE = '12CZ';
    const REFUSED = '12E53200 Z';
    const hasLength = (name: string, length: number): string =>
      `SELECT WHERE length(current_setting('${name}', true)) = ${length}`;

    test('refuse further settings, and keep the others', async () => {
      const [client, other] = await openTwo();
      expect(await run(client, `SET app.long = '${'x'.repeat(4_000)}'`)).toBe(DONE);
      expect(await client.ask(parse('more', 'SET app.more = 1'), bind('more'), execute, sync)).toBe(REFUSED);
      expect(await client.ask(ask('SET app.more = 1'))).toBe('E53200 Z');
      expect(await run(other, 'SET app.more = 1')).toBe(DONE);
      expect(await run(client, hasLength('app.long', 4_000))).toBe('12DCZ');
      expect(await run(client, 'RESET app.long')).toBe(DONE);
      expect(await client.ask(bind('more'), execute, sync)).toBe('2CZ');
    });

    test.each(['app.huge', 'search_path'])('leave a value of %s that is far too long in its backend', async (name) => {
      const [client, other] = await openTwo();
      // From version 18 on, PostgreSQL reports a new search_path.
      expect(await run(client, `SELECT set_config('${name}', repeat('x', 100000), false)`)).toMatch(/^12DCS?Z$/);
      expect(await run(client, 'SET app.more = 1')).toBe(REFUSED);
      expect(await run(other, hasLength(name, 100_000))).toBe(DONE);
      expect(await run(client, hasLength(name, 100_000))).toBe('12DCZ');
      expect(await client.ask(ask('DISCARD ALL'))).toMatch(/^CS?Z$/);
      expect(await run(client, 'SET app.more = 1')).toBe(DONE);
    });

    const listenTo = (count: number): Buffer =>
      ask(Array.from({ length: count }, (_, at) => `LISTEN c${at}`).join(';'));

    test('refuse further channels, and keep the others', async () => {
      const [client, other] = await openTwo();
      await client.ask(listenTo(30));
      expect(await run(client, 'LISTEN more')).toBe(REFUSED);
      expect(await run(client, 'LISTEN c1')).toBe(DONE);
      await run(other, 'NOTIFY c29');
      expect(await client.until('A')).toHaveLength(1);
      expect(await run(client, 'UNLISTEN c0')).toBe(DONE);
      expect(await run(client, 'LISTEN more')).toBe(DONE);
    });

    test('leave far too many channels of one transaction in their backend', async () => {
      const [client, other] = await openTwo();
      await client.ask(listenTo(100));
      expect(await run(client, 'SELECT FROM pg_listening_channels() HAVING count(*) = 100')).toBe('12DCZ');
      await run(other, 'NOTIFY c99');
      expect(await client.until('A')).toHaveLength(1);
    });
  });

  test('a newer minor version is negotiated down, and keys are longer from 3.2 on', async () => {
    const client = await RawClient.openVersion(door.port, 9, { '_pq_.unheard': 'of' });
    const said = client.greeting.find(({ type }) => type === 'v');
    expect(said?.bytes.readInt32BE(5)).toBe((3 << 16) | 2);
    expect(said?.bytes.toString('latin1', 13)).toBe('_pq_.unheard\0');
    expect(client.key.length).toBe(32);
    expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
    client.close();
    const old = await RawClient.openVersion(door.port, 0, {});
    expect(old.key.length).toBe(4);
    old.close();
  });

  test('a node that stops lets transactions end and then its clients go', async () => {
    const [idle, busy] = await Promise.all([RawClient.open(door.port), RawClient.open(door.port)]);
    await busy.ask(ask('BEGIN'));
    const drained = door.drain(5_000);
    expect((await idle.ended()).map(letters)).toEqual(['E57P01 ']);
    expect(await busy.ask(ask('COMMIT'))).toBe('CZ');
    expect((await busy.ended()).map(letters)).toEqual(['E57P01 ']);
    await drained;
    expect(door.clients).toBe(0);
  });
});
