/** From one node and one tablet to nine and 200 and back, under clients and a running backup; then that backup is restored. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterNode, type ClusterStatus, createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { folkmoot, killCommands, RunningCommand, until } from './support/command.ts';
import { ReshapeLoad } from './support/reshape-load.ts';

const TIMEOUT_MS = 900_000;
const OPTIONS = {
  postgres: 'off',
  'request-timeout-ms': 30_000,
  'balance-after-ms': 1_000,
  'merge-after-ms': 7 * 86_400_000,
};

const at = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
const isAtRest = ({ tablets }: ClusterStatus): boolean =>
  tablets.every(({ leader, rebuilding, leaving }) => leader !== 0 && !rebuilding?.length && !leaving);

test('a cluster grows and shrinks, and loses nothing', { timeout: 4 * TIMEOUT_MS }, async () => {
  const backups = mkdtempSync(join(tmpdir(), 'folkmoot-growth-'));
  const cluster = await createCluster({ nodes: 1, tablets: 1, options: OPTIONS, startTimeout_ms: TIMEOUT_MS });
  const first = cluster.nodes[0] as ClusterNode;
  const load = await ReshapeLoad.start(cluster, 100);
  onTestFinished(async () => {
    await killCommands();
    await load.close();
    await cluster.close();
    rmSync(backups, { recursive: true, force: true });
  });
  const backup = new RunningCommand([
    'backup',
    backups,
    at(first),
    '--follow',
    '--seal-every-ms=1000',
    '--max-pause-ms=1000',
  ]);
  const seals = (): number => (backup.stdout + backup.stderr).match(/^sealed/gm)?.length ?? 0;
  const tablets = async () => (await cluster.status(first)).tablets;
  const wait = { timeout_ms: TIMEOUT_MS };

  while (cluster.nodes.length < 9) await cluster.addNode();
  const isSpread = (status: ClusterStatus): boolean => new Set(status.tablets.map(({ leader }) => leader)).size === 9;
  await cluster.waitFor((status) => isAtRest(status) && isSpread(status), { ...wait, what: 'a leader on every node' });
  await load.progress();
  while (cluster.nodes.length > 3) await cluster.removeNode(cluster.nodes.at(-1) as ClusterNode, wait);
  await load.progress();

  for (let all = await tablets(); all.length < 200; all = await tablets()) {
    for (const { id } of all.slice(0, 200 - all.length)) await cluster.split(id, undefined, wait);
    await load.progress();
  }
  for (let all = await tablets(); all.length > 1; all = await tablets()) {
    for (const { id } of all.filter((_, i) => i % 2 === 0 && i + 1 < all.length)) await cluster.merge(id, wait);
    await load.progress();
  }
  await load.stop();
  await load.check(first);

  const before = seals();
  await until('a seal after the last write', () => seals() > before + 1, TIMEOUT_MS);
  const target = await createCluster({ nodes: 1, options: OPTIONS });
  onTestFinished(() => target.close());
  expect(await folkmoot('restore', backups, at(target.nodes[0] as ClusterNode))).toMatchObject({ code: 0 });
  await load.check(target.nodes[0] as ClusterNode);
});
