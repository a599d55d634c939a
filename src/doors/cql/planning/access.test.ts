/** What users see, and may do, where everybody has to say who they are. */
import { beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { AccessControl } from '../../../cluster/access/access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from '../../../cluster/access/access-records.ts';
import { newRole } from '../../../cluster/access/role.ts';
import { parse } from '../language/parse.ts';
import { StillClock } from '../rows/test-tablet.test-support.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { SYSTEM_SCHEMA } from '../schema/system/system-tables.ts';
import { checkAccess } from './authorization.ts';
import { executeRoleStatement, isRoleStatement } from './roles.ts';
import { eachRow } from './row-cells.ts';

let rig: SchemaRig;
let access: AccessControl;
beforeEach(async () => {
  rig = await SchemaRig.withKeyspace(SYSTEM_SCHEMA);
  await rig.run('CREATE TABLE t (a int PRIMARY KEY, v int)');
  await rig.run('CREATE INDEX t_v ON t (v)');
  const roles = [
    newRole('root', { superuser: true, login: true, passwords: [] }),
    newRole('ann', { superuser: false, login: true, passwords: [] }),
    newRole('keeper', { login: true, permissions: { roles: ['CREATE', 'ALTER', 'DROP', 'AUTHORIZE'] } }),
    newRole('bob', { superuser: false, login: true, passwords: [] }),
  ];
  rig.catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, { authentication: true, roles }));
  await rig.catalog.change(ACCESS_SECTION, null);
  access = new AccessControl({ catalog: rig.catalog, clock: new StillClock(), logger: silentLogger });
});

function check(text: string, user: string): void {
  checkAccess(access, { user }, parse(text).statement, 'ks', rig.schema);
}

/** The first column of the rows, or what was said. */
function run(text: string, user: string): Promise<string | string[]> {
  const { statement } = parse(text);
  if (!isRoleStatement(statement)) throw new Error('is no statement on roles');
  const requester = { user, keyspace: 'ks', version: 4, driver: '', remote: '', local: '' };
  return new Promise((resolve, reject) => {
    try {
      checkAccess(access, requester, statement, 'ks', rig.schema);
      executeRoleStatement(statement, { access, schema: rig.schema }, requester, 'ks', {
        done: () => resolve('done'),
        rows: (columns, rowCount, bytes) => {
          const names: string[] = [];
          eachRow(bytes, rowCount, columns.length, ([name]) => names.push(String(name)));
          resolve(names);
        },
        keyspace: reject,
        schemaChange: reject,
        error: reject,
        warn: reject,
        whenRoom: (fill) => fill(),
      });
    } catch (error) {
      reject(error);
    }
  });
}

test.each([
  'system.prepared_statements',
  'system."IndexInfo"',
  'system_auth.roles',
  'system_auth.role_permissions',
  'system_auth.role_members',
  'system_views.clients',
])('%s is for who has the permission', (table) => {
  const text = `SELECT * FROM ${table}`;
  expect(() => check(text, 'ann')).toThrow('User ann has no SELECT permission on <table');
  expect(() => check(text, 'root')).not.toThrow();
});

test.each([
  'system.local',
  'system.peers',
  'system_schema.tables',
  'system_virtual_schema.tables',
  'system_traces.events',
  'system_views.sai_column_indexes',
])('%s is for everybody', (table) => {
  expect(() => check(`SELECT * FROM ${table}`, 'ann')).not.toThrow();
});

test("a table's owner drops its indexes", async () => {
  expect(() => check('DROP INDEX t_v', 'ann')).toThrow('User ann has no ALTER permission on <table ks.t>');
  await access.change((roles) => {
    const before = roles.get('ann') ?? null;
    return [{ name: 'ann', before, after: before && { ...before, permissions: { 'data/ks/t': ['ALTER'] } } }];
  });
  expect(() => check('DROP INDEX t_v', 'ann')).not.toThrow();
});

test('LIST USERS shows a user itself alone, and a superuser all', async () => {
  expect(await run('LIST USERS', 'ann')).toEqual(['ann']);
  expect(await run('LIST USERS', 'root')).toEqual(['ann', 'bob', 'keeper', 'root']);
});

test('functions of a keyspace that there is not cannot be granted', async () => {
  await expect(run('GRANT EXECUTE ON ALL FUNCTIONS IN KEYSPACE nope TO ann', 'root')).rejects.toThrow(
    "Resource <all functions in nope> doesn't exist",
  );
  await expect(run('GRANT EXECUTE ON FUNCTION ks.nope() TO ann', 'root')).rejects.toThrow(/doesn't exist/);
  expect(await run('GRANT EXECUTE ON ALL FUNCTIONS IN KEYSPACE ks TO ann', 'root')).toBe('done');
  expect(access.roles.get('ann')?.permissions).toEqual({ 'functions/ks': ['EXECUTE'] });
});

test('who keeps the roles makes nobody a superuser, nor becomes one', async () => {
  expect(await run("CREATE ROLE app WITH PASSWORD = 'x' AND LOGIN = true", 'keeper')).toBe('done');
  expect(await run("ALTER ROLE app WITH PASSWORD = 'y'", 'keeper')).toBe('done');
  for (const text of [
    "ALTER ROLE root WITH PASSWORD = 'mine'",
    'GRANT root TO keeper',
    'REVOKE root FROM ann',
    'DROP ROLE root',
    // PostgreSQL takes it for a superuser, whatever it is here.
    "CREATE ROLE postgres WITH PASSWORD = 'mine' AND LOGIN = true",
  ]) {
    await expect(run(text, 'keeper')).rejects.toThrow(/only superusers/i);
  }
  expect(await run("ALTER ROLE root WITH PASSWORD = 'own'", 'root')).toBe('done');
});

test('who makes a role may change, grant and drop that one', async () => {
  await run('GRANT CREATE ON ALL ROLES TO ann', 'root');
  await run('CREATE ROLE own', 'ann');
  for (const text of ['ALTER ROLE own WITH LOGIN = true', 'GRANT own TO bob', 'DROP ROLE own'])
    expect(await run(text, 'ann')).toBe('done');
  await run('CREATE ROLE own', 'root');
  await expect(run('DROP ROLE own', 'ann')).rejects.toThrow('DROP');
});
