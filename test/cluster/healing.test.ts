/** A cluster that looks after its replicas by itself. */
import { Client, policies } from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { Load, untilReplicated, verify } from '../support/load.ts';

let cluster: Cluster;
let added: ClusterNode;

beforeAll(async () => {
  cluster = await createCalmCluster({
    tablets: 4,
    options: { postgres: 'off', 'balance-after-ms': 500, 'heal-after-ms': 3_000, 'split-bytes': 0 },
  });
}, DEADLINE_MS);

afterAll(() => cluster.close());

const at = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;

test('a node that joins beside a drained one gets replicas, and a running CQL driver learns its tokens', {
  timeout: 3 * DEADLINE_MS,
}, async () => {
  const [first, , third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const client = new Client({
    contactPoints: [first.host],
    credentials: { username: 'cassandra', password: 'cassandra' },
    protocolOptions: { port: first.ports.cql },
    policies: { loadBalancing: new policies.loadBalancing.RoundRobinPolicy() },
  });
  onTestFinished(() => client.shutdown());
  await client.connect();
  await until('the drain', async () => (await folkmoot('drain', third.name, at(first))).code === 0, DEADLINE_MS);
  added = await cluster.addNode();
  await cluster.waitFor(({ tablets }) => tablets.filter(({ replicas }) => replicas.includes(added.id)).length === 3, {
    what: 'a share for the new node',
    timeout_ms: DEADLINE_MS,
  });
  await folkmoot('drain', third.name, '--undo', at(first));
  // A node without a tablet of its own has a token next to the lowest.
  const ownsRange = (): boolean =>
    client.hosts
      .values()
      .some(
        ({ address, tokens }) =>
          address.startsWith(`${added.host}:`) && tokens.some((token) => BigInt(token) > -(2n ** 63n) + 100n),
      );
  await until('the driver knows the new ring', ownsRange, DEADLINE_MS);
});

test('the replicas and the vote of a dead node pass to the others, and it gets a share when it returns', {
  timeout: 4 * DEADLINE_MS,
}, async () => {
  await untilReplicated(cluster, DEADLINE_MS);
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  const load = await Load.start(cluster, { pace_ms: 150 });
  await cluster.kill(second);
  await cluster.waitFor(
    ({ tablets, underReplicated, metadata }) =>
      underReplicated === 0 &&
      tablets.every(({ replicas }) => !replicas.includes(second.id)) &&
      metadata?.voters.includes(second.id) === false,
    { what: 'healing', timeout_ms: DEADLINE_MS },
  );
  expect((await folkmoot('status', at(first))).stdout).toContain('metadata voters node-1, node-3, node-4; leader');
  await cluster.start(second);
  await cluster.waitFor(({ tablets }) => tablets.filter(({ replicas }) => replicas.includes(second.id)).length === 3, {
    what: 'a share for the node that has returned',
    timeout_ms: DEADLINE_MS,
  });
  await load.stop();
  await untilReplicated(cluster, DEADLINE_MS);
  expect(await verify(cluster, load.writes)).toMatchObject({ lost: [], undead: [] });
});

test('a removal that waits for a drained node says so', { timeout: 3 * DEADLINE_MS }, async () => {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await cluster.removeNode(added, { timeout_ms: DEADLINE_MS });
  await untilReplicated(cluster, DEADLINE_MS);
  await until('the drain', async () => (await folkmoot('drain', third.name, at(first))).code === 0, DEADLINE_MS);
  const { stderr } = await folkmoot('remove', second.name, '--timeout-ms=4000', at(first));
  expect(stderr).toContain('node-2: 4 tablets and 0 bytes left');
  expect(stderr).toContain('4 tablets still count on it, as node-3 is drained');
});
