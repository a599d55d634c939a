/**
 * Each node has an ext4 of its own, in a file that is mounted in a namespace of the node's process and goes with it. Needs root on
 * Linux.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { afterEach, expect, test } from 'vitest';
import { freeAddresses } from '../src/node/launch/addresses.ts';
import { fill, free } from './support/ballast.ts';
import { Load, print, untilReplicated, verify } from './support/load.ts';
import { ErrorReply, RespClient } from './support/resp-client.ts';

const DISK_BYTES = 160 * 1024 * 1024;
/** In memory where there is room for them: filling a disk is much to write. */
const IMAGES = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
const MOUNT = 'mkdir -p "$1" && mount -o loop "$0" "$1" && shift && exec "$@"';

const canMount = ((): boolean => {
  const folder = mkdtempSync(join(IMAGES, 'folkmoot-mount-'));
  const image = join(folder, 'image');
  try {
    makeDisk(image);
    return spawnSync('unshare', ['-m', 'sh', '-c', MOUNT, image, join(folder, 'at'), 'true']).status === 0;
  } catch {
    return false;
  } finally {
    rmSync(folder, { recursive: true });
  }
})();

function makeDisk(image: string): void {
  writeFileSync(image, '');
  truncateSync(image, DISK_BYTES);
  if (spawnSync('mkfs.ext4', ['-q', '-F', '-m', '0', image]).status !== 0) throw new Error('mkfs.ext4 failed');
}

let cluster: Cluster | undefined;
let folder = '';

afterEach(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

async function clusterOnSmallDisks(nodes: number): Promise<Cluster> {
  folder = mkdtempSync(join(IMAGES, 'folkmoot-full-'));
  const addresses = (await freeAddresses(nodes, 0)).map((address, index) => {
    const image = join(folder, `disk-${index + 1}`);
    makeDisk(image);
    const at = join(folder, `node-${index + 1}`);
    return { ...address, launcher: ['unshare', '-m', 'sh', '-c', MOUNT, image, at] };
  });
  return await createCluster({
    nodes,
    tablets: 6,
    addresses,
    dataFolder: folder,
    options: { postgres: 'off', 'wal-segment-bytes': 8 * 1024 * 1024, 'flush-interval-ms': 200 },
  });
}

async function untilWritten(load: Load, count: number): Promise<void> {
  while (load.count('acknowledged') < count) await new Promise((resolve) => setTimeout(resolve, 50));
}

const isFull = (node: ClusterNode) => async (): Promise<boolean> =>
  (await cluster?.status(node))?.nodes.find(({ id }) => id === node.id)?.diskFull === true;

test.runIf(canMount)(
  'full disks of all nodes under load: writes are refused, reads go on, nothing is lost',
  async () => {
    cluster = await clusterOnSmallDisks(3);
    const running = cluster;
    const load = await Load.start(running, { pace_ms: 0 });
    const tablets = (await running.status()).tablets.map(({ id }) => id);
    await untilWritten(load, 300);
    await Promise.all(running.nodes.map(fill));
    for (const node of running.nodes) await running.waitFor(isFull(node), { timeout_ms: 60_000, what: 'a full disk' });
    const [first] = running.nodes;
    if (first === undefined) throw new Error('three nodes');
    const client = new RespClient({ host: first.host, port: first.ports.redisSingle }, 30_000);
    const refusal = await client.command('SET', 'x', 'y');
    expect(refusal instanceof ErrorReply ? refusal.text : refusal).toMatch(/^MISCONF the disk is full/);
    expect(
      (
        await verify(
          running,
          load.writes.slice(0, 200).filter(({ ended_ms }) => ended_ms > 0),
        )
      ).lost,
    ).toEqual([]);
    const ready = await fetch(`http://${first.host}:${first.ports.admin}/readyz`);
    expect([ready.status, await ready.text()]).toEqual([200, expect.stringContaining('the disk is full on node-1')]);

    for (const node of running.nodes) free(node);
    await load.untilAcknowledged(tablets, performance.now());
    await load.stop();
    client.close();
    await untilReplicated(running);
    const verdict = await verify(running, load.writes);
    print(
      `${verdict.acknowledged} acknowledged, ${verdict.refused} refused, ${verdict.unknown} unknown; ${load.reasons()}`,
    );
    expect([verdict.lost, verdict.undead]).toEqual([[], []]);
    expect(verdict.refused).toBeGreaterThan(0);
    for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
    for (const node of running.nodes) await running.stop(node);
  },
);

test.runIf(canMount)(
  'a full disk of one node: others lead, writes go on, and it catches up',
  async () => {
    cluster = await clusterOnSmallDisks(3);
    const running = cluster;
    const load = await Load.start(running, { pace_ms: 0 });
    const tablets = (await running.status()).tablets.map(({ id }) => id);
    const [, victim] = running.nodes;
    if (victim === undefined) throw new Error('three nodes');
    await untilWritten(load, 300);
    await fill(victim);
    await running.waitFor(isFull(victim), { timeout_ms: 60_000, what: 'a full disk' });
    await running.waitFor((status) => status.tablets.every(({ leader }) => leader !== 0 && leader !== victim.id), {
      timeout_ms: 30_000,
      what: 'other leaders',
    });
    await load.untilAcknowledged(tablets, performance.now());
    free(victim);
    await load.stop();
    await untilReplicated(running, 60_000);
    const verdict = await verify(running, load.writes);
    print(
      `${verdict.acknowledged} acknowledged, ${verdict.refused} refused, ${verdict.unknown} unknown; ${load.reasons()}`,
    );
    expect([verdict.lost, verdict.undead]).toEqual([[], []]);
    for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
  },
  180_000,
);
