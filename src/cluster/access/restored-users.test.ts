import { expect, test } from 'vitest';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ACCESS_SECTION, type InitialAccess, putInitialAccess, readRoles } from './access-records.ts';
import { localAccess, superuserAccess } from './first-users.ts';
import { restoreAccess, wellKnownUsers } from './restored-users.ts';
import { newRole, type Role } from './role.ts';
import { makeVerifier } from './scram.ts';
import { hasWellKnownPassword } from './well-known-logins.ts';

function sectionOf(roles: readonly Role[], authentication = true): Map<string, unknown> {
  const section = new Map<string, unknown>(roles.map((role) => [`role/${role.name}`, role]));
  return section.set('settings', { authentication });
}

async function rolesAfterRestore(backup: InitialAccess, target: InitialAccess): Promise<Map<string, Role>> {
  const catalog = new MemoryCatalog();
  const restored = sectionOf(backup.roles, backup.authentication);
  const wellKnown = await wellKnownUsers(restored);
  catalog.serve(ACCESS_SECTION, (_request, records) => {
    putInitialAccess(records, target);
    restoreAccess(records, restored, wellKnown);
  });
  await catalog.change(ACCESS_SECTION, null);
  return readRoles(catalog.section(ACCESS_SECTION).records);
}

const withoutPassword = (name: string): Role =>
  newRole(name, { id: name, login: true, door: 'redis', redis: { noPassword: true, rules: ['~*', '&*', '+@all'] } });
/** As any ACL SETUSER on the default user leaves a cluster without logins. */
const OPEN: InitialAccess = { authentication: false, roles: [withoutPassword('default')] };
const CLOSED = superuserAccess('boss', await makeVerifier('secret'));

test('the open Redis user of folkmoot up stays well known when the superusers have new passwords', async () => {
  const passwords = [await makeVerifier('secret')];
  const roles = (await localAccess()).roles.map((role) => (role.superuser ? { ...role, passwords } : role));
  expect(await wellKnownUsers(sectionOf(roles))).toEqual(['default']);
  const madeOnPurpose = roles.map((role) => ({ ...role, id: role.name }));
  expect(await wellKnownUsers(sectionOf(madeOnPurpose))).toEqual([]);
});

test.each([
  ['the backup', OPEN, CLOSED],
  ['the new cluster', CLOSED, OPEN],
])('the default user of Redis needs a password where only %s has no logins', async (_which, backup, target) => {
  expect((await rolesAfterRestore(backup, target)).get('default')?.redis?.noPassword).toBe(false);
});

test('the default user stays open where neither has logins, or where it was opened on purpose', async () => {
  for (const backup of [OPEN, { ...CLOSED, roles: [...CLOSED.roles, ...OPEN.roles] }])
    expect((await rolesAfterRestore(backup, OPEN)).get('default')?.redis?.noPassword).toBe(true);
});

test('a cluster that has opened Redis on purpose gets no well-known superuser', async () => {
  const target = { ...CLOSED, roles: [...CLOSED.roles, withoutPassword('cache')] };
  const roles = await rolesAfterRestore(await localAccess(), target);
  expect([...roles.values()].filter(hasWellKnownPassword).map(({ name }) => name)).toEqual([]);
});
