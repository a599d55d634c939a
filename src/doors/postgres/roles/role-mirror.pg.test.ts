import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ownParameters } from '../../../postgres-rules/own-session.ts';
import type { Remark } from '../pool/quorum-wait.ts';
import { type Rows, ServerConnection } from '../pool/server-connection.ts';
import { fieldOf } from '../protocol/messages.ts';
import { hasPostgres, needsPostgres, RealServer } from '../real-servers.test-support.ts';
import { LIST_VERSIONS, Risk, routineOf, routinesQuery } from '../sql/routines.ts';
import { type CarryContext, CarryWait } from './carry-wait.ts';
import { copyRoles } from './role-mirror.ts';
import { FIND_UNCARRIED, writeFirstNote } from './role-notes.ts';
import { carryOut, type Query, readRoles } from './role-statements.ts';

const ROLES = `SELECT concat_ws(' ', rolname, rolcanlogin, rolconnlimit, rolconfig,
    (SELECT string_agg(roleid::regrole::text, ',') FROM pg_auth_members WHERE member = r.oid))
  FROM pg_roles r WHERE oid >= 16384 ORDER BY rolname`;

describe.skipIf(!hasPostgres)(`roles that change in a further group${needsPostgres}`, () => {
  const servers: RealServer[] = [];
  let first: Query;
  let own: Query;
  const last = { digest: '' };

  async function start(node: number): Promise<Query> {
    const server = await RealServer.primary(node);
    servers.push(server);
    if (node === 2) {
      server.sql('ALTER SYSTEM SET max_prepared_transactions = 1');
      server.signal('SIGINT');
      await server.ended();
      await server.start();
    }
    const place = { node, epoch: 1, user: 'postgres', database: 'postgres' };
    const atStart = new Map(Object.entries(ownParameters(0)));
    const connection = await new Promise<ServerConnection>((opened, failed) => {
      new ServerConnection({ opened, failed, closed: failed }, { ...place, atStart }, connect(server.socketPath), 0);
    });
    return (sql, hidden) =>
      new Promise((resolve, reject) =>
        connection.work(
          sql,
          (error, rows) =>
            error === null ? resolve(rows) : reject(new Error(fieldOf(error, 0, error.length, 'M') ?? '')),
          hidden,
        ),
      );
  }

  const copy = (meanwhile: () => Promise<unknown> = async () => undefined) =>
    copyRoles(2, own, first, async () => void (await meanwhile()), last);

  /** As pg_upgrade and the next primary do. */
  async function upgrade(): Promise<void> {
    await own('DELETE FROM pg_shdescription WHERE classoid = 0 AND objoid = 0');
    await writeFirstNote(own);
  }

  const uncarried = async () => (await own(FIND_UNCARRIED))[0]?.[1];
  const doubt = async () => (await own(FIND_UNCARRIED))[0]?.[3];

  /** As after a move, when both count from the same oid. `apart`: the further group is that far ahead. */
  async function alignOids(apart = 0): Promise<void> {
    const next = "pg_nextoid('pg_authid', 'oid', 'pg_authid_oid_index')::int8";
    const last = async (query: Query) => Number((await query(`SELECT ${next}`))[0]?.[0]);
    const to = Math.max(await last(first), await last(own)) + 1;
    await first(`DO $$BEGIN WHILE ${next} < ${to} LOOP END LOOP; END$$`);
    await own(`DO $$BEGIN WHILE ${next} < ${to + apart} LOOP END LOOP; END$$`);
  }

  async function roles(): Promise<unknown[]> {
    const all = 'SELECT to_jsonb(r) FROM pg_authid r ORDER BY oid';
    expect([await own(all), await own(ROLES)]).toEqual([await first(all), await first(ROLES)]);
    return (await first(ROLES)).flat();
  }

  beforeAll(async () => {
    first = await start(1);
    own = await start(2);
    await first("CREATE ROLE anna LOGIN; CREATE ROLE staff ROLE anna; ALTER ROLE anna SET work_mem = '5MB'");
    await copy();
  }, 120_000);

  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  test('are merged with what changed in the first one', async () => {
    expect(await uncarried()).toBeNull();
    await own(`CREATE ROLE "jörg's" PASSWORD 'a' ROLE anna; REVOKE staff FROM anna; ALTER ROLE staff RENAME TO crew;
      ALTER ROLE anna CONNECTION LIMIT 3 PASSWORD 'md5${'0'.repeat(32)}'; ALTER ROLE anna SET app.x = 'a b'`);
    await first('ALTER ROLE anna RESET work_mem');
    expect(await uncarried()).not.toBeNull();
    await copy();
    expect(await roles()).toEqual([`anna t 3 {"app.x=a b"} "jörg's"`, 'crew f -1', "jörg's f -1"]);
    expect(await own("SELECT FROM pg_authid WHERE rolname = 'anna' AND rolpassword LIKE 'md5%'")).toHaveLength(1);
    expect(await uncarried()).toBeNull();
  });

  test('are carried once, and not undone by a copy that has begun before them', async () => {
    await own('ALTER ROLE crew LOGIN');
    await expect(copy(() => own('ALTER ROLE crew CONNECTION LIMIT 7'))).rejects.toThrow('meanwhile');
    await copy();
    expect([await roles(), await doubt()]).toEqual([expect.arrayContaining(['crew t 7']), null]);
  });

  test('leave a dropped owner in all groups, so that nobody gets its oid', async () => {
    await first('CREATE TABLE public.t (); ALTER TABLE public.t OWNER TO anna; DROP ROLE crew');
    await own(`CREATE TABLE public.t (); ALTER TABLE public.t OWNER TO crew; DROP ROLE anna, "jörg's"`);
    for (const _ of [1, 2]) await copy();
    expect((await roles()).join()).toMatch(/^removed_\d+_anna f -1,removed_\d+_crew f -1$/);
  });

  test('override no newer change, even one back to the old value', async () => {
    await alignOids();
    await first('CREATE ROLE carl; CREATE ROLE dora');
    await copy();
    await own('ALTER ROLE carl LOGIN; ALTER ROLE dora LOGIN');
    await first('ALTER ROLE carl NOLOGIN');
    // The first copy fails after it has carried dora's.
    await expect(copy(() => own("ALTER ROLE dora SET app.x = 'y'"))).rejects.toThrow('meanwhile');
    await copy();
    expect(await roles()).toEqual(expect.arrayContaining(['carl f -1', 'dora t -1 {app.x=y}']));
    expect(await doubt()).toContain('"carl" is undone: group 1 has changed it');
  });

  test.each([
    ['CREATE ROLE emil LOGIN ROLE carl', 'CREATE ROLE emil', 'its name', 'emil f -1'],
    ['ALTER ROLE emil RENAME TO finn', 'CREATE ROLE finn', 'its name', 'emil f -1'],
    ['GRANT finn TO carl', 'DROP ROLE finn', 'dropped it', 'carl f -1'],
    ['GRANT emil TO carl', 'GRANT carl TO emil', 'opposite', 'carl f -1'],
  ])('%s is doubted after %s in the first', async (here, there, cause, role) => {
    await alignOids(100);
    await own(here);
    await first(there);
    await copy();
    expect(await roles()).toContain(role);
    expect(await doubt()).toContain(cause);
  });

  test('give nothing to a role of the first group that has the same oid', async () => {
    await alignOids();
    await own('CREATE ROLE gus ROLE carl; CREATE TABLE public.secrets (); ALTER TABLE public.secrets OWNER TO gus');
    await first('CREATE ROLE hedy LOGIN ROLE dora');
    const owner = "SELECT tableowner FROM pg_tables WHERE tablename = 'secrets'";
    for (const isUpgraded of [false, false, true]) {
      if (isUpgraded) await upgrade();
      const withheld = await copy();
      expect((await own(owner)).join()).toMatch(/^removed_\d+_gus$/);
      expect(withheld).toEqual([expect.stringContaining('hedy')]);
    }
    expect([await doubt(), await uncarried()]).toEqual([expect.stringContaining('its oid'), null]);
    await own('ALTER TABLE public.secrets OWNER TO carl');
    expect(await copy()).toEqual([]);
    expect(await roles()).toEqual(expect.arrayContaining(['hedy t -1', 'carl f -1', 'dora t -1 {app.x=y} hedy']));
  });

  test('are taken after an upgrade, unless the first group has another MD5 password', async () => {
    const md5 = (digit: string) => `PASSWORD 'md5${digit.repeat(32)}'`;
    await alignOids();
    for (const name of ['ida', 'jan', 'kai', 'lea']) await first(`CREATE ROLE ${name} ${md5('1')}`);
    await copy();
    await upgrade();
    await first(`ALTER ROLE jan ${md5('2')}`);
    await own(`ALTER ROLE ida LOGIN; ALTER ROLE jan LOGIN; ALTER ROLE kai ${md5('3')}; ALTER ROLE lea PASSWORD NULL`);
    await copy();
    expect(await roles()).toEqual(expect.arrayContaining(['ida t -1', 'jan f -1']));
    const hashes =
      "SELECT right(rolpassword, 1) FROM pg_authid WHERE rolname IN ('jan', 'kai', 'lea') ORDER BY rolname";
    expect((await first(hashes)).flat()).toEqual(['2', '3', null]);
  });

  test('a role whose MD5 password was taken before the first copy can be changed again', async () => {
    await alignOids();
    await first(`CREATE ROLE mia PASSWORD 'md5${'1'.repeat(32)}'`);
    await copy();
    await upgrade();
    await own(`ALTER ROLE mia PASSWORD 'md5${'2'.repeat(32)}'`);
    await expect(copy(() => own('ALTER ROLE mia LOGIN'))).rejects.toThrow('roles have changed meanwhile');
    await copy();
    expect(await roles()).toContain('mia t -1');
  });

  test('a revocation is taken after a change of postgres, both before the first copy', async () => {
    await first('GRANT ida TO mia');
    await copy();
    await upgrade();
    await own('ALTER ROLE postgres CONNECTION LIMIT 90');
    await expect(copy(() => own('REVOKE ida FROM mia'))).rejects.toThrow('roles have changed meanwhile');
    await copy();
    expect(await roles()).toContain('mia t -1');
  });

  test.each(['SHARE', 'ACCESS EXCLUSIVE'])('a prepared %s lock on the notes keeps no primary closed', async (mode) => {
    await own(`BEGIN; LOCK pg_shdescription IN ${mode} MODE; PREPARE TRANSACTION 'locked'`);
    const noting = writeFirstNote((sql) => own(`SET LOCAL lock_timeout = '1s'; ${sql}`));
    await expect.soft(noting).resolves.toBeUndefined();
    await own("ROLLBACK PREPARED 'locked'");
  });

  test.each([
    [
      "CREATE FUNCTION surveyed.f() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'ALTER ' || 'ROLE a LOGIN'; END$$",
      1,
    ],
    ["CREATE FUNCTION surveyed.f(text) RETURNS text IMMUTABLE LANGUAGE c AS '$libdir/dblink', 'dblink_exec'", 1],
    ['CREATE EXTENSION dblink SCHEMA surveyed', 1],
    ["CREATE FUNCTION surveyed.f() RETURNS void LANGUAGE sql AS 'CREATE EXTENSION dblink'", 1],
    [
      `CREATE PROCEDURE surveyed.p() LANGUAGE plpgsql AS $$BEGIN
        CREATE OR REPLACE FUNCTION surveyed.f(text) RETURNS text LANGUAGE c AS '$libdir/dblink', 'dblink_exec'; END$$`,
      1,
    ],
    ['CREATE EXTENSION pg_trgm SCHEMA surveyed', 0],
  ])('are looked for, or not, after %s', async (sql, count) => {
    const versions = (await own(`CREATE SCHEMA surveyed; ${sql}; ${LIST_VERSIONS}`)).join().split(',');
    const routines = (await own(routinesQuery(versions))).map(routineOf);
    await own('DROP SCHEMA surveyed CASCADE');
    expect(Number(routines.some(({ risks }) => risks & Risk.changesRoles))).toBe(count);
  });

  test('are doubted while the first group has no primary, and later commits are not', async () => {
    const routes = { view: {}, isHeld: () => true };
    const host = { clock: { monotonic_ms: () => performance.now() }, routes } as unknown as CarryContext;
    const ask = (sql: string, done: (rows: Rows) => void) => void own(sql).then(done);
    const gateway = new CarryWait(host, host);
    const toldAfter = async (sql: string): Promise<string | undefined> => {
      const began_ms = performance.now();
      const rows = await own(`${sql}; ${gateway.question}`);
      const remarks = await new Promise<readonly Remark[] | undefined>((done) =>
        gateway.settle(rows, ask, (_, all) => done(all)),
      );
      return remarks?.find(({ until_ms }) => began_ms <= until_ms)?.failure.detail;
    };
    // The second time leaves the very same rows.
    for (const _ of [1, 2]) {
      expect(await toldAfter('REVOKE hedy FROM dora')).toContain('group 1 has no primary');
      expect(await toldAfter('SELECT')).toBeUndefined();
      await first('REVOKE hedy FROM dora; GRANT hedy TO dora');
      await copy();
      expect(await roles()).toContain('dora t -1 {app.x=y} hedy');
    }
  });

  test('a primary without PL/pgSQL writes its first note, and its roles are carried and copied', async () => {
    await own('DROP EXTENSION plpgsql CASCADE');
    await upgrade();
    expect(await own('SELECT 1 FROM pg_shdescription WHERE classoid = 0 AND objoid = 0')).toHaveLength(1);
    await own('ALTER ROLE kai LOGIN');
    await first('ALTER ROLE lea LOGIN');
    await copy();
    expect(await roles()).toEqual(expect.arrayContaining(['kai t -1', 'lea t -1']));
  });

  test('a first group without PL/pgSQL drops the roles that another has dropped', async () => {
    await first(`DROP EXTENSION plpgsql CASCADE; CREATE ROLE vera; CREATE ROLE uwe ADMIN vera;
      GRANT uwe TO kai GRANTED BY vera; CREATE ROLE zoe; CREATE SCHEMA AUTHORIZATION zoe`);
    await copy();
    await own('DROP ROLE uwe, vera, zoe');
    for (const _ of [1, 2]) await copy();
    expect((await roles()).join()).toMatch(/removed_\d+_zoe/);
    expect((await roles()).join()).not.toMatch(/\b(vera|uwe|zoe)/);
  });

  test('and revokes and removes what the cluster has', async () => {
    await first('CREATE ROLE pia LOGIN IN ROLE lea; CREATE SCHEMA AUTHORIZATION pia; CREATE ROLE rolf IN ROLE lea');
    const { version, roles: all } = await readRoles(first, '');
    const removed = all.filter(({ name }) => name === 'pia');
    const altered = all
      .filter(({ name }) => name === 'rolf')
      .map((found) => ({ found, wanted: { ...found.state, memberOf: [] } }));
    await carryOut(first, version, { removed, altered, created: [] }, '', (_, error) => expect.fail(String(error)));
    expect((await first(ROLES)).join()).toMatch(/removed_\d+_pia f -1,.*rolf f -1$/);
  });
});
