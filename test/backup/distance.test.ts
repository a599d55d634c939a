/** Restore points of a cluster whose nodes are far apart, and that is written to all the time. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand } from '../support/command.ts';
import { hasPostgres } from '../support/probes.ts';

const WAIT_MS = 180_000;
const WRITERS = 40;

test('three backups at once get seals with default options, and one with a low ceiling says why it does not', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-distance-'));
  const cluster = await createCalmCluster({
    nodes: 3,
    tablets: 3,
    options: { postgres: hasPostgres ? 'on' : 'off' },
  });
  const [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const writers = Array.from({ length: WRITERS }, () => new Redis({ host: a.host, port: a.ports.redisSingle }));
  const loads = writers.map(async (redis, at) => {
    while (redis.status !== 'end') await redis.set(`key:${at}`, 'x').catch(() => undefined);
  });
  onTestFinished(async () => {
    for (const redis of writers) redis.disconnect();
    await Promise.all(loads);
    await killCommands();
    await cluster.close();
    rmSync(folder, { recursive: true });
  });
  await cluster.delayLink(a, b, 20);
  await cluster.delayLink(b, c, 40);
  await cluster.delayLink(a, c, 60);
  const hostFlag = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
  const follow = (node: ClusterNode, name: string, ...flags: string[]) =>
    new RunningCommand(['backup', join(folder, name), '--follow', '--seal-every-ms=1000', hostFlag(node), ...flags]);

  const backups = [a, b, c].map((node) => follow(node, node.name));
  await Promise.all(backups.map((backup) => backup.printed(/restore point 4 of/, WAIT_MS)));
  await killCommands();
  // It tries for ten seconds before it says anything.
  const low = follow(a, 'low', '--max-pause-ms=1');
  expect(await folkmoot('backup', join(folder, 'single'), hostFlag(a))).toMatchObject({
    code: 0,
  });

  await low.printed(/within --max-pause-ms; trying again/, WAIT_MS);
  const status = async () => JSON.parse((await folkmoot('backup', 'status', '--json', hostFlag(a))).stdout).schedules;
  const failure = expect.objectContaining({ cure: expect.stringContaining('Raise --max-pause-ms') });
  await expect
    .poll(status, { timeout: WAIT_MS })
    .toContainEqual(expect.objectContaining({ target: join(folder, 'low'), failure }));
});
