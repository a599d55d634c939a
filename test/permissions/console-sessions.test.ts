/** Who the admin port takes a browser for. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { AdminServer } from '../../src/admin/admin-server.ts';
import type { AdminSource } from '../../src/admin/admin-source.ts';
import { makeVerifier, verifierText } from '../../src/cluster/access/scram.ts';
import { SESSION_MS } from '../../src/cluster/access/session-tokens.ts';
import { changeUser } from '../../src/cluster/access/users.ts';
import { adminUsers } from '../../src/node/admin-users.ts';
import { openAdmin } from '../pre-auth/doors.test-support.ts';
import { type TestUsers, withUsers } from '../pre-auth/users.test-support.ts';

const HERE = { address: '127.0.0.1' };
let users: TestUsers;
let server: AdminServer;

async function setPassword(change: 'add' | 'passwd', password: string): Promise<void> {
  await changeUser(users.access, {
    do: change,
    name: 'anna',
    verifier: verifierText(await makeVerifier(password)),
    superuser: false,
  });
}

beforeEach(async () => {
  users = await withUsers('secret');
  await setPassword('add', 'first');
  const console = {
    query: async (_door: string, _query: object, user: string) => ({ value: user }),
    lab: async () => ({}),
  };
  server = await openAdmin(users, { console } as unknown as AdminSource);
});
afterEach(() => server.stop());

function ask(method: string, path: string, authorization: string, headers = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${server.port}/api/${path}`, { method, headers: { authorization, ...headers } });
}

async function logIn(name: string, password: string): Promise<string> {
  const { token } = (await (await ask('POST', 'login', `Basic ${btoa(`${name}:${password}`)}`)).json()) as {
    token: string;
  };
  return `Session ${token}`;
}

const query = async (authorization: string, headers = {}) =>
  (await ask('POST', 'console/query/redis', authorization, headers)).status;

test('being on the machine opens no data, and the refusal opens no dialog of the browser', async () => {
  expect((await ask('GET', 'console/session', 'Session')).status).toBe(200);
  const refused = await ask('POST', 'console/query/redis', 'Session');
  expect([refused.status, refused.headers.get('www-authenticate')]).toEqual([401, 'Session realm="folkmoot"']);
});

test("a token has its user's rights and no more, also on the machine, and none for a page of another site", async () => {
  const anna = await logIn('anna', 'first');
  expect(await (await ask('POST', 'console/query/redis', anna)).json()).toEqual({ value: 'anna' });
  expect((await ask('POST', 'console/lab', anna)).status).toBe(403);
  expect((await ask('POST', 'console/end-transaction', anna)).status).toBe(403);
  expect(await query(anna, { origin: 'http://elsewhere.example' })).toBe(403);
});

test('a token cannot be changed, and is not renewed without the password', async () => {
  const anna = await logIn('anna', 'first');
  expect(await query(anna.replace(/ \w+\./, ` ${Buffer.from('admin').toString('base64url')}.`))).toBe(401);
  expect(await query(anna.replace(/\.\d/, '.9'))).toBe(401);
  expect((await ask('POST', 'login', anna)).status).toBe(400);
});

test('a token ends with its time, its password and its user', async () => {
  expect(nodeWith('key', 'c', SESSION_MS).ofToken(await tokenOf(nodeWith('key')), HERE)).toBeNull();
  const first = await logIn('anna', 'first');
  await setPassword('passwd', 'second');
  const second = await logIn('anna', 'second');
  expect([await query(first), await query(second)]).toEqual([401, 200]);
  await changeUser(users.access, { do: 'remove', name: 'anna' });
  await setPassword('add', 'second');
  expect(await query(second)).toBe(401);
});

test('a node that cannot confirm the users lets them look, and opens no data', async () => {
  users.catalog.isCurrent = false;
  const admin = await logIn('admin', 'secret');
  expect(await (await ask('GET', 'console/session', admin)).json()).toEqual({
    user: 'admin',
    isSuperuser: true,
    hasUsers: true,
  });
  expect(await query(admin)).toBe(503);
  expect((await ask('POST', 'login', `Basic ${btoa('admin:guessed')}`)).status).toBe(401);
});

/** All such nodes have the same catalog, as has whoever reads a backup. */
function nodeWith(peersKey: string, clusterId = 'c', ahead_ms = 0) {
  const knowledge = { hasIdentity: true, isCurrent: true, clusterId, peersKey };
  return adminUsers(
    users.access,
    () => knowledge,
    () => Date.now() + ahead_ms,
  );
}

async function tokenOf(node: ReturnType<typeof nodeWith>): Promise<string> {
  const result = await node.login('anna', 'first', HERE);
  return typeof result === 'object' ? result.newToken() : expect.unreachable(result);
}

test('a token holds at all nodes of its cluster, and cannot be made from what a backup has', async () => {
  const token = await tokenOf(nodeWith('key'));
  expect(nodeWith('key').ofToken(token, HERE)?.user).toBe('anna');
  expect(nodeWith('key').ofToken(await tokenOf(nodeWith('guessed')), HERE)).toBeNull();
  expect(nodeWith('key', 'clone').ofToken(token, HERE)).toBeNull();
});

test('a node that shares no key yet takes only its own tokens', async () => {
  const node = nodeWith('');
  expect(node.ofToken(await tokenOf(node), HERE)?.user).toBe('anna');
  expect(node.ofToken(await tokenOf(nodeWith('')), HERE)).toBeNull();
});

test('no token lasts longer than a session, though clocks may differ a little', async () => {
  expect(nodeWith('key').ofToken(await tokenOf(nodeWith('key', 'c', 10_000)), HERE)?.user).toBe('anna');
  expect(nodeWith('key').ofToken(await tokenOf(nodeWith('key', 'c', SESSION_MS)), HERE)).toBeNull();
});
