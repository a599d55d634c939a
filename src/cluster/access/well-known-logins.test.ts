import { beforeEach, expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { AccessControl } from './access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from './access-records.ts';
import { LOCAL_SUPERUSERS, localAccess } from './first-users.ts';
import { addFirstSuperuser, lacksSuperuser } from './later-logins.ts';
import { newRole, type Role } from './role.ts';
import { makeVerifier, verifierText } from './scram.ts';
import { changeUser } from './users.ts';

const HERE = { address: '127.0.0.1' };
const ELSEWHERE = { address: '10.0.0.2', isRemote: true };
let access: AccessControl;

beforeEach(async () => {
  const catalog = new MemoryCatalog();
  const first = await localAccess();
  catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, first));
  await catalog.change(ACCESS_SECTION, null);
  access = new AccessControl({ catalog, clock: new ManualClock(), logger: silentLogger });
});

test.each(['postgres', 'ｐostgres', 'post\u00adgres', 'postgres\0', 'ｐostgres\0\0'])(
  'the password %j counts only on this machine',
  async (password) => {
    expect(await access.authenticate('postgres', password, HERE)).toMatchObject({ name: 'postgres' });
    expect(await access.authenticate('postgres', password, ELSEWHERE)).toBe('well-known');
    // As a balancer can name it.
    expect(await access.authenticate('postgres', password, { ...HERE, isRemote: true })).toBe('well-known');
  },
);

test('a second password of the same user counts everywhere', async () => {
  const second = await makeVerifier('a real one');
  await access.change((roles) => {
    const before = roles.get('postgres') as Role;
    return [{ name: 'postgres', before, after: { ...before, passwords: [...before.passwords, second] } }];
  });
  expect(await access.authenticate('postgres', 'a real one', ELSEWHERE)).toMatchObject({ name: 'postgres' });
  expect(await access.authenticate('postgres', 'postgres', ELSEWHERE)).toBe('well-known');
});

test('a cluster is closed when the last well-known password has changed', async () => {
  for (const name of LOCAL_SUPERUSERS) {
    expect(access.openness).toBe('trial');
    await changeUser(access, { do: 'passwd', name, verifier: verifierText(await makeVerifier('new')) });
  }
  expect(access.openness).toBe('closed');
});

test.each([...LOCAL_SUPERUSERS, 'default'])('the own machine is trusted until %s has changed too', async (last) => {
  for (const name of [...[...LOCAL_SUPERUSERS, 'default'].filter((each) => each !== last), last]) {
    expect(access.trustsOwnMachine).toBe(true);
    await changeUser(access, { do: 'passwd', name, verifier: verifierText(await makeVerifier('new')) });
  }
  expect(access.trustsOwnMachine).toBe(false);
});

test('a rule by address does not end the trust in a well-known password', async () => {
  await access.change((roles) =>
    [...roles].map(([name, before]) => ({ name, before, after: { ...before, networks: ['10.0.0.0/24'] } })),
  );
  expect(await access.authenticate('postgres', 'postgres', { address: '10.0.0.1' })).toMatchObject({ login: true });
  expect(access.trustsOwnMachine).toBe(true);
});

test('the first real superuser is added once', async () => {
  await addFirstSuperuser(access, 'postgres', await makeVerifier('first'));
  expect(lacksSuperuser(access)).toBe(false);
  await addFirstSuperuser(access, 'postgres', await makeVerifier('second'));
  expect(await access.authenticate('postgres', 'first', ELSEWHERE)).toMatchObject({ name: 'postgres' });
  expect(await access.authenticate('postgres', 'postgres', HERE)).toBe('wrong');
});

test('a superuser who has nothing to log in with is not the first real one', async () => {
  await access.change(() => [{ name: 'dba', before: null, after: newRole('dba', { superuser: true, login: true }) }]);
  expect(lacksSuperuser(access)).toBe(true);
});

test('a client that has lost its address with its connection raises no alarm', () => {
  const record = vi.fn();
  access.audit = { record };
  for (const address of ['', ELSEWHERE.address]) access.refuseShutOut({ address, isRemote: true });
  expect(record.mock.calls).toMatchObject([[{ from: ELSEWHERE.address }]]);
});
