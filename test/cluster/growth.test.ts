/** From one node and one tablet to nine and 200 and back, under clients and a running backup; then that backup is restored. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode, ClusterStatus } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ReshapeLoad } from '../support/reshape-load.ts';

/** For one wait: for a node, a split, a seal. */
/** For one step, which may be a hundred splits. */
const STEP_TIMEOUT_MS = 300_000;
const OPTIONS = {
  postgres: 'off',
  'request-timeout-ms': 30_000,
  'balance-after-ms': 1_000,
  'merge-after-ms': 7 * 86_400_000,
};

const at = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
const isAtRest = ({ tablets }: ClusterStatus): boolean =>
  tablets.every(({ leader, rebuilding, leaving }) => leader !== 0 && !rebuilding?.length && !leaving);

/** A split or a merge mostly waits, for a leader or for replicas to move. */
async function severalAtOnce<Item>(items: readonly Item[], work: (item: Item) => Promise<unknown>): Promise<void> {
  const left = items.values();
  const takeTurns = async (): Promise<void> => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: 4 }, takeTurns));
}

/** Logs the step. If it fails or takes too long, the error names it and shows the cluster. */
async function runStep(cluster: Cluster, name: string, work: () => Promise<unknown>): Promise<void> {
  const begin_ms = performance.now();
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not done within ${STEP_TIMEOUT_MS} ms`)), STEP_TIMEOUT_MS);
  });
  process.stderr.write(`${name} ...`);
  try {
    await Promise.race([work(), late]);
    process.stderr.write(` ${Math.round((performance.now() - begin_ms) / 1_000)} s\n`);
  } catch (cause) {
    const status = await cluster.status().then(JSON.stringify, String);
    const logs = cluster.nodes.map((node) => `${node.name}:\n${node.logTail().split('\n').slice(-8).join('\n')}`);
    throw new Error([`the step "${name}" failed`, status, ...logs].join('\n'), { cause });
  } finally {
    clearTimeout(timer);
  }
}

test('a cluster grows and shrinks, and loses nothing', async () => {
  const backups = mkdtempSync(join(tmpdir(), 'folkmoot-growth-'));
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: OPTIONS });
  const first = cluster.nodes[0] as ClusterNode;
  const load = await ReshapeLoad.start(cluster, 600);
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
    '--seal-every-ms=2000',
    '--max-pause-ms=1000',
  ]);
  const seals = (): number => (backup.stdout + backup.stderr).match(/^saved/gm)?.length ?? 0;
  const tablets = async () => (await cluster.status(first)).tablets;
  const wait = { timeout_ms: DEADLINE_MS };
  const step = (name: string, work: () => Promise<unknown>) => runStep(cluster, name, work);
  const underLoad = (name: string, work: () => Promise<unknown>) =>
    step(name, () => work().then(() => load.progress()));

  await underLoad('to 9 nodes', async () => {
    while (cluster.nodes.length < 9) await Promise.all([cluster.addNode(), cluster.addNode()]);
  });
  const isSpread = (status: ClusterStatus): boolean => new Set(status.tablets.map(({ leader }) => leader)).size === 9;
  await underLoad('a leader on every node', () => cluster.waitFor((now) => isAtRest(now) && isSpread(now), wait));
  await underLoad('to 3 nodes', async () => {
    while (cluster.nodes.length > 3)
      await Promise.all(cluster.nodes.slice(-2).map((node) => cluster.removeNode(node, wait)));
  });
  for (let all = await tablets(); all.length < 200; all = await tablets()) {
    await underLoad(`splits of ${all.length} tablets`, async () => {
      await severalAtOnce(all.slice(0, 200 - all.length), ({ id }) => cluster.split(id, undefined, wait));
    });
  }
  for (let all = await tablets(); all.length > 1; all = await tablets()) {
    await underLoad(`merges of ${all.length} tablets`, async () => {
      const lefts = all.filter((_, i) => i % 2 === 0 && i + 1 < all.length);
      await severalAtOnce(lefts, ({ id }) => cluster.merge(id, wait));
    });
  }
  await step('the clients end', () => load.stop());
  await step('nothing is lost', () => load.check(first));

  const before = seals();
  const target = await createCalmCluster({ nodes: 1, options: OPTIONS });
  onTestFinished(() => target.close());
  await step('a seal after the last write', () => until('a seal', () => seals() > before + 1, DEADLINE_MS));
  await runStep(target, 'the restore', async () => {
    expect(await folkmoot('restore', backups, at(target.nodes[0] as ClusterNode))).toMatchObject({ code: 0 });
    await load.check(target.nodes[0] as ClusterNode);
  });
});
