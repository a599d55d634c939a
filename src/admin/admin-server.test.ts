import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { request } from 'node:http';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { FolkmootError } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import type { AdminUsers } from './admin-access.ts';
import { AdminClient } from './admin-client.ts';
import { AdminServer, type AdminServerOptions } from './admin-server.ts';
import type { AdminSource } from './admin-source.ts';
import { AdminToken, findToken } from './admin-token.ts';
import type { ClusterStatus, PostgresStatus } from './cluster-status.ts';

const ports = {
  redis: 6_379,
  redisSingle: 6_380,
  cql: 9_042,
  postgres: 5_432,
  postgresRead: 5_433,
  admin: 7_070,
  peer: 7_071,
};

const STATUS: ClusterStatus = {
  clusterId: 'c1',
  self: 1,
  nodes: [1, 2, 3].map((id) => ({ id, name: `node-${id}`, host: `127.0.0.${id}`, alive: true, ports })),
  tablets: [{ id: 5, slots: [0, 16_383], leader: 1, replicas: [1, 2], lag: 0 }],
  underReplicated: 1,
  version: '1.2.3',
  viewVersion: 9,
};

let calls: string[] = [];
let ready = true;
let health = { ok: true, reasons: [] as string[] };
let status: ClusterStatus = STATUS;

const source: AdminSource = {
  console: {} as AdminSource['console'],
  plans: {} as AdminSource['plans'],
  moves: async () => [],
  reshaper: { split: async () => ({ tablets: [] }), merge: async () => ({ tablets: [] }) },
  store: { status: () => ({ size_bytes: 0, free_bytes: 0, compaction: 'none' }), compact: () => undefined },
  loginCheckup: async () => ({
    isRequired: true,
    hasPasswordlessUser: false,
    withDefaultPassword: [],
    hasOrdinaryUser: true,
    unlimitedSuperusers: [],
    hasCertificateUser: false,
  }),
  postgresCheckups: () => Promise.resolve([]),
  standbyCheckup: () => Promise.resolve([]),
  checkup: () => Promise.resolve({ now_ms: 0, status: source.status(), vitals: [], lastSeal_ms: null }),
  status: () => status,
  ready: () => ready,
  healthy: () => health,
  metricsText: async () => 'folkmoot_x 1\n',
  init: async () => {
    throw new FolkmootError('NOT_READY', 'node-3 cannot be reached', 'Start it.');
  },
  setDrained: async (isDrained) => {
    calls.push(isDrained ? 'drain' : 'lead again');
  },
  transfer: async (tablet, node) => {
    calls.push(`transfer ${tablet} ${node}`);
  },
  addReplica: async (tablet, node) => {
    calls.push(`add ${tablet} ${node}`);
  },
  removeReplica: async () => {
    throw new TypeError('a bug');
  },
  finishUpgrade: async () => ({ clusterVersion: 5, wasRaised: false, unconfirmed: [] }),
  setReplicationFactor: async () => undefined,
  setPreferredZones: async () => undefined,
  redisSettings: () => ({}),
  resetRedisSetting: async () => undefined,
  groupsToJoin: () => [],
  whyNodeIsNotReady: () => [],
  leaseState: () => 'held',
  removeNode: async () => undefined,
  block: (nodes, deafTo) => {
    calls.push(`block ${nodes.join(' ')}, deaf to ${deafTo.join(' ')}`);
  },
  users: () => [],
  changeUser: async (change) => {
    calls.push(`${change.do} ${change.name}`);
    return true;
  },
  backupRequest: async (_name, message) => message,
  postgresSessions: async () => [],
  postgresTerminate: async () => [],
  postgresPools: () => [{ database: 'shop', clients: 3 }],
  postgresGroup: () => ({
    switchover: async (target) => {
      calls.push(`switchover ${target}`);
      return 2;
    },
    setReaders: async () => undefined,
    upgrade: async () => 2,
    restart: async () => ({ state: 'done', text: '' }),
    reinit: async (node) => {
      calls.push(`reinit ${node}`);
    },
    set: async (name, value) => {
      calls.push(`set ${name} ${value}`);
      return ['shared_buffers'];
    },
    override: async (epoch) => {
      calls.push(`override ${epoch}`);
    },
  }),
  postgresGroups: { add: async () => 2, move: async () => 2, cancelMove: async () => undefined },
  setDiskFull: () => undefined,
  slowDisk: () => undefined,
  dropPackets: () => undefined,
  delayLink: () => undefined,
  shiftClock: (by_ms) => {
    calls.push(`clock ${by_ms}`);
  },
};

/** Whether requests from elsewhere have to log in; null: the node does not know yet. */
let required: boolean | null = false;
const users: AdminUsers = {
  isRequired: () => required,
  posture: () => (required === null ? 'unknown' : required ? 'closed' : 'open'),
  shutOut: () => null,
  ofToken: () => null,
  ofCertificate: () => null,
  login: async (name, password) => {
    if (password !== 'right') return 'wrong';
    return { isSuperuser: name === 'admin', newToken: () => '' };
  },
};

const servers: AdminServer[] = [];

async function serve(faultInjection = true, port = 0, more: Partial<AdminServerOptions> = {}): Promise<AdminServer> {
  const server = new AdminServer({
    host: '127.0.0.1',
    port,
    faultInjection,
    source,
    users,
    names: new Set(['node-1', 'db.example']),
    logger: silentLogger,
    ...more,
  });
  servers.push(server);
  await server.start();
  return server;
}

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly text: string;
}

function ask(port: number, method: string, path: string, body?: string, headers = {}): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ host: '127.0.0.1', port, method, path, agent: false, headers }, (incoming) => {
      let text = '';
      incoming.setEncoding('utf8').on('data', (part: string) => {
        text += part;
      });
      incoming.on('end', () =>
        resolve({ status: incoming.statusCode ?? 0, type: incoming.headers['content-type'] ?? '', text }),
      );
    });
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

beforeEach(() => {
  calls = [];
  ready = true;
  health = { ok: true, reasons: [] };
  status = STATUS;
  required = false;
});

afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop()));
});

describe('what can be read', () => {
  test('health is 200, or 503 with reasons', async () => {
    const { port } = await serve();
    expect(await ask(port, 'GET', '/healthz')).toMatchObject({ status: 200, text: '{"ok":true,"reasons":[]}\n' });
    health = { ok: false, reasons: ['the disk is full'] };
    const sick = await ask(port, 'GET', '/healthz');
    expect(sick.status).toBe(503);
    expect(JSON.parse(sick.text)).toEqual(health);
  });

  test('readiness is 503 with the reason while the cluster is not formed or a leader is missing', async () => {
    const { port } = await serve();
    expect((await ask(port, 'GET', '/readyz')).status).toBe(200);
    ready = false;
    status = { ...STATUS, clusterId: '', tablets: [{ id: 5, slots: [0, 16_383], leader: 0, replicas: [], lag: null }] };
    const answer = await ask(port, 'GET', '/readyz');
    expect(answer.status).toBe(503);
    expect(JSON.parse(answer.text).reasons).toEqual([
      'the cluster is not formed yet',
      '1 of 1 tablets have no known leader',
    ]);
    status = STATUS;
    expect(JSON.parse((await ask(port, 'GET', '/readyz')).text).reasons).toEqual(['the node is starting or draining']);
    ready = true;
    const group = { epoch: 4, primary: 1, servers: [], settings: {}, overrides: [] };
    status = { ...STATUS, postgres: { ...group, availability: 'unavailable', reason: 'every write waits' } };
    expect(await ask(port, 'GET', '/readyz')).toMatchObject({
      status: 503,
      text: expect.stringContaining('PostgreSQL: every write waits'),
    });
    const doorless = STATUS.nodes.map((node) => ({ ...node, ports: { ...ports, postgres: 0 } }));
    status = { ...status, nodes: doorless };
    expect((await ask(port, 'GET', '/readyz')).status).toBe(200);
  });

  test('the cluster is ready though a zone holds a majority, as it does for good while balancing is off', async () => {
    const { port } = await serve();
    const nodes = [...'aabc'].map((zone, at) => ({
      id: at + 1,
      name: `n${at}`,
      host: `h${at}`,
      zone,
      alive: true,
      ports,
    }));
    const tablets = STATUS.tablets.map((tablet) => ({ ...tablet, replicas: [1, 2, 3] }));
    status = { ...STATUS, nodes, tablets, underReplicated: 0 };
    expect((await ask(port, 'GET', '/readyz/cluster')).status).toBe(200);
  });

  test('metrics, status and tablets', async () => {
    const { port } = await serve();
    expect(await ask(port, 'GET', '/metrics')).toMatchObject({ status: 200, text: 'folkmoot_x 1\n' });
    expect(JSON.parse((await ask(port, 'GET', '/api/status?x=1')).text)).toEqual(STATUS);
    expect(JSON.parse((await ask(port, 'GET', '/api/tablets')).text)).toEqual({
      clusterId: 'c1',
      tablets: STATUS.tablets,
      underReplicated: 1,
    });
    expect(await ask(port, 'HEAD', '/api/status')).toMatchObject({ status: 200, type: 'application/json', text: '' });
  });
});

describe('what can be done', () => {
  test('drain, transfer, replicas and faults reach the node', async () => {
    const { port } = await serve();
    const client = new AdminClient({ host: '127.0.0.1', port }, 5_000);
    expect(await client.drain()).toEqual({ node: 1, leads: 1 });
    expect(await client.drain(true)).toEqual({ node: 1, leads: 1 });
    await client.transfer(5, 2);
    await client.changeReplicas(5, { add: 3 });
    await client.block([2, 3]);
    await client.block([], [3]);
    await client.shiftClock(-5_000);
    expect(calls).toEqual([
      'drain',
      'lead again',
      'transfer 5 2',
      'add 5 3',
      'block 2 3, deaf to ',
      'block , deaf to 3',
      'clock -5000',
    ]);
    expect(await client.ready()).toBe(true);
  });

  test.each([
    ['/api/tablets/5/transfer', '{"node":3}', 409, 'node 3 has no replica of tablet 5'],
    ['/api/tablets/5/transfer', '{"node":9}', 404, 'there is no node 9'],
    ['/api/tablets/5/transfer', '{"node":"2"}', 400, '"node" is not the id of a node'],
    ['/api/tablets/6/transfer', '{"node":2}', 404, 'there is no tablet 6'],
    ['/api/tablets/x/replicas', '{"add":2}', 404, 'there is no tablet x'],
    ['/api/tablets/5/replicas', '{}', 400, 'the body names no change'],
    ['/api/tablets/5/replicas', '{"add":1,"remove":1}', 400, 'the body names no change'],
    ['/api/faults/block', '{"nodes":[0]}', 400, '"nodes" is not a list of node ids'],
    ['/api/faults/block', '{"nodes":[],"deafTo":1}', 400, '"deafTo" is not a list of node ids'],
    ['/api/faults/block', '{"nodes":2}', 400, '"nodes" is not a list of node ids'],
    ['/api/faults/disk', '{"full":1}', 400, '"full" is neither true nor false'],
    ['/api/faults/clock', '{"by_ms":"5"}', 400, '"by_ms" is not a whole number'],
    ['/api/drain', '{', 400, 'the body is not JSON'],
    ['/api/drain', '[]', 400, 'the body is not a JSON object'],
    ['/api/init', '', 409, 'cluster c1 is already formed'],
    ['/api/nothing', '', 404, 'there is no /api/nothing'],
    ['/api/status', '', 405, '/api/status does not take POST'],
  ])('POST %s %s is %d: %s', async (path, body, code, cause) => {
    const { port } = await serve();
    const answer = await ask(port, 'POST', path, body);
    expect(answer).toMatchObject({ status: code, type: 'application/json' });
    const { error } = JSON.parse(answer.text);
    expect(error.cause).toBe(cause);
    expect(error.cure).not.toBe('');
    expect(calls).toEqual([]);
  });

  test('a bug inside is a 500 that does not take the server down', async () => {
    const { port } = await serve();
    const answer = await ask(port, 'POST', '/api/tablets/5/replicas', '{"remove":1}');
    expect(answer.status).toBe(500);
    expect(JSON.parse(answer.text).error.code).toBe('INTERNAL');
    expect((await ask(port, 'GET', '/healthz')).status).toBe(200);
  });

  test('faults are refused unless the node was started for them', async () => {
    const { port } = await serve(false);
    expect((await ask(port, 'POST', '/api/faults/block', '{"nodes":[2]}')).status).toBe(403);
    expect(calls).toEqual([]);
  });

  test('pages of other origins are refused, the own page is not', async () => {
    const { port } = await serve();
    expect((await ask(port, 'POST', '/api/drain', '{}', { Origin: 'https://example.org' })).status).toBe(403);
    expect((await ask(port, 'POST', '/api/drain', '{}', { Origin: 'null' })).status).toBe(403);
    expect(calls).toEqual([]);
    expect((await ask(port, 'POST', '/api/drain', '{}', { Origin: `http://127.0.0.1:${port}` })).status).toBe(200);
  });

  test('a body beyond the limit is refused', async () => {
    const { port } = await serve();
    const answer = await ask(port, 'POST', '/api/drain', JSON.stringify({ x: 'x'.repeat(70_000) }));
    expect(answer.status).toBe(413);
    expect(calls).toEqual([]);
  });
});

describe('who may ask', () => {
  // A page whose name points to this port looks as if it were on this machine; so does a proxy that speaks for others.
  const foreign = { Host: 'rebound.example:7070' };
  const as = (user: string, password: string) => ({
    ...foreign,
    Authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`,
  });

  test.each(['127.0.0.1', '[::1]:7070', 'localhost:7070', 'node-1', 'DB.example:80'])(
    'this machine as %s',
    async (name) => {
      required = true;
      const { port } = await serve();
      expect((await ask(port, 'GET', '/api/status', undefined, { Host: name })).status).toBe(200);
      expect((await ask(port, 'POST', '/api/drain', '{}', { Host: name })).status).toBe(200);
    },
  );

  test('a change that is refused to a user is audited; strangers cannot fill the log', async () => {
    required = true;
    const entries: object[] = [];
    const { port } = await serve(true, 0, {
      audit: { record: (entry) => entries.push(entry) },
      users: { ...users, login: async () => ({ isSuperuser: false, newToken: () => '' }) },
    });
    await ask(port, 'POST', '/api/drain', '{}', foreign);
    await ask(port, 'POST', '/api/postgres/switchover', '{"node": 2, "force": true}', as('anna', 'hers'));
    await ask(port, 'POST', '/api/backup/read', 'no JSON', as('anna', 'hers'));
    expect(entries).toMatchObject([
      { user: 'anna', path: '/api/postgres/switchover', arguments: { node: 2, force: true }, status: 403 },
      { user: 'anna', path: '/api/backup/read', status: 403 },
    ]);
    expect(calls).toEqual([]);
  });

  test('this machine in HTTP/1.0, which names no host', async () => {
    required = true;
    const { port } = await serve();
    const text = await new Promise<string>((resolve) => {
      const socket = connect(port, '127.0.0.1', () => socket.write('GET /api/status HTTP/1.0\r\n\r\n'));
      let received = '';
      socket.setEncoding('utf8').on('data', (part: string) => {
        received += part;
      });
      socket.on('close', () => resolve(received));
    });
    expect(text).toContain(' 200 OK');
  });

  test("under a name that is not the node's only health and metrics are to be had without a user", async () => {
    const { port } = await serve();
    for (const path of ['/healthz', '/readyz', '/metrics']) {
      expect((await ask(port, 'GET', path, undefined, foreign)).status).toBe(200);
    }
    for (const [asked, code] of [
      [true, 401],
      [null, 503],
      [false, 403],
    ] as const) {
      required = asked;
      for (const path of ['/api/status', '/api/tablets', '/api/postgres/pools', '/api/nothing']) {
        expect((await ask(port, 'GET', path, undefined, foreign)).status).toBe(code);
      }
      expect((await ask(port, 'POST', '/api/drain', '{}', foreign)).status).toBe(code);
    }
    expect(calls).toEqual([]);
  });

  test('metrics are not for a page whose name points to the port', async () => {
    const { port } = await serve();
    const browser = { 'User-Agent': 'Mozilla/5.0', 'Accept-Language': 'en' };
    expect((await ask(port, 'GET', '/metrics', undefined, { ...foreign, ...browser })).status).toBe(403);
    expect((await ask(port, 'GET', '/metrics', undefined, browser)).status).toBe(200);
  });

  // Only root can be somebody else.
  test.skipIf(process.getuid?.() !== 0 || !existsSync('/proc/net/tcp')).each([
    ['loopback', '200 200 401', 200],
    [undefined, '401 401 401', 200],
    ['owner', '401 401 401', 200],
    ['none', '401 401 401', 401],
  ] as const)('--admin-trust=%s: another account gets %s for status, drain and users', async (trust, other, own) => {
    required = true;
    const { port } = await serve(true, 0, { trust });
    const script = `for asked in 'GET /api/status' 'POST /api/drain' 'GET /api/users'; do
      exec 3<>/dev/tcp/127.0.0.1/${port}; printf '%s HTTP/1.0\\r\\n\\r\\n' "$asked" >&3; read -r _ code _ <&3; echo $code
    done`;
    const { stdout } = await promisify(execFile)('/bin/bash', ['-c', script], { uid: 65_534, gid: 65_534, cwd: '/' });
    expect(stdout.trim().replaceAll('\n', ' ')).toBe(other);
    expect((await ask(port, 'GET', '/api/users')).status).toBe(own);
  });

  test.each([true, null])('the command finds the token, and shows it to its port alone (users: %s)', async (known) => {
    required = known;
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-tökén-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const token = new AdminToken(folder);
    const server = await serve(true, 0, { trust: 'none', token });
    const { port } = server;
    expect(statSync(token.path).mode & 0o777).toBe(0o600);
    const wrong = { Authorization: `Bearer 0${readFileSync(token.path, 'utf8').trim()}` };
    expect((await ask(port, 'POST', '/api/drain', '{}', wrong)).status).toBe(known ? 401 : 503);
    await new AdminClient({ host: '127.0.0.1', port }, 20_000).drain();
    expect(calls).toEqual(['drain']);
    expect(await findToken(token.path, { address: '127.0.0.1', port: port + 1 })).toBeNull();
    expect(await findToken(token.path, { address: '127.0.0.2', port })).toBeNull();
    await server.stop();
    expect(existsSync(token.path)).toBe(false);
  });

  test('a user looks, a superuser changes', async () => {
    required = true;
    const { port } = await serve();
    expect((await ask(port, 'GET', '/api/status', undefined, as('anna', 'wrong'))).status).toBe(401);
    expect((await ask(port, 'GET', '/api/status', undefined, as('anna', 'right'))).status).toBe(200);
    expect((await ask(port, 'POST', '/api/drain', '{}', as('anna', 'right'))).status).toBe(403);
    expect(calls).toEqual([]);
    expect((await ask(port, 'POST', '/api/drain', '{}', as('admin', 'right'))).status).toBe(200);
    expect(calls).toEqual(['drain']);
  });
});

test('connections that say nothing lock nobody out, and are closed', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  // As in a node, which hands the sockets over.
  const { port } = await serve(true, 0, { createServer });
  const closed: Promise<unknown>[] = [];
  for (let count = 0; count < 260; count += 1) {
    const socket = connect(port, '127.0.0.1').resume();
    closed.push(once(socket, 'close'));
    await once(socket, 'connect');
  }
  expect((await ask(port, 'GET', '/healthz')).status).toBe(200);
  await closed[0];
  vi.advanceTimersByTime(10_000);
  await Promise.all(closed);
});

test('what is no HTTP gets a 400 and the server goes on', async () => {
  const { port } = await serve();
  const text = await new Promise<string>((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('*1\r\n$4\r\nPING\r\n'));
    let received = '';
    socket.setEncoding('utf8').on('data', (part: string) => {
      received += part;
    });
    socket.on('close', () => resolve(received));
  });
  expect(text).toContain('400');
  expect((await ask(port, 'GET', '/healthz')).status).toBe(200);
});

test('a taken port is an error that names port and option', async () => {
  const { port } = await serve();
  await expect(serve(true, port)).rejects.toMatchObject({
    code: 'PORT_TAKEN',
    cure: expect.stringContaining('--admin-port'),
  });
});

describe('the client', () => {
  test('says that nothing listens, that it is no admin port, and what the node answered', async () => {
    const server = await serve();
    const client = new AdminClient({ host: '127.0.0.1', port: server.port }, 5_000);
    await expect(client.init()).rejects.toMatchObject({ code: 'ALREADY_FORMED' });
    status = { ...STATUS, clusterId: '' };
    await expect(client.init()).rejects.toMatchObject({ code: 'NOT_READY', cure: 'Start it.' });
    await expect(client.call('GET', '/metrics')).rejects.toMatchObject({ code: 'NODE_UNREACHABLE' });
    await server.stop();
    await expect(client.status()).rejects.toMatchObject({
      code: 'NODE_UNREACHABLE',
      message: expect.stringContaining('nothing listens there'),
    });
    expect(await client.ready()).toBe(false);
  });

  test('gives up after its time', async () => {
    const { port } = await serve();
    source.setDrained = () => new Promise(() => undefined);
    const client = new AdminClient({ host: '127.0.0.1', port }, 50);
    await expect(client.drain()).rejects.toMatchObject({ code: 'TIMED_OUT' });
  });
});

test('the PostgreSQL group is changed with what the body says, and with nothing else', async () => {
  const client = new AdminClient({ host: '127.0.0.1', port: (await serve()).port }, 5_000);
  expect(await client.call('GET', '/api/postgres/pools')).toEqual([{ database: 'shop', clients: 3 }]);
  expect(await client.call('POST', '/api/postgres/switchover', {})).toEqual({ primary: 2 });
  await client.call('POST', '/api/postgres/switchover', { node: 3 });
  await client.call('POST', '/api/postgres/reinit', { node: 3 });
  const set = { name: 'work_mem', value: '64MB' };
  expect(await client.call('POST', '/api/postgres/set', set)).toMatchObject({ afterRestart: ['shared_buffers'] });
  await client.call('POST', '/api/postgres/set', { name: 'work_mem', value: null });
  await client.call('POST', '/api/postgres/override', { epoch: 8 });
  expect(calls).toEqual([
    'switchover 0',
    'switchover 3',
    'reinit 3',
    'set work_mem 64MB',
    'set work_mem null',
    'override 8',
  ]);
  for (const [path, body] of [
    ['switchover', { node: 'a' }],
    ['switchover', { force: 'no' }],
    ['reinit', {}],
    ['set', { name: 'work_mem' }],
    ['override', { epoch: -1 }],
  ] as const) {
    await expect(client.call('POST', `/api/postgres/${path}`, body)).rejects.toMatchObject({ code: 'BAD_REQUEST' });
  }
});

test('the requests of a backup share one connection', async () => {
  const { port } = await serve();
  const accepted = vi.fn();
  subscribe('net.server.socket', accepted);
  onTestFinished(() => void unsubscribe('net.server.socket', accepted));
  const client = new AdminClient({ host: '127.0.0.1', port }, 10_000);
  for (const text of ['one', 'two', 'three'])
    expect(String(await client.exchangeBytes('/api/backup/logs', Buffer.from(text)))).toBe(text);
  expect(accepted).toHaveBeenCalledTimes(1);
});

test('the checklist, which names default passwords, is not shown to ordinary users', async () => {
  required = true;
  const { port } = await serve(false, 0, { trust: 'none' });
  const fieldsFor = async (user: string): Promise<string[]> => {
    const authorization = `Basic ${btoa(`${user}:right`)}`;
    return Object.keys(JSON.parse((await ask(port, 'GET', '/api/doctor', undefined, { authorization })).text));
  };
  expect([await fieldsFor('admin'), await fieldsFor('app')]).toEqual([['findings', 'checklist'], ['findings']]);
});

test('the values of `pg set`, which may be secrets, are shown only to superusers', async () => {
  required = true;
  const postgres = { servers: [], settings: { 'app.jwt_secret': 'sesame' } } as unknown as PostgresStatus;
  status = { ...STATUS, postgres, postgresGroups: [{ id: 1, databases: [], ...postgres }] };
  const live = vi.fn(async () => '{}');
  const { port } = await serve(false, 0, {
    trust: 'none',
    source: { ...source, console: { ...source.console, live } },
  });
  const read = async (user: string, path: string): Promise<string> =>
    (await ask(port, 'GET', path, undefined, { authorization: `Basic ${btoa(`${user}:right`)}` })).text;
  expect(JSON.parse(await read('admin', '/api/status'))).toEqual(status);
  const shown = await read('app', '/api/status');
  expect(shown).not.toContain('sesame');
  expect(JSON.parse(shown).postgres.settings).toEqual({ 'app.jwt_secret': '(hidden)' });
  for (const user of ['admin', 'app']) await read(user, '/api/console/live');
  expect(live.mock.calls).toEqual([
    ['', false],
    ['', true],
  ]);
});
