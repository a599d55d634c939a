/** Users are changed, removed and made again at one door; what follows is asked at the others. */
import { once } from 'node:events';
import { connect } from 'node:net';
import cassandra from 'cassandra-driver';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { newRole } from '../../src/cluster/access/role.ts';
import { changeUser } from '../../src/cluster/access/users.ts';
import { CatalogUnknown } from '../../src/cluster/catalog/catalog.ts';
import type { CqlDoor } from '../../src/doors/cql/door.ts';
import type { RedisDoor } from '../../src/doors/redis/door.ts';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { openCql, openRedis } from '../pre-auth/doors.test-support.ts';
import { type TestUsers, withUsers } from '../pre-auth/users.test-support.ts';

let users: TestUsers;
let redisDoor: RedisDoor;
let cqlDoor: CqlDoor;
let redis: RawClient;
let cql: cassandra.Client;
const drivers: cassandra.Client[] = [];

beforeEach(async () => {
  users = await withUsers('pw');
  [redisDoor, cqlDoor] = await Promise.all([openRedis(users), openCql(users)]);
  await Promise.all([redisDoor.whenServing(), cqlDoor.whenServing()]);
  [redis, cql] = await Promise.all([redisAs('admin'), cqlAs('admin')]);
  await cql.execute("CREATE ROLE anna WITH LOGIN = true AND PASSWORD = 'pw'");
});
afterEach(async () => {
  await Promise.all(drivers.splice(0).map((driver) => driver.shutdown()));
  await Promise.all([redisDoor.stop(), cqlDoor.stop()]);
});

async function redisAs(user: string): Promise<RawClient> {
  const client = await RawClient.connect(redisDoor.singlePort);
  expect(await say(client, `AUTH ${user} pw`)).toBe('+OK');
  return client;
}

async function say(client: RawClient, line: string): Promise<string> {
  client.socket.write(`${line}\r\n`);
  return (await client.next()).toString('utf8').trim();
}

async function cqlAs(username: string): Promise<cassandra.Client> {
  const driver = new cassandra.Client({
    contactPoints: [`127.0.0.1:${cqlDoor.port}`],
    localDataCenter: 'datacenter1',
    credentials: { username, password: 'pw' },
    isMetadataSyncEnabled: false,
  });
  drivers.push(driver);
  await driver.connect();
  return driver;
}

test('a new role of an old name has neither the members of the old one nor those who could change it', async () => {
  for (const text of ['CREATE ROLE staff', 'GRANT staff TO anna', 'GRANT ALTER ON ROLE staff TO anna']) {
    await cql.execute(text);
  }
  expect(await say(redis, 'ACL DELUSER staff')).toBe(':1');
  await cql.execute('CREATE ROLE staff WITH SUPERUSER = true');
  expect(users.access.isSuperuser('anna')).toBe(false);
  expect(users.access.isAllowed('anna', 'ALTER', 'roles/staff')).toBe(false);
});

test('a CQL session of a removed user does not become that of a new one', async () => {
  const anna = await cqlAs('anna');
  await cql.execute('DROP ROLE anna');
  await cql.execute("CREATE ROLE anna WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'other'");
  await expect(anna.execute('CREATE ROLE friend')).rejects.toThrow();
  expect(users.access.roles.has('friend')).toBe(false);
});

test('a Redis session ends on a node that hears of the removal and the new user at once', async () => {
  const anna = await redisAs('anna');
  const after = newRole('anna', { id: 'another', superuser: true, login: true });
  await users.access.change((roles) => [{ name: 'anna', before: roles.get('anna') ?? null, after }]);
  await anna.closed;
});

test('superusers are the same at the Redis door: by membership, and no longer than they are', async () => {
  const anna = await redisAs('anna');
  await cql.execute('GRANT admin TO anna');
  expect(await say(anna, 'SET k v')).toBe('+OK');
  await cql.execute('REVOKE admin FROM anna');
  await cql.execute('ALTER ROLE anna WITH SUPERUSER = true');
  expect(await say(anna, 'ACL SETUSER anna >second')).toBe('+OK');
  await cql.execute('ALTER ROLE anna WITH SUPERUSER = false');
  expect(await say(anna, 'SET k v')).toMatch(/^-NOPERM/);
});

test('a member of postgres is changed by superusers only', async () => {
  for (const text of ['CREATE ROLE postgres', 'CREATE ROLE dba', 'GRANT postgres TO dba']) await cql.execute(text);
  await say(redis, 'ACL SETUSER anna +@all');
  expect(await say(await redisAs('anna'), 'ACL SETUSER dba on >mine')).toMatch(/^-NOPERM/);
});

test('a user that Redis has made logs in only there, until a superuser says otherwise', async () => {
  await say(redis, 'ACL SETUSER cache on >pw +@all');
  await expect(cqlAs('cache')).rejects.toThrow('incorrect');
  await changeUser(users.access, { do: 'doors', name: 'cache', doors: 'all' });
  await cqlAs('cache');
  const inRedis = await redisAs('cache');
  await changeUser(users.access, { do: 'doors', name: 'cache', doors: 'cql' });
  await inRedis.closed;
  expect(await say(redis, 'AUTH cache pw')).toMatch(/^-WRONGPASS/);
});

test('a Redis user changes only the users of that door', async () => {
  await cql.execute('CREATE ROLE auditors');
  await say(redis, 'ACL SETUSER cache on >pw ~cache:* +@all');
  const cache = await redisAs('cache');
  const before = [...users.access.roles.values()];
  for (const line of ['SETUSER anna >mine', 'SETUSER anna off', 'SETUSER auditors on >mine', 'DELUSER anna'])
    expect(await say(cache, `ACL ${line}`), line).toMatch(/^-NOPERM .*folkmoot user doors/);
  const [verifier] = /5a17ed\w{58}/.exec(await say(cache, 'ACL GETUSER anna')) ?? [];
  expect(await say(cache, `ACL SETUSER copy on #${verifier}`)).toContain('cannot be copied by you');
  expect([...users.access.roles.values()]).toEqual(before);
  for (const line of ['SETUSER worker on >pw', 'SETUSER cache >second'])
    expect(await say(cache, `ACL ${line}`), line).toBe('+OK');
  expect(await say(cache, 'ACL DELUSER worker')).toBe(':1');
});

test('a permission on all roles reaches no user of another door', async () => {
  for (const text of ['CREATE ROLE billing', 'GRANT ALL ON ALL ROLES TO anna']) await cql.execute(text);
  const anna = await cqlAs('anna');
  for (const text of [
    "ALTER ROLE billing WITH LOGIN = true AND PASSWORD = 'mine'",
    'GRANT billing TO anna',
    'GRANT ALTER ON ROLE billing TO anna',
    'DROP ROLE billing',
  ])
    await expect(anna.execute(text), text).rejects.toThrow('also a role at other doors');
  await cql.execute('GRANT AUTHORIZE ON ROLE billing TO anna');
  await anna.execute('GRANT billing TO anna');
  await expect(anna.execute('GRANT ALTER ON ROLE billing TO anna')).rejects.toThrow('also a role at other doors');
  await changeUser(users.access, { do: 'doors', name: 'billing', doors: 'cql' });
  await anna.execute('DROP ROLE billing');
});

test('a user of the CQL door alone makes only such users', async () => {
  await cql.execute('GRANT CREATE ON ALL ROLES TO anna');
  await changeUser(users.access, { do: 'doors', name: 'anna', doors: 'cql' });
  await (await cqlAs('anna')).execute("CREATE ROLE friend WITH LOGIN = true AND PASSWORD = 'pw'");
  expect(await say(redis, 'AUTH friend pw')).toMatch(/^-WRONGPASS/);
});

test('protected-mode says whether other machines need a password, and is refused where they do not', async () => {
  expect(await redis.call('CONFIG', 'GET', 'protected-mode')).toEqual(['protected-mode', 'yes']);
  expect(await say(redis, 'CONFIG SET protected-mode yes')).toBe('+OK');
  await say(redis, 'ACL SETUSER default on nopass');
  expect(await redis.call('CONFIG', 'GET', 'protected-mode')).toEqual(['protected-mode', 'no']);
  expect(await say(redis, 'CONFIG SET protected-mode yes')).toContain('Give that user a password');
});

test('a password that is set at another door ends nopass', async () => {
  await say(redis, 'ACL SETUSER anna nopass');
  await cql.execute("ALTER ROLE anna WITH PASSWORD = 'pw'");
  expect(await say(redis, 'AUTH anna anything')).toMatch(/^-WRONGPASS/);
});

test('a permission on a role is none on a role whose name goes on with a slash', async () => {
  for (const text of ['CREATE ROLE team', "CREATE ROLE 'team/lead'", 'GRANT DROP ON ROLE team TO anna']) {
    await cql.execute(text);
  }
  await expect((await cqlAs('anna')).execute("DROP ROLE 'team/lead'")).rejects.toThrow('<role team/lead>');
});

test('what cannot be a user is refused, and the connection goes on', async () => {
  const long = 'x'.repeat(2_000);
  await expect(cql.execute(`CREATE ROLE '${long}'`)).rejects.toMatchObject({ code: 0x2200 });
  expect(await say(redis, `ACL SETUSER ${long}`)).toContain('name of a role');
  expect(await say(redis, 'ACL SETUSER anna constructor')).toContain('Syntax error');
  expect(await say(redis, 'ACL DELUSER default')).toContain('cannot be removed');
  expect(await say(redis, 'PING')).toBe('+PONG');
});

test('names and patterns beyond ASCII mean the bytes that were sent', async () => {
  await say(redis, 'ACL SETUSER jörg on >pw ~tür:* &€ +@all');
  const client = await redisAs('jörg');
  expect(await say(client, 'SET tür:1 v')).toBe('+OK');
  expect(await say(client, 'PUBLISH € v')).toBe(':0');
  expect(await say(client, 'ACL WHOAMI')).toContain('jörg');
  expect(await say(client, 'ACL GETUSER jörg')).toContain('~tür:*');
});

test('a change whose outcome is unknown is told as a time-out, which no client repeats', async () => {
  users.catalog.change = () => Promise.reject(new CatalogUnknown('the leader was lost before it answered'));
  await expect(cql.execute('DROP ROLE anna')).rejects.toMatchObject({ code: 0x1100 });
  expect(await say(redis, 'ACL DELUSER anna')).toMatch(/^-TIMEOUT/);
});

test('users come in, and stay, while connections that never log in fill the doors', async () => {
  expect(await say(redis, 'CONFIG SET maxclients 100')).toBe('+OK');
  for (const port of [redisDoor.singlePort, cqlDoor.port]) {
    for (let count = 0; count < 110; count += 1) {
      await once(
        connect(port, '127.0.0.1')
          .on('error', () => undefined)
          .resume(),
        'connect',
      );
    }
  }
  await Promise.all([redisAs('anna'), cqlAs('anna')]);
  expect(await say(redis, 'PING')).toBe('+PONG');
});
