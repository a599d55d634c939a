/** Machines with several processes (`--processes`), through the real command: what the simulator has no supervisor and no ports for. */
import { readdirSync, readFileSync } from 'node:fs';
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { ClusterStatus } from '../../src/admin/cluster-status.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { CALM, createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, portFlags, RunningCommand, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { cqlClient } from '../support/incrementing-clients.ts';
import { hasPostgres } from '../support/probes.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { withDoors } from '../support/with-doors.ts';

const IDS_PER_NODE = 10 ** 11;
const KEYS = Array.from({ length: 300 }, (_, at) => `key:${at}`);
const CALM_FLAGS = Object.entries(CALM).map(([name, value]) => `--${name}=${value}`);
const clients: Redis[] = [];

afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

function single({ host, ports }: NodeAddress): Redis {
  const client = new Redis({ host, port: ports.redisSingle, retryStrategy: null, protocol: 2 }).on('error', () => {});
  clients.push(client);
  return client;
}

/** Two connections to one port that different processes serve. */
async function twoProcesses(node: NodeAddress): Promise<[Redis, Redis, number]> {
  const first = single(node);
  const own = Math.floor((await first.client('ID')) / IDS_PER_NODE);
  const second = single(node);
  const id = await second.client('ID');
  expect(Math.floor(id / IDS_PER_NODE)).not.toBe(own);
  return [first, second, id];
}

const at = ({ host, ports }: NodeAddress) => `--host=${host}:${ports.admin}`;
const pidsOf = ({ pids = [] }: ClusterNode) => pids;
const get = ({ host, ports }: NodeAddress, path: string) => fetch(`http://${host}:${ports.admin}${path}`);
const statusOf = async (node: NodeAddress) => (await (await get(node, '/api/status')).json()) as ClusterStatus;
const isReady = (node: NodeAddress) =>
  get(node, '/readyz/node').then(
    ({ ok }) => ok,
    () => false,
  );

async function fill(node: NodeAddress): Promise<void> {
  const client = single(node);
  await Promise.all(KEYS.map((key) => client.set(key, key)));
}

async function expectAllKeys(node: NodeAddress): Promise<void> {
  const client = single(node);
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS);
}

describe('three machines with two processes each', () => {
  let cluster: Cluster;
  let a: ClusterNode;
  let b: ClusterNode;
  let c: ClusterNode;

  beforeAll(async () => {
    cluster = await createCalmCluster({ options: { processes: 2 } });
    [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    await fill(a);
  });
  afterAll(() => cluster?.close());

  test('status has a row for each machine, and every tablet a replica on each', async () => {
    await cluster.waitFor(({ nodes, tablets }) =>
      nodes.every(({ id }) => tablets.filter(({ leader }) => leader === id).length === 2),
    );
    const { stdout } = await folkmoot('status', at(a));
    expect(stdout).toContain('3 of 3 nodes alive');
    expect(stdout.match(/^ *\d+ +node-\S+/gm)).toHaveLength(3);
    expect(stdout).toMatch(/node-2 .* alive +2 +4 +12 /);
    expect((await folkmoot('status', '--per-process', at(a))).stdout).toMatch(/node-2\/2 .* alive +2 +6 /);
    const { tablets, nodes, metadata } = await cluster.status();
    const hostOf = (node: number) => nodes.find(({ id }) => id === node)?.host;
    for (const { replicas } of tablets) expect(new Set(replicas.map(hostOf)).size).toBe(3);
    expect(metadata?.voters).toEqual([a.id, b.id, c.id]);
  });

  test('a cluster client finds all six processes, and a CQL driver three hosts', async () => {
    const redis = new RedisCluster([{ host: a.host, port: a.ports.redis }]);
    const cql = cqlClient(cluster);
    try {
      expect(await Promise.all(KEYS.map((key) => redis.get(key)))).toEqual(KEYS);
      expect(redis.nodes('master')).toHaveLength(6);
      await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
      await cql.execute('CREATE TABLE k.t (id text PRIMARY KEY)');
      await Promise.all(KEYS.map((key) => cql.execute('INSERT INTO k.t (id) VALUES (?)', [key], { prepare: true })));
      expect((await cql.execute('SELECT id FROM k.t')).rowLength).toBe(KEYS.length);
      expect(cql.hosts.values().filter((host) => host.isUp())).toHaveLength(3);
      expect(cql.hosts.values().flatMap(({ tokens }) => tokens)).toHaveLength(12);
    } finally {
      redis.disconnect();
      await cql.shutdown();
    }
  });

  test('CLIENT LIST, UNBLOCK and KILL reach a connection of the other process', async () => {
    const [one, other, id] = await twoProcesses(a);
    const popped = other.blpop('nothing', 0);
    await until('the client blocks', async () => /flags=b/.test(String(await one.client('LIST', 'ID', id))));
    expect(await one.client('UNBLOCK', id)).toBe(1);
    expect(await popped).toBeNull();
    expect(await one.client('KILL', 'ID', id)).toBe(1);
    await until('the connection ends', () => other.status === 'end');
    expect(await one.client('KILL', 'ID', id)).toBe(0);
    await expect(one.client('KILL', '127.0.0.1:1')).rejects.toThrow('ERR No such client');
  });

  test('invalidations are redirected to a connection of the other process', async () => {
    const [reader, listener, id] = await twoProcesses(a);
    const invalidated: string[] = [];
    listener.on('messageBuffer', (_channel, keys) => invalidated.push(String(keys)));
    await listener.subscribe('__redis__:invalidate');
    await expect(reader.client('TRACKING', 'ON', 'REDIRECT', id + 1_000)).rejects.toThrow('does not exist');
    await reader.client('TRACKING', 'ON', 'REDIRECT', id);
    const writer = single(b);
    // A change of leader or a late call voids the whole cache, and names no key.
    await until('an invalidation names the key', async () => {
      await reader.get('cached');
      await writer.set('cached', 'new');
      await reader.call('CLIENT', 'TRACKING', 'SYNC');
      return invalidated.includes('cached');
    });

    await reader.client('KILL', 'ID', id);
    await reader.get('cached');
    await writer.set('cached', 'newer');
    await reader.call('CLIENT', 'TRACKING', 'SYNC');
    expect(String(await reader.client('TRACKINGINFO'))).toContain('broken_redirect');
  });

  test('a client that closes its side still gets the replies, from both processes', async () => {
    for (const client of (await twoProcesses(a)).slice(0, 2) as Redis[]) {
      const reply = client.set('last', 'word');
      client.stream.end();
      expect(await reply).toBe('OK');
    }
  });

  test('the metrics of a machine have those of both processes, each metric once', async () => {
    const text = await (await get(a, '/metrics')).text();
    expect(text.match(/^# TYPE folkmoot_raft_leaders /gm)).toHaveLength(1);
    expect(text.match(/(?<=^folkmoot_raft_leaders\{node=")[^"]+/gm)).toEqual(['node-1', 'node-1/2']);
  });

  test('a drain and its undo act on the machine', async () => {
    const ledByB = ({ nodes, tablets }: ClusterStatus) =>
      tablets.filter(({ leader }) => nodes.find(({ id }) => id === leader)?.host === b.host).length;
    expect((await folkmoot('drain', b.host, at(a))).stdout).toContain('node-2 leads nothing any more');
    expect(ledByB(await cluster.status(b))).toBe(0);
    await until('a hears of it', async () =>
      /node-2 .* alive, drained +2 /.test((await folkmoot('status', at(a))).stdout),
    );
    await folkmoot('drain', 'node-2', '--undo', at(a));
    await cluster.waitFor((status) => ledByB(status) === 4);
  });

  test('the probes name a process that hangs, and new connections pass it by', async () => {
    const second = pidsOf(a)[1] as number;
    process.kill(second, 'SIGSTOP');
    try {
      for (const path of ['/healthz', '/readyz', '/readyz/node', '/readyz/replicas']) {
        const answer = await get(a, path);
        expect([answer.status, ((await answer.json()) as { reasons: string[] }).reasons]).toEqual([
          503,
          expect.arrayContaining(['process 2 does not answer']),
        ]);
      }
      let answers = 0;
      for (let count = 0; count < 6; count++)
        single(a)
          .ping()
          .then(
            () => answers++,
            () => undefined,
          );
      await until('all but the one that it was handed are served', () => answers === 5);
    } finally {
      process.kill(second, 'SIGCONT');
    }
    await until('the machine is ready', () => isReady(a));
  });

  test('the probes and doctor name a supervisor that hangs, and the metrics still answer', async () => {
    process.kill(a.pid as number, 'SIGSTOP');
    try {
      for (const path of ['/healthz', '/readyz/node']) {
        const answer = await get(a, path);
        expect([answer.status, await answer.text()]).toEqual([
          503,
          expect.stringMatching(/supervisor .* does not answer/),
        ]);
      }
      expect(await (await get(a, '/metrics')).text()).toContain('folkmoot_memory_budget_bytes');
      expect(JSON.parse((await folkmoot('doctor', '--json', at(b))).stdout).findings).toContainEqual(
        expect.objectContaining({ code: 'supervisor-silent', problem: 'the supervisor of node-1 does not answer' }),
      );
    } finally {
      process.kill(a.pid as number, 'SIGCONT');
    }
    await until('the machine is ready', () => isReady(a));
  });

  test.each([0, 1])('the process at place %i is started again when it is killed', async (place) => {
    const before = pidsOf(a);
    process.kill(before[place] as number, 'SIGKILL');
    await until('a new one runs', () => pidsOf(a).length === 2 && pidsOf(a)[place] !== before[place]);
    await until('the machine is ready', () => isReady(a));
    expect(pidsOf(a)[1 - place]).toBe(before[1 - place]);
    await expectAllKeys(a);
  });

  test('no process outlives its supervisor', async () => {
    await cluster.kill(c, { only: 'supervisor' });
    await cluster.waitFor(({ nodes }) => nodes.filter(({ host, alive }) => host === c.host && !alive).length === 2);
    expect((await folkmoot('doctor', at(a))).stdout.match(/node-3\S* is dead/g)).toEqual(['node-3 is dead']);
    await expectAllKeys(a);
    await cluster.start(c);
  });

  test('wrong passwords count on both processes', async () => {
    const [one, other] = await twoProcesses(b);
    const guess = (client: Redis, password: string) => client.auth('nobody', password).catch(({ message }) => message);
    await Promise.all(Array.from({ length: 10 }, (_, count) => guess(one, `guess-${count}`)));
    let count = 10;
    await until('the other process lets its first guesses wait', async () => {
      await guess(one, `guess-${count++}`);
      await guess(other, `guess-${count++}`);
      return /node-2\/2.*waits for its turn/.test(b.logTail(200)) && /node-2 .*waits for its turn/.test(b.logTail(200));
    });
    expect(b.logTail(200).match(/a log-in was refused/g)?.length).toBeLessThan(20);
  });

  test('a removal takes the whole machine out, and its supervisor ends', async () => {
    const { stdout, stderr, code } = await folkmoot('remove', 'node-3', at(c));
    expect([code, stdout], stderr).toEqual([0, expect.stringContaining('node-3 is removed')]);
    await until('the supervisor ends', () => !c.running);
    expect(c.crashes.at(-1)).toContain('with exit code 0');
    expect((await cluster.status(a)).nodes.map(({ name }) => name).sort()).toEqual([
      'node-1',
      'node-1/2',
      'node-2',
      'node-2/2',
    ]);
    await expectAllKeys(a);
  });
});

describe('one machine', () => {
  let folder: string;
  let address: NodeAddress;
  const start = (data: string, ...flags: string[]) =>
    new RunningCommand([
      'start',
      `--data=${data}`,
      `--listen=${address.host}`,
      '--name=db',
      '--balance-after-ms=200',
      ...portFlags(address.ports),
      ...CALM_FLAGS,
      ...flags,
    ]);
  const stop = async (command: RunningCommand) => {
    command.signal('SIGTERM');
    expect((await command.ended).code, command.stderr).toBe(0);
  };
  const leaders = async () => new Set((await statusOf(address)).tablets.map(({ leader }) => leader).filter(Boolean));

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-processes-'));
    [address] = (await freeAddresses(1)) as [NodeAddress];
  });
  afterEach(killCommands);
  afterAll(() => rm(folder, { recursive: true, force: true }));

  test('the number rises and falls with data, and a copy of the folders can be cloned', async () => {
    const data = join(folder, 'data');
    const alone = start(data);
    await alone.ready();
    await fill(address);
    await stop(alone);

    const three = start(data, '--processes=3');
    await three.ready();
    await until('every process leads', async () => (await leaders()).size === 3);
    await expectAllKeys(address);
    expect((await folkmoot('clone', 'copy', `--data=${data}`)).stderr).toContain('is in use');
    expect((await start(data, '--processes=3').ended).stderr).toContain('is in use');
    const { clusterId } = await statusOf(address);
    await stop(three);
    await cp(data, join(folder, 'copy'), { recursive: true });

    const fewer = start(data);
    await fewer.ready();
    await until(
      'both folders are deleted',
      () => !readdirSync(join(data, 'processes')).some((name) => /^\d/.test(name)),
    );
    expect((await statusOf(address)).nodes).toHaveLength(1);
    await expectAllKeys(address);
    await stop(fewer);

    // As after a clone that was interrupted.
    await folkmoot('clone', 'copy', `--data=${join(folder, 'copy/processes/2')}`);
    expect((await start(join(folder, 'copy'), '--processes=3').ended).stderr).toContain('run it again');
    expect((await folkmoot('clone', 'copy', `--data=${join(folder, 'copy')}`)).code).toBe(0);
    await start(join(folder, 'copy'), '--processes=3').ready();
    expect((await statusOf(address)).clusterId).not.toBe(clusterId);
    await expectAllKeys(address);
  });

  test('a taken port of a further process ends the start, and names the port', async () => {
    const port = address.ports.peer + 33;
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(port, address.host, resolve));
    const { code, stderr } = await start(join(folder, 'taken'), '--processes=2').ended.finally(() => other.close());
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(new RegExp(`port ${port} .* is taken.*\\n.*--peer-port`)),
    ]);
  });

  test.skipIf(process.platform !== 'linux')('doctor advises against more processes than cores', async () => {
    const flags = [
      `--data=${join(folder, 'crowded')}`,
      `--listen=${address.host}`,
      ...portFlags(address.ports),
      ...CALM_FLAGS,
    ];
    const core = /^Cpus_allowed_list:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? '0';
    await new RunningCommand(['start', '--processes=2', ...flags], {}, [
      'taskset',
      '-c',
      core,
      process.execPath,
    ]).ready();
    const { checklist } = JSON.parse((await folkmoot('doctor', '--json', at(address))).stdout);
    expect(checklist).toContainEqual(expect.objectContaining({ code: 'too-many-processes' }));
  });
});

test('recover goes on with all processes of the surviving machine, also at a new address', async () => {
  const nodes = await StartedNodes.make('--processes=2', ...CALM_FLAGS);
  try {
    const [moved, ...members] = (await freeAddresses(3)) as [NodeAddress, NodeAddress, NodeAddress];
    await nodes.startAll(members, 120_000);
    await fill(members[0]);
    await nodes.kill(0, 1);
    const { stdout, code } = await folkmoot('recover', 'node-2', '--yes', `--data=${nodes.dataOf(1)}`);
    expect([code, stdout]).toEqual([0, expect.stringContaining('Survivors: node-2, node-2/2')]);
    await nodes.start(1, moved, [moved]).ready();
    await expectAllKeys(moved);
  } finally {
    await nodes.close();
  }
});

test('with TLS, both processes serve the shared ports, and SQL works beside them', async () => {
  const options = { processes: 2, postgres: hasPostgres ? 'on' : 'off' };
  await using cluster = await createCalmCluster({ nodes: 1, tls: true, options });
  const [{ host, ports }] = cluster.nodes as [ClusterNode];
  const ca = readFileSync(cluster.ca as string);
  const admin = new AdminClient({ host, port: ports.admin, ca }, DEADLINE_MS);
  await admin.call('POST', '/api/users', { do: 'add', name: 'app', password: 'app-secret', superuser: true });
  const visit = () =>
    withDoors({ host, ports, ca }, 'app', async (redis, cql, sql) => {
      expect((await cql.execute('SELECT key FROM system.local')).rowLength).toBe(1);
      if (sql !== undefined) expect((await sql.query('SELECT 1')).rowCount).toBe(1);
      return Math.floor((await redis.client('ID')) / IDS_PER_NODE);
    });
  expect([await visit(), await visit()].sort()).toEqual([1, 2]);
});
