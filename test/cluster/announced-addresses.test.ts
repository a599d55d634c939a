/** Clients in front of a port mapping: unmodified drivers that know one mapped address find all nodes by theirs. */

import cassandra from 'cassandra-driver';
import { Cluster } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { until } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { forward, forwardDatagrams } from '../support/forwarder.ts';
import { pythonWith } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';
import { StartedNodes } from '../support/started-nodes.ts';

let nodes: StartedNodes;
let inside: NodeAddress[];
/** Where clients reach them: other hosts and other ports. */
let outside: NodeAddress[];
const forwarders: { close(): void }[] = [];

function start(node: number, members: readonly NodeAddress[]): Promise<void> {
  const { host, ports } = outside[node] as NodeAddress;
  const announce = [
    `--announce=${host}`,
    `--announce-redis-port=${ports.redis}`,
    `--announce-cql-port=${ports.cql}`,
    `--announce-admin-port=${ports.admin}`,
    // The second one is behind the mapping for its peers, too.
    ...(node === 1 ? [`--announce-peer-port=${ports.peer}`] : []),
  ];
  return nodes.start(node, inside[node] as NodeAddress, members, ...announce).ready(DEADLINE_MS);
}

beforeAll(async () => {
  inside = await freeAddresses(3);
  outside = await freeAddresses(3);
  for (const [node, { host, ports }] of outside.entries()) {
    const target = inside[node] as NodeAddress;
    for (const door of ['redis', 'cql', 'admin', 'peer'] as const) {
      forwarders.push(await forward({ host, port: ports[door] }, { host: target.host, port: target.ports[door] }));
    }
    forwarders.push(await forwardDatagrams({ host, port: ports.peer }, { host: target.host, port: target.ports.peer }));
  }
  nodes = await StartedNodes.make('--tablets=6', '--postgres=off', '--balance-after-ms=0');
  const founders = [inside[0], outside[1]] as NodeAddress[];
  await Promise.all(founders.map((_, node) => start(node, founders)));
  // Redis clients are told only of nodes that lead, and the first elections may all go to one.
  for (const { host, ports } of inside.slice(0, 2)) {
    const client = connectRedis({ host, port: ports.redis });
    const leaders = async () => String(await client.send('CLUSTER', 'NODES')).match(/ connected \d/g)?.length;
    await until('both nodes lead', async () => (await leaders()) === 2, DEADLINE_MS);
    client.close();
  }
}, DEADLINE_MS);

afterAll(async () => {
  await nodes?.close();
  for (const forwarder of forwarders) forwarder.close();
});

test('ioredis is told of mapped addresses only, by slots and by MOVED', { timeout: DEADLINE_MS }, async () => {
  const [first, second] = outside as [NodeAddress, NodeAddress];
  const mapped = [first, second].map(({ host, ports }) => `${host}:${ports.redis}`);
  const cluster = new Cluster([{ host: first.host, port: first.ports.redis }]);
  try {
    for (let n = 0; n < 100; n++) expect(await cluster.set(`key:${n}`, n)).toBe('OK');
    const seen = cluster.nodes().map(({ options }) => `${options.host}:${options.port}`);
    expect(seen.sort()).toEqual([...mapped].sort());
  } finally {
    cluster.disconnect();
  }

  const client = connectRedis({ host: first.host, port: first.ports.redis });
  const replies = await Promise.all(Array.from({ length: 100 }, (_, n) => client.send('GET', `key:${n}`)));
  const moved = new Set(replies.flatMap((reply) => (reply instanceof RespError ? [reply.text.split(' ')[2]] : [])));
  expect([...moved]).toEqual([mapped[1]]);
  const text = String(await client.send('CLUSTER', 'NODES'));
  for (const address of mapped) expect(text).toContain(` ${address}@`);
  expect(text).toContain(`${mapped[1]}@${second.ports.peer} `);
  expect(JSON.stringify(await client.send('CLUSTER', 'SHARDS'))).not.toContain(inside[0]?.host);
  client.close();
});

const PYTHON = pythonWith('redis, cassandra') ?? '';
const hasPython = PYTHON !== '';
const PROGRAM = `
import sys, redis, cassandra.cluster
host, redis_port, cql_port = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
keys = redis.RedisCluster(host=host, port=redis_port)
assert all(keys.set(f'python:{n}', n) for n in range(50))
print(*sorted(node.name for node in keys.get_nodes()))
with cassandra.cluster.Cluster([host], port=cql_port, protocol_version=4, connect_timeout=60, control_connection_timeout=60) as rows:
    pools = rows.connect(wait_for_all_pools=True).get_pool_state()
    print(*sorted(str(node.endpoint) for node in pools))
`;

test.runIf(hasPython)(
  `the drivers for Python connect to all mapped addresses${needs(hasPython, 'python3-redis and python3-cassandra')}`,
  async () => {
    const [{ host, ports }] = outside as [NodeAddress];
    const mapped = (door: 'redis' | 'cql'): string =>
      outside
        .slice(0, 2)
        .map((node) => `${node.host}:${node.ports[door]}`)
        .sort()
        .join(' ');
    const { stdout, stderr } = await run(PYTHON, ['-c', PROGRAM, host, String(ports.redis), String(ports.cql)]);
    expect(stdout, stderr).toBe(`${mapped('redis')}\n${mapped('cql')}\n`);
  },
);

test("Cassandra's driver finds them by tables and by events", { timeout: 2 * DEADLINE_MS }, async () => {
  const [first] = outside as [NodeAddress];
  const mapped = outside.map(({ host, ports }) => `${host}:${ports.cql}`);
  const client = new cassandra.Client({
    contactPoints: [first.host],
    localDataCenter: 'datacenter1',
    // Drivers assume one port for all nodes.
    protocolOptions: { port: first.ports.cql },
  });
  const added: string[] = [];
  client.on('hostAdd', (host: { address: string }) => added.push(host.address));
  try {
    await client.connect();
    expect(client.hosts.keys().sort()).toEqual(mapped.slice(0, 2).sort());
    const { rows } = await client.execute('SELECT rpc_address, rpc_port FROM system.local');
    expect(rows.map((row) => `${row['rpc_address']}:${row['rpc_port']}`)).toEqual([mapped[0]]);
    added.length = 0;
    await start(2, inside.slice(0, 2));
    await until('the new node is heard of', () => added.includes(mapped[2] as string), DEADLINE_MS);
    expect(client.hosts.keys().sort()).toEqual([...mapped].sort());
  } finally {
    await client.shutdown();
  }
});
