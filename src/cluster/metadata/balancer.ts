/** Takes the steps of `balance.ts` on the leader of the metadata group: one at a time, and only in a cluster that has been calm. */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { NodeId } from '../view.ts';
import { balanceStep, membershipVersion } from './balance.ts';
import type { MetadataGroup } from './group.ts';
import { type Metadata, putTablet } from './metadata.ts';

export const BALANCE_AFTER_MS = 30_000;

export interface BalancerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: MetadataGroup;
  /** Alive, not drained, and with room on its disk. */
  readonly isFit: (node: NodeId) => boolean;
  /** For so long all nodes must have been members, and fit; 0 never balances. */
  readonly after_ms: number;
}

export class Balancer {
  readonly #options: BalancerOptions;
  #calm = { version: 0, since_ms: 0 };
  /** The state that was last found to need nothing. */
  #even: Metadata | null = null;
  #isWriting = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
  }

  /** To be called a few times a second, on every node. */
  step(): void {
    const { clock, metadata, isFit, after_ms } = this.#options;
    const { state } = metadata;
    const now_ms = clock.monotonic_ms();
    const version = membershipVersion(state);
    if (version !== this.#calm.version || ![...state.nodes.keys()].every(isFit)) {
      this.#calm = { version, since_ms: now_ms };
    }
    if (after_ms === 0 || now_ms - this.#calm.since_ms < after_ms) return;
    if (!metadata.leading || this.#isWriting || state === this.#even) return;
    if (balanceStep(state) === null) this.#even = state;
    else void this.#write(version);
  }

  async #write(version: number): Promise<void> {
    const { metadata, logger } = this.#options;
    this.#isWriting = true;
    try {
      const record = await metadata.write((transaction, newest) => {
        const next = membershipVersion(newest) === version ? balanceStep(newest) : null;
        if (next !== null) putTablet(transaction, next);
        return next;
      });
      if (record !== null) logger.info({ tablet: record.id, nodes: record.replicas.map(nodeOf) }, 'balancing a tablet');
    } catch (error) {
      logger.warn({ error: String(error) }, 'a tablet could not be balanced; trying again');
    } finally {
      this.#isWriting = false;
    }
  }
}
