/** Moves the leadership of tablets off nodes that are not to have it. It gathers the facts for tablet-rule.ts and support-rule.ts, and acts. */

import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { NodeHealth } from '../health/node-health.ts';
import type { Metadata } from '../metadata/metadata.ts';
import { isCaughtUp } from '../metadata/replica-progress.ts';
import { preferenceOf } from '../metadata/zone-order.ts';
import type { Routing } from '../routing/routing.ts';
import type { NodeId, TabletId } from '../view.ts';
import { mayLead, rankSuccessors, type Standing } from './standing.ts';
import { type SupportStep, supportSteps } from './support-rule.ts';
import { type Heir, type Reason, tabletMove } from './tablet-rule.ts';

export interface TabletLeadersOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly self: () => NodeId;
  readonly host: () => TabletHost | null;
  readonly metadata: () => Metadata;
  readonly routing: Routing;
  readonly health: NodeHealth;
}

export class TabletLeaders {
  /** Whether a group that is no tablet has no quorum without the node. */
  isNeededElsewhere: (node: NodeId) => boolean = () => false;
  readonly #options: TabletLeadersOptions;
  readonly #attemptAt_ms = new WeakMap<Tablet, number>();
  /** The tablets whose last known leader is this node. */
  readonly #ledLast = new WeakSet<Tablet>();
  readonly #endedAt_ms = new Map<NodeId, number>();
  readonly #awaited = new Map<NodeId, readonly TabletId[]>();

  constructor(options: TabletLeadersOptions) {
    this.#options = options;
  }

  standingOf(node: NodeId): Standing {
    const { routing, health, metadata } = this.#options;
    const { nodes, cluster } = metadata();
    const record = nodes.get(node);
    return {
      aliveFor_ms: routing.watch.aliveFor_ms(node),
      isFull: routing.isFull(node),
      isBehind: routing.isBehind(node),
      isDrained: routing.isDrained(node),
      isSick: health.sicknessOf(node) !== '',
      isLeaving: record?.leaving === true,
      preference: preferenceOf(cluster, record?.zone),
    };
  }

  /** The tablets that this node leads. */
  led(): Tablet[] {
    return this.#all().filter(({ raft }) => raft.isLeader);
  }

  /** Whether another voter may lead the tablet once it has caught up. */
  hasHeir({ confState, replica }: Tablet): boolean {
    return confState.voters.some((voter) => voter !== replica && mayLead(this.standingOf(nodeOf(voter))));
  }

  /** For the leader of the metadata, which has to go before it can lose its vote, also if no other voter may lead. */
  rank(tablet: Tablet, heirs: readonly ReplicaId[]): ReplicaId[] {
    return rankSuccessors(heirs.map((heir) => this.#heirOf(tablet, heir))).map(({ replica }) => replica);
  }

  /** Gives up a tablet that is led here, to one of `among` or else to any voter. Returns whether that is under way. */
  handOver(tablet: Tablet, reason: Reason, among?: readonly ReplicaId[]): boolean {
    if (tablet.transferee !== 0) return true;
    const { clock, logger, metadata } = this.#options;
    const { voters, votersOutgoing } = tablet.confState;
    const now_ms = clock.monotonic_ms();
    const replicas = among ?? [...new Set([...(metadata().tablets.get(tablet.id)?.replicas ?? []), ...voters])];
    const others = replicas.filter((replica) => replica !== tablet.replica && voters.includes(replica));
    const move = tabletMove({
      reason,
      heirs: others.map((replica) => this.#heirOf(tablet, replica)),
      voterCount: voters.length,
      isJoint: votersOutgoing.length > 0,
      sinceAttempt_ms: now_ms - (this.#attemptAt_ms.get(tablet) ?? Number.NEGATIVE_INFINITY),
    });
    if (move.do === 'abdicate') {
      tablet.raft.abdicate();
      return true;
    }
    if (reason === 'sick') this.#attemptAt_ms.set(tablet, now_ms);
    const heir = move.to.find((replica) => tablet.transferLeadership(replica));
    if (heir !== undefined && reason === 'misplaced')
      logger.info({ tablet: tablet.id, to: nodeOf(heir) }, 'giving leadership back to the preferred leader');
    return heir !== undefined;
  }

  /** The leader of the tablet, as this node knows it, has changed. */
  changed(tablet: Tablet): void {
    if (tablet.raft.isLeader) this.#ledLast.add(tablet);
    else if (tablet.raft.leader !== 0) this.#ledLast.delete(tablet);
  }

  /** To be called a few times a second. */
  reviewSupport(): void {
    const { clock, health, self } = this.#options;
    const { isIsolated, hasBadNetwork, lossyPeers } = health;
    if (!isIsolated && !hasBadNetwork && lossyPeers.size === 0 && this.#awaited.size === 0) return;
    const now_ms = clock.monotonic_ms();
    const steps = supportSteps({
      now_ms,
      self: self(),
      isIsolated,
      hasBadNetwork,
      lossyPeers: [...lossyPeers.keys()],
      tablets: this.#all().map((tablet) => ({
        id: tablet.id,
        leader: nodeOf(tablet.raft.leader),
        isVacated: tablet.raft.leader === 0 && this.#ledLast.has(tablet),
        voterCount: tablet.confState.voters.length,
      })),
      isNeeded: (node) => this.#isNeeded(node),
      endedAt_ms: this.#endedAt_ms,
      awaited: this.#awaited,
    });
    for (const step of [...steps]) this.#carryOut(step, now_ms);
  }

  #carryOut(step: SupportStep, now_ms: number): void {
    const { streams } = this.#options.routing;
    switch (step.do) {
      case 'mute':
        this.#endedAt_ms.set(this.#options.self(), now_ms);
        streams.mute();
        break;
      case 'forget-vacancies':
        for (const tablet of this.#all()) if (tablet.raft.leader === 0) this.#ledLast.delete(tablet);
        break;
      case 'withhold':
        this.#endedAt_ms.set(step.node, now_ms);
        this.#awaited.set(step.node, step.tablets);
        streams.withholdSupport(step.node);
        break;
      case 'resume':
        this.#awaited.delete(step.node);
        streams.resumeSupport(step.node);
    }
  }

  #heirOf(tablet: Tablet, replica: ReplicaId): Heir {
    const { routing, health } = this.#options;
    const node = nodeOf(replica);
    return {
      ...this.standingOf(node),
      replica,
      isUnable: !routing.watch.hearsThisNode(node),
      isCaughtUp: isCaughtUp(tablet.raft, replica),
      hasGoodLink: health.isWell(node),
    };
  }

  #isNeeded(node: NodeId): boolean {
    const { routing, health, metadata } = this.#options;
    const standsIn = (other: NodeId): boolean =>
      other !== node && routing.isAlive(other) && health.sicknessOf(other) === '';
    for (const { replicas } of metadata().tablets.values()) {
      const nodes = replicas.map(nodeOf);
      if (nodes.includes(node) && 2 * nodes.filter(standsIn).length <= nodes.length) return true;
    }
    return this.isNeededElsewhere(node);
  }

  #all(): Tablet[] {
    return [...(this.#options.host()?.all() ?? [])];
  }
}
