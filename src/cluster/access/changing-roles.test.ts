import { stat } from 'node:fs/promises';
import { beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { AccessControl } from './access-control.ts';
import { ACCESS_SECTION, exchangeRoles, putInitialAccess } from './access-records.ts';
import { keepsPeopleOut } from './first-users.ts';
import { newRole } from './role.ts';
import { isPasswordOf, makeVerifier, parseVerifier, verifierText } from './scram.ts';
import { changeUser } from './users.ts';

const password = await makeVerifier('right');
let catalog: MemoryCatalog;
let access: AccessControl;
let warnings = 0;

beforeEach(async () => {
  catalog = new MemoryCatalog();
  const warn = (): void => {
    warnings += 1;
  };
  access = new AccessControl({ catalog, clock: new ManualClock(), logger: { ...silentLogger, warn } });
  // As version 0.1 has stored it after ACL DELUSER gone: without an id, and still a member.
  const roles = [newRole('anna', { login: true, passwords: [password], memberOf: ['gone'] })];
  catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, { authentication: true, roles }));
  await catalog.change(ACCESS_SECTION, null);
  catalog.serve(ACCESS_SECTION, exchangeRoles);
});

test('a user who is removed while the password is looked at does not come in', async () => {
  const login = access.authenticate('anna', 'right', { address: 'here' });
  await changeUser(access, { do: 'remove', name: 'anna' });
  expect(await login).toBe('wrong');
});

test('a membership that an earlier version has left behind is none of a new role', async () => {
  await changeUser(access, { do: 'add', name: 'gone', superuser: true, verifier: verifierText(password) });
  expect(access.isSuperuser('anna')).toBe(false);
});

test('users stay known while the replica of the metadata is rebuilt from nothing', () => {
  expect(access.isRequired).toBe(true);
  catalog.section = () => ({ version: 0, records: new Map() });
  expect(access.isRequired).toBe(true);
  expect(access.roles.has('anna')).toBe(true);
});

test('refused log-ins do not fill the log', async () => {
  warnings = 0;
  for (let tries = 0; tries < 1_000; tries += 1) await access.authenticate('anna', 'old', { address: 'here' });
  expect(warnings).toBe(100);
});

test.each([
  [['~*', '&*', '+@all'], false],
  [['~public:*', '+@all', '-@dangerous'], true],
  [['~*', '+@all', '-@write', '-@admin'], true],
])('whether people are kept out beside a user without a password who has %j', (rules, expected) => {
  const roles = [newRole('default', { login: true, redis: { noPassword: true, rules } })];
  expect(keepsPeopleOut({ authentication: true, roles })).toBe(expected);
});

test('a verifier that nothing can be compared with is none', () => {
  expect(parseVerifier(verifierText({ ...password, iterations: 0 }))).toBeNull();
  expect(parseVerifier(verifierText({ ...password, storedKey: 'A'.repeat(44) }))).toBeNull();
});

test('costly verifiers leave threads for the disk', async () => {
  let done = 0;
  const checks = Array.from({ length: 16 }, async () => {
    await isPasswordOf({ ...password, iterations: 100_000 }, 'guess');
    done += 1;
  });
  await stat('.');
  // Behind all of them in the queue of four threads, it would come after the thirteenth.
  expect(done).toBeLessThan(13);
  await Promise.all(checks);
});
