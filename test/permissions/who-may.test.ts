/**
 * Who may do what, asked at real doors: nobody, a user without rights, one with some, and a superuser, and everybody while the node starts. The
 * tables that it goes by are those of docs/reference/permissions.md.
 */
import { request } from 'node:http';
import { connect } from 'node:net';
import cassandra from 'cassandra-driver';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { AdminServer } from '../../src/admin/admin-server.ts';
import type { AdminSource } from '../../src/admin/admin-source.ts';
import { ROUTES, type Route } from '../../src/admin/routes.ts';
import { hashOfPassword, withPasswords } from '../../src/cluster/access/password-hashes.ts';
import { newRole, type Role } from '../../src/cluster/access/role.ts';
import { makeVerifier } from '../../src/cluster/access/scram.ts';
import type { CqlDoor } from '../../src/doors/cql/door.ts';
import { type Scope, STATEMENT_ACCESS } from '../../src/doors/cql/planning/statement-access.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { PASSWORD as POSTGRES_PASSWORD, startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { StartupCode } from '../../src/doors/postgres/protocol/codes.ts';
import { cancelRequest } from '../../src/doors/postgres/protocol/messages.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import { type PACKET_ACCESS, REFUSALS } from '../../src/doors/postgres/request-access.ts';
import { accessOf, commandsByName } from '../../src/doors/redis/acl/command-access.ts';
import { sampleOf } from '../../src/doors/redis/acl/sample-command.test-support.ts';
import { commandSpecs } from '../../src/doors/redis/commands/all.ts';
import type { RedisDoor } from '../../src/doors/redis/door.ts';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { CommandTable } from '../../src/doors/redis/table/command-table.ts';
import { openAdmin, openCql, openRedis } from '../pre-auth/doors.test-support.ts';
import { type TestUsers, withUsers } from '../pre-auth/users.test-support.ts';
import { NEVER_WHEN_HELD, WITHOUT_DATABASE } from './databases.test-support.ts';
import { EXAMPLES, type StatementKind } from './statements.test-support.ts';

const PASSWORD = 'right';
/** Hundreds of commands, each on a connection of its own. */
const TIME_MS = 120_000;
let users: TestUsers;
beforeAll(async () => {
  const user = (name: string, ...rules: string[]): Role => {
    const role = newRole(name, { login: true, redis: { noPassword: false, rules } });
    return withPasswords(role, [], [hashOfPassword(PASSWORD)]);
  };
  users = await withUsers(PASSWORD, [
    user('weak', '-@all'),
    user('some', '~app:*', '+@all'),
    user('held', '~*', '&*', 'db=1,2', '+@all'),
    user('selecting', '~*', '&*', '+@all', '-select', '+select|1', '+select|2'),
    newRole('other', { door: 'redis' }),
  ]);
});

function refusalIn(reply: string): string {
  if (reply.startsWith('-LOADING ')) return 'LOADING';
  if (reply.startsWith('-NOAUTH Authentication required')) return 'NOAUTH';
  if (!reply.startsWith('-NOPERM ')) return '';
  if (reply.includes('to access database')) return 'NOPERM database';
  if (reply.includes('to access all keys')) return 'NOPERM all keys';
  if (reply.includes('channels used as arguments')) return 'NOPERM channels';
  return reply.includes('keys used as arguments') ? 'NOPERM keys' : 'NOPERM command';
}

describe('commands of Redis', { timeout: TIME_MS }, () => {
  const commands = [...commandsByName(new CommandTable(commandSpecs).all()).values()];
  let door: RedisDoor;
  beforeAll(async () => {
    users.catalog.isCurrent = false;
    door = await openRedis(users);
  });
  afterAll(() => door.stop());

  /** What is answered instead of the command, in a word; '' when it was looked at. */
  async function refusals(user: string | null, key: string, database = 0): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    let client: RawClient | undefined;
    for (const command of commands) {
      if (client === undefined || client.socket.destroyed) {
        client = await RawClient.connect(door.singlePort);
        if (user !== null) expect(await client.call('AUTH', user, PASSWORD)).toBe('OK');
        if (database !== 0) expect(await client.call('SELECT', database)).toBe('OK');
      }
      // A command may have no reply.
      client.write(`${sampleOf(command, key).join(' ')}\r\nAUTH\r\n`);
      const reply = (await Promise.race([client.next(), client.closed]))?.latin1Slice() ?? '';
      const refusal = refusalIn(reply);
      found.set(command.fullName, refusal);
      // What has changed the connection changes nothing for the next command.
      if (refusal === '') client.close();
      else await Promise.race([client.next(), client.closed]);
    }
    client?.close();
    return found;
  }

  function expected(answer: (access: string, hasKeys: boolean) => string): Map<string, string> {
    return new Map(commands.map((each) => [each.fullName, answer(accessOf(each) ?? 'unknown', each.hasKeys)]));
  }

  test('while the node starts', async () => {
    const found = await refusals(null, 'app:1');
    expect(found.get('info')).toBe('');
    found.delete('info');
    expect(new Set(found.values())).toEqual(new Set(['LOADING']));
    users.catalog.isCurrent = true;
    await door.whenServing();
  });

  test('by nobody', async () => {
    expect(await refusals(null, 'app:1')).toEqual(expected((access) => (access === 'everybody' ? '' : 'NOAUTH')));
  });

  test('by a user without rights', async () => {
    const wanted = expected((access) => (access === 'everybody' ? '' : 'NOPERM command'));
    expect(await refusals('weak', 'app:1')).toEqual(wanted);
  });

  test('by a user with rights to some keys', async () => {
    const wanted = expected((access, hasKeys) => (hasKeys && access !== 'channels' ? 'NOPERM keys' : ''));
    const own = expected(() => '');
    for (const { fullName, spec } of commands) {
      if (spec.channels !== undefined) for (const each of [wanted, own]) each.set(fullName, 'NOPERM channels');
    }
    for (const name of ['acl|log', 'commandlog|get', 'hotkeys|get', 'slowlog|get'])
      for (const each of [wanted, own]) each.set(name, 'NOPERM all keys');
    expect(await refusals('some', 'other')).toEqual(wanted);
    expect(await refusals('some', 'app:1')).toEqual(own);
  });

  test.each(['held', 'selecting'])('by the user %s, who has the databases 1 and 2', async (user) => {
    const refusing = (isRefused: (name: string) => boolean): Map<string, string> =>
      new Map(commands.map(({ fullName }) => [fullName, isRefused(fullName) ? 'NOPERM database' : '']));
    const idle = commands.filter((each) => ['help', 'refused'].includes(accessOf(each) ?? ''));
    const free = new Set([...WITHOUT_DATABASE, ...idle.map(({ fullName }) => fullName)]);
    // All arguments are the number of a database: of its own, and then of another.
    expect(await refusals(user, '2')).toEqual(refusing((name) => !free.has(name)));
    const across = [...NEVER_WHEN_HELD, 'move', 'select', 'swapdb'];
    expect(await refusals(user, '3', 1)).toEqual(refusing((name) => across.includes(name)));
  });

  test('by a superuser', async () => {
    expect(await refusals('admin', 'other')).toEqual(expected(() => ''));
  });
});

describe('statements of CQL', { timeout: TIME_MS }, () => {
  const kinds = Object.keys(EXAMPLES) as StatementKind[];
  const clients: cassandra.Client[] = [];
  let door: CqlDoor;
  beforeAll(async () => {
    users.catalog.isCurrent = false;
    door = await openCql(users);
  });
  afterAll(async () => {
    for (const client of clients) await client.shutdown();
    await door.stop();
  });

  async function connect(username: string, password = PASSWORD): Promise<cassandra.Client> {
    const client = new cassandra.Client({
      contactPoints: [`127.0.0.1:${door.port}`],
      localDataCenter: 'datacenter1',
      credentials: { username, password },
      isMetadataSyncEnabled: false,
      pooling: { coreConnectionsPerHost: { 0: 1, 1: 1, 2: 1 } },
    });
    clients.push(client);
    await client.connect();
    return client;
  }

  /** Whether it was refused for want of a right. */
  async function isRefused(client: cassandra.Client, kind: StatementKind): Promise<boolean> {
    try {
      await client.execute(EXAMPLES[kind]);
    } catch (error) {
      return (error as { code?: number }).code === cassandra.types.responseErrorCodes.unauthorized;
    }
    return false;
  }

  const RESOURCES: Readonly<Record<Scope, string>> = {
    'all keyspaces': 'data',
    'the keyspace': 'data/ks',
    'the table': 'data/ks/t',
    'the table of the index': 'data/ks/t',
    'the functions of the keyspace': 'functions/ks',
    'the function': 'functions/ks',
    'all roles': 'roles',
    'the role': 'roles/other',
    'what it is for': 'data/ks/t',
  };

  /** `some` has rights to just that, whatever it has made meanwhile. */
  async function give(needs: readonly { permission: string; on: Scope }[]): Promise<void> {
    const permissions: Record<string, string[]> = {};
    for (const { permission, on } of needs) {
      permissions[RESOURCES[on]] = [...(permissions[RESOURCES[on]] ?? []), permission];
    }
    await users.access.change((roles) => {
      const before = roles.get('some');
      if (before === undefined) throw new Error('there is such a user');
      return [{ name: 'some', before, after: { ...before, permissions: permissions as typeof before.permissions } }];
    });
  }

  test('while the node starts, and by nobody', async () => {
    await expect(connect('admin')).rejects.toMatchObject({ message: expect.stringContaining('All host') });
    users.catalog.isCurrent = true;
    await door.whenServing();
    await expect(connect('admin', 'wrong')).rejects.toMatchObject({ message: expect.stringContaining('All host') });
  });

  test('by users with and without the rights that they need', async () => {
    const [admin, weak, some] = await Promise.all([connect('admin'), connect('weak'), connect('some')]);
    for (const text of [
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      'CREATE TABLE ks.t (a int PRIMARY KEY, v int)',
      'CREATE INDEX t_v ON ks.t (v)',
      'CREATE TYPE ks.u (a int)',
    ])
      await admin.execute(text);
    const wrong: string[] = [];
    for (const kind of kinds) {
      const { needs } = STATEMENT_ACCESS[kind];
      if ((await isRefused(weak, kind)) !== needs.length > 0) wrong.push(`${kind} without any right`);
      for (const missing of needs) {
        await give(needs.filter((need) => need !== missing));
        if (!(await isRefused(some, kind))) wrong.push(`${kind} without ${missing.permission}`);
      }
    }
    // What is dropped is missed by none after it: refusals come first.
    for (const kind of kinds) {
      await give(STATEMENT_ACCESS[kind].needs);
      if (await isRefused(some, kind)) wrong.push(`${kind} with all that it needs`);
      if (await isRefused(admin, kind)) wrong.push(`${kind} by a superuser`);
    }
    expect(wrong).toEqual([]);
  });
});

describe('paths of the admin port', { timeout: TIME_MS }, () => {
  let server: AdminServer;
  beforeAll(async () => {
    const tablets = [{ id: 2, leader: 1, replicas: [] }];
    const status = { clusterId: 'c', self: 1, nodes: [], tablets, underReplicated: 0, version: '', viewVersion: 1 };
    const answers: Readonly<Record<string, unknown>> = { status, ready: true, healthy: { ok: true, reasons: [] } };
    const source = new Proxy({}, { get: (_target, name) => () => answers[String(name)] }) as AdminSource;
    server = await openAdmin(users, source);
  });
  afterAll(() => server.stop());

  /** As from elsewhere, under a name that is not the node's. */
  function ask({ method, path }: Route, user: string | null): Promise<number> {
    return new Promise((resolve, reject) => {
      const headers = { Host: 'elsewhere.example' };
      const auth = user === null ? {} : { auth: `${user}:${PASSWORD}` };
      const options = { port: server.port, method, path: path.replaceAll(/:\w+/g, '1'), headers, ...auth };
      request(options, (response) => {
        response.resume();
        resolve(response.statusCode ?? 0);
      })
        .on('error', reject)
        .end();
    });
  }

  const REFUSALS = [401, 403, 503];

  test.each([
    ['while the node starts', 'admin', { everybody: 0, scraper: 0, user: 503, login: 503, superuser: 503, owner: 503 }],
    ['by nobody', null, { everybody: 0, scraper: 0, user: 401, login: 401, superuser: 401, owner: 401 }],
    ['by a user', 'some', { everybody: 0, scraper: 0, user: 0, login: 0, superuser: 403, owner: 403 }],
    ['by a superuser', 'admin', { everybody: 0, scraper: 0, user: 0, login: 0, superuser: 0, owner: 0 }],
  ] as const)('%s', async (when, user, expected) => {
    users.catalog.isCurrent = when !== 'while the node starts';
    for (const route of ROUTES) {
      const status = await ask(route, user);
      const refusal = route.withoutQuorum && !users.catalog.isCurrent ? 0 : expected[route.access];
      expect([route.path, REFUSALS.includes(status) ? status : 0]).toEqual([route.path, refusal]);
    }
  });
});

describe.skipIf(!hasPostgres)(`what the PostgreSQL gateway decides${needsPostgres}`, { timeout: TIME_MS }, () => {
  let servers: TestServers;
  let door: PostgresDoor;
  let knowsUsers = false;
  beforeAll(async () => {
    servers = new TestServers([await RealServer.primary(1)]);
    const passwords = [await makeVerifier(PASSWORD)];
    servers.servers[0]?.sql('CREATE ROLE weak LOGIN');
    const roles = [newRole('weak', { login: true, passwords })];
    door = await startGateway(servers, { roles, knowsUsers: () => knowsUsers });
  });
  afterAll(async () => {
    await door?.stop();
    await servers?.stop();
  });

  /** The SQLSTATE that a log-in ends with, or what is done with it. */
  async function as(user: string, password: string, example: string): Promise<string> {
    const setting = /^(\w+)=(.+)$/.exec(example);
    const others = setting === null ? {} : { [setting[1] as string]: setting[2] };
    const client = new pg.Client({
      host: '127.0.0.1',
      port: door.port,
      user,
      password,
      database: 'postgres',
      ...others,
    });
    client.on('error', () => undefined);
    try {
      await client.connect();
      if (setting === null) await client.query(example);
      return 'done';
    } catch (error) {
      return (error as { code?: string }).code ?? String(error);
    } finally {
      await client.end().catch(() => undefined);
    }
  }

  /** The first bytes that answer a packet; '' when the connection is closed without any. */
  function answerTo(packet: Buffer): Promise<string> {
    return new Promise((resolve, reject) => {
      const socket = connect({ port: door.port, host: '127.0.0.1' }, () => socket.write(packet));
      socket.on('error', reject);
      socket.once('data', (bytes) => {
        resolve(bytes.toString('latin1', 0, 1));
        socket.destroy();
      });
      socket.once('close', () => resolve(''));
    });
  }

  test('while the node starts', async () => {
    expect(await as('postgres', POSTGRES_PASSWORD, 'SELECT 1')).toBe('57P03');
    knowsUsers = true;
  });

  test('of packets that begin a connection', async () => {
    const code = (kind: keyof typeof StartupCode): Buffer => {
      const bytes = Buffer.alloc(8);
      bytes.writeInt32BE(8);
      bytes.writeInt32BE(StartupCode[kind], 4);
      return bytes;
    };
    const answers: Record<keyof typeof PACKET_ACCESS, string> = {
      tls: await answerTo(code('tls')),
      gss: await answerTo(code('gss')),
      cancel: await answerTo(cancelRequest(1, Buffer.alloc(4))),
      protocol3: `${await as('weak', 'wrong', 'SELECT 1')} ${await as('weak', PASSWORD, 'SELECT 1')}`,
    };
    expect(answers).toEqual({ tls: 'N', gss: 'N', cancel: '', protocol3: '28P01 done' });
  });

  test.each(REFUSALS)('$what: $who', async ({ code, examples }) => {
    for (const example of examples) {
      for (const [user, password] of [
        ['postgres', POSTGRES_PASSWORD],
        ['weak', PASSWORD],
      ] as const) {
        expect([example, user, await as(user, password, example)]).toEqual([example, user, code]);
      }
    }
  });
});
