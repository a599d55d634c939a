/** Tablets of real nodes are split and merged under clients and a running backup. The tests build on each other. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode, TabletStatus } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { tabletsPartOf } from '../../src/backup/tablets-part.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand, until } from '../support/command.ts';
import { ReshapeLoad } from '../support/reshape-load.ts';

const PATIENT = { timeout: 240_000 };
const OPTIONS = { postgres: 'off', 'balance-after-ms': 0 };
const backups = mkdtempSync(join(tmpdir(), 'folkmoot-reshaping-'));

let cluster: Cluster;
let load: ReshapeLoad;
let backup: RunningCommand;

const at = ({ host, ports } = cluster.nodes[0] as ClusterNode): string => `--host=${host}:${ports.admin}`;
const tablets = async () => (await cluster.status(cluster.nodes[0])).tablets;
const seals = (): number => (backup.stdout + backup.stderr).match(/^saved/gm)?.length ?? 0;

async function startBackup(): Promise<void> {
  backup = new RunningCommand(['backup', backups, at(), '--follow', '--seal-every-ms=300', '--max-pause-ms=1000']);
  await until('a seal', () => seals() > 0, PATIENT.timeout);
}

/** The tablets whose base begins anywhere in the backup's stream. */
async function copiedTablets(): Promise<number[]> {
  const repository = await openRepository({ target: backups }, { create: false });
  const lineage = await repository.lineage(await repository.findSeal());
  const ids: number[] = [];
  for (const object of lineage.flatMap((seal) => tabletsPartOf(seal).objects)) {
    const piece = await repository.get(object);
    for (let from = 0, to = 0; from < piece.length; from = to) {
      to = from + 5 + piece.readUInt32BE(from + 1);
      if (piece[from] === 2) ids.push(JSON.parse(piece.toString('utf8', from + 5, to)).id);
    }
  }
  return ids;
}

beforeAll(async () => {
  cluster = await createCalmCluster({ tablets: 1, options: OPTIONS });
  load = await ReshapeLoad.start(cluster);
  await startBackup();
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
  const merge = async (...indexes: number[]): Promise<void> => {
    for (const index of indexes) {
      await cluster.merge(((await tablets())[index] as TabletStatus).id);
      await load.progress();
    }
  };
  await merge(0, 1);
  // While no backup runs, one tablet comes and goes.
  backup.signal('SIGTERM');
  await backup.ended;
  await merge(2, 0, 1);
  await startBackup();
  await load.stop();
  await load.check(cluster.nodes[1] as ClusterNode);
});

test('the backup has copied nothing again, and restores all of it into a merged tablet', PATIENT, async () => {
  const before = seals();
  const target = await createCalmCluster({ nodes: 1, tablets: 3, options: OPTIONS });
  onTestFinished(() => target.close());
  await target.merge(2);
  await until('a seal after the last write', () => seals() > before + 1, PATIENT.timeout);
  const node = target.nodes[0] as ClusterNode;
  expect(await folkmoot('restore', backups, at(node))).toMatchObject({ code: 0 });
  await load.check(node);
  expect(await copiedTablets()).toEqual([1, 2]);
});
