/** Tablets of real nodes are split and merged under clients and a running backup. The tests build on each other. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cluster, type ClusterNode, createCluster, type TabletStatus } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { folkmoot, killCommands, RunningCommand, until } from './support/command.ts';
import { ReshapeLoad } from './support/reshape-load.ts';

const PATIENT = { timeout: 240_000 };
const OPTIONS = { postgres: 'off', 'request-timeout-ms': 30_000, 'balance-after-ms': 0 };
const backups = mkdtempSync(join(tmpdir(), 'folkmoot-reshaping-'));

let cluster: Cluster;
let load: ReshapeLoad;
let backup: RunningCommand;

const at = ({ host, ports } = cluster.nodes[0] as ClusterNode): string => `--host=${host}:${ports.admin}`;
const tablets = async () => (await cluster.status(cluster.nodes[0])).tablets;
const seals = (): number => (backup.stdout + backup.stderr).match(/^sealed/gm)?.length ?? 0;

beforeAll(async () => {
  cluster = await createCluster({ tablets: 1, options: OPTIONS });
  load = await ReshapeLoad.start(cluster);
  backup = new RunningCommand(['backup', backups, at(), '--follow', '--seal-every-ms=300', '--max-pause-ms=1000']);
  await until('the first seal', () => seals() > 0, PATIENT.timeout);
}, PATIENT.timeout);

afterAll(async () => {
  await killCommands();
  await load.close();
  await cluster.close();
  rmSync(backups, { recursive: true, force: true });
});

test('folkmoot tablets splits and merges, and refuses what cannot be', PATIENT, async () => {
  expect((await folkmoot('tablets', 'split', '2', '5000', at())).stdout).toMatch(
    /tablet 2 was split into tablets \d+ and \d+\n$/,
  );
  const [first, second] = (await tablets()) as [TabletStatus, TabletStatus];
  expect([first.slots, second.slots]).toEqual([
    [0, 4_999],
    [5_000, 16_383],
  ]);
  const refusals = await Promise.all([
    folkmoot('tablets', 'split', String(first.id), '5000', at()),
    folkmoot('tablets', 'merge', String(second.id), at()),
    folkmoot('tablets', 'split', '999', at()),
    folkmoot('tablets', 'splat', at()),
  ]);
  expect(refusals.map(({ code, stderr }) => [code !== 0, stderr])).toEqual([
    [true, expect.stringContaining('Name a slot from 1 to 4999.')],
    [true, expect.stringContaining('no tablet follows')],
    [true, expect.stringContaining('there is no tablet 999')],
    [true, expect.stringContaining('folkmoot tablets split ID [SLOT]')],
  ]);
  expect((await folkmoot('tablets', 'merge', String(first.id), at())).code).toBe(0);
  expect(await tablets()).toMatchObject([{ slots: [0, 16_383], sections: [5_000] }]);
});

test('clients notice nothing of 1 tablet becoming 8, and then 3', PATIENT, async () => {
  for (let round = 0; round < 3; round += 1) {
    for (const { id } of await tablets()) {
      await cluster.split(id);
      await load.progress();
    }
  }
  expect(await tablets()).toHaveLength(8);
  for (const index of [0, 1, 2, 0, 2]) {
    await cluster.merge(((await tablets())[index] as TabletStatus).id);
    await load.progress();
  }
  await load.stop();
  await load.check(cluster.nodes[1] as ClusterNode);
});

test('the backup that ran meanwhile restores all of it, into a merged tablet', PATIENT, async () => {
  const before = seals();
  const target = await createCluster({ nodes: 1, tablets: 3, options: OPTIONS });
  onTestFinished(() => target.close());
  await target.merge(2);
  await until('a seal after the last write', () => seals() > before + 1, PATIENT.timeout);
  const node = target.nodes[0] as ClusterNode;
  expect(await folkmoot('restore', backups, at(node))).toMatchObject({ code: 0 });
  await load.check(node);
});
