/**
 * Whether the nodes of release 0.5 have the disk space to migrate their stores. All do so at once, so those on one volume need the sum.
 * They ask every member, and wait for its answer. A node of this release has converted its store at its start, and needs nothing.
 */
import { count, flag, recordOf, type TypeOf, text } from '../../base/shape.ts';
import { ClusterVersion } from '../cluster-version.ts';
import type { Procedure } from '../transport/rpc.ts';
import type { LackOfRoom } from '../view.ts';

/** `volume` is the same for nodes that share one. `free_bytes` is what a migration may take of it. */
const ROOM = recordOf({ volume: text, needed_bytes: count, free_bytes: count });
export type MigrationRoom = TypeOf<typeof ROOM>;

export const NOTHING_TO_MIGRATE: MigrationRoom = { volume: '', needed_bytes: 0, free_bytes: 0 };

export const MIGRATION_ROOM: Procedure<boolean, MigrationRoom> = {
  name: 'version.migration-room',
  since: ClusterVersion.v0_5,
  argument: flag,
  result: ROOM,
};

export function lackingRoom(nodes: readonly (MigrationRoom & { readonly name: string })[]): LackOfRoom[] {
  return nodes.flatMap(({ name, volume, needed_bytes, free_bytes }) => {
    const together = nodes.reduce((sum, other) => sum + (other.volume === volume ? other.needed_bytes : 0), 0);
    return needed_bytes > 0 && together > free_bytes ? [{ name, missing_bytes: together - free_bytes }] : [];
  });
}
