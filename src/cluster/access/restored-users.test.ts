import { expect, test } from 'vitest';
import { localAccess } from './first-users.ts';
import { wellKnownUsers } from './restored-users.ts';
import type { Role } from './role.ts';
import { makeVerifier } from './scram.ts';

const sectionOf = (roles: readonly Role[]) => new Map(roles.map((role) => [`role/${role.name}`, role]));

test('the open Redis user of folkmoot up stays well known when the superusers have new passwords', async () => {
  const passwords = [await makeVerifier('secret')];
  const roles = (await localAccess()).roles.map((role) => (role.superuser ? { ...role, passwords } : role));
  expect(await wellKnownUsers(sectionOf(roles))).toEqual(['default']);
  const madeOnPurpose = roles.map((role) => ({ ...role, id: role.name }));
  expect(await wellKnownUsers(sectionOf(madeOnPurpose))).toEqual([]);
});
