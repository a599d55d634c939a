/**
 * Each node has an ext4 of its own, in a file that is mounted in a namespace of the node's process and goes with it. Needs root on
 * Linux.
 */

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { onTestFinished } from 'vitest';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { fill } from './ballast.ts';
import { createCalmCluster } from './calm.ts';
import { works } from './probes.ts';

export const DISK_BYTES = 160 * 1024 * 1024;
/** In memory where there is room for them: filling a disk is much to write. */
const IMAGES = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
const MOUNT = 'mkdir -p "$1" && mount -o loop "$0" "$1" && shift && exec "$@"';

export const canMount = ((): boolean => {
  const folder = mkdtempSync(join(IMAGES, 'folkmoot-mount-'));
  const image = join(folder, 'image');
  try {
    makeDisk(image);
    return works('unshare', '-m', 'sh', '-c', MOUNT, image, join(folder, 'at'), 'true');
  } catch {
    return false;
  } finally {
    rmSync(folder, { recursive: true });
  }
})();

function makeDisk(image: string, bytes = DISK_BYTES): void {
  writeFileSync(image, '');
  truncateSync(image, bytes);
  if (spawnSync('mkfs.ext4', ['-q', '-F', '-m', '0', image]).status !== 0) throw new Error('mkfs.ext4 failed');
}

export async function clusterOnSmallDisks(
  nodes: number,
  flushInterval_ms = 200,
  disk_bytes: readonly number[] = [],
  options: Record<string, number> = {},
): Promise<Cluster> {
  const folder = mkdtempSync(join(IMAGES, 'folkmoot-full-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const addresses = (await freeAddresses(nodes, 0)).map((address, index) => {
    const image = join(folder, `disk-${index + 1}`);
    makeDisk(image, disk_bytes[index]);
    const at = join(folder, `node-${index + 1}`);
    return { ...address, launcher: ['unshare', '-m', 'sh', '-c', MOUNT, image, at] };
  });
  const cluster = await createCalmCluster({
    nodes,
    tablets: 6,
    addresses,
    dataFolder: folder,
    options: {
      postgres: 'off',
      'wal-segment-bytes': 8 * 1024 * 1024,
      'flush-interval-ms': flushInterval_ms,
      ...options,
    },
  });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** Of so many characters, which do not compress. */
export const randomText = (length: number): string => randomBytes(length).toString('base64').slice(0, length);

/** A node that sees its disk fill up flushes while it can. */
export function fillAtOnce(node: ClusterNode): Promise<void> {
  const folder = join(`/proc/${node.pid}/root`, node.dataFolder);
  const { bavail, bsize } = statfsSync(folder);
  const length = String(bavail * bsize - 1024 * 1024);
  // Where the node has taken some meanwhile, this takes all that is left and fails.
  const { error } = spawnSync('fallocate', ['-l', length, join(folder, 'taken')]);
  if (error !== undefined) throw error;
  return fill(node);
}

export async function metric({ host, ports }: ClusterNode, name: string): Promise<number> {
  const text = await (await fetch(`http://${host}:${ports.admin}/metrics`)).text();
  return Number(new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(text)?.[1]);
}

export const isFull = (cluster: Cluster, node: ClusterNode) => async (): Promise<boolean> =>
  (await cluster.status(node)).nodes.find(({ id }) => id === node.id)?.diskFull === true;
