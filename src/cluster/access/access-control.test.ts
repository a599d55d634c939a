import { createHook } from 'node:async_hooks';
import { createHmac } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { AccessControl } from './access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from './access-records.ts';
import { localAccess } from './first-users.ts';
import { newRole, type Role, resourceChain } from './role.ts';
import { isPasswordOf, makeVerifier, parseVerifier, verifierText } from './scram.ts';

let catalog: MemoryCatalog;
let clock: ManualClock;
let access: AccessControl;

beforeEach(() => {
  catalog = new MemoryCatalog();
  clock = new ManualClock();
  access = new AccessControl({ catalog, clock, logger: silentLogger });
});

function create(...roles: Role[]): Promise<void> {
  return access.change(() => roles.map((role) => ({ name: role.name, before: null, after: role })));
}

describe('passwords', () => {
  test('a verifier makes the signature of the example in RFC 7677', async () => {
    const nonce = 'rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0';
    const server = `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`;
    const exchange = `n=user,r=rOprNGfwEbeRWgbNEkqO,${server},c=biws,r=${nonce}`;
    const verifier = await makeVerifier('pencil', { salt: 'W22ZaJ0SNY7soEsUEjb6gQ==', iterations: 4_096 });
    const signature = createHmac('sha256', Buffer.from(verifier.serverKey, 'base64')).update(exchange).digest('base64');
    expect(signature).toBe('6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=');
    expect(parseVerifier(verifierText(verifier))).toEqual(verifier);
  });

  test('only the password opens, whatever its Unicode form', async () => {
    const verifier = await makeVerifier('caf\u00e9');
    expect(await isPasswordOf(verifier, 'cafe\u0301')).toBe(true);
    expect(await isPasswordOf(verifier, 'cafe')).toBe(false);
    expect(parseVerifier('SCRAM-SHA-256$4096:x$y:z')).toBeNull();
  });

  test('a role logs in with any of its passwords; who may not log in, or is nobody, does not', async () => {
    const passwords = [await makeVerifier('old'), await makeVerifier('new')];
    await create(newRole('anna', { login: true, passwords }), newRole('staff', { passwords }));
    expect(await access.authenticate('anna', 'old', { address: '10.0.0.9' })).toMatchObject({ name: 'anna' });
    expect(await access.authenticate('anna', 'new', { address: '10.0.0.9' })).toMatchObject({ name: 'anna' });
    expect(await access.authenticate('anna', 'other', { address: '10.0.0.9' })).toBe('wrong');
    expect(await access.authenticate('staff', 'new', { address: '10.0.0.9' })).toBe('wrong');
    expect(await access.authenticate('nobody', '', { address: '10.0.0.9' })).toBe('wrong');
  });

  test('no password is right when the time of a role is over', async () => {
    const passwords = [await makeVerifier('right')];
    await create(newRole('guest', { login: true, passwords, validUntil_ms: clock.wall_ms() + 1_000 }));
    expect(await access.authenticate('guest', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'guest' });
    clock.advance(1_000);
    expect(await access.authenticate('guest', 'right', { address: '10.0.0.9' })).toBe('wrong');
  });

  test('the key of a right password is derived once, until roles change', async ({ onTestFinished }) => {
    await create(newRole('anna', { login: true, passwords: [await makeVerifier('right')] }));
    const started: string[] = [];
    const hook = createHook({ init: (_id, type) => started.push(type) }).enable();
    onTestFinished(() => void hook.disable());
    const before = access.roles.get('anna') as Role;
    for (let i = 0; i < 5; i += 1)
      expect(await access.authenticate('anna', 'right', { address: '10.0.0.9' })).toBe(before);
    expect(started.filter((type) => type === 'PBKDF2REQUEST')).toHaveLength(1);
    const after = { ...before, passwords: [await makeVerifier('new')] };
    await access.change(() => [{ name: 'anna', before, after }]);
    expect(await access.authenticate('anna', 'right', { address: '10.0.0.9' })).toBe('wrong');
  });

  test('a long name is not logged whole', async () => {
    const lines: unknown[] = [];
    const logger = {
      ...silentLogger,
      warn: (...line: unknown[]) => lines.push(line),
    } as unknown as typeof silentLogger;
    access = new AccessControl({ catalog: new MemoryCatalog(), clock, logger });
    for (let tries = 0; tries < 11; tries += 1)
      await access.authenticate('x'.repeat(100_000), '', { address: '10.0.0.9' });
    expect(lines).toHaveLength(11);
    expect(JSON.stringify(lines).length).toBeLessThan(11 * 300);
  });

  test("a program with an old password is in nobody's way", async () => {
    await create(newRole('anna', { login: true, passwords: [await makeVerifier('right')] }));
    for (let i = 0; i < 500; i += 1)
      expect(await access.authenticate('anna', 'old', { address: '10.0.0.9' })).toBe('wrong');
    expect(await access.authenticate('anna', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'anna' });
    // What was wrong need not stay so.
    const before = access.roles.get('anna') as Role;
    const after = { ...before, passwords: [await makeVerifier('old')] };
    await access.change(() => [{ name: 'anna', before, after }]);
    expect(await access.authenticate('anna', 'old', { address: '10.0.0.9' })).toMatchObject({ name: 'anna' });
  });

  test('who guesses at one user does not hold up the others at the address', async () => {
    const passwords = [await makeVerifier('right')];
    await create(newRole('anna', { login: true, passwords }), newRole('bert', { login: true, passwords }));
    const guess = (user: string, from: string) => async (_: unknown, i: number) =>
      await access.authenticate(user, `guess ${i}`, { address: from });
    expect(await access.authenticate('bert', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'bert' });
    // At once: no more are looked at than one after the other.
    const results = Array.from({ length: 60 }, guess('anna', '10.0.0.9'));
    expect(await Promise.all(results.slice(0, 10))).toEqual(Array(10).fill('wrong'));
    expect(await Promise.race([...results.slice(10), setImmediate('all wait')])).toBe('all wait');
    expect(await access.authenticate('bert', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'bert' });
    // Also not when all names are tried; only who has never been there has to wait.
    for (let i = 0; i < 100; i += 1) access.noteFailure(`user ${i}`, '10.0.0.9');
    expect(await access.authenticate('bert', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'bert' });
    expect(access.throttle.isOpen('carl', '10.0.0.9')).toBe(false);
    expect(access.throttle.isOpen('carl', '10.0.0.8')).toBe(true);
  });

  test('connections of one program that begin at once are all let in', async () => {
    await create(newRole('anna', { login: true, passwords: [await makeVerifier('right')] }));
    const results = await Promise.all(
      Array.from({ length: 200 }, () => access.authenticate('anna', 'right', { address: '10.0.0.9' })),
    );
    expect(results.filter((result) => typeof result === 'object')).toHaveLength(200);
  });

  test('a user who has logged in from there before may err more often', async () => {
    await create(newRole('anna', { login: true, passwords: [await makeVerifier('right')] }));
    access.noteSuccess('anna', '10.0.0.9');
    for (let i = 0; i < 99; i += 1) access.noteFailure('anna', '10.0.0.9');
    expect(await access.authenticate('anna', 'right', { address: '10.0.0.9' })).toMatchObject({ name: 'anna' });
    access.noteFailure('anna', '10.0.0.9');
    const login = access.authenticate('anna', 'right', { address: '10.0.0.9' });
    // That the password is known to be right must not show before its turn.
    clock.advance(99);
    expect(await Promise.race([login, setImmediate('waits')])).toBe('waits');
    clock.advance(2);
    expect(await login).toMatchObject({ name: 'anna' });
  });

  test('who guesses is slowed down, and nobody else', async () => {
    await create(newRole('anna', { login: true, passwords: [await makeVerifier('right')] }));
    for (let i = 0; i < 10; i += 1)
      expect(await access.authenticate('anna', `guess ${i}`, { address: '10.0.0.9' })).toBe('wrong');
    const login = access.authenticate('anna', 'right', { address: '10.0.0.9' });
    expect(await access.authenticate('anna', 'right', { address: '10.0.0.8' })).toMatchObject({ name: 'anna' });
    clock.advance(999);
    expect(await Promise.race([login, setImmediate('waits')])).toBe('waits');
    expect(await access.authenticate('anna', 'long'.repeat(1_000), { address: '10.0.0.9' })).toBe('throttled');
    clock.advance(2);
    expect(await login).toMatchObject({ name: 'anna' });
  });
});

describe('permissions', () => {
  test('hold on a resource, on what lies in it, and for members of members', async () => {
    await create(
      newRole('readers', { permissions: { 'data/shop': ['SELECT'] } }),
      newRole('staff', { memberOf: ['readers'] }),
      newRole('anna', { memberOf: ['staff'], permissions: { 'data/shop/orders': ['MODIFY'] } }),
    );
    expect(access.isAllowed('anna', 'SELECT', 'data/shop/orders')).toBe(true);
    expect(access.isAllowed('anna', 'MODIFY', 'data/shop/orders')).toBe(true);
    expect(access.isAllowed('anna', 'MODIFY', 'data/shop/items')).toBe(false);
    expect(access.isAllowed('anna', 'SELECT', 'data/shopping')).toBe(false);
    expect(access.isAllowed('nobody', 'SELECT', 'data/shop')).toBe(false);
    expect(resourceChain('data/shop/orders')).toEqual(['data/shop/orders', 'data/shop', 'data']);
  });

  test('superusers and their members may do everything; circles end', async () => {
    await create(
      newRole('root', { superuser: true }),
      newRole('admin', { memberOf: ['root', 'other'] }),
      newRole('other', { memberOf: ['admin'] }),
    );
    expect(access.isSuperuser('admin')).toBe(true);
    expect(access.isAllowed('other', 'DROP', 'data')).toBe(true);
    expect([...access.rolesOf('other')].sort()).toEqual(['admin', 'other', 'root']);
  });
});

describe('changes', () => {
  test('of two that read the same role, the second one looks again', async () => {
    await create(newRole('anna'));
    let looked = 0;
    const add = (group: string): Promise<void> =>
      access.change((roles) => {
        looked += 1;
        const anna = roles.get('anna') as Role;
        return [{ name: 'anna', before: anna, after: { ...anna, memberOf: [...anna.memberOf, group] } }];
      });
    await Promise.all([add('one'), add('two')]);
    expect([...(access.roles.get('anna')?.memberOf ?? [])].sort()).toEqual(['one', 'two']);
    expect(looked).toBeGreaterThanOrEqual(2);
  });

  test('a cluster has no authentication until it is told to begin with users', async () => {
    expect(access.isRequired).toBe(false);
    const first = await localAccess();
    catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, first));
    await catalog.change(ACCESS_SECTION, null);
    expect(access.isRequired).toBe(true);
    expect(await access.authenticate('cassandra', 'cassandra', { address: '127.0.0.1' })).toMatchObject({
      superuser: true,
    });
  });
});
