/** For tests that are not about failures: on a busy machine, a node that is kept from the processor for a moment is not taken for dead. */
import { type Cluster, type ClusterOptions, createCluster } from 'folkmoot/testing';

export const CALM = { 'support-duration-ms': 3_000, 'request-timeout-ms': 30_000 };

export function createCalmCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return createCluster({ startTimeout_ms: 120_000, ...options, options: { ...CALM, ...options.options } });
}
