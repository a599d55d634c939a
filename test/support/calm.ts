/**
 * Clusters for tests that are not about failure times. On a busy machine, a node that is kept from the processor for a moment
 * must not be taken for dead, and a backup must not take its node for busy and rest nine tenths of the time.
 */
import { type Cluster, type ClusterOptions, createCluster } from 'folkmoot/testing';
import { DEADLINE_MS } from './deadline.ts';

export const CALM = { 'support-duration-ms': 3_000, 'request-timeout-ms': 30_000, 'copy-percent': 100 };

export async function createCalmCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const all = { startTimeout_ms: DEADLINE_MS, ...options, options: { ...CALM, ...options.options } };
  return withDeadline(await createCluster(all));
}

/** The public methods wait for 15 s by default. */
function withDeadline(cluster: Cluster): Cluster {
  const { leaderOf, sqlPrimary, changeReplicas, split, merge, waitFor, removeNode } = cluster;
  const long = { timeout_ms: DEADLINE_MS };
  return Object.assign(cluster, {
    leaderOf: (key, wait) => leaderOf.call(cluster, key, { ...long, ...wait }),
    sqlPrimary: (wait) => sqlPrimary.call(cluster, { ...long, ...wait }),
    changeReplicas: (tablet, change, wait) => changeReplicas.call(cluster, tablet, change, { ...long, ...wait }),
    split: (tablet, slot, wait) => split.call(cluster, tablet, slot, { ...long, ...wait }),
    merge: (tablet, wait) => merge.call(cluster, tablet, { ...long, ...wait }),
    waitFor: (predicate, wait) =>
      waitFor.call(cluster, predicate, { ...long, ...wait }).catch((cause: Error) => {
        // A predicate that ignores the status may compare data, so its timeout gets no second try (scripts/tests/verdict.js).
        throw predicate.length === 0 ? new Error(cause.message, { cause }) : cause;
      }),
    removeNode: (node, wait) => removeNode.call(cluster, node, { ...long, ...wait }),
  } satisfies Partial<Cluster>);
}
