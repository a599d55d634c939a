/** Heartbeats and promises of support as `cluster/liveness/liveness.ts` has them, and the leases that follow. */

import { LeaseSupport } from '../failover/lease-support.ts';
import { PrimaryLease } from '../failover/primary-lease.ts';
import type { GroupRecord } from '../group-record.ts';
import type { BrokenRules } from './broken-rules.test-support.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { SimNetwork } from './sim-network.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

/** The usual promise, and one that outlasts a failover. */
const PROMISES_MS = [600, 600, 2_500] as const;
/** What the supported one counts on, of the promise. */
const USED = 0.9;

export class SimLiveness {
  readonly #clock: ModelClock;
  readonly #network: SimNetwork;
  readonly #nodes: readonly SimNode[];
  readonly #rules: BrokenRules;
  readonly promise_ms: number;

  constructor(clock: ModelClock, network: SimNetwork, nodes: readonly SimNode[], rules: BrokenRules) {
    this.#rules = rules;
    this.#clock = clock;
    this.#network = network;
    this.#nodes = nodes;
    this.promise_ms = PROMISES_MS[clock.between(0, PROMISES_MS.length - 1)] as number;
  }

  heartbeat(from: SimNode): void {
    const clock = this.#clock;
    const sentAt_ms = clock.now_ms;
    for (const to of this.#nodes) {
      if (to === from) continue;
      clock.after(clock.between(1, 20), () => {
        if (!this.supports(to, from.id)) to.endsSupportFor.delete(from.id);
        if (!this.#network.passesHeartbeats(from, to) || to.endsSupportFor.has(from.id)) return;
        if (!this.supports(to, from.id)) beginGeneration(to, from.id);
        to.supportUntil_ms.set(from.id, clock.now_ms + this.promise_ms);
        const generation = to.generation.get(from.id) ?? 0;
        const until_ms = sentAt_ms + this.promise_ms * USED;
        clock.after(clock.between(1, 20), () => {
          if (this.#network.passesHeartbeats(from, to)) from.counted.set(to.id, { generation, until_ms });
        });
      });
    }
  }

  supports(node: SimNode, other: number): boolean {
    return (node.supportUntil_ms.get(other) ?? 0) > this.#clock.now_ms;
  }

  newLease(node: SimNode): PrimaryLease {
    return new PrimaryLease({
      supportFrom: (other) => this.#supportFrom(node, other),
      ask: (other, epoch, answer) => this.#ask(node, other, epoch, answer),
    });
  }

  newSupport(node: SimNode): LeaseSupport {
    return new LeaseSupport((other) => (this.supports(node, other) ? (node.generation.get(other) ?? 0) : 0));
  }

  holdsLease(node: SimNode, record: GroupRecord): boolean {
    const others = record.voters.map((voter) => voter.node).filter((other) => other !== node.id);
    return node.lease.holds(record.epoch, others, record.k);
  }

  /** What it promised in its life before it has forgotten; others count on it still. */
  restarted(node: SimNode): void {
    node.lease = this.newLease(node);
    node.support = this.newSupport(node);
    node.supportUntil_ms.clear();
    node.hasTakenPart = false;
    node.isWitness = false;
    node.mayVoteAt_ms = this.#clock.now_ms + this.promise_ms;
  }

  mayVote(node: SimNode): boolean {
    return this.#clock.now_ms >= node.mayVoteAt_ms;
  }

  #supportFrom(node: SimNode, other: number): number {
    const counted = node.counted.get(other);
    return counted !== undefined && counted.until_ms > this.#clock.now_ms ? counted.generation : 0;
  }

  #ask(from: SimNode, other: number, epoch: number, answer: (stands: boolean) => void): void {
    const clock = this.#clock;
    const to = this.#nodes[other - 1] as SimNode;
    clock.after(clock.between(1, 20), () => {
      if (!this.#network.reaches(from, to)) return answer(false);
      const isUnnoted = this.#rules.has('notes-only-the-first-generation') && to.generation.get(from.id) !== 1;
      const stands = (isUnnoted ? this.newSupport(to) : to.support).stands(from.id, epoch, to.state.pledged);
      clock.after(clock.between(1, 20), () => answer(stands && this.#network.reaches(from, to)));
    });
  }
}

function beginGeneration(node: SimNode, other: number): void {
  node.generation.set(other, (node.generation.get(other) ?? 0) + 1);
}
