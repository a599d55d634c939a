/** Asks a cluster's first node, and runs commands of the same build against it. */

import { join } from 'node:path';
import type { ClusterStatus } from 'folkmoot/testing';
import { shortInSmoke } from '../all/record.ts';
import { pause } from '../load/run.ts';
import { cpuOf_ms, familyCpuOf_ms } from '../measure/processes.ts';
import { ServerProcess } from '../servers/child.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';

/** Longer than a stripe waits for its last merge. */
const REST_MS = shortInSmoke(35_000);
const LOOK_MS = 1_000;
const RESTING_CPU_SHARE = 0.1;

function adminOf({ nodes: [node] }: FolkmootCluster): string {
  return `${node?.host}:${(node?.port ?? 0) + 2}`;
}

export async function statusOf(cluster: FolkmootCluster): Promise<ClusterStatus> {
  return (await (await fetch(`http://${adminOf(cluster)}/api/status`)).json()) as ClusterStatus;
}

export function folkmoot(root: string, cluster: FolkmootCluster, ...words: string[]): Promise<void> {
  return runCommand(root, ...words, `--host=${adminOf(cluster)}`);
}

export async function runCommand(root: string, ...words: string[]): Promise<void> {
  const command = new ServerProcess(process.execPath, [join(root, 'bin/folkmoot.js'), ...words]);
  await command.exited;
  if (command.child.exitCode !== 0) throw new Error(`folkmoot ${words[0]} failed: ${command.log}`);
}

/** Of the nodes that run, and of all nodes and commands that have ended. */
export function childrenCpu_ms(): number {
  return familyCpuOf_ms(process.pid) - cpuOf_ms(process.pid);
}

/** Resolves with `childrenCpu_ms` as it was when the node last worked, or its store last changed. */
export async function untilAtRest(cluster: FolkmootCluster, storeBytes: () => number): Promise<number> {
  await cluster.untilStored();
  let last = { cpu_ms: childrenCpu_ms(), bytes: storeBytes() };
  let worked = { at_ms: performance.now(), cpu_ms: last.cpu_ms };
  while (performance.now() - worked.at_ms < REST_MS) {
    await pause(LOOK_MS);
    const now = { cpu_ms: childrenCpu_ms(), bytes: storeBytes() };
    // The node's own few records are flushed now and then.
    if (Math.abs(now.bytes - last.bytes) > 256 * 1024 || now.cpu_ms - last.cpu_ms > RESTING_CPU_SHARE * LOOK_MS)
      worked = { at_ms: performance.now(), cpu_ms: now.cpu_ms };
    last = now;
  }
  return worked.cpu_ms;
}
