/** Whom the leader of the metadata group holds for no use to the group of PostgreSQL servers any more: the dead, and who does not answer. */
import type { NodeId } from '../../cluster/view.ts';
import type { GroupRecord } from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';

/** A server that is wanted as primary has followed the one before, so it answers an election at once, or stands still. */
const TARGET_PATIENCE_MS = 2_000;

export class Suspicion {
  #epoch = 0;
  #since_ms = 0;

  /** What has to be asked for; null for nothing. To be called often. */
  look(now_ms: number, record: GroupRecord, isAlive: (node: NodeId) => boolean): GroupRequest | null {
    const { epoch, phase, target, primary, voters } = record;
    if (epoch !== this.#epoch) {
      this.#epoch = epoch;
      this.#since_ms = now_ms;
    }
    const isElection = phase === 'recruiting';
    const node = isElection ? target : primary;
    const isAwaited = !isElection || now_ms - this.#since_ms < TARGET_PATIENCE_MS;
    if (node === 0 || (isAwaited && isAlive(node))) return null;
    const successor = voters.find((voter) => voter.node !== node && isAlive(voter.node))?.node ?? 0;
    return { type: 'suspect', epoch, node, successor };
  }
}
