/** Overlapping passwords in the copies of a cluster. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { folkmoot } from '../support/command.ts';
import { addressIn, GuardedNode, NETWORKS, PASSWORD } from '../support/guarded-node.ts';
import { closeSockets, isLetIn, portsOf } from '../support/logins.ts';
import { hasPostgres } from '../support/probes.ts';
import { POLL } from '../support/single-nodes.ts';

const PORTS = portsOf(hasPostgres);

async function makeNode(): Promise<GuardedNode> {
  const node = await GuardedNode.make();
  onTestFinished(() => {
    closeSockets();
    return node.close();
  });
  return node;
}

/** At how many ports the old and the new password work. */
async function portsOpenAt({ target }: GuardedNode): Promise<number[]> {
  const counts: number[] = [];
  for (const password of [PASSWORD, 'new']) {
    const attempt = { user: 'app', password, from: addressIn(NETWORKS.office) };
    const results = await Promise.all(PORTS.map((port) => isLetIn(port, target, attempt).catch(() => false)));
    counts.push(results.filter(Boolean).length);
  }
  return counts;
}

test('a standby and a restored cluster have an overlap, and the standby follows its end', async () => {
  const [primary, standby, restored] = [await makeNode(), await makeNode(), await makeNode()];
  const target = join(primary.folder, 'backups');
  await Promise.all([primary.start(hasPostgres, `--backup-to=${target}`, '--seal-every-ms=500'), restored.start()]);
  await primary.addUsers('app');
  await primary.admin.call('POST', '/api/users', { do: 'overlap', name: 'app', password: 'new' });
  await expect.poll(async () => (await folkmoot('backup', 'status', target)).code, POLL).toBe(0);
  await standby.start(hasPostgres, `--standby-of=${target}`);
  await expect.poll(() => portsOpenAt(standby), POLL).toEqual([PORTS.length, PORTS.length]);
  expect(await restored.command('restore', target)).toMatchObject({ code: 0 });
  await expect.poll(() => portsOpenAt(restored), POLL).toEqual([PORTS.length, PORTS.length]);
  await primary.user('end-overlap', 'app');
  await expect.poll(() => portsOpenAt(standby), POLL).toEqual([0, PORTS.length]);
});
