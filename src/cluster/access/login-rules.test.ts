import { beforeEach, expect, test } from 'vitest';
import type { AuditEntry } from '../../base/audit.ts';
import type { CertificateFlaw, Origin } from '../../base/client-origin.ts';
import { silentLogger } from '../../base/log.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { AccessControl } from './access-control.ts';
import type { Role } from './role.ts';
import { makeVerifier, verifierText } from './scram.ts';
import { changeUser, type Proof } from './users.ts';

let access: AccessControl;
let audited: AuditEntry[];

beforeEach(async () => {
  access = new AccessControl({ catalog: new MemoryCatalog(), clock: new ManualClock(), logger: silentLogger });
  const verifier = verifierText(await makeVerifier('right'));
  await changeUser(access, { do: 'add', name: 'app', verifier, superuser: false });
  audited = [];
  access.audit = { record: (entry) => audited.push(entry) };
});

const PLAIN: Origin = { address: '10.0.0.9' };
const showing = (name: string, flaw: CertificateFlaw | null = null): Origin => ({
  ...PLAIN,
  certificate: { names: [name], flaw: () => flaw },
});
const needs = (proof: Proof, certificateName?: string) =>
  changeUser(access, { do: 'needs', name: 'app', proof, certificateName });
const limit = (...networks: string[]) => changeUser(access, { do: 'networks', name: 'app', networks });
const isLetIn = async (password: string, origin: Origin) =>
  typeof (await access.authenticate('app', password, origin)) === 'object';

test.each([
  ['password', [true, false, true, false]],
  ['certificate', [false, false, true, true]],
  ['both', [false, false, true, false]],
] as const)('a user who needs %s', async (proof, expected) => {
  await needs(proof);
  const results: boolean[] = [];
  // The right password without the certificate comes first: it must not be remembered as wrong.
  for (const origin of [PLAIN, showing('app')])
    for (const password of ['right', 'wrong']) results.push(await isLetIn(password, origin));
  expect(results).toEqual(expected);
  expect(await isLetIn('right', PLAIN)).toBe(proof === 'password');
  expect(access.logInByCertificate(showing('app'), 'cql')?.name).toBe(proof === 'certificate' ? 'app' : undefined);
});

test.each([
  ['a forbidden network', { ...showing('app'), address: '10.1.0.9' }],
  ['no certificate', PLAIN],
  ['a certificate that is revoked', showing('app', 'revoked')],
  ['a certificate of another name', showing('other')],
])('%s is told as a wrong password, and only the audit log says why', async (reason, origin) => {
  await needs('both');
  await limit('10.0.0.0/16', '2001:db8::/32');
  expect(await access.authenticate('app', 'right', origin, 'cql')).toBe('wrong');
  expect(audited.at(-1)).toEqual({ event: 'login-failed', door: 'cql', user: 'app', from: origin.address, reason });
});

test('a rule that comes while the password is checked holds for that login', async () => {
  const login = isLetIn('right', PLAIN);
  await limit('192.0.2.0/24');
  expect(await login).toBe(false);
});

test('a session ends with what it has relied on, and with nothing else', async () => {
  const hasEnded = (origin: Origin | null) => {
    const role = access.roles.get('app') as Role;
    return () => access.hasEnded({ role, origin });
  };
  const [byPassword, withBoth, ofConsole] = [hasEnded(PLAIN), hasEnded(showing('app')), hasEnded(null)];
  await limit('10.0.0.0/8');
  expect([byPassword(), withBoth()]).toEqual([false, false]);
  await needs('certificate');
  const byCertificate = hasEnded(showing('app'));
  expect([byPassword(), withBoth(), byCertificate()]).toEqual([true, false, false]);
  await needs('both');
  expect([withBoth(), byCertificate()]).toEqual([false, true]);
  await limit('192.0.2.0/24');
  expect([withBoth(), ofConsole()]).toEqual([true, false]);
});

test('a certificate alone logs in one user, under the name that was chosen for it', async () => {
  await needs('certificate', 'spiffe://shop/app');
  await needs('both');
  await needs('certificate');
  expect(access.logInByCertificate(showing('app'), 'redis')).toBeUndefined();
  expect(access.logInByCertificate(showing('spiffe://shop/app'), 'redis')?.name).toBe('app');
  const second = { do: 'add', name: 'spiffe://shop/app', verifier: null, superuser: true } as const;
  await expect(changeUser(access, second)).rejects.toThrow('logs in "app" already');
});

test('a password that was refused is one guess under every worthless certificate, as for an unknown user', async () => {
  await needs('both');
  const answersTo = async (name: string) => {
    const answers: unknown[] = [];
    for (let guess = 0; guess < 6; guess += 1)
      for (const origin of [PLAIN, showing(name, 'foreign')])
        answers.push(await access.authenticate(name, `guess ${guess}`, origin));
    return answers;
  };
  expect(await answersTo('app')).toEqual(await answersTo('nobody'));
});
