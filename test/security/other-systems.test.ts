/** Systems other than Linux do not tell who owns a socket. */
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';

test('the nodes of a local cluster with users admit each other, and one that is added', async () => {
  vi.stubEnv('NODE_OPTIONS', `--require=${join(import.meta.dirname, '../support/other-system.cjs')}`);
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
  onTestFinished(() => {
    platform.mockRestore();
    vi.unstubAllEnvs();
  });
  const options = { postgres: 'off', superuser: 'admin', 'superuser-password': 'admin-secret' };
  const cluster = await createCalmCluster({ nodes: 2, tablets: 1, options });
  onTestFinished(() => cluster.close());
  await cluster.addNode();
  await expect.poll(async () => (await cluster.status()).nodes.filter(({ alive }) => alive)).toHaveLength(3);
});
