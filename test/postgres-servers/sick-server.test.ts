import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { processesOf } from '../../src/pg/server/processes.ts';
import { createCalmCluster } from '../support/calm.ts';
import { groupOf, isWhole, PostgresWriters, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
const WITHOUT_POSTGRES = ['sh', '-c', 'exec "$@" --postgres=off', 'sh'];

describe.skipIf(!hasPostgres || process.platform !== 'linux')(`PostgreSQL under a living node${needsPostgres}`, () => {
  let cluster: Cluster;
  let writers: PostgresWriters;

  beforeAll(async () => {
    const options = { postgres: 'on', 'replication-factor': 1 } as const;
    cluster = await createCalmCluster({ nodes: 3, options, startTimeout_ms: SETTLE_MS });
    await whole();
    writers = await PostgresWriters.start(cluster);
  }, SETTLE_MS);

  afterAll(async () => {
    await writers?.stop();
    await cluster?.close();
  }, SETTLE_MS);

  const whole = (): Promise<ClusterNode> => untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);

  async function expectSuccessorOf(former: ClusterNode, epoch: number): Promise<void> {
    const serves = (group: Awaited<ReturnType<typeof groupOf>>) =>
      group.availability === 'serving' && group.epoch > epoch;
    const next = await untilGroup(cluster, 'another primary', serves, SETTLE_MS);
    expect(next).not.toBe(former);
    await writers.more(20);
    expect(await writers.lost(next)).toEqual([]);
  }

  test(
    'a primary whose processes stand still is replaced, and comes back as a standby',
    async () => {
      const primary = await whole();
      await writers.more(20);
      const { epoch } = await groupOf(cluster, primary);
      const dataFolder = await realpath(join(primary.dataFolder, 'postgres', 'data'));
      for (const pid of await processesOf({ dataFolder, clusterName: '' })) process.kill(pid, 'SIGSTOP');
      await expectSuccessorOf(primary, epoch);
      await whole();
    },
    2 * SETTLE_MS,
  );

  test(
    'a failover does not wait for tablets, not even for those that are lost with the node',
    async () => {
      const primary = await whole();
      const { epoch } = await groupOf(cluster, primary);
      await cluster.kill(primary);
      await expectSuccessorOf(primary, epoch);
      await cluster.start(primary);
    },
    2 * SETTLE_MS,
  );

  test(
    'a primary whose node comes back without PostgreSQL is replaced',
    async () => {
      const primary = await whole();
      const { epoch } = await groupOf(cluster, primary);
      const others = cluster.nodes.filter((node) => node !== primary);
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      await cluster.start(primary, { ready: false, launcher: WITHOUT_POSTGRES });
      await Promise.all(others.map((node) => cluster.start(node, { ready: false })));
      const [witness] = others as [ClusterNode];
      const serving = async () => {
        const group = await groupOf(cluster, witness).catch(() => null);
        return group?.availability === 'serving' && group.epoch > epoch && group.primary !== primary.id;
      };
      await expect.poll(serving, { timeout: SETTLE_MS }).toBe(true);
      await writers.more(20);
      expect(await writers.lost(witness)).toEqual([]);
      const { servers } = await groupOf(cluster, witness);
      expect(servers.find(({ node }) => node === primary.id)).toMatchObject({
        role: 'down',
        note: 'the node runs without PostgreSQL',
      });
    },
    2 * SETTLE_MS,
  );
});
