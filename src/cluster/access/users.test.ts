import { beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { AccessControl } from './access-control.ts';
import { newRole } from './role.ts';
import { makeVerifier, verifierText } from './scram.ts';
import { changeUser, listUsers } from './users.ts';

let access: AccessControl;

beforeEach(() => {
  access = new AccessControl({ catalog: new MemoryCatalog(), clock: new RealClock(), logger: silentLogger });
});

test('users are added, get another password, become members, and are removed with what they were', async () => {
  const verifier = verifierText(await makeVerifier('one'));
  for (const name of ['anna', 'staff']) await changeUser(access, { do: 'add', name, verifier, superuser: false });
  expect(await access.authenticate('anna', 'one', { address: 'here' })).toMatchObject({ name: 'anna' });
  await changeUser(access, { do: 'passwd', name: 'anna', verifier: verifierText(await makeVerifier('two')) });
  expect(await access.authenticate('anna', 'one', { address: 'here' })).toBe('wrong');
  await changeUser(access, { do: 'grant', name: 'anna', role: 'staff' });
  const salting = { salt: expect.any(String), iterations: 4_096 };
  expect(listUsers(access)).toEqual([
    { name: 'anna', superuser: false, login: true, hasPassword: true, salting, memberOf: ['staff'] },
    { name: 'staff', superuser: false, login: true, hasPassword: true, salting, memberOf: [] },
  ]);
  await changeUser(access, { do: 'remove', name: 'staff' });
  expect(listUsers(access)).toMatchObject([{ name: 'anna', memberOf: [] }]);
});

test('what cannot be is refused', async () => {
  const verifier = verifierText(await makeVerifier('one'));
  for (const name of ['anna', 'staff']) await changeUser(access, { do: 'add', name, verifier, superuser: false });
  await changeUser(access, { do: 'grant', name: 'anna', role: 'staff' });
  const refused = [
    { do: 'add', name: 'anna', verifier, superuser: false },
    { do: 'add', name: 'berta', verifier: 'secret', superuser: false },
    { do: 'remove', name: 'nobody' },
    { do: 'grant', name: 'staff', role: 'anna' },
    { do: 'grant', name: 'anna', role: 'nobody' },
  ] as const;
  for (const change of refused) await expect(changeUser(access, change)).rejects.toThrow(/"|verifier/);
  expect(listUsers(access)).toHaveLength(2);
});

test('a membership that is already as asked is told as no change', async () => {
  const verifier = verifierText(await makeVerifier('one'));
  for (const name of ['anna', 'staff']) await changeUser(access, { do: 'add', name, verifier, superuser: false });
  const told: boolean[] = [];
  for (const action of ['revoke', 'grant', 'grant', 'revoke'] as const)
    told.push(await changeUser(access, { do: action, name: 'anna', role: 'staff' }));
  expect(told).toEqual([false, true, false, true]);
});

test.each(['pg_x', 'public', 'none', 'ä'.repeat(32), 'a:b', 'anna ', 'a\nb'])(
  'no user is added as %j, but one that exists keeps working',
  async (name) => {
    const verifier = verifierText(await makeVerifier('one'));
    await expect(changeUser(access, { do: 'add', name, verifier, superuser: false })).rejects.toThrow(
      'cannot be named',
    );
    await access.change(() => [{ name, before: null, after: newRole(name, { login: true }) }]);
    await changeUser(access, { do: 'passwd', name, verifier });
    expect(await access.authenticate(name, 'one', { address: 'here' })).toMatchObject({ name });
    await changeUser(access, { do: 'remove', name });
  },
);
