/**
 * A node that loses packets may hear no report for seconds, and so not know that it is sick. Its followers do, and need no word of
 * it: they withhold their support until they have elected others. That is always safe, as it is no more than a loss of datagrams.
 */
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { NodeHealth } from '../health/node-health.ts';
import type { StreamWatch } from '../routing/stream-watch.ts';
import type { NodeId } from '../view.ts';
import type { QuorumNeeds } from './quorum-needs.ts';

/** The node's own clients are not served meanwhile. */
const REPEAT_MS = 10_000;

export interface LossyLeadersOptions {
  readonly health: Pick<NodeHealth, 'lossyPeers'>;
  readonly needs: QuorumNeeds;
  readonly streams: Pick<StreamWatch, 'withholdSupport' | 'resumeSupport'>;
}

export class LossyLeaders {
  readonly #options: LossyLeadersOptions;
  readonly #notBefore_ms = new Map<NodeId, number>();
  /** The tablets for whose sake a node gets no support. */
  readonly #awaited = new Map<NodeId, Tablet[]>();

  constructor(options: LossyLeadersOptions) {
    this.#options = options;
  }

  step(tablets: Iterable<Tablet>, now_ms: number): void {
    const { health, needs, streams } = this.#options;
    for (const [node, awaited] of this.#awaited) {
      const isUnelected = awaited.some(({ raft }) => raft.leader === 0 || nodeOf(raft.leader) === node);
      if (isUnelected && health.lossyPeers.has(node) && !needs.isNeeded(node)) continue;
      this.#awaited.delete(node);
      streams.resumeSupport(node);
    }
    if (health.lossyPeers.size === 0) return;
    const all = [...tablets];
    for (const node of health.lossyPeers.keys()) {
      if (now_ms < (this.#notBefore_ms.get(node) ?? 0)) continue;
      const led = all.filter((tablet) => nodeOf(tablet.raft.leader) === node);
      if (led.length === 0 || needs.isNeeded(node)) continue;
      this.#notBefore_ms.set(node, now_ms + REPEAT_MS);
      this.#awaited.set(node, led);
      streams.withholdSupport(node);
    }
  }
}
