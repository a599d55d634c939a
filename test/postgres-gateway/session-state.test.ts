import { connect } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { cancelRequest, fieldOf, message, query } from '../../src/doors/postgres/protocol/messages.ts';
import { ask, bind, execute, parse, RawClient, sync } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

describe.skipIf(!hasPostgres)(`what a session has set and holds${needsPostgres}`, () => {
  let servers: TestServers;
  let door: PostgresDoor;
  const clients: RawClient[] = [];

  beforeAll(async () => {
    servers = new TestServers([await RealServer.primary(1)]);
    door = await startGateway(servers, { authentication: false, limits: { pool_max: 2 } });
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

  test('RESET gives back what the client wanted when it connected', async () => {
    for (const mode of ['transaction', 'session']) {
      const options = `-c folkmoot.pool_mode=${mode} -c search_path=mine -c app.tenant=blue`;
      const session = await open({ options, TimeZone: 'Asia/Tokyo' });
      for (const reset of ['RESET ALL', 'RESET search_path; RESET TimeZone; RESET app.tenant', 'DISCARD ALL']) {
        await session.ask(ask("SET search_path = 'other'; SET TimeZone = 'UTC'; SET app.tenant = 'red'"));
        expect(await session.value('SHOW search_path')).toBe('other');
        await session.ask(ask(reset));
        const all =
          "SELECT concat_ws(' ', current_setting('search_path'), current_setting('TimeZone'), current_setting('app.tenant'))";
        expect(await session.value(all), `${mode} ${reset}`).toBe('mine Asia/Tokyo blue');
      }
      session.close();
    }
  });

  test('a statement_timeout shorter than the gateway\u2019s own questions ends no session', async () => {
    const session = await open();
    for (let i = 0; i < 20; i += 1) {
      // Its own statements may take longer, too.
      while ((await session.ask(ask(`SET statement_timeout = '1ms'; SET work_mem = '${i + 1}MB'`))) !== 'CCZ');
    }
    await session.ask(ask('SET statement_timeout = 0'));
    expect(await session.value('SHOW work_mem')).toBe('20MB');
  });

  test('a cancel that comes late hits nothing that the client has sent after it', async () => {
    const [session, other] = await Promise.all([open(), open()]);
    await other.ask(ask('BEGIN; SELECT pg_advisory_xact_lock(1)'));
    await session.ask(ask('BEGIN'));
    session.send(ask('SELECT pg_advisory_xact_lock(1)'));
    const late: (() => void)[] = [];
    const connectNow = servers.connect;
    servers.connect = (node) => {
      const stream = connectNow.call(servers, node);
      stream.cork();
      late.push(() => stream.uncork());
      return stream;
    };
    const asking = connect({ port: door.port, host: '127.0.0.1' });
    asking.write(cancelRequest(session.processId, session.key));
    await new Promise((resolve) => asking.resume().on('close', resolve));
    servers.connect = connectNow;
    expect(late).toHaveLength(1);
    await other.ask(ask('COMMIT'));
    await session.until('Z');
    session.send(ask('SELECT pg_sleep(0.5)'));
    for (const go of late) go();
    expect((await session.until('Z')).map(({ type }) => type).join('')).toBe('TDCZ');
  });

  test('a statement that is too long to be looked at is there as long as its session', async () => {
    const one = await open({ application_name: 'long' });
    // Well above the limit of 1 MiB: one that ends in the chunk which crosses the limit arrives whole, and is looked at.
    expect(await one.ask(parse('long', `SELECT 1 /*${'x'.repeat(2_000_000)}*/`), sync)).toBe('1Z');
    const looked = `SELECT count(*) FROM pg_stat_activity
      WHERE application_name = 'long' AND query LIKE '%SELECT session_user%' AND state = 'idle'`;
    await expect.poll(() => servers.servers[0]?.sql(looked), { timeout: 60_000 }).toBe('1');
    // It would get the connection that was given back last.
    await (await open()).ask(ask('BEGIN'));
    expect(await one.ask(bind('long'), execute, sync)).toBe('2DCZ');
  });

  test('settings and channels are what they are in the client\u2019s encoding', async () => {
    const latin = (sql: string): Buffer => message(Client.query, Buffer.from(`${sql}\0`, 'latin1'));
    const session = await open({ client_encoding: 'LATIN1' });
    expect(await session.ask(latin("SET app.tenant = 'Müller'"))).toBe('CZ');
    const other = await open();
    await other.ask(ask('BEGIN'));
    expect(await session.value("SELECT encode(convert_to(current_setting('app.tenant'), 'UTF8'), 'hex')")).toBe(
      Buffer.from('Müller').toString('hex'),
    );
    await other.ask(ask('ROLLBACK'));
    await session.ask(latin('LISTEN "tür"'));
    await other.ask(query('NOTIFY "tür", \'größer\''));
    const heard = (await session.until('A')).at(-1)?.bytes;
    expect(heard?.toString('latin1', 9)).toBe('tür\0größer\0');
  });

  test('a copy may be sent whole before PostgreSQL has said that it begins', async () => {
    const session = await open();
    await session.ask(ask('DROP TABLE IF EXISTS copied; CREATE TABLE copied (a int)'));
    const data = message(Client.copyData, Buffer.from('1\n2\n'));
    const done = message(Client.copyDone);
    const begin = [parse('', 'COPY copied FROM STDIN'), bind(''), execute];
    for (let i = 0; i < 3; i += 1) {
      expect(await session.ask(...begin, data, done, sync)).toBe('12GCZ');
      // As libpq does.
      expect(await session.ask(...begin, sync, data, done, sync)).toBe('12GCZ');
      expect(await session.ask(query('COPY copied FROM STDIN'), data, done)).toBe('GCZ');
      expect(await session.ask(parse('', 'SELECT 1'), bind(''), execute, done, sync)).toBe('12DCZ');
    }
    expect(await session.value('SELECT count(*) FROM copied')).toBe('18');
  });

  test('ALTER SYSTEM says how a setting is changed that all servers need', async () => {
    const session = await open();
    for (const [sql, hint] of [
      ['ALTER SYSTEM SET max_connections = 5', 'folkmoot pg set max_connections'],
      ['ALTER SYSTEM SET "Archive_Command" = \'x\'', 'managed by the cluster'],
      ["ALTER SYSTEM SET plperl.on_init = 'x'", 'managed by the cluster'],
    ] as const) {
      session.send(query(sql));
      const error = (await session.until('Z')).at(-2)?.bytes ?? Buffer.alloc(0);
      expect(fieldOf(error, 0, error.length, 'C'), sql).toBe('55P02');
      expect(fieldOf(error, 0, error.length, 'H'), sql).toContain(hint);
    }
    expect(await session.ask(ask('ALTER SYSTEM RESET max_connections'))).toBe('CZ');
  });

  test('a connection comes back when nothing of its session is left on it', async () => {
    await (await open()).ask(ask('CREATE ROLE kept_role'));
    for (const [take, leave] of [
      ['SELECT pg_advisory_lock(5)', 'SELECT pg_advisory_unlock(5)'],
      ['CREATE TEMP TABLE kept (a int)', 'DROP TABLE kept'],
      ['BEGIN; DECLARE kept CURSOR WITH HOLD FOR SELECT 1; COMMIT', 'CLOSE kept'],
      ['SET ROLE kept_role', 'RESET ROLE'],
      ['PREPARE kept AS SELECT 1', 'DEALLOCATE kept'],
      [`SELECT length('${'x'.repeat(2_000_000)}')`, 'SELECT 1'],
    ] as const) {
      const session = await open();
      await session.ask(ask(take));
      expect(await session.ask(ask(leave)), leave).toMatch(/CS?Z$/);
      const [one, two] = await Promise.all([open(), open()]);
      // Both connections of the pool, at the same time.
      expect(await Promise.all([one.ask(ask('BEGIN')), two.ask(ask('BEGIN'))]), take.slice(0, 40)).toEqual([
        'CZ',
        'CZ',
      ]);
      await Promise.all([one.ask(ask('COMMIT')), two.ask(ask('COMMIT'))]);
      expect(await session.ask(ask('SELECT 1'))).toBe('TDCZ');
    }
  });

  test('the last value of a sequence is the session\u2019s own, or refused', async () => {
    const [one, two] = await Promise.all([open(), open()]);
    await one.ask(ask('CREATE TABLE rows (id serial, of text)'));
    const last = async (session: RawClient, name: string): Promise<string | null> => {
      await session.ask(ask(`INSERT INTO rows (of) VALUES ('${name}')`));
      const other = name === 'one' ? two : one;
      await other.ask(ask("INSERT INTO rows (of) VALUES ('other')"));
      session.send(query('SELECT of FROM rows WHERE id = lastval()'));
      const row = (await session.until('Z')).find(({ type }) => type === 'D');
      return row === undefined ? null : row.bytes.toString('utf8', 11);
    };
    expect([null, 'one']).toContain(await last(one, 'one'));
    for (let i = 0; i < 5; i += 1) expect(await last(one, 'one')).toBe('one');
  });

  test('what ALTER ROLE sets is there for the next session', async () => {
    const session = await open();
    await session.ask(ask('CREATE ROLE changed LOGIN'));
    const old = await open({ user: 'changed' });
    expect(await old.value('SHOW work_mem')).toBe('4MB');
    await session.ask(ask("ALTER ROLE changed SET work_mem = '7MB'; ALTER ROLE changed SET folkmoot.pool_size = 4"));
    const sessions = await Promise.all([1, 2, 3, 4].map(() => open({ user: 'changed' })));
    expect(await Promise.all(sessions.map((each) => each.ask(ask('BEGIN'))))).toEqual(['CZ', 'CZ', 'CZ', 'CZ']);
    for (const each of sessions) expect(await each.value('SHOW work_mem')).toBe('7MB');
  });

  test('settings that only the start of a session can have are taken there', async () => {
    const session = await open({ options: '-c log_disconnections=on', ignore_system_indexes: 'off' });
    expect(await session.value('SHOW log_disconnections')).toBe('on');
    expect(await (await open()).value('SHOW log_disconnections')).toBe('off');
  });
});
