/** The key of the heartbeats under TLS. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';

test('a node that alone lacks peers.key is told why it counts as dead', async () => {
  const dataFolder = await mkdtemp(join(tmpdir(), 'folkmoot-peers-key-'));
  onTestFinished(() => rm(dataFolder, { recursive: true, force: true }));
  const options = { 'peer-secret': 's'.repeat(32) };
  await using cluster = await createCalmCluster({ tablets: 1, tls: true, dataFolder, options });
  const lacking = cluster.nodes[2] as ClusterNode;
  await cluster.stop(lacking);
  await rm(join(dataFolder, 'certs', lacking.host, 'peers.key'));
  await cluster.start(lacking, { ready: false });
  for (const node of cluster.nodes)
    await expect.poll(() => node.logTail(50)).toContain('give all nodes the same peers.key');
});
