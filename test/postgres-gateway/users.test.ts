import { createHash } from 'node:crypto';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { newRole, type Role } from '../../src/cluster/access/role.ts';
import { isPasswordOf, makeVerifier } from '../../src/cluster/access/scram.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { PASSWORD, startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

describe.skipIf(!hasPostgres)(`users at the PostgreSQL door${needsPostgres}`, () => {
  let servers: TestServers;

  beforeAll(async () => {
    servers = new TestServers([await RealServer.primary(1)]);
  });

  afterAll(async () => {
    await servers?.stop();
  });

  test('nobody is let in before the node knows its users', async () => {
    let knowsUsers = false;
    const door = await startGateway(servers, { authentication: false, knowsUsers: () => knowsUsers });
    const connect = async (): Promise<void> => {
      const client = new pg.Client({ host: '127.0.0.1', port: door.port, user: 'postgres', password: PASSWORD });
      client.on('error', () => undefined);
      await client.connect();
      await client.end();
    };
    try {
      await expect(connect()).rejects.toMatchObject({ code: '57P03', message: 'the database system is starting up' });
      knowsUsers = true;
      await connect();
    } finally {
      await door.stop();
    }
  });
});

describe.skipIf(!hasPostgres)(`roles by SQL and roles of the cluster${needsPostgres}`, () => {
  let servers: TestServers;
  let door: PostgresDoor;
  let admin: pg.Client;
  const clients: pg.Client[] = [];

  beforeAll(async () => {
    servers = new TestServers([await RealServer.primary(1)]);
    door = await startGateway(servers, {});
  });

  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  beforeEach(async () => {
    admin = await connect('postgres', PASSWORD);
  });

  afterEach(async () => {
    for (const client of clients.splice(0)) await client.end();
  });

  async function connect(user: string, password: string): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port: door.port, user, password, database: 'postgres' });
    client.on('error', () => undefined);
    await client.connect();
    clients.push(client);
    return client;
  }

  /** What other doors see. */
  function role(name: string): Role | undefined {
    return door.access.roles.get(name);
  }

  async function isLet(name: string, password: string): Promise<boolean> {
    return typeof (await door.access.authenticate(name, password, { address: 'here' })) === 'object';
  }

  async function expectPassword(name: string, right: string, wrong: string): Promise<void> {
    await expect(connect(name, wrong)).rejects.toMatchObject({ code: '28P01' });
    await connect(name, right);
    expect([await isLet(name, wrong), await isLet(name, right)]).toEqual([false, true]);
  }

  async function changeElsewhere(name: string, change: Partial<Role>): Promise<void> {
    await door.access.change(() => [
      { name, before: role(name) as Role, after: { ...(role(name) as Role), ...change } },
    ]);
    await new Promise((resolve) => door.first.roles.look(resolve));
  }

  test('a role that SQL has made, changed and dropped is so at every door when the client is told', async () => {
    await admin.query("CREATE ROLE anna LOGIN PASSWORD 'first'");
    await (await connect('anna', 'first')).query('SELECT 1');
    expect(await isLet('anna', 'first')).toBe(true);
    await admin.query("ALTER USER anna PASSWORD 'second' SUPERUSER");
    await expect(connect('anna', 'first')).rejects.toMatchObject({ code: '28P01' });
    await connect('anna', 'second');
    expect(role('anna')).toMatchObject({ superuser: true });
    await admin.query('ALTER ROLE anna NOLOGIN NOSUPERUSER; CREATE GROUP staff; GRANT staff TO anna');
    await expect(connect('anna', 'second')).rejects.toMatchObject({ code: '28P01' });
    expect(role('anna')).toMatchObject({ login: false, superuser: false, memberOf: ['staff'] });
    await admin.query('REVOKE staff FROM anna; ALTER ROLE anna RENAME TO berta');
    expect(role('berta')).toMatchObject({ memberOf: [] });
    expect(role('anna')).toBeUndefined();
    await admin.query('DROP ROLE berta, staff');
    expect([role('berta'), role('staff')]).toEqual([undefined, undefined]);
  });

  test('a rollback takes back what a transaction did to roles, and a failed statement does nothing', async () => {
    await admin.query("CREATE ROLE carla LOGIN PASSWORD 'first'");
    await admin.query("BEGIN; ALTER ROLE carla PASSWORD 'second'; CREATE ROLE doris; DROP ROLE IF EXISTS nobody");
    expect(await isLet('carla', 'first')).toBe(true);
    await admin.query('ROLLBACK');
    expect(await isLet('carla', 'first')).toBe(true);
    expect(role('doris')).toBeUndefined();
    await expect(admin.query('CREATE ROLE carla')).rejects.toMatchObject({ code: '42710' });
    await admin.query("BEGIN; ALTER ROLE carla PASSWORD 'second'; CREATE ROLE doris; COMMIT");
    expect(await isLet('carla', 'second')).toBe(true);
    expect(role('doris')).toBeDefined();
  });

  test('what blocks and functions do to roles is seen, too', async () => {
    await admin.query("DO $$BEGIN CREATE ROLE emma LOGIN PASSWORD 'emmas'; END$$");
    expect(await isLet('emma', 'emmas')).toBe(true);
    await admin.query(`CREATE FUNCTION make_user(name text) RETURNS void LANGUAGE plpgsql AS
      $$BEGIN EXECUTE format('CREATE ROLE %I LOGIN PASSWORD %L', name, name); END$$`);
    await admin.query("SELECT make_user('frida')");
    await expect.poll(() => isLet('frida', 'frida'), { timeout: 60_000 }).toBe(true);
  });

  test('roles of the cluster are made, changed and dropped in PostgreSQL; what somebody owns stays without them', async () => {
    const { access } = door;
    const gerda = newRole('ger"da', { login: true, passwords: [await makeVerifier('one')] });
    await access.change(() => [{ name: gerda.name, before: null, after: gerda }]);
    const session = await connect(gerda.name, 'one');
    await admin.query(
      'CREATE TABLE secrets (a int); GRANT SELECT ON secrets TO "ger""da"; CREATE SCHEMA hers AUTHORIZATION "ger""da"',
    );
    await session.query('TABLE secrets');
    const now = role(gerda.name) as Role;
    await access.change(() => [{ name: gerda.name, before: now, after: null }]);
    await access.change(() => [{ name: gerda.name, before: null, after: gerda }]);
    const next = await connect(gerda.name, 'one');
    await expect(next.query('TABLE secrets')).rejects.toMatchObject({ code: '42501' });
  });

  test('a member of a superuser by SQL is one only after SET ROLE', async () => {
    await admin.query("CREATE ROLE root SUPERUSER; CREATE ROLE lena LOGIN PASSWORD 'l' IN ROLE root");
    const lena = await connect('lena', 'l');
    await expect(lena.query('TABLE pg_authid')).rejects.toMatchObject({ code: '42501' });
    await admin.query('ALTER ROLE root RENAME TO wheel');
    await expect(lena.query('TABLE pg_authid')).rejects.toMatchObject({ code: '42501' });
    await lena.query('SET ROLE wheel; TABLE pg_authid; RESET ROLE');
    expect(door.access.mayChange('somebody', 'lena')).toBe(false);
    await changeElsewhere('lena', { memberOf: [] });
    await changeElsewhere('lena', { memberOf: ['wheel'] });
    await lena.query('TABLE pg_authid');
  });

  test('whom another door has made a member of a superuser is none whom others may change', async () => {
    await admin.query("CREATE ROLE leader SUPERUSER; CREATE ROLE boss LOGIN PASSWORD 'b'");
    await changeElsewhere('boss', { memberOf: ['leader'] });
    await admin.query('ALTER ROLE leader RENAME TO chief');
    await admin.query("CREATE ROLE clerk LOGIN CREATEROLE PASSWORD 'c'");
    const clerk = await connect('clerk', 'c');
    await expect(clerk.query("ALTER ROLE boss PASSWORD 'x'")).rejects.toMatchObject({ code: '42501' });
    expect(role('boss')).toMatchObject({ superuser: false, memberOf: ['chief'] });
    await admin.query('REVOKE chief FROM boss');
    // From PostgreSQL 16 on CREATEROLE alone is not enough.
    await admin.query('GRANT boss TO clerk WITH ADMIN OPTION');
    await clerk.query("ALTER ROLE boss PASSWORD 'x'");
    expect(await isLet('boss', 'x')).toBe(true);
  });

  test('a member who may not SET ROLE is no superuser at other doors', async ({ skip }) => {
    if (Number((await admin.query('SHOW server_version_num')).rows[0].server_version_num) < 160_000) skip();
    await admin.query("CREATE ROLE top SUPERUSER; CREATE ROLE heir LOGIN PASSWORD 'h'");
    await admin.query('GRANT top TO heir WITH INHERIT TRUE, SET FALSE');
    await expect((await connect('heir', 'h')).query('SET ROLE top')).rejects.toMatchObject({ code: '42501' });
    expect(door.access.isSuperuser('heir')).toBe(false);
  });

  test('nothing is inherited from a removed role, or by one, without SET either', async ({ skip }) => {
    if (Number((await admin.query('SHOW server_version_num')).rows[0].server_version_num) < 160_000) skip();
    await admin.query(`CREATE ROLE above; CREATE ROLE middle; CREATE ROLE below; CREATE SCHEMA AUTHORIZATION middle;
      GRANT above TO middle WITH SET FALSE; GRANT middle TO below WITH SET FALSE`);
    await door.access.change((roles) => [{ name: 'middle', before: roles.get('middle') ?? null, after: null }]);
    await new Promise((resolve) => door.first.roles.look(resolve));
    const left = "SELECT FROM pg_auth_members WHERE roleid = 'above'::regrole OR member = 'below'::regrole";
    expect((await admin.query(left)).rowCount).toBe(0);
  });

  test('a grant at other doors protects also the member of a member by SQL', async () => {
    await admin.query("CREATE ROLE apex SUPERUSER; CREATE ROLE crew IN ROLE apex; CREATE ROLE mia LOGIN PASSWORD 'm'");
    await changeElsewhere('mia', { memberOf: ['crew'] });
    expect(door.access.isSuperuser('mia')).toBe(true);
    await (await connect('mia', 'm')).query('TABLE pg_authid');
  });

  test('an MD5 hash is kept and opens every door, until the role gets another password or name', async () => {
    const hash = `md5${createHash('md5').update('ältersjörg').digest('hex')}`;
    const kept = async () => (await admin.query("SELECT rolpassword FROM pg_authid WHERE rolname = 'jörg'")).rows;
    await admin.query(`CREATE ROLE jörg LOGIN PASSWORD '${hash}'`);
    expect(await kept()).toEqual([{ rolpassword: hash }]);
    await expectPassword('jörg', 'älters', hash);
    // Everybody may read this table, and could try passwords against a digest of the hash.
    const { rows } = await admin.query("SELECT setconfig FROM pg_db_role_setting WHERE setrole = 'jörg'::regrole");
    expect(String(rows[0].setconfig)).toContain('"password":"md5"');
    await admin.query("SET password_encryption = md5; ALTER ROLE jörg PASSWORD 'second'");
    await expectPassword('jörg', 'second', 'älters');
    await changeElsewhere('jörg', { passwords: [...(role('jörg') as Role).passwords, await makeVerifier('third')] });
    await expectPassword('jörg', 'third', 'second');
    expect(await kept()).toEqual([{ rolpassword: expect.stringMatching(/^SCRAM/) }]);
    await admin.query("ALTER ROLE jörg PASSWORD 'fourth'");
    await expectPassword('jörg', 'fourth', 'third');
    await admin.query('ALTER ROLE jörg RENAME TO georg');
    expect(role('georg')?.passwords).toEqual([]);
  });

  test('to version 0.1 an MD5 hash is a password that nobody knows', async () => {
    await admin.query('CREATE ROLE karl LOGIN');
    await changeElsewhere('karl', { redis: { noPassword: true, rules: [] } });
    await admin.query("SET password_encryption = md5; ALTER ROLE karl PASSWORD 'k'");
    const { redis, passwords } = role('karl') as Role;
    expect(redis?.noPassword).toBe(false);
    const answers = passwords.flatMap(({ md5: _, ...known }) => [isPasswordOf(known, 'k'), isPasswordOf(known, '')]);
    expect(await Promise.all(answers)).toEqual([false, false]);
  });

  test('VALID UNTIL and CONNECTION LIMIT count for clients, on all nodes', async () => {
    await admin.query("CREATE ROLE hilde LOGIN PASSWORD 'h' VALID UNTIL '2001-02-03 04:05:06Z'");
    await expect(connect('hilde', 'h')).rejects.toMatchObject({ code: '28P01' });
    await admin.query("ALTER ROLE hilde VALID UNTIL 'infinity' CONNECTION LIMIT 2");
    const [one] = [await connect('hilde', 'h'), await connect('hilde', 'h')];
    await expect(connect('hilde', 'h')).rejects.toMatchObject({
      code: '53300',
      message: 'too many connections for role "hilde"',
    });
    await one.end();
    await expect
      .poll(() =>
        connect('hilde', 'h').then(
          () => true,
          () => false,
        ),
      )
      .toBe(true);
    await admin.query('ALTER ROLE hilde CONNECTION LIMIT -1');
    await connect('hilde', 'h');
  });

  test('who has made a role gets none of its rights by that', async () => {
    await admin.query("CREATE ROLE maker LOGIN CREATEROLE PASSWORD 'm'");
    const maker = await connect('maker', 'm');
    await maker.query('CREATE ROLE made');
    await admin.query('ALTER ROLE made SUPERUSER');
    expect(door.access.isSuperuser('maker')).toBe(false);
  });

  test('a membership that another door ends is gone, whoever granted it', async () => {
    await admin.query('CREATE ROLE team; CREATE ROLE head; CREATE ROLE jana; GRANT team TO head WITH ADMIN OPTION');
    await admin.query('GRANT team TO jana; GRANT team TO jana GRANTED BY head');
    await changeElsewhere('jana', { memberOf: [] });
    expect((await admin.query("SELECT pg_has_role('jana', 'team', 'member') AS is")).rows).toEqual([{ is: false }]);
  });

  test('an open session has lost a right by the time that another door acknowledges that', async () => {
    await admin.query(`CREATE ROLE auditors; CREATE ROLE leaver LOGIN PASSWORD 'secret' IN ROLE auditors;
      CREATE TABLE audit (); GRANT SELECT ON audit TO auditors`);
    const leaver = await connect('leaver', 'secret');
    await leaver.query('SELECT FROM audit');
    await leaver.query('BEGIN');
    const before = role('leaver') as Role;
    await door.access.change(() => [{ name: 'leaver', before, after: { ...before, memberOf: [] } }]);
    await expect(leaver.query('SELECT FROM audit')).rejects.toMatchObject({ code: '42501' });
  });

  test('a role with a huge setting keeps nobody from logging in', async () => {
    await admin.query("CREATE ROLE hoarder LOGIN PASSWORD 'secret'");
    await admin.query(`ALTER ROLE hoarder SET app.big = '${'x'.repeat(3_000_000)}'`);
    const [hoarder] = await Promise.all([connect('hoarder', 'secret'), connect('postgres', PASSWORD)]);
    expect((await hoarder.query("SELECT length(current_setting('app.big'))")).rows).toEqual([{ length: 3_000_000 }]);
  });

  test('an open transaction that has changed one role holds up no other, and undoes no change', async () => {
    await admin.query("CREATE ROLE ida LOGIN PASSWORD 'old'; CREATE ROLE club");
    const ida = await connect('ida', 'old');
    await ida.query("BEGIN; ALTER ROLE ida PASSWORD 'never'");
    await changeElsewhere('ida', { passwords: [await makeVerifier('new')], memberOf: ['club'] });
    await admin.query('CREATE ROLE meanwhile');
    await ida.query('ROLLBACK');
    const isMember = async () => (await admin.query("SELECT pg_has_role('ida', 'club', 'member') AS is")).rows[0].is;
    await expect.poll(isMember, { timeout: 60_000 }).toBe(true);
    expect([role('meanwhile')?.name, await isLet('ida', 'new')]).toEqual(['meanwhile', true]);
  });

  test('the own superuser keeps its log-in, and gets another password', async () => {
    for (const loss of ['NOLOGIN', 'NOSUPERUSER', 'RENAME TO other']) {
      await expect(admin.query(`ALTER ROLE postgres ${loss}`)).rejects.toMatchObject({ code: '55006' });
    }
    for (const sql of ['ALTER ROLE CURRENT_USER NOLOGIN', 'DO $$BEGIN ALTER USER postgres NOSUPERUSER; END$$']) {
      await expect(admin.query(sql)).rejects.toMatchObject({ code: '55006' });
    }
    await admin.query("ALTER ROLE postgres PASSWORD 'new'");
    await expect(connect('postgres', PASSWORD)).rejects.toMatchObject({ code: '28P01' });
    await (await connect('postgres', 'new')).query(`ALTER ROLE postgres PASSWORD '${PASSWORD}'`);
  });
});
