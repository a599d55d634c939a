import type { ClusterNode } from 'folkmoot/testing';
import { Client } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';

test.runIf(hasPostgres)(
  'tablets are handed over although an open transaction holds up the switchover',
  async () => {
    const cluster = await createCalmCluster({
      startTimeout_ms: 90_000,
      options: { postgres: 'on', 'drain-timeout-ms': 2_000 },
    });
    onTestFinished(() => cluster.close());
    const { postgres } = await cluster.waitFor(
      (status) =>
        status.postgres?.availability === 'serving' &&
        status.postgres.servers.every(({ role }) => role !== 'down') &&
        status.tablets.every(({ leader, replicas }) => leader === replicas[0]),
      { timeout_ms: 90_000 },
    );
    const node = cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode;
    const client = new Client({ host: node.host, port: node.ports.postgres, user: 'postgres', password: 'postgres' });
    client.on('error', () => undefined);
    await client.connect();
    await client.query('BEGIN; SELECT 1');

    await cluster.stop(node);
    expect(node.logTail(200)).toMatch(/stopping signal.*leadership transfer starts.*this node stops/s);
  },
  240_000,
);
