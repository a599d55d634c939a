/**
 * Whether some group has no quorum without a node. To end that node's support would then cost this group an election over the
 * node's bad links, which takes seconds and leaves it no better off.
 */
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Metadata } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';

export class QuorumNeeds {
  /** The same question for groups that are no tablets. */
  ofOtherGroups: (node: NodeId) => boolean = () => false;
  readonly #metadata: () => Metadata;
  readonly #isWell: (node: NodeId) => boolean;

  constructor(metadata: () => Metadata, isWell: (node: NodeId) => boolean) {
    this.#metadata = metadata;
    this.#isWell = isWell;
  }

  isNeeded(node: NodeId): boolean {
    for (const { replicas } of this.#metadata().tablets.values()) {
      const nodes = replicas.map(nodeOf);
      if (!nodes.includes(node)) continue;
      if (2 * nodes.filter((other) => other !== node && this.#isWell(other)).length <= nodes.length) return true;
    }
    return this.ofOtherGroups(node);
  }
}
