/** Faults of disks. */

import { cp, mkdtemp, open, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '../../../base/prng.ts';
import type { ClusterNode } from '../../cluster-node.ts';
import type { Fault, FaultContext } from '../fault.ts';
import { untilInPlace } from '../last-reads.ts';
import { RECOVERY_MS_MAX } from '../recovery.ts';
import { untilGroupsAreWhole } from '../sql-groups.ts';
import { startWithDamagedStore } from './damaged-store.ts';

/** One disk, or all. Nodes may refuse writes, but not end; with space they must serve again. */
export const diskFull: Fault = async (context) => {
  const { cluster, disruption, reach, node, say } = context;
  const victims = disruption.draw % 3 === 0 ? [...cluster.nodes] : [node(0)];
  const names = victims.map(({ name }) => name).join(', ');
  await untilInPlace(cluster);
  say(`disk full on ${names}`);
  reach.setUp(victims, false);
  await Promise.all(victims.map((victim) => setFull(context, victim, true)));
  return async () => {
    await Promise.all(victims.map((victim) => setFull(context, victim, false)));
    reach.setUp(victims, true);
    say(`space again on ${names}`);
  };
};

/** A node without a small disk of its own is told that it has no room. */
async function setFull({ cluster, disks }: FaultContext, node: ClusterNode, isFull: boolean): Promise<void> {
  if (disks?.has(node.dataFolder)) await (isFull ? disks.fill(node.dataFolder) : disks.free(node.dataFolder));
  else await cluster.waitFor(() => cluster.setDiskFull(node, isFull).then(() => true), { timeout_ms: RECOVERY_MS_MAX });
}

/** Bytes of one file that are changed, each at a place of its own. */
const CHANGES = 3;

/**
 * Changes what one node has on disk while it is down. Nothing else may be damaged until it has been rebuilt, so the disruption is
 * over only then: the others are the majority whose disks are whole.
 */
export const corrupt: Fault = async ({ cluster, reach, disruption, node, say }) => {
  const victim = node(0);
  if (!victim.running) return async () => undefined;
  await untilInPlace(cluster);
  reach.setUp([victim], false);
  await cluster.kill(victim);
  const prng = new Prng(disruption.draw);
  const part = prng.pick(['wal', 'store']);
  const files = await filesOf(join(victim.dataFolder, part));
  const path = files.length === 0 ? undefined : prng.pick(files);
  if (path !== undefined) say(`${victim.name} killed, ${await change(path, prng)}`);
  return async () => {
    if (part === 'store') await startWithDamagedStore(cluster, victim);
    else await cluster.start(victim, { ready: false });
    reach.setUp([victim], true);
    await untilInPlace(cluster);
    say(`${victim.name} is whole again`);
  };
};

/** PostgreSQL's folder is left out: its processes do not stand still with the node. */
const SNAPSHOT_PARTS = ['node.json', 'lineage.json', 'wal', 'store'];

/** As after damage, the disruption is over when the node has been rebuilt. */
export const rollBack: Fault = async ({ cluster, reach, node, say }) => {
  const victim = node(0);
  if (!victim.running) return async () => undefined;
  await untilInPlace(cluster);
  await untilGroupsAreWhole(cluster);
  const snapshot = await mkdtemp(join(tmpdir(), 'folkmoot-snapshot-'));
  const copy = async (from: string, to: string): Promise<void> => {
    for (const part of SNAPSHOT_PARTS) {
      await rm(join(to, part), { recursive: true, force: true });
      await cp(join(from, part), join(to, part), { recursive: true });
    }
  };
  reach.setUp([victim], false);
  cluster.pause(victim);
  await copy(victim.dataFolder, snapshot);
  await cluster.resume(victim);
  say(`a snapshot of ${victim.name} taken`);
  return async () => {
    await cluster.kill(victim);
    await copy(snapshot, victim.dataFolder).finally(() => rm(snapshot, { recursive: true }));
    say(`${victim.name} killed and put back to the snapshot`);
    await cluster.start(victim);
    reach.setUp([victim], true);
    await untilInPlace(cluster);
    await untilGroupsAreWhole(cluster);
    say(`${victim.name} is whole again`);
  };
};

/** Those of a log or a store that hold data. */
async function filesOf(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter((name) => /\.(log|run|edits)$|^manifest$/.test(name));
  return names.sort().map((name) => join(folder, name));
}

async function change(path: string, prng: Prng): Promise<string> {
  const file = await open(path, 'r+');
  try {
    const { size } = await file.stat();
    const places: number[] = [];
    for (let n = 0; n < CHANGES && size > 0; n++) {
      const at = prng.below(size);
      const byte = Buffer.alloc(1);
      await file.read(byte, 0, 1, at);
      byte[0] = (byte[0] ?? 0) ^ (1 << prng.below(8));
      await file.write(byte, 0, 1, at);
      places.push(at);
    }
    return `bits of ${path} flipped at ${places.join(', ')}`;
  } finally {
    await file.close();
  }
}
