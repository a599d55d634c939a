/** Fills and frees the small disk of a node, which is mounted in the namespace of its process. */
import { rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';

/** The node's disk as its process sees it. */
function ballastOf(node: ClusterNode): string {
  return join(`/proc/${node.pid}/root`, node.dataFolder, 'ballast');
}

export async function fill(node: ClusterNode): Promise<void> {
  const file = await open(ballastOf(node), 'w');
  const block = Buffer.alloc(1 << 20, 1);
  try {
    for (;;) await file.write(block);
  } catch {
    // It is full: that is what was wanted.
  } finally {
    await file.close();
  }
}

export function free(node: ClusterNode): void {
  rmSync(ballastOf(node));
}
