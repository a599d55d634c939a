import { renameSync } from 'node:fs';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { Load, print, untilReplicated, verify, type Write } from '../support/load.ts';
import { cqlClient } from '../support/reshape-load.ts';

let cluster: Cluster;

async function start(count = 3): Promise<void> {
  cluster = await createCalmCluster({ nodes: count, tablets: 6 });
}

afterEach(async () => {
  await killCommands();
  await cluster.close();
});

const SLOW = { timeout: 180_000 };

function nodes(): [ClusterNode, ClusterNode, ClusterNode] {
  return cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
}

async function written(duration_ms = 400): Promise<Write[]> {
  const load = await Load.start(cluster, { lanes: 2, pace_ms: 10 });
  const tablets = (await cluster.status()).tablets.map(({ id }) => id);
  await load.untilAcknowledged(tablets, performance.now() + duration_ms);
  await load.stop();
  return load.writes;
}

async function untilThreeReplicas(): Promise<void> {
  await cluster.waitFor(({ tablets }) => tablets.every(({ replicas }) => replicas.length === 3), {
    what: 'three replicas of each tablet',
  });
  await untilReplicated(cluster, 45_000);
}

async function check(writes: readonly Write[]): Promise<void> {
  const { acknowledged, lost, undead } = await verify(cluster, writes);
  expect(acknowledged).toBeGreaterThan(50);
  expect(lost).toEqual([]);
  expect(undead).toEqual([]);
}

/** A removed node that is started again learns at once that it is none any more. */
async function expectSentAway(node: ClusterNode, folder: string, join: string): Promise<void> {
  const back = new RunningCommand([
    'start',
    `--data=${folder}`,
    `--listen=${node.host}`,
    `--name=${node.name}`,
    `--join=${join}`,
    ...portFlags(node.ports),
  ]);
  const { code, stdout, stderr } = await back.ended;
  expect(stderr).toContain(`node ${node.id} (${node.name}) has been removed from the cluster`);
  expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
}

test('a dead node is removed, refused when it comes back, and another one takes its address', SLOW, async () => {
  await start();
  const [first, , third] = nodes();
  const writes = await written();
  await cluster.kill(third);

  // Its address is its own until it is removed: an empty folder there is told what to do.
  renameSync(third.dataFolder, `${third.dataFolder}.old`);
  await cluster.start(third, { ready: false });
  await cluster.waitFor(() => /remove it first with .*folkmoot remove node-3/.test(third.logTail(100)), {
    what: 'advice',
  });
  await cluster.kill(third);

  await cluster.waitFor(({ nodes: seen }) => seen.some(({ alive }) => !alive), { what: 'the death is noticed' });
  const join = cluster.nodes.map(({ host, ports }) => `${host}:${ports.peer}`).join(',');
  await cluster.removeNode(third);
  const status = await cluster.status();
  expect(status.nodes.map(({ name }) => name)).toEqual(['node-1', 'node-2']);
  expect(status.tablets.every(({ replicas }) => replicas.length === 2)).toBe(true);
  expect(status.underReplicated).toBe(6);
  await check(writes);

  await expectSentAway(third, `${third.dataFolder}.old`, join);

  const fourth = await cluster.addNode();
  expect(fourth.host).toBe(third.host);
  expect(fourth.id).toBe(4);
  await untilThreeReplicas();
  await cluster.kill(first);
  await check(writes);
});

test('a live node is removed under load: it hands over, ends cleanly, and nothing is lost', SLOW, async () => {
  await start();
  const [first, second] = nodes();
  await cluster.addNode();
  const join = cluster.nodes.map(({ host, ports }) => `${host}:${ports.peer}`).join(',');
  const load = await Load.start(cluster);
  const tablets = (await cluster.status()).tablets.map(({ id }) => id);
  const begin_ms = performance.now();
  // The first one leads the metadata group, too.
  const { code, stdout } = await folkmoot(
    'remove',
    first.name,
    `--host=${second.host}`,
    `--admin-port=${second.ports.admin}`,
  );
  expect(stdout).toMatch(/node-1 is removed; \d+ of 6 tablets are under-replicated/);
  expect(code).toBe(0);
  await cluster.waitFor(() => !first.running, { what: 'the removed node ends' });
  expect(first.logTail(50)).toMatch(/has been removed from the cluster; it stops/);
  await expectSentAway(first, first.dataFolder, join);
  await load.untilAcknowledged(tablets, performance.now());
  print(
    `removed in ${(performance.now() - begin_ms).toFixed(0)} ms, gap ${load.gap_ms(tablets, begin_ms).toFixed(0)} ms`,
  );
  await load.stop();
  expect((await cluster.status(second)).nodes.map(({ id }) => id)).toEqual([2, 3, 4]);
  await untilThreeReplicas();
  await check(load.writes);
  await cluster.kill(second);
  await check(load.writes);
});

test('what is left of two nodes takes others in, though the removed one died at once', SLOW, async () => {
  await start(2);
  const [first, second] = nodes();
  const { code, stderr } = await folkmoot(
    'remove',
    second.name,
    `--host=${first.host}`,
    `--admin-port=${first.ports.admin}`,
  );
  await cluster.kill(second);
  // On a slow machine it reports its progress there.
  expect(code, stderr).toBe(0);
  // Joining is a change of the metadata.
  const third = await cluster.addNode();
  expect(third.id).toBe(3);
  await check(await written());
});

test.each([
  ['another', 0],
  ['that', 2],
])(
  'a removed node closes its doors first, and no request fails of a driver that follows %s node',
  SLOW,
  async (_which, contact) => {
    await start();
    const [first, , third] = nodes();
    // The driver spreads requests without a routing key over all nodes, and repeats none that it has sent.
    const cql = cqlClient(nodes()[contact] as ClusterNode);
    const redis = new Redis({ host: third.host, port: third.ports.redisSingle, retryStrategy: null });
    onTestFinished(() => cql.shutdown());
    await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
    await cql.execute('CREATE TABLE k.t (id int PRIMARY KEY, n counter)');
    let isRemoved = false;
    const countUp = async (increment: () => Promise<unknown>): Promise<{ count: number; error?: string }> => {
      let count = 0;
      try {
        for (; !isRemoved; count += 1) await increment();
        return { count };
      } catch (error) {
        return { count, error: String(error) };
      }
    };
    const keys = countUp(() => redis.incr('n'));
    const rows = [0, 1, 2, 3, 4, 5, 6, 7].map((id) =>
      countUp(() => cql.execute(`UPDATE k.t SET n = n + 1 WHERE id = ${id}`)),
    );
    await cluster.removeNode(third);
    isRemoved = true;

    for (const [id, told] of (await Promise.all(rows)).entries()) {
      const stored = await cql.execute(`SELECT n FROM k.t WHERE id = ${id}`);
      expect(told).toEqual({ count: Number(stored.first()['n']) });
    }
    // A client of that node alone loses its connection, but only after the answer to all that was executed.
    const other = new Redis({ host: first.host, port: first.ports.redisSingle, retryStrategy: null });
    onTestFinished(() => other.disconnect());
    expect(await keys).toEqual({ count: Number(await other.get('n')), error: 'Error: Connection is closed.' });
  },
);

test('a removal that would cost a majority is refused with a reason', SLOW, async () => {
  await start();
  const [first, second, third] = nodes();
  await cluster.kill(third);
  await cluster.waitFor(({ nodes: seen }) => seen.some(({ alive }) => !alive), { what: 'the death is noticed' });
  const flags = [`--host=${first.host}`, `--admin-port=${first.ports.admin}`];
  const refused = await folkmoot('remove', second.name, ...flags);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toMatch(/without node 2 6 tablets .* would have no majority of living replicas/);
  const unknown = await folkmoot('remove', 'node-9', ...flags);
  expect(unknown.stderr).toMatch(/the cluster has no node "node-9"/);
  await cluster.start(third);
  await untilReplicated(cluster);
});
