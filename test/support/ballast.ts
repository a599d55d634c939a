/** Fills and frees the small disk of a node, which is mounted in the namespace of its process. */
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { ClusterNode } from 'folkmoot/testing';

/** The node's disk as its process sees it. */
function ballastOf(node: ClusterNode): string {
  return join(`/proc/${node.pid}/root`, node.dataFolder, 'ballast');
}

export async function fill(node: ClusterNode): Promise<void> {
  const file = await open(ballastOf(node), 'a');
  const block = Buffer.alloc(1 << 20, 1);
  try {
    for (;;) await file.write(block);
  } catch {
    // It is full: that is what was wanted.
  } finally {
    await file.close();
  }
}

/** Also takes what the nodes give back, such as files of their logs after a flush, for as long as `during` runs. */
export async function whileFilled(nodes: readonly ClusterNode[], during: () => Promise<void>): Promise<void> {
  let isWanted = true;
  const keepFilling = async (node: ClusterNode): Promise<void> => {
    for (; isWanted; await setTimeout(10)) await fill(node);
  };
  const end = (): void => {
    isWanted = false;
  };
  await Promise.all([...nodes.map(keepFilling), during().finally(end)]);
}

export function leaveFree(node: ClusterNode, bytes: number): void {
  const { bavail, bsize } = statfsSync(dirname(ballastOf(node)));
  writeFileSync(ballastOf(node), Buffer.alloc(bavail * bsize - bytes, 1));
}

export function free(node: ClusterNode): void {
  rmSync(ballastOf(node));
}
