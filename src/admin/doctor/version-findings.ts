/** Findings about an upgrade that is under way or held. */
import { listed } from '../../base/listed.ts';
import { releaseOf } from '../../cluster/cluster-version.ts';
import type { Checkup, Finding } from './checkup.ts';

export function* versionFindings(checkup: Checkup): Iterable<Finding> {
  const { clusterVersion = 0, clusterVersionHeldBy } = checkup.status;
  const problem = mixture(checkup);
  if (problem !== null) {
    const back = clusterVersionHeldBy === undefined ? '' : ', or return all nodes to the old release';
    yield {
      code: 'mixed-versions',
      severity: 'warning',
      problem,
      effect: 'New features stay off until all nodes run the same version.',
      cure: `Upgrade and restart the remaining nodes, one at a time${back}.`,
    };
  }
  if (clusterVersionHeldBy !== undefined) {
    yield {
      code: 'version-held',
      severity: 'advice',
      problem: `the cluster version is held at ${clusterVersion} by ${listed(clusterVersionHeldBy)}`,
      effect: `New features stay off, and the nodes can return to Folkmoot ${releaseOf(clusterVersion)}.`,
      cure: 'When all nodes run the new release, run "folkmoot upgrade finish". After that there is no way back.',
    };
  }
}

/** A node that cannot be reached holds up an upgrade, but says nothing against a hold. */
function mixture({ status: { olderNodes, upgradeWaitsFor, clusterVersionHeld }, vitals }: Checkup): string | null {
  if (!clusterVersionHeld && upgradeWaitsFor?.length) return `the upgrade waits for ${upgradeWaitsFor.join(', ')}`;
  if (olderNodes !== undefined) return `an older release runs on ${listed(olderNodes)}`;
  const versions = [...new Set(vitals.map(({ version }) => version))].sort();
  return versions.length < 2 ? null : `the nodes run Folkmoot ${versions.join(' and ')}`;
}
