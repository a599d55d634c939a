/**
 * Sees a node through its repair after its store was damaged. A large store is checked only in the background, and a node that finds
 * a damaged page of LMDB there exits, to be rebuilt at its next start (docs/internals/damage.md).
 */
import type { Cluster } from '../../cluster.ts';
import type { ClusterNode } from '../../cluster-node.ts';
import { adminOf } from '../admin-of.ts';
import { isInPlace, untilInPlace } from '../last-reads.ts';

/** Late in a long run a store has hundreds of megabytes, and the scrub yields to clients. */
const SCRUB_TIMEOUT_MS = 900_000;
const METRICS_TIMEOUT_MS = 10_000;
const SCRUB_BACKLOG = /^folkmoot_background_backlog_seconds\{.*job="scrub".*\} (\S+)$/m;
/** Only a stack may follow: the log that a crash quotes has lines of earlier processes, too. */
const ENDS_WITH_DAMAGE = /the node ends: the store is damaged.*(\n +at .*)*$/;

/** Resolves when the node is whole, with the entry of its `crashes` that the damage explains, if there is one. */
export async function startWithDamagedStore(cluster: Cluster, node: ClusterNode): Promise<string | undefined> {
  const crashesBefore = node.crashes.length;
  const hasCrashed = (): boolean => node.crashes.length > crashesBefore;
  await cluster.start(node, { ready: false }).catch((error: unknown) => {
    if (!hasCrashed()) throw error;
  });
  await cluster.waitFor(async () => hasCrashed() || ((await isInPlace(cluster)) && !(await isScrubbing(node))), {
    timeout_ms: SCRUB_TIMEOUT_MS,
    what: `the check of the store of ${node.name}`,
  });
  const crash = node.crashes[crashesBefore];
  if (crash !== undefined) await cluster.start(node, { ready: false });
  await untilInPlace(cluster);
  return crash !== undefined && ENDS_WITH_DAMAGE.test(crash) ? crash : undefined;
}

async function isScrubbing(node: ClusterNode): Promise<boolean> {
  const metrics = await adminOf(node, METRICS_TIMEOUT_MS).metrics();
  return Number(SCRUB_BACKLOG.exec(metrics)?.[1] ?? 0) > 0;
}
