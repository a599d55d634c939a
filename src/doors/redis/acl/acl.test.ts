import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { TestClock } from '../../../base/test-clock.test-support.ts';
import { AccessControl } from '../../../cluster/access/access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from '../../../cluster/access/access-records.ts';
import { newRole } from '../../../cluster/access/role.ts';
import { makeVerifier } from '../../../cluster/access/scram.ts';
import { changeUser } from '../../../cluster/access/users.ts';
import type { CatalogRecords } from '../../../cluster/catalog/catalog-store.ts';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { localSockets } from '../../common/local-socket.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let access: AccessControl;
let root: RawClient;

beforeEach(async () => {
  const catalog = new MemoryCatalog();
  const admin = newRole('admin', { superuser: true, login: true, passwords: [await makeVerifier('pw')] });
  catalog.serve(ACCESS_SECTION, (_request: unknown, records: CatalogRecords) =>
    putInitialAccess(records, { authentication: true, roles: [admin] }),
  );
  await catalog.change(ACCESS_SECTION, null);
  access = new AccessControl({ catalog, clock: new TestClock(), logger: silentLogger });
  doors = await startDoors(1, 1, { access });
  root = await doors.single();
  expect(await root.line('AUTH admin pw')).toBe('OK');
});
afterEach(() => doors.stop());

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

async function logsIn(name: string, password: string): Promise<boolean> {
  const client = await doors.single();
  return (await client.line(`AUTH ${name} ${password}`)) === 'OK';
}

async function passwordsOf(name: string): Promise<string[]> {
  const reply = (await root.call('ACL', 'GETUSER', name)) as unknown[];
  return reply[reply.indexOf('passwords') + 1] as string[];
}

test("the manual's application user runs ordinary programs, and cannot administer", async () => {
  const page = readFileSync(new URL('../../../../docs/operations/production.md', import.meta.url), 'utf8');
  const rules = /ACL SETUSER app (.*\n.*)/.exec(page)?.[1]?.match(/[^\s'\\]+/g) ?? [];
  expect(await root.call('ACL', 'SETUSER', 'app', ...rules)).toBe('OK');
  const tried = (command: string) => root.line(`ACL DRYRUN app ${command}`);
  const ordinary = `MULTI, EXEC, WATCH app:a, EVAL x 1 app:a, SCRIPT LOAD x, PUBLISH app:a x, SUBSCRIBE app:a, SELECT 1, BLPOP app:a 1,
    PING, INFO, TIME, COMMAND, CLUSTER SLOTS, CLIENT SETNAME x, READONLY, SCRIPT FLUSH, FUNCTION FLUSH`;
  for (const command of ordinary.split(/,\s+/)) expect(await tried(command), command).toBe('OK');
  const refused = 'GET a, PUBLISH a x, FLUSHALL, KEYS *, SORT app:a, CLIENT PAUSE 1, CONFIG SET a b, ACL SETUSER app';
  for (const command of refused.split(', ')) expect(await tried(command), command).toMatch(/no permissions/);
});

test('hashes of passwords let a user in, beside its passwords', async () => {
  expect(await root.line(`ACL SETUSER app on #${sha256('one')} >two #${sha256('three')}`)).toBe('OK');
  for (const password of ['one', 'two', 'three']) expect(await logsIn('app', password), password).toBe(true);
  expect(await logsIn('app', sha256('one'))).toBe(false);
  expect(await passwordsOf('app')).toHaveLength(3);
  expect(await root.line(`ACL SETUSER app !${sha256('one')} <three`)).toBe('OK');
  expect(await logsIn('app', 'one')).toBe(false);
  expect(await logsIn('app', 'three')).toBe(false);
  expect(await logsIn('app', 'two')).toBe(true);
  expect(await root.line(`ACL SETUSER app !${sha256('one')}`)).toMatch(/The password you are trying to remove/);
  expect(await root.line('ACL SETUSER app #abc')).toMatch(/must be exactly 64 characters/);
});

test('what ACL LIST shows makes the same user again, and a password set again is kept once', async () => {
  await root.line(`ACL SETUSER app on >one >two #${sha256('three')} ~app:* +get`);
  await root.line('ACL SETUSER app >one');
  const shown = await passwordsOf('app');
  expect(shown).toHaveLength(3);
  const line = ((await root.line('ACL LIST')) as string[]).find((each) => each.startsWith('user app ')) as string;
  expect(await root.line(`ACL SETUSER app reset ${line.slice('user app '.length)}`)).toBe('OK');
  expect((await passwordsOf('app')).sort()).toEqual(shown.sort());
  for (const password of ['one', 'two', 'three']) expect(await logsIn('app', password), password).toBe(true);
});

test('what ACL LIST shows of a password serves another user, and is refused once nobody has it', async () => {
  await root.line('ACL SETUSER app on >one');
  const [shown] = await passwordsOf('app');
  expect(await root.line(`ACL SETUSER copy on #${shown} #${shown}`)).toBe('OK');
  expect([await logsIn('copy', 'one'), await passwordsOf('copy')]).toEqual([true, [shown]]);
  await root.line('ACL DELUSER app copy');
  expect(await root.line(`ACL SETUSER app on #${shown}`)).toMatch(/Give the password itself/);
});

test("only a superuser copies a superuser's password", async () => {
  await root.last('ACL SETUSER keeper on >pw +acl|AUTH keeper pw');
  expect(await root.line(`ACL SETUSER copy on #${await passwordsOf('admin')}`)).toMatch(/Give the password itself/);
});

test('another password, given by who knows no hashes, ends them', async () => {
  await root.line(`ACL SETUSER app on #${sha256('stolen')}`);
  const passwords = [await makeVerifier('new')];
  await access.change((roles) => {
    const before = roles.get('app') ?? newRole('app');
    return [{ name: 'app', before, after: { ...before, passwords } }];
  });
  expect(await logsIn('app', 'stolen')).toBe(false);
  expect(await logsIn('app', 'new')).toBe(true);
});

test('only superusers change superusers, and postgres is one', async () => {
  await root.line('ACL SETUSER manager on >pw ~* +@all');
  const manager = await doors.single();
  await manager.line('AUTH manager pw');
  for (const line of ['SETUSER admin >mine', 'SETUSER postgres on >mine', 'DELUSER other admin']) {
    expect(await manager.line(`ACL ${line}`), line).toMatch(/^-NOPERM '\w+' is a superuser of the cluster/);
  }
  expect(await logsIn('admin', 'mine')).toBe(false);
  expect(await manager.line('ACL SETUSER other on >pw')).toBe('OK');
  expect(await manager.line('ACL DELUSER other')).toBe(1);
  expect(await root.line('ACL SETUSER postgres on >mine')).toBe('OK');
});

test('rights that were taken away since a command was queued are missing at EXEC', async () => {
  await root.line('ACL SETUSER app on >pw ~* +@all');
  const app = await doors.single();
  for (const line of ['AUTH app pw', 'MULTI', 'SET {k}a 1', 'GET {k}a']) await app.line(line);
  await root.line('ACL SETUSER app -set');
  expect(await app.line('EXEC')).toEqual([expect.stringMatching(/^-NOPERM .* 'set' command/), null]);
  const [entry] = (await root.line('ACL LOG')) as string[][];
  expect(entry?.slice(2, 8)).toEqual(['reason', 'command', 'context', 'multi', 'object', 'set']);
});

async function openDefaultUserTo(network: string): Promise<void> {
  expect(await root.call('ACL', 'SETUSER', 'default', 'on', 'nopass', '~*', '+@all')).toBe('OK');
  await changeUser(access, { do: 'networks', name: 'default', networks: [network] });
}

test('a forbidden network does not learn that the default user needs no password', async () => {
  const closed = await (await doors.single()).line('AUTH guess');
  await openDefaultUserTo('192.0.2.0/24');
  expect(await (await doors.single()).line('AUTH guess')).toBe(closed);
});

test("RESET in the console does not lead past the default user's rules", async () => {
  await openDefaultUserTo('192.0.2.0/24');
  const { client, server } = localSockets('admin', '10.0.0.9', 1_000);
  doors.doors[0]?.connect(server);
  let replies = '';
  client.on('data', (chunk: Buffer) => {
    replies += chunk.toString();
  });
  client.write('RESET\r\nACL WHOAMI\r\n');
  await expect.poll(() => replies).toMatch(/^\+RESET\r\n.+\r\n/);
  expect(replies).toContain('NOAUTH');
});
