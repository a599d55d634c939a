import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;

describe.skipIf(!hasPostgres)(`nodes with PostgreSQL servers come and go${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 1,
      tablets: 2,
      options: { postgres: 'on', 'support-duration-ms': 2_000 },
      startTimeout_ms: SETTLE_MS,
    });
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  /** Until the servers of the group are exactly the cluster's nodes, and no replica is on its way. */
  async function untilAllAreVoters(): Promise<void> {
    const ids = cluster.nodes.map(({ id }) => id).join();
    await cluster.waitFor(
      ({ postgres, tablets }) =>
        postgres?.servers.map(({ node }) => node).join() === ids &&
        isWhole(postgres) &&
        tablets.every(({ rebuilding = [] }) => rebuilding.length === 0),
      { what: `a whole group of the nodes ${ids}`, timeout_ms: SETTLE_MS },
    );
  }

  /** Asks the probes from the start of the node on: none may say that it is ready before its standby counts. */
  async function addUntilReady(): Promise<ClusterNode> {
    const { length } = cluster.nodes;
    const votesWhenReady = async (path: string): Promise<boolean | undefined> => {
      const node = await vi.waitUntil(() => cluster.nodes[length], { timeout: SETTLE_MS });
      const isReady = () =>
        fetch(`http://${node.host}:${node.ports.admin}/readyz/${path}`).then(
          ({ ok }) => ok,
          () => false,
        );
      await vi.waitUntil(isReady, { timeout: SETTLE_MS });
      const { postgres, self } = await cluster.status(node);
      return postgres?.voters?.includes(self);
    };
    const [node, ...votes] = await Promise.all([
      cluster.addNode(),
      votesWhenReady('replicas'),
      votesWhenReady('node?standby'),
    ]);
    expect(votes).toEqual([true, true]);
    return node;
  }

  test(
    'a group grows from one to three, has members replaced and shrinks to one, under writes',
    async () => {
      const [first] = cluster.nodes as [ClusterNode];
      const writers = await PostgresWriters.start(cluster, 1);
      writers.hasLulls = true;
      onTestFinished(() => writers.stop());
      const remove = async (node: ClusterNode): Promise<void> => {
        await cluster.removeNode(node, { timeout_ms: SETTLE_MS });
        await untilAllAreVoters();
        await writers.more(10);
      };
      await writers.more(10);
      const second = await addUntilReady();
      const third = await addUntilReady();
      await untilAllAreVoters();

      await cluster.kill(third);
      for (const node of [first, second]) {
        const knows = async () => (await cluster.status(node)).nodes.some(({ id, alive }) => id === third.id && !alive);
        await cluster.waitFor(knows, { what: 'the death of a node to be known', timeout_ms: SETTLE_MS });
      }
      const refused = await folkmoot(
        'remove',
        second.name,
        `--host=${first.host}`,
        `--admin-port=${first.ports.admin}`,
      );
      expect(refused.stderr).toMatch(/without node 2 1 of 3 PostgreSQL servers would be left, and 2 have to be/);
      expect(refused.code).toBe(1);

      await remove(third);
      const fourth = await cluster.addNode();
      await untilAllAreVoters();
      await remove(first);
      await remove(second);
      expect(await writers.lost(fourth)).toEqual([]);
      await runSql(fourth, 'INSERT INTO ledger VALUES (-1)');
    },
    SETTLE_MS,
  );
});
