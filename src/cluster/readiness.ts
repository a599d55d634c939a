/** Whether this node, and the cluster as this node sees it, can serve: what the start waits for and the probes report. */
import { nodeOf } from '../tablet/replica-id.ts';
import type { Tablet } from '../tablet/tablet.ts';
import type { TabletHost } from '../tablet/tablet-host.ts';
import { isFirstProcess } from './machines.ts';
import { isSameNode } from './membership/administration.ts';
import type { Self } from './membership/cluster-options.ts';
import { METADATA_TABLET, type Metadata } from './metadata/metadata.ts';
import { rebuildingNodes } from './metadata/tablet-record.ts';
import { whyNoTablets } from './placement/forming.ts';
import { voterCount } from './placement/voters.ts';
import type { LeaderTable } from './routing/leader-table.ts';
import type { NodeId, TabletId } from './view.ts';

export interface ReadinessOptions {
  readonly leaders: LeaderTable;
  readonly node: () => NodeId;
  readonly self: () => Self;
  readonly host: () => TabletHost | null;
  readonly metadata: () => Metadata;
  readonly isAlive: (node: NodeId) => boolean;
  readonly isConnected: (node: NodeId) => boolean;
  /** This node's catalog and clock are confirmed. */
  readonly mayServe: () => boolean;
}

export class Readiness {
  readonly #options: ReadinessOptions;
  #hasCaughtUp = false;

  constructor(options: ReadinessOptions) {
    this.#options = options;
  }

  /** Whether this node's record, catalog and clock are right, and every slot has a leader that this node knows to be alive. */
  get serving(): boolean {
    const { metadata, node, self, host, mayServe } = this.#options;
    const { tablets, nodes } = metadata();
    const record = nodes.get(node());
    if (tablets.size === 0 || record === undefined || !isSameNode(record, self()) || !mayServe()) return false;
    for (const id of tablets.keys()) {
      const leader = this.#livingLeader(id);
      if (leader === 0 || (leader === record.id && !host()?.get(id)?.serving)) return false;
    }
    return true;
  }

  /**
   * Whether the metadata has the voters that it can have with the machines that live. A new cluster begins with one, and would
   * stand still if that one died.
   */
  get hasMetadataVoters(): boolean {
    const { host, metadata, isAlive } = this.#options;
    const group = host()?.get(METADATA_TABLET);
    // Without a leader nobody can add one, and what else serves need not wait for that.
    if (group === undefined || this.#livingLeader(METADATA_TABLET) === 0) return true;
    const { voters, votersOutgoing } = group.confState;
    const staying = [...metadata().nodes.values()].filter(({ leaving }) => leaving !== true);
    const living = staying.filter(({ id }) => isAlive(id));
    // After a recovery a further process may have a vote, which it is about to give up.
    const lasting = voters.filter((voter) => isFirstProcess(metadata().nodes.get(nodeOf(voter)) ?? {}));
    return votersOutgoing.length === 0 && lasting.length >= Math.min(voterCount(living), voterCount(staying));
  }

  /** What keeps this node itself from serving; the state of other nodes and their tablets does not count. */
  whyNotServing(): string[] {
    const { metadata, node, self, host, mayServe } = this.#options;
    const { nodes, tablets } = metadata();
    const record = nodes.get(node());
    if (record === undefined) return ['this node has not joined a formed cluster yet'];
    if (tablets.size === 0) return [whyNoTablets(metadata())];
    // Once is enough: lag under load must not take one node after the other from a load balancer.
    const replicas = [...(host()?.all() ?? [])];
    this.#hasCaughtUp ||= mayServe() && replicas.every((tablet) => tablet.hasCaughtUp);
    const isCurrent = this.#hasCaughtUp || !replicas.some((tablet) => this.#lags(tablet));
    const isRebuilt = [...tablets.values()].some((tablet) => rebuildingNodes(tablet).includes(record.id));
    return [
      ...(mayServe() ? [] : ['this node cannot confirm its users, schemas and time']),
      ...(isSameNode(record, self()) ? [] : ['the new address of this node is not recorded yet']),
      ...(isCurrent && !(isRebuilt && host()?.counters.replicasLost) ? [] : ['this node is catching up']),
    ];
  }

  /** A tablet without a leader has nothing to catch up with. Just after a start, a leader may be connected before its heartbeat is heard. */
  #lags(tablet: Tablet): boolean {
    const { leaders, isConnected } = this.#options;
    const isLed = this.#livingLeader(tablet.id) !== 0 || isConnected(leaders.get(tablet.id)?.node ?? 0);
    return isLed && !tablet.hasCaughtUp;
  }

  /** 0 when there is none. */
  #livingLeader(tablet: TabletId): NodeId {
    const leader = this.#options.leaders.get(tablet)?.node ?? 0;
    return leader !== 0 && this.#options.isAlive(leader) ? leader : 0;
  }
}
