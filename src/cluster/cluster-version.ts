/**
 * The cluster version says what all members understand. It rises once they all run newer software
 * (membership/version-watch.ts) and never falls; older software is refused from then on. Whatever an older node would
 * drop or misread asks `versionObstacle` first.
 *
 * While a node holds the version, it rises only by `folkmoot upgrade finish` (membership/upgrade-finish.ts). A hold limits
 * what is stored and what depends on the cluster version, not what two nodes offer each other in a handshake.
 *
 * Nothing that runs is older than `FLOOR_VERSION`, so no code asks whether the cluster has reached it:
 *  1. A node whose folder is below it does not start beside an older release, nor under a hold below it (migrations/older-cluster.ts).
 *     A new node ends when the cluster that admits it is below the floor (membership/joining.ts).
 *     Until its cluster has reached the floor, the handshake refuses every release but this one.
 *  2. A metadata leader that finds a lower version raises it to the floor at once, whoever is dead. From then on the handshake refuses
 *     whoever does not speak the floor, so a dead member can only return with software that understands it.
 *  3. Until then a node takes no lease on the catalog and changes nothing in it, so it serves nothing.
 * What older releases have stored is still read (migrations/README.md).
 */
import type { ClusterView } from './view.ts';

/**
 * Named after the release that introduced each. Also the version of the peer protocol and of `node.json`.
 *
 * Version 7 may change until 0.7 is released. It brings:
 *  - Readings of monotonic clocks between nodes (`Service.redisClock`), by which a missing receipt proves that a forwarded write has not
 *    happened. A node of 0.6 would not answer the call, nor send its reading with the receipts.
 *  - The catalog request `REQUIRE_LOGINS`, which a metadata leader of 0.6 would answer without turning logins on.
 *  - Pages of hashes, sets and sorted sets (doors/redis/collections/page-layout.ts), in which a node of 0.6 would find no members.
 *  - Strings in pieces of 2 KiB and 2 MiB, which a node of 0.6 reads, but would cut anew at a change, and fill their gaps.
 *  - The picks of a CQL read (`RowRead.picks`), which a leader of 0.6 would refuse.
 *  - Ranges in the parcels of materialized views (doors/cql/routing/views/queue.ts), which a leader of 0.6 would store as values.
 *  - A fifth argument of `@IMPORT`, with the producers of a stream, which a leader of 0.6 would refuse.
 *  - Renewals of a backup's claim under new names (backup/repository/writer-lease.ts), whose end a backup of 0.6 would never see.
 *  - The order to a leader to begin the GROUPBY of an aggregation (doors/redis/search/aggregate/reduction.ts).
 *  - Word to a leader that the client of forwarded reads has gone (`RunAsk.gone` and `left`, doors/cql/routing/abandoned-reads.ts).
 *  - The Redis rules `db=`, `resetdbs` and `+select|N`, which a node of 0.6 would skip, and the database in the reports of changed keys
 *    (doors/redis/pubsub/kinds.ts), by which it would miss the reads of scripts.
 *  - Passwords that overlap, of which the SQL door of 0.6 would take only the newest.
 *  - The limits of single Redis databases, which an evictor of 0.6 would ignore, and the settings that were those of one node
 *    (doors/redis/server/setting-names.ts). HOTKEYS for all nodes.
 *  - The trial of a logged batch's parts (doors/cql/rows/large-collections.ts), which a leader of 0.6 would refuse.
 *  - `pg restart`, whose calls a node of 0.6 would not answer, and the defaults of PostgreSQL that load pg_stat_statements.
 *  - Copysets (placement/copysets.ts), which a metadata leader of 0.6 would neither follow nor keep up to date.
 *  - `user doors` for one door, which a node of 0.6 would not enforce. ACL SETUSER stores `Role.door` also at version 6, since 0.6 keeps
 *    the field, and a user without it would keep all doors for good.
 */
export const ClusterVersion = { v0_6: 6, v0_7: 7 } as const;
export type ClusterVersion = (typeof ClusterVersion)[keyof typeof ClusterVersion];

/** The version of this software. */
export const NEWEST_VERSION: ClusterVersion = ClusterVersion.v0_7;

/** The oldest version that a running node may speak. */
export const FLOOR_VERSION: ClusterVersion = ClusterVersion.v0_6;

/** The first version whose release keeps its store in sorted files. */
export const SORTED_FILES_VERSION = 5;

/** That of release 0.1, which did not store it. */
export const FIRST_VERSION = 1;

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

/** What both sides are told when a peer speaks nothing newer than `spoken`, which is below the floor. */
export function belowFloor(spoken: number): string {
  return cannotRunBeside(`Folkmoot ${releaseOf(spoken)}`);
}

/** Cause and cure, where the release that `other` names has no version in common with this one. */
export function cannotRunBeside(other: string): string {
  const own = releaseOf(NEWEST_VERSION);
  return `${other} cannot run beside ${own}: finish the upgrade to ${releaseOf(FLOOR_VERSION)} first, or stop all nodes and start them with ${own}`;
}

export function releaseOf(version: number): string {
  return version >= FIRST_VERSION && version <= NEWEST_VERSION ? `0.${version}` : `with cluster version ${version}`;
}
