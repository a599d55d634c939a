/**
 * Several processes on a machine never change what the cluster survives. In every configuration that a replica has applied:
 *
 *  1. No two voters of a tablet are on one machine, except the two between which its only replica moves.
 *  2. Only first processes vote in the metadata.
 */
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import type { ConfState, ReplicaId } from '../../src/raft/types.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Machine, NodeProcess } from '../cluster/machine.ts';
import { Violation } from './violation.ts';

export class MachineOracle {
  readonly #machines: readonly Machine[];
  readonly #checked = new WeakSet<ConfState>();

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  observe({ cluster }: NodeProcess): void {
    for (const { id, confState } of cluster.host?.all() ?? []) {
      if (this.#checked.has(confState)) continue;
      this.#checked.add(confState);
      for (const voters of [confState.voters, confState.votersOutgoing]) {
        if (id === METADATA_TABLET) this.#checkMetadata(voters);
        else this.#checkTablet(id, voters);
      }
    }
  }

  #checkMetadata(voters: readonly ReplicaId[]): void {
    const further = this.#hostsOf(voters).find((machine) => machine !== machine.first);
    if (further !== undefined)
      throw new Violation('sibling-votes', `node ${further.nodeId}, a further process, votes in the metadata`);
  }

  /** Any pair may be such a move. That it does not last is for convergence.ts to see. */
  #checkTablet(tablet: number, voters: readonly ReplicaId[]): void {
    const hosts = this.#hostsOf(voters);
    if (voters.length <= 2 || new Set(hosts.map(({ first }) => first)).size === hosts.length) return;
    throw new Violation('voters-share-a-machine', `tablet ${tablet} has the voters ${voters.map(nodeOf).join(', ')}`);
  }

  #hostsOf(voters: readonly ReplicaId[]): Machine[] {
    return this.#machines.filter(({ nodeId }) => voters.some((voter) => nodeOf(voter) === nodeId));
  }
}
