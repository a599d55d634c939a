import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { Load, untilReplicated, verify } from '../support/load.ts';

test('a new node gets replicas and leaders under load, and a leader chosen by hand stays', {
  timeout: 4 * DEADLINE_MS,
}, async () => {
  const cluster = await createCalmCluster({
    tablets: 4,
    options: { postgres: 'off', 'balance-after-ms': 500, 'split-bytes': 0 },
  });
  onTestFinished(() => cluster.close());
  const load = await Load.start(cluster);
  const { id } = await cluster.addNode();
  await cluster.waitFor(
    ({ tablets }) =>
      tablets.filter(({ replicas }) => replicas.includes(id)).length === 3 &&
      tablets.every(({ rebuilding = [], replicas, leader }) => rebuilding.length === 0 && leader === replicas[0]) &&
      tablets.some(({ leader }) => leader === id),
    { what: 'a share for the new node', timeout_ms: DEADLINE_MS },
  );
  await load.stop();
  await untilReplicated(cluster, DEADLINE_MS);
  expect(await verify(cluster, load.writes)).toMatchObject({ lost: [], undead: [] });

  // The empty key has the first slot.
  const last = (await cluster.status()).tablets[0]?.replicas.at(-1);
  const chosen = cluster.nodes.find((node) => node.id === last) as ClusterNode;
  await until(
    'the transfer',
    () =>
      cluster.transfer('', chosen).then(
        () => true,
        () => false,
      ),
    DEADLINE_MS,
  );
  await cluster.restart(chosen);
  await until('it leads again', async () => (await cluster.leaderOf('')) === chosen, DEADLINE_MS);
});
