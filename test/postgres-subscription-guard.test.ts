/** No transaction commits a running subscription that waits for no standby, also where event triggers do not fire. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../src/doors/postgres/door.ts';
import { startGateway } from '../src/doors/postgres/gateway.test-support.ts';
import { Client } from '../src/doors/postgres/protocol/codes.ts';
import { message, SYNC } from '../src/doors/postgres/protocol/messages.ts';
import {
  hasPostgres,
  needsPostgres,
  postgresProgram,
  RealServer,
  TestServers,
} from '../src/doors/postgres/real-servers.test-support.ts';
import { CORRECTED, GUARD } from '../src/doors/postgres/sql/subscriptions.ts';

const SOURCE = "CONNECTION 'port=-1' PUBLICATION p WITH (connect = false)";
const WEAKEN = 'ALTER SUBSCRIPTION s SET (synchronous_commit = off)';
const UPDATE = "UPDATE pg_subscription SET subsynccommit = 'off'";
const DISABLE = `ALTER EVENT TRIGGER ${GUARD} DISABLE`;
/** Older servers, which lack the setting, take this for a statement that does it. */
const TURN_OFF = "SELECT set_config('event_triggers', 'off', false) FROM pg_settings WHERE name = 'event_triggers'";
/** Makes a query too long to be analysed. */
const PADDING = ' '.repeat(2 ** 21);
const SESSION = '-c folkmoot.pool_mode=session';
/** With the transaction that has written it, which is not the keeper's. */
const STATE =
  "SELECT subsynccommit, xmin::text = (SELECT xmin::text FROM marks) AS is_own FROM pg_subscription WHERE subname = 's'";

describe.skipIf(!hasPostgres)(`the guard of subscriptions${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;
  let hasSetting = false;

  async function open(config: pg.ClientConfig = {}): Promise<pg.Client> {
    const client = new pg.Client({
      host: '127.0.0.1',
      port: door.port,
      user: 'postgres',
      database: 'postgres',
      ...config,
    });
    client.on('notice', (notice) => expect.soft(notice.severity).not.toBe('INFO'));
    await client.connect();
    onTestFinished(() => client.end());
    return client;
  }

  const define = (name: string, body: string) =>
    `CREATE FUNCTION ${name}(n int) RETURNS int LANGUAGE plpgsql AS $$BEGIN ${body}; UPDATE marks SET id = n; RETURN n; END$$`;

  /** Each in a transaction of its own, which is committed at once. */
  async function expectCorrected(client: pg.Client, name = 'weaken'): Promise<void> {
    const text = `SELECT ${name}($1) AS n`;
    for (const query of [{ text: text.replace('$1', '1') }, { text, values: [1] }, { name, text, values: [1] }]) {
      expect(await client.query(query)).toMatchObject({ command: 'SELECT', rows: [{ n: 1 }] });
      expect(primary.sql(STATE)).toBe('on|t');
    }
  }

  beforeAll(async () => {
    primary = await RealServer.primary(1, 'max_prepared_transactions = 1');
    hasSetting = primary.sql("SELECT current_setting('event_triggers', true)") !== '';
    primary.sql(`CREATE TABLE marks AS SELECT 0 AS id; ${define('weaken', WEAKEN)}`);
    primary.sql(`CREATE SUBSCRIPTION s ${SOURCE}; ALTER SUBSCRIPTION s ENABLE`);
    servers = new TestServers([primary]);
    door = await startGateway(servers, { authentication: false });
    await vi.waitUntil(() => primary.sql('SELECT evtname FROM pg_event_trigger') === GUARD, 60_000);
  }, 120_000);

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  test.each(['simple', 'extended'])(
    'leaves a disabled one as it was told, until a %s query enables it',
    async (queryMode) => {
      const client = await open();
      const run = (text: string) => client.query({ text, queryMode } as pg.QueryConfig);
      const mode = async () =>
        (await run("SELECT subsynccommit FROM pg_subscription WHERE subname = 'd'")).rows[0].subsynccommit;
      await client.query(`BEGIN; CREATE SUBSCRIPTION d ${SOURCE}; ALTER EXTENSION plpgsql DROP EVENT TRIGGER ${GUARD}`);
      await run(`DROP EVENT TRIGGER ${GUARD}`);
      expect(await mode()).toBe('off');
      for (const change of ['ENABLE', 'SET (synchronous_commit = local)']) {
        expect(await run(`ALTER SUBSCRIPTION d ${change} -- now`)).toMatchObject({ command: 'ALTER' });
        expect(await mode()).toBe('on');
      }
      await expect(run('ALTER SUBSCRIPTION none ENABLE')).rejects.toMatchObject({ code: '42704', where: undefined });
      expect(await run('ROLLBACK')).toMatchObject({ command: 'ROLLBACK' });
    },
  );

  test.each([DISABLE, `DO $$BEGIN EXECUTE format('ALTER EVENT TRIGGER %I DISABLE', '${GUARD}'); END$$`])(
    'holds for a function after %s',
    async (disable) => {
      await (await open()).query(disable);
      await expectCorrected(await open({ options: SESSION }));
    },
  );

  test('holds for a function that disables it', async () => {
    const client = await open();
    await client.query(define('unguarded', `${DISABLE}; ${WEAKEN}`));
    await expectCorrected(client, 'unguarded');
    await client.query('DROP FUNCTION unguarded');
  });

  test.each(['', SESSION])('holds in a session that turns event triggers off (%s)', async (options) => {
    const client = await open({ options });
    await client.query(TURN_OFF);
    await expectCorrected(client);
    await client.query(`CREATE FUNCTION pg_temp.f() RETURNS int BEGIN ATOMIC SELECT 1; SELECT 2; END;
      CREATE TEMP TABLE t (); CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2; SELECT 3)`);
    await client.query('VACUUM marks');
  });

  test.each(['simple', 'extended'])('holds for a %s update of the catalog, from any database', async (queryMode) => {
    const client = await open({ database: 'template1' });
    const { rows } = await client.query({ text: `${UPDATE} RETURNING xmin`, queryMode } as pg.QueryConfig);
    expect(primary.sql('SELECT subsynccommit, xmin FROM pg_subscription')).toBe(`on|${rows[0].xmin}`);
  });

  describe.each(['simple', 'extended'])('where a %s query runs code that fires no trigger', (queryMode) => {
    const run = (client: pg.Client, text: string) => client.query({ text, queryMode } as pg.QueryConfig);

    beforeAll(async () => {
      const client = new pg.Client({ host: '127.0.0.1', port: door.port, user: 'postgres' });
      await client.connect();
      await client.query(`CREATE SCHEMA u; ${define('u.weaken', hasSetting ? WEAKEN : UPDATE)};
        CREATE PROCEDURE u.once() LANGUAGE sql AS 'SELECT u.weaken(1)';
        CREATE PROCEDURE u.commits() LANGUAGE plpgsql AS 'BEGIN CALL u.once(); COMMIT; END';
        CREATE FUNCTION u.fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN CALL u.once(); RETURN NULL; END';
        CREATE TABLE u.t (n int); CREATE TRIGGER early AFTER TRUNCATE ON u.t EXECUTE FUNCTION u.fire();
        CREATE CONSTRAINT TRIGGER late AFTER INSERT ON u.t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION u.fire()`);
      return async () => {
        await client.query('DROP SCHEMA u CASCADE');
        await client.end();
      };
    });

    test.each([
      'CALL u.once()',
      'COPY (SELECT u.weaken(1)) TO STDOUT',
      'TRUNCATE u.t',
      'CREATE TABLE u.made AS SELECT u.weaken(1)',
      'INSERT INTO u.t VALUES (1)',
      'BEGIN; SAVEPOINT s; SELECT; ROLLBACK TO s; INSERT INTO u.t VALUES (1); CLOSE ALL; COMMIT',
    ])('it holds for %s', async (statements) => {
      const client = await open();
      await client.query(TURN_OFF);
      for (const text of statements.split('; ')) await run(client, text);
      expect(primary.sql(STATE)).toBe('on|t');
    });

    test('it holds for rows that the client copies in', async () => {
      const client = await open();
      await client.query(TURN_OFF);
      const copy = Object.assign(new pg.Query({ text: 'COPY u.t FROM STDIN', queryMode } as pg.QueryConfig), {
        handleCopyInResponse({ stream }: pg.Connection) {
          stream.write(Buffer.concat([message(Client.copyData, Buffer.from('1\n')), message(Client.copyDone)]));
          if (queryMode === 'extended') stream.write(SYNC);
        },
      });
      await once(client.query(copy), 'end');
      expect(primary.sql(STATE)).toBe('on|t');
    });

    test.each(['CALL u.commits()', "DO 'BEGIN CALL u.commits(); END'"])('%s cannot commit', async (text) => {
      const client = await open();
      await client.query(TURN_OFF);
      await expect(run(client, text)).rejects.toMatchObject({ code: '2D000' });
    });

    test('code may commit where none names a subscription', async () => {
      const client = await open({ database: 'template1' });
      await client.query(`${TURN_OFF}; CREATE OR REPLACE PROCEDURE p() LANGUAGE plpgsql AS 'BEGIN COMMIT; END'`);
      expect(await run(client, 'CALL p()')).toMatchObject({ command: 'CALL' });
    });
  });

  describe.each(['simple', 'extended'])('where a %s query calls a function that alters one', (queryMode) => {
    const call = (client: pg.Client, name: string) =>
      client.query({ text: `SELECT ${name}(1)`, queryMode } as pg.QueryConfig);

    test.each(['', SESSION])('it holds when a parameter has named the setting (%s)', async (options) => {
      const client = await open({ options });
      await client.query('BEGIN');
      if (hasSetting) await client.query('SELECT set_config($1, $2, true)', ['event_triggers', 'off']);
      await call(client, 'weaken');
      await client.query('COMMIT');
      expect(primary.sql(STATE)).toBe('on|t');
    });

    test('it holds for a role that has only the rights of the function', async () => {
      const client = await open();
      const body = hasSetting ? `SET LOCAL event_triggers = off; ${WEAKEN}` : UPDATE;
      await client.query(`CREATE ROLE ${queryMode} LOGIN; ${define('lent', body)} SECURITY DEFINER`);
      onTestFinished(async () => void (await client.query('DROP FUNCTION lent')));
      await call(await open({ user: queryMode }), 'lent');
      expect(primary.sql(STATE)).toBe('on|t');
    });
  });

  test('holds from the first statement in a copy of template0, however long that is', async () => {
    await (await open()).query('CREATE DATABASE fresh TEMPLATE template0');
    const client = await open({ database: 'fresh' });
    await client.query(`BEGIN; ${PADDING} CREATE SUBSCRIPTION f ${SOURCE}; ALTER SUBSCRIPTION f ENABLE`);
    const { rows } = await client.query("SELECT subsynccommit FROM pg_subscription WHERE subname = 'f'");
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });

  test('holds for a long script that turns event triggers off', async () => {
    const client = await open();
    const script = `${TURN_OFF}; ${PADDING} ${hasSetting ? WEAKEN : UPDATE}; UPDATE marks SET id = 1 -- the end`;
    expect(await client.query(script)).toHaveLength(3);
    expect(primary.sql(STATE)).toBe('on|t');
    expect(await client.query(`DO 'BEGIN ${PADDING} COMMIT; END'`)).toMatchObject({ command: 'DO' });
  });

  test('holds after an old dump has made PL/pgSQL anew, which drops the trigger', async () => {
    const client = await open({ database: 'fresh' });
    await client.query(`CREATE FUNCTION subscribe() RETURNS void LANGUAGE sql
      AS $$CREATE SUBSCRIPTION g ${SOURCE}; ALTER SUBSCRIPTION g ENABLE$$`);
    await client.query('DROP EXTENSION plpgsql; CREATE EXTENSION plpgsql');
    await client.query('BEGIN; SELECT subscribe()');
    const { rows } = await client.query("SELECT subsynccommit FROM pg_subscription WHERE subname = 'g'");
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });

  test('holds for a prepared transaction, which is refused without event triggers', async () => {
    const client = await open();
    const prepare = "BEGIN; SELECT weaken(1); PREPARE TRANSACTION 'p'";
    await client.query(prepare);
    await client.query("COMMIT PREPARED 'p'");
    expect(primary.sql(STATE)).toBe('on|t');
    await client.query(TURN_OFF);
    await expect(client.query(prepare)).rejects.toMatchObject({ code: '0A000' });
  });

  test('is in no dump, and holds for a subscription that is restored', async () => {
    const env = { PGHOST: '127.0.0.1', PGPORT: String(door.port), PGUSER: 'postgres' };
    const run = (program: string, ...args: string[]) => promisify(execFile)(postgresProgram(program), args, { env });
    const file = join(primary.folder, 'dump');
    await run('pg_dump', '-Fc', '-f', file);
    expect((await run('pg_restore', '-f', '-', file)).stdout).not.toContain(GUARD);
    await run('createdb', '-T', 'template0', 'restored');
    await run('pg_restore', '-d', `dbname=restored ${hasSetting ? 'options=-cevent_triggers=off' : ''}`, file);
    const client = await open({ database: 'restored' });
    await client.query(`${WEAKEN}; ALTER SUBSCRIPTION s RENAME TO restored`);
    await client.query('BEGIN; ALTER SUBSCRIPTION restored ENABLE');
    const { rows } = await client.query('SELECT DISTINCT subsynccommit FROM pg_subscription');
    await client.query('ROLLBACK; ALTER SUBSCRIPTION restored SET (slot_name = NONE); DROP SUBSCRIPTION restored');
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });

  test('lets a read-only transaction see a weak one', async () => {
    const client = await open();
    await client.query(`BEGIN; DO $$BEGIN ${UPDATE}; SET transaction_read_only = on; END$$`);
    expect((await client.query('SELECT subsynccommit FROM pg_subscription')).rows).toEqual([{ subsynccommit: 'off' }]);
    await client.query('ROLLBACK');
  });

  test('adds nothing to the queries of a session that only names the setting', async () => {
    const client = await open({ options: SESSION });
    await client.query("CREATE TEMP VIEW v AS SELECT 1 FROM pg_class WHERE relname = 'event_triggers'");
    // Functions that went with their schema count until the next survey.
    const q = 'SELECT current_query() AS q';
    await expect.poll(async () => (await client.query(q)).rows).toEqual([{ q }]);
  });

  test.each([
    'UPDATE hooks SET event_triggers = 1',
    'UPDATE hooks h SET "event_triggers" = 1',
    'PERFORM FROM hooks WHERE event_triggers=1',
  ])('lets a procedure commit that has a column of that name: %s', async (statement) => {
    const client = await open({ database: 'template1' });
    await client.query(`CREATE TABLE hooks (event_triggers int); CREATE PROCEDURE sign_up() LANGUAGE plpgsql
      AS $$BEGIN /* Create subscription */ ${statement}; COMMIT; END$$`);
    onTestFinished(async () => void (await client.query('DROP TABLE hooks; DROP PROCEDURE sign_up')));
    expect(await client.query('CALL sign_up()')).toMatchObject({ command: 'CALL' });
  });

  test('lets a session without triggers load a database that has no guard yet', async () => {
    const client = await open({ options: SESSION });
    await client.query(`BEGIN; ALTER FUNCTION ${GUARD}(text) RENAME TO not_yet`);
    await client.query(TURN_OFF);
    expect(await client.query("SELECT 'create subscription'")).toMatchObject({ command: 'SELECT' });
    await client.query('ROLLBACK');
  });

  test.each([
    "SELECT FROM pg_subscription WHERE subname = 'update pg_subscription'",
    'COPY pg_subscription (subname) TO STDOUT',
  ])('adds nothing after a read of the catalog: %s', async (text) => {
    const client = await open({ options: SESSION, database: 'template1' });
    await client.query(text);
    expect(await client.query("DO 'BEGIN COMMIT; END'")).toMatchObject({ command: 'DO' });
  });

  test('lets code commit again in a kept session once new functions are surveyed', async () => {
    const client = await open({ options: SESSION, database: 'template1' });
    await client.query(`${TURN_OFF}; CREATE OR REPLACE PROCEDURE p() LANGUAGE plpgsql AS 'BEGIN COMMIT; END'`);
    await vi.waitFor(() => client.query('CALL p()'), { timeout: 10_000, interval: 200 });
  });

  test("takes no notice of a client's for its own", async () => {
    const client = await open();
    const notice = new Promise((resolve) => client.once('notice', resolve));
    const result = await client.query(`DO $$BEGIN RAISE NOTICE 'mine' USING ERRCODE = '${CORRECTED}'; END$$`);
    expect(result.command).toBe('DO');
    expect(await notice).toMatchObject({ message: 'mine' });
  });

  test('and for a role that begins so; older servers refuse the setting', async () => {
    if (!hasSetting) {
      const used = open({ options: '-c event_triggers=off' }).then((client) => client.query('SELECT 1'));
      return expect(used).rejects.toThrow('event_triggers');
    }
    primary.sql('CREATE ROLE quiet SUPERUSER LOGIN; ALTER ROLE quiet SET event_triggers = off');
    await expectCorrected(await open({ options: '-c event_triggers=off' }));
    await expect
      .poll(() =>
        open({ user: 'quiet' }).then(
          () => true,
          () => false,
        ),
      )
      .toBe(true);
    await expectCorrected(await open({ user: 'quiet' }));
  });
});
