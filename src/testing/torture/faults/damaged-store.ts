/** Sees a node through its repair after its store was damaged. A large store is checked only in the background. */
import type { Cluster } from '../../cluster.ts';
import type { ClusterNode } from '../../cluster-node.ts';
import { adminOf } from '../admin-of.ts';
import { isInPlace } from '../last-reads.ts';

/** Late in a long run a store has hundreds of megabytes, and the scrub yields to clients. */
const SCRUB_TIMEOUT_MS = 900_000;
const METRICS_TIMEOUT_MS = 10_000;
const SCRUB_BACKLOG = /^folkmoot_background_backlog_seconds\{.*job="scrub".*\} (\S+)$/m;

/** Resolves when the node is whole. */
export async function startWithDamagedStore(cluster: Cluster, node: ClusterNode): Promise<void> {
  await cluster.start(node, { ready: false });
  await cluster.waitFor(async () => (await isInPlace(cluster)) && !(await isScrubbing(node)), {
    timeout_ms: SCRUB_TIMEOUT_MS,
    what: `the check of the store of ${node.name}`,
  });
}

async function isScrubbing(node: ClusterNode): Promise<boolean> {
  const metrics = await adminOf(node, METRICS_TIMEOUT_MS).metrics();
  return Number(SCRUB_BACKLOG.exec(metrics)?.[1] ?? 0) > 0;
}
