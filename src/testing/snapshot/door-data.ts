/** What the snapshots of all doors have in common. */
import type { ClusterStatus } from '../../admin/cluster-status.ts';
import type { NodeAddress } from '../../node/launch/addresses.ts';

/** A node through which a snapshot is taken or restored. */
export interface Entrance {
  readonly address: NodeAddress;
  /** The file of the authority, in a cluster with certificates. */
  readonly ca: string | undefined;
  readonly status: ClusterStatus;
}

/** One snapshot or restore. */
export interface Visit extends Entrance {
  /** Has a connection closed when the visit ends. */
  closeLater<Connection extends { close(): void }>(connection: Connection): Connection;
}

/**
 * The data of one door. A restore has two steps, so that one door's refusal leaves all doors as they were: `prepare` changes nothing that
 * others see, and resolves with the step that does.
 */
export interface DoorData {
  prepare(visit: Visit): Promise<() => Promise<void>>;
}

/** As `Promise.all`, but none is still at work when it rejects. */
export async function allEnded<Result>(work: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
