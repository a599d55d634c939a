import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { fieldOf, message } from '../../src/doors/postgres/protocol/messages.ts';
import {
  ask,
  bind,
  closeStatement,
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
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

describe.skipIf(!hasPostgres)(`prepared statements over pooled connections${needsPostgres}`, () => {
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

  /** Values of the first columns, as text. */
  async function rows(client: RawClient, ...messages: Buffer[]): Promise<string[]> {
    client.send(...messages, sync);
    const answer = await client.until('Z');
    return answer.filter(({ type }) => type === 'D').map(({ bytes }) => bytes.toString('utf8', 11));
  }

  test('values are stored by the types that the client was told, on whichever connection', async () => {
    for (const [before, after, expected] of [
      ['int', 'real', '100'],
      ['int', 'text', '100'],
      ['int', 'date', 'E42804 Z'],
    ] as const) {
      for (const name of ['', 'put']) {
        const [session, other] = await Promise.all([open(), open()]);
        await other.ask(ask(`DROP TABLE IF EXISTS ev; CREATE TABLE ev (at ${before})`));
        expect(await session.ask(parse(name, 'INSERT INTO ev VALUES ($1)'), describeStatement(name), sync)).toBe(
          '1tnZ',
        );
        await other.ask(ask(`ALTER TABLE ev DROP at; ALTER TABLE ev ADD at ${after}`));
        // Four bytes, as for an int.
        const binary = Buffer.from([0, 1, 0, 1, 0, 1, 0, 0, 0, 4, 0, 0, 0, 100, 0, 0]);
        const put = message(Client.bind, Buffer.from(`\0${name}\0`), binary);
        for (const isBusy of [false, true]) {
          if (isBusy) await other.ask(ask('BEGIN'));
          const answer = await session.ask(put, execute, sync);
          if (isBusy) await other.ask(ask('ROLLBACK'));
          expect(answer, `${before} ${after} ${name}`).toBe(expected.startsWith('E') ? expected : '2CZ');
          if (!expected.startsWith('E'))
            expect(await rows(other, parse('', 'TABLE ev'), bind(''), execute)).toContain(expected);
        }
      }
    }
  });

  test('who was told a shape of rows gets 0A000 when it is another one, and is told the new one at the next Parse', async () => {
    for (const name of ['', 'read']) {
      const [session, other] = await Promise.all([open(), open()]);
      await other.ask(ask('DROP TABLE IF EXISTS acc; CREATE TABLE acc (debit int, credit int)'));
      await other.ask(ask('INSERT INTO acc VALUES (100, 200)'));
      const read = [parse(name, 'SELECT * FROM acc'), describeStatement(name), sync];
      expect(await session.ask(...read)).toBe('1tTZ');
      await other.ask(ask('ALTER TABLE acc RENAME debit TO x; ALTER TABLE acc RENAME credit TO debit'));
      for (const isBusy of [false, true, false]) {
        if (isBusy) await other.ask(ask('BEGIN'));
        session.send(bind(name), execute, sync);
        const error = (await session.until('Z')).at(-2)?.bytes ?? Buffer.alloc(0);
        if (isBusy) await other.ask(ask('ROLLBACK'));
        expect(['C', 'M', 'R'].map((field) => fieldOf(error, 0, error.length, field))).toEqual([
          '0A000',
          'cached plan must not change result type',
          'RevalidateCachedQuery',
        ]);
      }
      await session.ask(closeStatement(name), sync);
      session.send(...read);
      const told = (await session.until('Z')).find(({ type }) => type === 'T');
      expect(told?.bytes.toString('latin1')).toMatch(/x\0.*debit\0/s);
      expect(await session.ask(bind(name), execute, sync)).toBe('2DCZ');
    }
  });

  test('a changed shape fails in its place, with what is sent behind it', async () => {
    const [session, other] = await Promise.all([open(), open()]);
    await other.ask(ask('DROP TABLE IF EXISTS acc; CREATE TABLE acc (a int); INSERT INTO acc VALUES (1)'));
    // With a parameter, so that the long Bind is valid if the session gets its first connection back.
    const all = parse('all', 'SELECT * FROM acc WHERE $1::text IS NOT NULL');
    expect(await session.ask(parse('one', 'SELECT 1'), all, sync)).toBe('11Z');
    await other.ask(ask('ALTER TABLE acc ADD b int'));
    const both = [bind('one'), execute, bind('all', 'x'.repeat(200_000)), execute, parse('late', 'SELECT 1'), sync];
    await other.ask(ask('BEGIN'));
    for (let i = 0; i < 2; i += 1)
      expect(await session.askAll(2, ...both, bind('one'), execute, sync)).toBe(
        '2DC2E0A000 Z2DCZ'.replace('C2E', 'CE'),
      );
    await other.ask(ask('ROLLBACK'));
    await other.ask(ask('ALTER TABLE acc DROP b'));
    for (let i = 0; i < 2; i += 1) expect(await session.ask(bind('all', 'x'), execute, sync)).toBe('2DCZ');
  });

  test('a client that has just connected can prepare what another one has prepared before a change', async () => {
    const [session, other] = await Promise.all([open(), open()]);
    await other.ask(ask('DROP TABLE IF EXISTS acc; CREATE TABLE acc (a int)'));
    await session.ask(parse('all', 'TABLE acc'), sync);
    await other.ask(ask('ALTER TABLE acc ADD b int'));
    const late = await open();
    for (let i = 0; i < 2; i += 1) {
      expect(await late.ask(parse(`p${i}`, 'TABLE acc'), describeStatement(`p${i}`), sync)).toBe('1tTZ');
    }
  });

  test('a statement means what it means with the settings, and at the moment, of its own Parse', async () => {
    const zones = ['UTC', 'Asia/Tokyo', 'America/New_York', 'Europe/Berlin'];
    const sessions = await Promise.all(zones.map((TimeZone) => open({ TimeZone })));
    const text = "SELECT extract(epoch FROM timestamptz '2026-01-01 12:00')::int";
    for (let turn = 0; turn < 2; turn += 1) {
      const found = await Promise.all(
        sessions.map((session) => rows(session, parse(`p${turn}`, text), bind(`p${turn}`), execute)),
      );
      expect(found.flat()).toEqual(['1767268800', '1767236400', '1767286800', '1767265200']);
    }
    const [one, two] = sessions as [RawClient, RawClient];
    const now = "SELECT extract(epoch FROM timestamptz 'now')";
    const [first] = await rows(one, parse('now', now), bind('now'), execute);
    const [second] = await rows(two, parse('now', now), bind('now'), execute);
    expect(Number(second)).toBeGreaterThan(Number(first));
    expect(await rows(one, bind('now'), execute)).toEqual([first]);
  });

  test('one statement on a connection serves all who were told the same of it', async () => {
    const sessions = await Promise.all(Array.from({ length: 12 }, () => open()));
    const text = "SELECT 'shared', $1::int + 1";
    for (const session of sessions) expect(await session.ask(parse('p', text), sync)).toBe('1Z');
    const binary = Buffer.from([0, 1, 0, 1, 0, 1, 0, 0, 0, 4, 0, 0, 0, 7, 0, 0]);
    const use = message(Client.bind, Buffer.from('\0p\0'), binary);
    for (let turn = 0; turn < 3; turn += 1) {
      await Promise.all(sessions.map(async (session) => expect(await rows(session, use, execute)).toHaveLength(1)));
    }
    const count = "SELECT count(*) FROM pg_prepared_statements WHERE statement LIKE 'SELECT ''shared''%'";
    const [one, other] = sessions as [RawClient, RawClient];
    await one.ask(ask('BEGIN'));
    for (const session of [one, other]) expect(Number(await session.value(count))).toBeLessThan(4);
    await one.ask(ask('COMMIT'));
  });

  test('who prepares anew gets the table that is the first one now, on whichever connection', async () => {
    const [session, other] = await Promise.all([open({ search_path: 'early, public' }), open()]);
    await other.ask(ask('DROP SCHEMA IF EXISTS early CASCADE; CREATE SCHEMA early; DROP TABLE IF EXISTS place'));
    await other.ask(ask("CREATE TABLE place (name text); INSERT INTO place VALUES ('late')"));
    await session.ask(parse('p', 'TABLE place'), sync);
    for (const expected of ['late', 'early']) {
      const late = await open({ search_path: 'early, public' });
      for (const [index, user] of [session, late].entries()) {
        if (index === 1) await user.ask(parse('p', 'TABLE place'), sync);
        for (const isBusy of [false, true]) {
          if (isBusy) await other.ask(ask('BEGIN'));
          const found = await rows(user, bind('p'), execute);
          if (isBusy) await other.ask(ask('ROLLBACK'));
          if (index === 1) expect(found).toEqual([expected]);
        }
      }
      await other.ask(
        ask("CREATE TABLE IF NOT EXISTS early.place (name text); INSERT INTO early.place VALUES ('early')"),
      );
      await other.ask(ask("DELETE FROM early.place WHERE ctid <> '(0,1)'"));
    }
  });

  test("a literal that was read with what a function had set is nobody else's", async () => {
    const single = await startGateway(servers, { authentication: false, limits: { pool_max: 1 } });
    const [one, other] = await Promise.all([RawClient.open(single.port), RawClient.open(single.port)]);
    try {
      const text = "SELECT coalesce(('{NULL}'::text[])[1], 'none')";
      expect(await rows(one, parse('p', text), bind('p'), execute)).toEqual(['none']);
      await other.ask(ask("BEGIN; DO $$BEGIN PERFORM set_config(concat('array', '_nulls'), 'off', true); END$$"));
      expect(await rows(other, parse('p', text), bind('p'), execute)).toEqual(['NULL']);
      await other.ask(ask('COMMIT'));
      expect(await rows(one, bind('p'), execute)).toEqual(['none']);
    } finally {
      one.close();
      other.close();
      await single.stop();
    }
  });

  test('statements that sessions leave behind are closed on the server', async () => {
    const connection = await open({ user: 'postgres' });
    for (let i = 0; i < 60; i += 1) {
      const session = await open();
      await session.ask(parse('a', `SELECT ${i}`), parse('b', `SELECT -${i}`), sync);
      session.close();
      await connection.ask(parse('c', `SELECT ${i}`), closeStatement('c'), sync);
    }
    expect(Number(await connection.value('SELECT count(*) FROM pg_prepared_statements'))).toBeLessThan(70);
  });

  test('what is sent behind an error and before its Sync owes no answer, and nothing of it is kept', async () => {
    const [one, other] = await Promise.all([open(), open()]);
    await other.ask(parse('', "SELECT 'the other'"), sync);
    for (const late of [
      [parse('late', 'SELECT 1'), bind('late'), execute],
      [parse('', 'SELECT 1'), bind(''), execute],
      [bind(''), execute],
    ]) {
      one.send(parse('', 'SELECT 1/0'), bind(''), execute, flush);
      await one.until('E');
      expect(await one.ask(...late, sync)).toBe('Z');
      expect(await one.ask(bind('late'), execute, sync)).toBe('E26000 Z');
      expect(await one.ask(parse('late', "SELECT 'late'"), bind('late'), execute, sync)).toBe('12DCZ');
      expect(await one.ask(ask('DEALLOCATE late'))).toBe('CZ');
    }
  });

  test('a session without a statement never gets the one that another session has left', async () => {
    const [one, other] = await Promise.all([open(), open()]);
    await other.ask(parse('', "SELECT 'the other'"), sync);
    // The second Bind is noted before the error of the first statement has come.
    expect(await one.ask(parse('bad', 'SELECT FROM WHERE'), bind(''), execute, sync)).toBe('E42601 Z');
    expect(await one.ask(bind(''), execute, sync)).toBe('E26000 Z');
  });

  test('the statement without a name outlives what the gateway itself asks on its connection', async () => {
    for (const options of ['', '-c folkmoot.pool_mode=session']) {
      const session = await open({ options });
      await session.ask(ask('SET application_name = here'));
      await session.ask(parse('', "SELECT set_config('work_mem', '5MB', false)"), sync);
      // It is asked what a new session is told, on the connection that is free.
      await open({ application_name: `new ${options}` });
      expect(await rows(session, bind(''), execute)).toEqual(['5MB']);
      expect(await rows(session, bind(''), execute)).toEqual(['5MB']);
    }
  });
});
