/** No transaction commits a running subscription that waits for no standby, and one that gets past the trigger is corrected. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  postgresProgram,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { SUBSCRIPTION_GUARD as GUARD } from '../../src/postgres-rules/names.ts';

const WAIT = { timeout: 15_000 };
const SOURCE = "CONNECTION 'port=-1' PUBLICATION p WITH (connect = false)";
const WEAKEN = 'ALTER SUBSCRIPTION s SET (synchronous_commit = off)';
const UPDATE = "UPDATE pg_subscription SET subsynccommit = 'off'";
const DISABLE = `ALTER EVENT TRIGGER ${GUARD} DISABLE`;
/** Makes a query too long to be analysed. */
const PADDING = ' '.repeat(2 ** 21);
/** With the transaction that has written it, which is not the keeper's. */
const STATE =
  "SELECT subsynccommit, xmin::text = (SELECT xmin::text FROM marks) AS is_own FROM pg_subscription WHERE subname = 's'";

describe.skipIf(!hasPostgres)(`the guard of subscriptions${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;

  async function open(config: pg.ClientConfig = {}): Promise<pg.Client> {
    const client = new pg.Client({
      host: '127.0.0.1',
      port: door.port,
      user: 'postgres',
      database: 'postgres',
      ...config,
    });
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
    primary.sql(`CREATE TABLE marks AS SELECT 0 AS id; ${define('weaken', WEAKEN)}`);
    primary.sql(`CREATE SUBSCRIPTION s ${SOURCE}; ALTER SUBSCRIPTION s ENABLE`);
    servers = new TestServers([primary]);
    primary.sql(`CREATE ROLE app; ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
      ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO app`);
    for (const signature of [`pg_catalog.${GUARD}(text)`, `pg_catalog.${GUARD}_privileged()`])
      primary.sql(
        `CREATE FUNCTION ${signature} RETURNS int RETURN 1; ALTER EXTENSION plpgsql ADD FUNCTION ${signature}`,
      );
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
      await client.query(`BEGIN; CREATE SUBSCRIPTION d ${SOURCE}`);
      expect(await mode()).toBe('off');
      for (const change of ['ENABLE', 'SET (synchronous_commit = local)']) {
        expect(await run(`ALTER SUBSCRIPTION d ${change} -- now`)).toMatchObject({ command: 'ALTER' });
        expect(await mode()).toBe('on');
      }
      await expect(run('ALTER SUBSCRIPTION none ENABLE')).rejects.toMatchObject({ code: '42704', where: undefined });
      expect(await run('ROLLBACK')).toMatchObject({ command: 'ROLLBACK' });
    },
  );

  test('holds for a function', async () => expectCorrected(await open()));

  test.each([UPDATE, `${DISABLE}; ${WEAKEN}; ALTER EVENT TRIGGER ${GUARD} ENABLE ALWAYS`])(
    'corrects afterwards what a superuser does past the trigger, and sends it unchanged: %s',
    async (text) => {
      const q = `${text}; SELECT current_query() AS q`;
      expect([await (await open()).query(q)].flat().at(-1)?.rows).toEqual([{ q }]);
      await expect.poll(() => primary.sql('SELECT subsynccommit FROM pg_subscription'), WAIT).toBe('on');
    },
  );

  test('drops the functions that release 0.3 has left', async () => {
    const count = () => primary.sql(`SELECT count(*) FROM pg_proc WHERE proname ^@ '${GUARD}'`);
    await expect.poll(count, WAIT).toBe('1');
  });

  test('takes no rights from default privileges, which pg_upgrade could not restore', async () => {
    const args = ['-h', primary.folder, '-U', 'postgres', '--binary-upgrade', '--schema-only'];
    expect((await promisify(execFile)(postgresProgram('pg_dump'), args)).stdout).not.toContain(GUARD);
    expect(primary.sql("SELECT count(*) FROM pg_shdepend WHERE classid = 'pg_proc'::regclass")).toBe('0');
  });

  test('holds from the first statement in a copy of template0, however long that is', async () => {
    await (await open()).query('CREATE DATABASE fresh TEMPLATE template0');
    const client = await open({ database: 'fresh' });
    await client.query(`BEGIN; ${PADDING} CREATE SUBSCRIPTION f ${SOURCE}; ALTER SUBSCRIPTION f ENABLE`);
    const { rows } = await client.query("SELECT subsynccommit FROM pg_subscription WHERE subname = 'f'");
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });

  test('holds after an old dump has made PL/pgSQL anew, which drops the trigger', async () => {
    const client = await open({ database: 'fresh' });
    await client.query('DROP EXTENSION plpgsql; CREATE EXTENSION plpgsql');
    await client.query(`BEGIN; CREATE SUBSCRIPTION g ${SOURCE}; ALTER SUBSCRIPTION g ENABLE`);
    const { rows } = await client.query("SELECT subsynccommit FROM pg_subscription WHERE subname = 'g'");
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });

  test('holds for a prepared transaction', async () => {
    const client = await open();
    const prepare = "BEGIN; SELECT weaken(1); PREPARE TRANSACTION 'p'";
    await client.query(prepare);
    await client.query("COMMIT PREPARED 'p'");
    expect(primary.sql(STATE)).toBe('on|t');
  });

  test('is in no dump, and holds for a subscription that is restored', async () => {
    const env = { PGHOST: '127.0.0.1', PGPORT: String(door.port), PGUSER: 'postgres' };
    const run = (program: string, ...args: string[]) => promisify(execFile)(postgresProgram(program), args, { env });
    const file = join(primary.folder, 'dump');
    await run('pg_dump', '-Fc', '-f', file);
    expect((await run('pg_restore', '-f', '-', file)).stdout).not.toContain(GUARD);
    await run('createdb', '-T', 'template0', 'restored');
    await run('pg_restore', '-d', 'restored', file);
    const client = await open({ database: 'restored' });
    await client.query(`${WEAKEN}; ALTER SUBSCRIPTION s RENAME TO restored`);
    await client.query('BEGIN; ALTER SUBSCRIPTION restored ENABLE');
    const { rows } = await client.query('SELECT DISTINCT subsynccommit FROM pg_subscription');
    await client.query('ROLLBACK; ALTER SUBSCRIPTION restored SET (slot_name = NONE); DROP SUBSCRIPTION restored');
    expect(rows).toEqual([{ subsynccommit: 'on' }]);
  });
});
