import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { ClusterStatus, PostgresStatus } from '../admin/cluster-status.ts';
import { OPTIONS, type OptionValues } from '../base/options.ts';
import { adminClient, adminClientOf, findNode } from './admin-host.ts';
import { statusLines } from './status.ts';
import { tabletLines } from './tablets.ts';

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
  nodes: [
    { id: 1, name: 'node-1', host: '127.0.0.1', alive: true, ports, zone: 'east' },
    { id: 2, name: 'node-2', host: '127.0.0.2', alive: false, ports, zone: 'west' },
  ],
  tablets: [
    { id: 1, slots: [0, 8_191], leader: 1, replicas: [1, 2], lag: 0, term: 3 },
    { id: 2, slots: [8_192, 16_383], leader: 0, replicas: [2, 9], lag: null },
  ],
  underReplicated: 2,
  metadata: { voters: [1], leader: 1 },
  version: '1.2.3',
  viewVersion: 5,
};

describe('what people see of a cluster', () => {
  test('status', () => {
    expect(statusLines(STATUS).join('\n')).toBe(
      [
        'cluster c1   folkmoot 1.2.3',
        '1 of 2 nodes alive; 2 tablets, 1 without a leader, 2 under-replicated',
        'NO MAJORITY: start the dead nodes. Only if they are lost for good, see "folkmoot recover --help": it loses the writes that only they have.',
        'AT RISK: the loss of node-1 would stop the metadata (changes of users and schemas, SQL failovers, healing)',
        'metadata voters node-1; leader node-1',
        '',
        'id  name    host       zone  state  leads  replicas  redis  single   cql  admin',
        ' 1  node-1  127.0.0.1  east  alive      1         1   6379    6380  9042   7070',
        ' 2  node-2  127.0.0.2  west  DEAD       0         2   6379    6380  9042   7070',
      ].join('\n'),
    );
    expect(statusLines({ ...STATUS, clusterId: '' })[0]).toContain('folkmoot init');
  });

  test('does not call the replicas in place before a new cluster has made its tablets', () => {
    expect(statusLines({ ...STATUS, tablets: [], underReplicated: 0 })[1]).toBe(
      '1 of 2 nodes alive; 0 tablets, not serving yet',
    );
  });

  test('tells the memory of the node, and who waits for it', () => {
    const memory = { used_bytes: 2 ** 28, budget_bytes: 2 ** 29, waitingClients: 3 };
    expect(statusLines({ ...STATUS, memory })).toContain('memory of this node: 256 MB of 512 MB; 3 clients waiting');
  });

  test('tells which sockets the node uses, and why not the batched ones', () => {
    expect(statusLines({ ...STATUS, sockets: { backend: 'batched' } })).toContain('sockets of this node: batched');
    expect(statusLines({ ...STATUS, sockets: { backend: 'portable', obstacle: 'io_setup EAGAIN' } })).toContain(
      'sockets of this node: portable; batched ones cannot be used: io_setup EAGAIN',
    );
  });

  test('status names the SQL primary and its standbys', () => {
    const servers = [
      { node: 1, name: 'node-1', role: 'primary', alive: true },
      { node: 2, name: 'node-2', role: 'standby', alive: false },
    ];
    const postgres = { availability: 'serving', reason: '', primary: 1, servers } as unknown as PostgresStatus;
    expect(statusLines({ ...STATUS, postgres })).toContain('PostgreSQL: serving; primary node-1; node-2 DEAD');
  });

  test('servers that have never served are starting, not down', () => {
    const servers = [
      { node: 1, name: 'node-1', role: 'primary', alive: true, note: '' },
      { node: 2, name: 'node-2', role: 'down', alive: true, note: 'disk full' },
    ];
    const postgres = { availability: 'starting', reason: '', primary: 0, servers } as unknown as PostgresStatus;
    expect(statusLines({ ...STATUS, postgres })).toContain(
      'PostgreSQL: starting; no primary; node-1 starting; node-2 starting (disk full)',
    );
  });

  test('tablets', () => {
    expect(tabletLines(STATUS).slice(2).join('\n')).toBe(
      [
        'id  slots       leader  replicas       lag  term',
        ' 1  0-8191      node-1  node-1 node-2    0     3',
        ' 2  8192-16383  NONE    node-2 9',
      ].join('\n'),
    );
  });
});

test('a node is found by id, name, host, and host with port', () => {
  for (const word of ['2', 'node-2', '127.0.0.2', '127.0.0.2:7070']) expect(findNode(STATUS, word).id).toBe(2);
  expect(() => findNode(STATUS, 'node-3')).toThrow('the cluster has no node "node-3"');
  const twins = STATUS.nodes.map((node) => ({ ...node, host: '127.0.0.1' }));
  expect(() => findNode({ ...STATUS, nodes: twins }, '127.0.0.1')).toThrow('more than one node');
});

test('--host takes a port, also behind an IPv6 address', () => {
  const defaults = Object.fromEntries(Object.entries(OPTIONS).map(([name, spec]) => [name, spec.default]));
  const client = (host: string) => adminClient({ ...(defaults as unknown as OptionValues), host });
  for (const host of ['h', 'h:80', '::1', '[::1]:80', '[::1]']) expect(() => client(host)).not.toThrow();
  expect(() => client('h:99999')).toThrow('port cannot exist');
});

test('a command that asks two nodes finds the password once, as a pipe has it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-login-'));
  const file = join(folder, 'password');
  writeFileSync(file, 'secret\n');
  const right = `Basic ${Buffer.from('admin:secret').toString('base64')}`;
  const server = createServer((request, response) => {
    response.statusCode = request.headers.authorization === right ? 200 : 401;
    response.end(JSON.stringify(response.statusCode === 200 ? { self: 1 } : { error: { code: 'UNAUTHORIZED' } }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = server.address() as AddressInfo;
    const defaults = Object.fromEntries(Object.entries(OPTIONS).map(([name, spec]) => [name, spec.default]));
    const told = { host: `127.0.0.1:${port}`, user: 'admin', 'password-file': file };
    const options = { ...(defaults as unknown as OptionValues), ...told };
    expect(await adminClient(options).status()).toEqual({ self: 1 });
    rmSync(file);
    const other = { id: 2, name: 'node-2', host: '127.0.0.1', alive: true, ports: { ...ports, admin: port } };
    expect(await adminClientOf(options, other).status()).toEqual({ self: 1 });
    await expect(adminClient({ ...options, password: '' }).status()).rejects.toThrow(
      'no password was given for "admin"',
    );
  } finally {
    server.close();
    rmSync(folder, { recursive: true });
  }
});
