/**
 * A node that is being removed closes its doors while it is still a member: afterwards its peers cut its links, and what it has
 * forwarded for its clients would get no answer.
 */
import { flag, recordOf } from '../../base/shape.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';

const CLOSE_DOORS = { name: 'node.closeDoors', argument: recordOf({}), result: flag };
/** For a node that is stuck. A sound one is bounded by its drain timeout, and the call to a dead one ends at once. */
const CLOSE_TIMEOUT_MS = 60_000;

export class LeavingDoors {
  readonly #rpc: Rpc;
  readonly #asked = new Map<NodeId, 'closing' | 'closed'>();

  constructor(rpc: Rpc, closeOwnDoors?: () => Promise<void>) {
    this.#rpc = rpc;
    rpc.serve(CLOSE_DOORS, async () => {
      await closeOwnDoors?.();
      return true;
    });
  }

  /** On the metadata leader, which repeats this until it is true: the node has closed its doors, or cannot be asked to. */
  close(node: NodeId): boolean {
    if (!this.#asked.has(node)) {
      this.#asked.set(node, 'closing');
      void this.#rpc.call(node, CLOSE_DOORS, {}, CLOSE_TIMEOUT_MS).then(() => this.#asked.set(node, 'closed'));
    }
    return this.#asked.get(node) === 'closed';
  }
}
