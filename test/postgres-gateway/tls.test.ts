import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ClusterNode, createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { untilGroup } from '../support/postgres-load.ts';
import { NEWEST_POSTGRES_BIN } from '../support/probes.ts';

const needs = NEWEST_POSTGRES_BIN === '' ? ' (skipped: needs PostgreSQL 18 in NEWEST_POSTGRES_BIN)' : '';

test.skipIf(NEWEST_POSTGRES_BIN === '')(`libpq reaches a node with sslnegotiation=direct${needs}`, async () => {
  const options = { postgres: 'on', 'postgres-bin': NEWEST_POSTGRES_BIN } as const;
  const cluster = await createCluster({ nodes: 1, tls: true, options, startTimeout_ms: 100_000 });
  onTestFinished(() => cluster.close());
  await untilGroup(cluster, 'SQL', ({ availability }) => availability === 'serving', 100_000);
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const place = `host=${host} port=${ports.postgres} user=postgres password=postgres sslmode=require sslnegotiation=direct`;
  const { stdout } = await promisify(execFile)(join(NEWEST_POSTGRES_BIN, 'psql'), ['-XAt', place, '-c', 'SELECT 1']);
  expect(stdout).toBe('1\n');
});
