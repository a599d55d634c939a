/** Commits that PostgreSQL does not keep waiting for a standby, and rights that a server still grants. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { newRole } from '../../src/cluster/access/role.ts';
import { ManualClock } from '../../src/cluster/transport/world.test-support.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway, TestNodes } from '../../src/doors/postgres/gateway.test-support.ts';
import { FunctionSurvey } from '../../src/doors/postgres/pool/function-survey.ts';
import type { PoolKind } from '../../src/doors/postgres/pool/kinds.ts';
import { Pool } from '../../src/doors/postgres/pool/pool.ts';
import { Line } from '../../src/doors/postgres/pool/questions.ts';
import type { ServerConnection } from '../../src/doors/postgres/pool/server-connection.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { SessionSettings } from '../../src/doors/postgres/session/settings.ts';
import { NEUTRAL_SETTINGS } from '../../src/doors/postgres/sql/routines.ts';
import { mayLowerCommits } from '../../src/doors/postgres/sql/weak-commits.ts';
import { LACKS_TRIGGER } from '../../src/doors/postgres/subscription-keeper.ts';

const WAIT = { timeout: 60_000, interval: 20 };
let primary: RealServer;
let standby: RealServer;
let servers: TestServers;
let door: PostgresDoor;
let isCutOff = false;

async function open(config: pg.ClientConfig, port = door.port): Promise<pg.Client> {
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'postgres', database: 'postgres', ...config });
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

describe.skipIf(!hasPostgres)(`with a standby that lags${needsPostgres}`, () => {
  beforeAll(async () => {
    primary = await RealServer.primary(1);
    appendFileSync(join(primary.data, 'postgresql.conf'), 'max_prepared_transactions = 1\nautovacuum = off\n');
    primary.signal('SIGINT');
    await primary.ended();
    await primary.start();
    standby = await RealServer.standby(2, primary);
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (standby2)'; SELECT pg_reload_conf()");
    primary.sql('CHECKPOINT');
    servers = new TestServers([primary, standby]);
    door = await startGateway(servers, { authentication: false, knowsUsers: () => !isCutOff });
    // The gateway visits template1 once. It could not leave while psql, waiting to copy that database, blocks this process.
    const isVisited = `SELECT NOT (${LACKS_TRIGGER}) AND count(*) = 1 FROM pg_stat_activity WHERE datname = 'template1'`;
    await vi.waitUntil(() => primary.sql(isVisited, 'template1') === 't', WAIT);
  }, 120_000);

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  const INSERT = 'INSERT INTO t VALUES (1)';
  const define = (body: string) =>
    `CREATE FUNCTION f(sql text) RETURNS void LANGUAGE plpgsql AS $$BEGIN ${body}; END$$`;
  const LOWER = define('SET LOCAL synchronous_commit = off');
  const OFF = "set_config('synchronous_commit', 'off', true)";
  const CALL_OFF = `SELECT f($$${OFF}$$); ${INSERT}`;
  const HIDE_BY_VARIABLE = `DO $$DECLARE notice text = 'error';
    BEGIN PERFORM set_config('client_min_messages', notice, true); END$$`;
  const SESSION = '-c folkmoot.pool_mode=session';

  const isDoubted = (database: string) => door.first.commits.doubts({ node: 1, database } as ServerConnection);

  /** Commits wait from now on. */
  async function stopReceiver(): Promise<number> {
    let pid = 0;
    await expect.poll(() => (pid = Number(standby.sql('SELECT pid FROM pg_stat_wal_receiver')))).toBeGreaterThan(0);
    process.kill(pid, 'SIGSTOP');
    return pid;
  }

  test('a demoted cluster reports no commit, though its server takes one', async () => {
    primary.sql('CREATE TABLE lost (n int)');
    const client = await open({});
    servers.losesCommits = true;
    onTestFinished(() => {
      servers.losesCommits = false;
    });
    await expect(client.query('BEGIN READ WRITE; INSERT INTO lost VALUES (1)')).rejects.toMatchObject({
      code: '25006',
    });
    await expect(client.query('ROLLBACK; DO $$BEGIN INSERT INTO lost VALUES (1); END$$')).rejects.toMatchObject({
      severity: 'FATAL',
    });
  });

  test('a demoted cluster ends the sessions that listen, and tells new ones that it is no primary', async () => {
    const listening = await open({});
    const ended = new Promise((resolve) => listening.once('end', () => resolve('ended')));
    await listening.query('LISTEN news');
    servers.losesCommits = true;
    onTestFinished(() => {
      servers.losesCommits = false;
    });
    const client = new pg.Client({ host: listening.host, port: listening.port, user: 'postgres' });
    const told = new Map<string, string>();
    client.connection.on('parameterStatus', ({ parameterName, parameterValue }) =>
      told.set(parameterName, parameterValue),
    );
    await client.connect();
    await client.end();
    expect.soft(told.get('in_hot_standby')).toBe('on');
    expect(await ended).toBe('ended');
  });

  test.each<[string, string, (string | pg.QueryConfig)[], string?]>([
    ['a function', LOWER, [`SELECT f(''); ${INSERT}`]],
    ['a function in a transaction', LOWER, ['BEGIN', { text: 'SELECT f($1)', values: [''] }, INSERT, 'COMMIT']],
    ['a function, for a session', define('SET synchronous_commit = local'), ["SELECT f('')", INSERT], SESSION],
    ['an argument', define('EXECUTE sql'), [`SELECT f('SET LOCAL synchronous_' || 'commit = off'); ${INSERT}`]],
    ['a function that writes', define(`PERFORM ${OFF}; ${INSERT}`), ["SELECT f('')"]],
    ['a function with a parameter', define(`PERFORM ${OFF}; ${INSERT}`), [{ text: 'SELECT f($1)', values: [''] }]],
    [
      'a prepared session',
      define('SET synchronous_commit = off'),
      ["SELECT f('')", `SELECT; BEGIN; ${INSERT}; PREPARE TRANSACTION 'p'`],
      SESSION,
    ],
    [
      'an extension',
      `${define("EXECUTE 'SET ' || sql")}; ALTER EXTENSION plpgsql ADD FUNCTION f`,
      [`SELECT f('synchronous_commit = off'); ${INSERT}`],
    ],
    ['a new function', '', [`${LOWER}; SELECT f(''); ${INSERT}`]],
    ['a view', `CREATE VIEW v AS SELECT ${OFF}`, [`TABLE v; ${INSERT}`]],
    ['a default', `ALTER TABLE t ADD c text DEFAULT ${OFF}`, [INSERT]],
    ['a rule', `CREATE RULE r AS ON INSERT TO t DO ALSO SELECT ${OFF}`, [INSERT]],
    ['a check', `ALTER TABLE t ADD CHECK (${OFF} <> '')`, [INSERT]],
    ['a format', define("EXECUTE format('SELECT %s', sql)"), [CALL_OFF]],
    ['a concatenation', define("EXECUTE 'SELECT ' || sql"), [CALL_OFF]],
    ['query_to_xml', '', [`SELECT query_to_xml($$SELECT ${OFF}$$, true, true, ''); ${INSERT}`]],
    [
      'an explained update',
      '',
      ["EXPLAIN ANALYZE UPDATE pg_settings SET setting = 'off' WHERE name LIKE 'synchronous_com%'", INSERT],
      SESSION,
    ],
    [
      'a dropped function',
      '',
      [`BEGIN; ${define('SET synchronous_commit = off')}; SELECT f(''); DROP FUNCTION f; COMMIT`, INSERT],
      SESSION,
    ],
    ['a setting of the database', 'ALTER DATABASE # SET synchronous_commit = off', [INSERT], SESSION],
    ['a computed name', '', ['BEGIN', "SELECT set_config('synchronous_' || 'commit', 'off', true)", INSERT, 'COMMIT']],
    ['a computed value', '', [`SELECT set_config('synchronous_commit', lower('OFF'), true); ${INSERT}`]],
    ['an escaped value', '', [`SET LOCAL synchronous_commit = E'\\x6fff'; ${INSERT}`]],
  ])('a commit waits although synchronous_commit is lowered by %s', async (name, setUp, statements, options) => {
    const database = name.replaceAll(/\W/g, '_').toLowerCase();
    primary.sql(`CREATE DATABASE ${database}`);
    primary.sql(`CREATE TABLE t (n int); ${setUp.replace('#', database)}`, database);
    const client = await open({ database, ...(options && { options }) });
    await client.query('SELECT');
    for (const statement of statements.slice(0, -1)) await client.query(statement);
    // After a definition all commits wait, until the functions have been read again.
    if (name === 'a dropped function') await expect.poll(() => isDoubted(database), WAIT).toBe(false);
    const receiver = await stopReceiver();
    let isTold = false;
    const told = client.query(statements.at(-1) as string).then(() => (isTold = true));
    try {
      const waits = () => primary.sql("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'") === 't';
      await expect.poll(() => isTold || waits(), WAIT).toBe(true);
      expect(isTold).toBe(false);
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    await told;
    if (name === 'a prepared session') await client.query("ROLLBACK PREPARED 'p'");
  });

  const setConfig = (list: string, ...values: string[]) => ({ text: `SELECT set_config(${list})`, values });

  test.each<[string, (string | pg.QueryConfig)[], string?]>([
    ['SET', ['SET synchronous_commit = off', INSERT]],
    ['SET beside a write', [`SELECT 'é'; set session "Synchronous_Commit" to 'Local'; ${INSERT}`]],
    ['SET LOCAL', ['BEGIN', INSERT, { text: 'SET LOCAL synchronous_commit TO OFF', name: 'lower' }, 'COMMIT']],
    ['SET in a session of its own', ['SET synchronous_commit = 0', INSERT], SESSION],
    ['set_config', [`SELECT ${OFF}; ${INSERT}`]],
    ['a parameter', ['BEGIN', setConfig("'synchronous_commit', $1::text, true", 'false'), INSERT, 'COMMIT']],
    [
      'two parameters',
      ['BEGIN', { ...setConfig('$2, $1, true', 'off', 'synchronous_commit'), name: 'n' }, INSERT, 'COMMIT'],
    ],
    ['a block', [`DO $$BEGIN SET LOCAL synchronous_commit = off; ${INSERT}; END$$`]],
    ['a start-up option', [INSERT], '-c synchronous_commit=off'],
  ])('nobody reads a commit before a standby has it, after %s', async (_name, statements, options) => {
    primary.sql('CREATE TABLE t (n int)');
    onTestFinished(() => void primary.sql('DROP TABLE t'));
    const client = await open({ ...(options && { options }) });
    for (const statement of statements.slice(0, -1)) await client.query(statement);
    const receiver = await stopReceiver();
    const told = client.query(statements.at(-1) as string);
    try {
      const waiters = "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await Promise.race([told, expect.poll(() => primary.sql(waiters), WAIT).toBe('t')]);
      expect(primary.sql('SELECT count(*) FROM t')).toBe('0');
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    await told;
    expect(primary.sql('SELECT count(*) FROM t')).toBe('1');
  });

  test.each([
    ['dynamic', define("EXECUTE 'TABLE ' || sql")],
    ['plain', ''],
  ])('reads go on beside a write that waits, in a %s database', async (database, setUp) => {
    primary.sql(`CREATE DATABASE ${database}`);
    primary.sql(`CREATE TABLE t (n int); ${setUp}`, database);
    const [writer, reader] = [await open({ database }), await open({ database, query_timeout: 15_000 })];
    await writer.query(INSERT);
    const receiver = await stopReceiver();
    const written = writer.query(INSERT);
    try {
      await expect
        .poll(() => primary.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"), WAIT)
        .toBe('1');
      const local = { text: 'SELECT set_config($1, $2, true)', values: ['app.user', 'anna'] };
      for (const query of ['SELECT 1', 'BEGIN', local, 'TABLE t', 'COMMIT', local]) await reader.query(query);
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    await written;
  });

  test('an extension that puts an UPDATE together, as PostGIS does, costs no wait', async () => {
    const update = define("EXECUTE 'UPDATE ' || sql ||\n ' SET ' || sql");
    primary.sql('CREATE DATABASE updating');
    primary.sql(`${update}; ALTER EXTENSION plpgsql ADD FUNCTION f`, 'updating');
    await expect.poll(() => isDoubted('updating'), WAIT).toBe(false);
  });

  test('such a commit goes on waiting when the backend that waits for it is ended', async () => {
    const client = await open({});
    await client.query('CREATE TABLE ended (n int)');
    const receiver = await stopReceiver();
    const told = client
      .query(`SELECT query_to_xml($$SELECT ${OFF}$$, true, true, ''); INSERT INTO ended VALUES (1)`)
      .then(() => 'committed', String);
    const waiter = () =>
      primary.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query ~ 'emit_message'");
    try {
      await expect.poll(waiter, WAIT).not.toBe('');
      const ended = waiter();
      primary.sql(`SELECT pg_terminate_backend(${ended})`);
      let isTold = false;
      void told.then(() => (isTold = true));
      await expect.poll(() => isTold || !['', ended].includes(waiter()), WAIT).toBe(true);
      expect(isTold).toBe(false);
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    expect(await told).toBe('committed');
  });

  test.each<[string, string, string, string?]>([
    ['a start-up option', '', 'SELECT', '-c client_min_messages=error'],
    ['a statement', '', 'SET client_min_messages TO error'],
    ['a transaction', '', 'BEGIN; SET LOCAL client_min_messages = ERROR'],
    ['set_config', '', "BEGIN; SELECT set_config('client_min_messages', 'error', true)"],
    ['a function', define('SET LOCAL client_min_messages = error'), "BEGIN; SELECT f('')"],
    ['the database', 'ALTER DATABASE # SET client_min_messages = error', 'SELECT'],
    ['a variable', '', `BEGIN; ${HIDE_BY_VARIABLE}`],
    ['a computed level', '', "BEGIN; SELECT set_config('client_min_messages', 'err' || 'or', true)"],
    ['pg set', '', 'SELECT'],
    ['pg set unheard', '', 'SELECT'],
  ])('a cancelled commit still waits when warnings are hidden by %s', async (name, setUp, before, options) => {
    const database = `hidden_${name.replaceAll(/\W/g, '_')}`;
    primary.sql(`CREATE DATABASE ${database}`);
    primary.sql(`CREATE TABLE t (n int); ${setUp.replace('#', database)}`, database);
    const client = await open({ database, ...(options && { options }) });
    await client.query('SELECT');
    await client.query(before);
    if (name.startsWith('pg set')) {
      const set = (messageLevel: string) => {
        primary.sql(`ALTER SYSTEM SET client_min_messages = ${messageLevel}`);
        primary.sql('SELECT pg_reload_conf()');
        if (name === 'pg set') servers.hidesWarnings = messageLevel === 'error';
        else isCutOff = messageLevel === 'error';
        servers.set('serving');
      };
      onTestFinished(() => set('notice'));
      set('error');
      const level = async () => (await client.query('SHOW client_min_messages')).rows[0].client_min_messages;
      await expect.poll(level, WAIT).toBe('error');
    }
    const receiver = await stopReceiver();
    let isTold = false;
    const told = client.query(before.startsWith('BEGIN') ? `${INSERT}; COMMIT` : INSERT).then(() => (isTold = true));
    try {
      const waiting = (is: string) =>
        `FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND datname ${is} '${database}'`;
      await expect.poll(() => primary.sql(`SELECT pg_cancel_backend(pid) ${waiting('=')}`), WAIT).toBe('t');
      await expect.poll(() => isTold || primary.sql(`SELECT count(*) ${waiting('<>')}`) === '1', WAIT).toBe(true);
      expect(isTold).toBe(false);
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    await told;
  });

  test('a standby is surveyed under SERIALIZABLE, and one that lags takes no function from the survey', async () => {
    primary.sql('CREATE DATABASE surveyed');
    primary.sql(define('SET app.old = 1'), 'surveyed');
    const end = primary.sql('SELECT pg_current_wal_flush_lsn()');
    await expect.poll(() => standby.sql(`SELECT pg_last_wal_replay_lsn() >= '${end}'`), WAIT).toBe('t');
    standby.sql('SELECT pg_wal_replay_pause()');
    onTestFinished(() => void standby.sql('SELECT pg_wal_replay_resume()'));
    await expect.poll(() => standby.sql('SELECT pg_get_wal_replay_pause_state()'), WAIT).toBe('paused');
    primary.sql(`DROP FUNCTION f; ${define('SET app.new = 1')}`, 'surveyed');
    const clock = new ManualClock();
    const survey = new FunctionSurvey({ clock, now_ms: 0 });
    const options = '-c default_transaction_isolation=serializable';
    const read = async (kind: PoolKind, server: RealServer) => {
      const client = await open({ host: server.folder, database: 'surveyed', options }, 5432);
      const ask = async (sql: string) =>
        [await client.query({ text: `${NEUTRAL_SETTINGS}; ${sql}`, rowMode: 'array' })].flat().at(-1)?.rows ?? null;
      clock.advance(900);
      await new Promise((done, fail) => survey.read(kind, (sql, answered) => void ask(sql).then(answered, fail), done));
      return survey.findingsFor(kind).customSettings;
    };
    expect(await read('primary', primary)).toEqual(['app.new']);
    expect(await read('read', standby)).toEqual(['app.new', 'app.old']);
    expect(await read('primary', primary)).toEqual(['app.new', 'app.old']);
    clock.advance(1_000);
    expect(await read('primary', primary)).toEqual(['app.new']);
  });

  test('the read pool grows on one standby while another is full', async () => {
    const pool = new Pool(door.first, 'read', 'postgres', 'postgres', SessionSettings.none);
    onTestFinished(() => pool.end());
    const served: number[] = [];
    const take = (node: number) =>
      pool.take({ node, identity: null, waitingSince_ms: 0, given: () => served.push(node), refused: () => undefined });
    vi.spyOn(pool, 'size_max', 'get').mockReturnValue(1);
    for (const node of [1, 1, 2]) take(node);
    await expect.poll(() => served.toSorted(), { timeout: 15_000 }).toEqual([1, 2]);
  });

  test('it opens one connection for a waiter that any server suits', () => {
    const pool = new Pool(door.first, 'read', 'postgres', 'postgres', SessionSettings.none);
    onTestFinished(() => pool.end());
    pool.take({ node: 0, identity: null, waitingSince_ms: 0, given: () => undefined, refused: () => undefined });
    pool.serve();
    expect(pool.size).toBe(1);
  });

  test('a gateway that is cut off does not say that a database is gone, since it may have moved', async () => {
    isCutOff = true;
    const pool = new Pool(door.first, 'primary', 'moved', 'postgres', SessionSettings.none);
    onTestFinished(() => {
      isCutOff = false;
      pool.end();
    });
    const failed = vi.spyOn(pool, 'failed');
    const refused = vi.fn();
    pool.take({ node: 0, identity: null, waitingSince_ms: 0, given: () => undefined, refused });
    await expect.poll(() => failed.mock.calls.length, WAIT).toBeGreaterThan(0);
    expect(refused).not.toHaveBeenCalled();
    isCutOff = false;
    await expect.poll(() => String(refused.mock.calls[0]), WAIT).toContain('3D000');
  });

  test("a client's cancel that reaches its commit while its settings are unknown gives 08007", async () => {
    primary.sql('CREATE TABLE t (n int)');
    const client = await open({});
    await client.query('SELECT');
    const receiver = await stopReceiver();
    onTestFinished(() => void process.kill(receiver, 'SIGCONT'));
    const outcome = client.query(`SET work_mem = '5MB'; ${HIDE_BY_VARIABLE}; ${INSERT}`).catch(({ code }) => code);
    const waits = () => primary.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
    await expect.poll(waits, WAIT).toBe('1');
    // The gateway cannot find out that the commit waits, and so passes the cancel on.
    const { ask } = Line.prototype;
    const broken = vi.spyOn(Line.prototype, 'ask').mockImplementation(function (this: Line, node, sql, done) {
      ask.call(this, node, sql.includes('SyncRep') ? 'SELECT 1 / 0' : sql, done);
    });
    onTestFinished(() => broken.mockRestore());
    door.clusterSessions.signal((client as unknown as { processID: number }).processID, 'cancel', 'postgres');
    expect(await outcome).toBe('08007');
  });

  test.each([
    '-fs -f i -eS 2048',
    '-OPs --',
    '-d 2 -tpl -E',
    '-F',
    '-p 1',
    '-fz',
    '-x',
    '-c',
    '-c work_mem',
    'search_path=a',
  ])('the switches %s mean what they do to PostgreSQL', async (options) => {
    const sql = `SELECT name, setting FROM pg_settings WHERE name ~ '^(enable_|log_(st|pl|min_m)|debug_|allow_sys|ignore_sys)'
      OR name IN ('work_mem', 'DateStyle') ORDER BY 1`;
    const outcome = (host: string, port: number) =>
      open({ host, options }, port).then(
        async (client) => (await client.query(sql)).rows,
        (error) => error.code,
      );
    expect(await outcome('127.0.0.1', door.port)).toEqual(await outcome(primary.folder, 5432));
  });

  test.each([
    ['a membership', 'transaction', 'GRANT staff TO anna', 'REVOKE staff FROM anna'],
    ['a privilege', 'session', 'GRANT SELECT ON wages TO anna', 'REVOKE SELECT ON wages FROM anna'],
  ])('stale reads do not keep %s that was revoked', async (_name, mode, grant, revoke) => {
    const admin = await open({});
    await admin.query(`CREATE ROLE staff; CREATE ROLE anna LOGIN; CREATE TABLE wages ();
      GRANT SELECT ON wages TO staff; ${grant}`);
    const end = primary.sql('SELECT pg_current_wal_flush_lsn()');
    await expect.poll(() => standby.sql(`SELECT pg_last_wal_replay_lsn() >= '${end}'`), WAIT).toBe('t');
    const options = `-c folkmoot.causal_reads=off -c folkmoot.pool_mode=${mode}`;
    const anna = await open({ user: 'anna', options }, door.readPort);
    const read = async () => (await anna.query('SELECT count(*), pg_is_in_recovery() AS is FROM wages')).rows[0].is;
    await expect.poll(read, WAIT).toBe(true);
    standby.sql('SELECT pg_wal_replay_pause()');
    let outcome: Promise<unknown>;
    try {
      await admin.query(revoke);
      outcome = read().catch(({ code }) => code);
      // A session with a connection of its own waits for its standby.
      await Promise.race([outcome, new Promise((resolve) => setTimeout(resolve, 500))]);
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
    expect(await outcome).toBe('42501');
    await admin.query('DROP TABLE wages; DROP ROLE anna, staff');
  });

  test('functions that quote what they execute, and settings of other names, cost no wait', async () => {
    primary.sql('CREATE DATABASE harmless');
    const body = `EXECUTE format('TABLE %I', lower(sql)); EXECUTE 'TABLE ' || quote_ident(sql);
      EXECUTE 'SELECT ''a'', $1' INTO sql USING sql; EXECUTE $q$SELECT $1$q$ USING sql;
      SET client_min_messages TO warning; PERFORM set_config('client_min_messages', 'notice', true)`;
    primary.sql(`${define(body)}; CREATE VIEW v AS SELECT set_config('app.user', 'a', true)`, 'harmless');
    await expect.poll(() => isDoubted('harmless'), WAIT).toBe(false);
    expect(mayLowerCommits(body)).toBe(false);
  });

  test('a gateway that does not hear of a REVOKE, or has no lease, reads no standby that lacks it', async () => {
    let hasLease = true;
    const { access } = door;
    const cutOff = await startGateway(servers, {
      access,
      router: new TestNodes([1, 2]).router(2),
      knowsUsers: () => hasLease,
    });
    onTestFinished(() => cutOff.stop());
    const other = await startGateway(servers, { access, router: new TestNodes([1, 2]).router(1) });
    onTestFinished(() => other.stop());
    const admin = await open({}, other.port);
    await admin.query('CREATE ROLE carla LOGIN; CREATE TABLE a (); CREATE TABLE b (); GRANT SELECT ON a, b TO carla');
    const carla = await open({ user: 'carla', options: '-c folkmoot.causal_reads=off' }, cutOff.readPort);
    const read = (table: string) =>
      carla.query(`SELECT count(*), pg_is_in_recovery() AS is FROM ${table}`).then(
        ({ rows }) => rows[0].is,
        ({ code }) => code,
      );
    onTestFinished(() => void standby.sql('SELECT pg_wal_replay_resume()'));
    await expect.poll(() => read('a'), WAIT).toBe(true);
    standby.sql('SELECT pg_wal_replay_pause()');
    hasLease = false;
    primary.sql('REVOKE SELECT ON a FROM carla');
    expect(await read('a')).toBe('42501');
    hasLease = true;
    await admin.query('REVOKE SELECT ON b FROM carla');
    expect(await read('b')).toBe('42501');
  });

  test('a gateway that starts holds a role whose revocation PostgreSQL has not applied', async () => {
    const admin = await open({});
    await admin.query(`CREATE ROLE guards; CREATE ROLE berta LOGIN IN ROLE guards; CREATE TABLE keys ();
      GRANT SELECT ON keys TO guards`);
    const roles = [...door.access.roles.values()].filter(({ name }) => name !== 'postgres');
    await door.stop();
    const blocker = new pg.Client({ host: primary.folder, user: 'postgres' });
    await blocker.connect();
    onTestFinished(() => blocker.end());
    await blocker.query('BEGIN; LOCK pg_auth_members IN EXCLUSIVE MODE');
    const revoked = roles.map((role) => newRole(role.name, { ...role, memberOf: [] }));
    door = await startGateway(servers, { authentication: false, roles: revoked, limits: { wait_ms: 1_000 } });
    const berta = await open({ user: 'berta' });
    await expect(berta.query('TABLE keys')).rejects.toMatchObject({ code: '57P01' });
  });
});
