/**
 * The cluster version says what all members understand. It rises once they all run newer software
 * (membership/version-watch.ts) and never falls; older software is refused from then on. Whatever an older node would
 * drop or misread asks `versionObstacle` first.
 *
 * While a node holds the version, it rises only by `folkmoot upgrade finish` (membership/upgrade-finish.ts). A hold limits
 * what is stored and what depends on the cluster version, not what two nodes offer each other in a handshake.
 */
import type { ClusterView } from './view.ts';

/** Named after the release that introduced each. Also the version of the peer protocol and of `node.json`. */
export const ClusterVersion = { v0_1: 1, v0_2: 2, v0_3: 3, v0_4: 4, v0_5: 5 } as const;
export type ClusterVersion = (typeof ClusterVersion)[keyof typeof ClusterVersion];

/** The version of this software. */
export const NEWEST_VERSION: ClusterVersion = ClusterVersion.v0_5;

export function clusterVersionOf({ upgrade }: ClusterView): number {
  return upgrade?.from ?? NEWEST_VERSION;
}

/** Whether all members understand what `version` introduced. */
export function hasVersion({ upgrade }: ClusterView, version: ClusterVersion): boolean {
  return upgrade === undefined || upgrade.from >= version;
}

/** Why `feature` cannot be used yet, in one line with the cure; null when it can. */
export function versionObstacle({ upgrade }: ClusterView, needed: ClusterVersion, feature: string): string | null {
  if (upgrade === undefined || upgrade.from >= needed) return null;
  if (upgrade.heldBy?.length)
    return `${feature} cannot be used while the cluster version is held at ${upgrade.from}: "folkmoot upgrade finish" ends the hold, and with it the way back`;
  const cure =
    upgrade.waitsFor.length === 0
      ? 'that is being confirmed, try again shortly'
      : `upgrade, start or remove ${upgrade.waitsFor.join(', ')}`;
  return `${feature} cannot be used until all nodes run Folkmoot ${releaseOf(needed)} or newer: ${cure}`;
}

/** What a node is told whose software is older than its cluster. */
export function tooOldFor(version: number): string {
  return `this cluster needs Folkmoot ${releaseOf(version)} or newer: upgrade the refused node`;
}

export function releaseOf(version: number): string {
  const name = Object.entries(ClusterVersion).find(([, number]) => number === version)?.[0];
  return name?.slice(1).replace('_', '.') ?? `with cluster version ${version}`;
}
