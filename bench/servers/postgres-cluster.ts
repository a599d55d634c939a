/** For benchmarks of a whole cluster with PostgreSQL. */
import type { Cluster } from 'folkmoot/testing';

export const SETTLE_MS = 240_000;

/** Resolves with the status once every group has its primary and all its standbys. */
export function settled(cluster: Cluster): ReturnType<Cluster['waitFor']> {
  return cluster.waitFor(
    (status) =>
      (status.postgresGroups ?? [status.postgres]).every((group) =>
        group?.servers.every(({ role }) => /primary|standby/.test(role)),
      ),
    { timeout_ms: SETTLE_MS },
  );
}
