/**
 * What the leader of the metadata group does for the cluster: makes the tablets when the first nodes are there, and keeps the
 * group's own members in step with the nodes. Each step looks at the state anew and does one thing, so that a new leader
 * goes on where the old one stopped.
 */

import type { Logger } from '../../base/log.ts';
import { type ConfChange, ConfChangeType, type ReplicaId, Role } from '../../raft/types.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { ClusterVersion } from '../cluster-version.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { finishRemoval, leavingNode, metadataReplica, replaceLost } from '../metadata/membership-changes.ts';
import { type Metadata, type NodeRecord, putCluster, putTablet, type TabletRecord } from '../metadata/metadata.ts';
import { hasAnswered, isCaughtUp, isMajorityAtHand } from '../metadata/replica-progress.ts';
import type { NodeId } from '../view.ts';
import type { Sizes } from './loads.ts';
import { addMissingReplica } from './replication-factor.ts';
import { metadataVoters, placeTablet, slotsOf, spread } from './spread.ts';
import { betterVoters, voterCount } from './voters.ts';

/** Whether a section of the catalog still depends on a node that is being removed. */
type IsNeeded = (transaction: Transaction, node: NodeId) => boolean;

/** Has a node close its doors; true once it has. */
type CloseDoors = (node: NodeId) => boolean;

/** What is known of the nodes beyond the metadata. */
export interface NodeHistory {
  readonly sizes: Sizes | undefined;
  /** Dead for so long that its vote is to pass on. */
  isGone(node: NodeId): boolean;
}

export class MetadataController {
  readonly #metadata: MetadataGroup;
  readonly #log: Logger;
  readonly #isNeeded: IsNeeded;
  readonly #closeDoors: CloseDoors;
  readonly #history: NodeHistory;
  /** The state in which no replica was missing. */
  #complete: Metadata | null = null;
  #settled: { readonly state: Metadata; readonly confState: Tablet['confState'] } | null = null;
  #busy = false;

  constructor(
    metadata: MetadataGroup,
    logger: Logger,
    history: NodeHistory,
    isNeeded: IsNeeded = () => false,
    closeDoors: CloseDoors = () => true,
  ) {
    this.#closeDoors = closeDoors;
    this.#history = history;
    this.#isNeeded = isNeeded;
    this.#metadata = metadata;
    this.#log = logger;
  }

  /** One step; called when something may have changed and every now and then. `group` is the metadata group's replica here. */
  step(group: Tablet, alive: (node: NodeId) => boolean): void {
    if (this.#busy || !group.serving) return;
    const state = this.#metadata.state;
    if (state.cluster === null) return;
    if (state === this.#settled?.state && group.confState === this.#settled.confState) return;
    this.#manageMembers(group, state, alive);
    this.#manageNodes(group, state, alive);
    if (state.tablets.size === 0 && state.nodes.size >= state.cluster.initialNodes) this.#makeTablets();
    if (this.#isSettled(group, state)) this.#settled = { state, confState: group.confState };
  }

  /** All nodes stay and vote, and no replica is missing: whoever lives or dies, there is nothing to do. */
  #isSettled({ confState }: Tablet, state: Metadata): boolean {
    const { voters, learners, votersOutgoing } = confState;
    const nodes = [...state.nodes.values()];
    if (state !== this.#complete || state.tablets.size === 0 || learners.length + votersOutgoing.length > 0)
      return false;
    if (voters.length !== nodes.length || voters.length !== voterCount(nodes)) return false;
    return nodes.every((node) => node.leaving !== true && voters.includes(metadataReplica(node)));
  }

  #makeTablets(): void {
    this.#busy = true;
    this.#metadata
      .write((transaction, state) => {
        const cluster = state.cluster;
        if (cluster === null || state.tablets.size > 0) return 0;
        const nodes = [...state.nodes.values()];
        let id = cluster.nextTablet;
        for (let number = 0; number < cluster.tabletCount; number++) {
          const placed = placeTablet(number, nodes, cluster.replicationFactor);
          const replicas = placed.map((node) => replicaId(node, 1));
          putTablet(transaction, {
            id: id++,
            ...slotsOf(number, cluster.tabletCount),
            founders: replicas,
            replicas,
            confirmed: replicas,
            generations: Object.fromEntries(placed.map((node) => [String(node), 1])),
          });
        }
        putCluster(transaction, { ...cluster, nextTablet: id });
        return cluster.tabletCount;
      })
      .then(
        (count) => this.#log.info({ tablets: count }, 'tablets made'),
        (error: unknown) => this.#log.warn({ error: String(error) }, 'tablets could not be made; trying again'),
      )
      .finally(() => {
        this.#busy = false;
      });
  }

  /** Gives new replicas in place of lost and missing ones, and lets go of nodes that have nothing any more and that no group needs. */
  #manageNodes(group: Tablet, state: Metadata, alive: (node: NodeId) => boolean): void {
    let mayLeave = false;
    group.readLocal((transaction) => {
      mayLeave = this.#leaver(group, transaction, state) !== undefined;
    });
    const { sizes } = this.#history;
    const nextReplica = (of: Metadata, isAlive = alive): TabletRecord | null =>
      replaceLost(of, isAlive, sizes) ?? addMissingReplica(of, isAlive, sizes);
    if (state !== this.#complete && nextReplica(state, () => true) === null) this.#complete = state;
    if (!mayLeave && (state === this.#complete || nextReplica(state) === null)) return;
    this.#busy = true;
    this.#metadata
      .write((transaction, newest) => {
        const replaced = nextReplica(newest);
        if (replaced !== null) putTablet(transaction, replaced);
        const left = this.#leaver(group, transaction, newest);
        if (left !== undefined) finishRemoval(transaction, left);
        return left;
      })
      .then(
        (left) => {
          if (left !== undefined) this.#log.info({ member: left.id, name: left.name }, 'a node has been removed');
        },
        (error: unknown) => this.#log.warn({ error: String(error) }, 'the members could not be changed; trying again'),
      )
      .finally(() => {
        this.#busy = false;
      });
  }

  #leaver(group: Tablet, transaction: Transaction, state: Metadata): NodeRecord | undefined {
    const isHeld = (node: NodeId): boolean =>
      state.nodes.get(node)?.isForcedOut !== true && this.#isNeeded(transaction, node);
    const free = leavingNode(state, (node) => votesIn(group, node) || isHeld(node));
    return free !== undefined && this.#closeDoors(free.id) ? free : undefined;
  }

  /**
   * Every node has a replica of the metadata group; up to five of them vote. A node that is to be removed gives up its vote first
   * and goes on learning: it has to see where its replicas go, and that it may end.
   */
  #manageMembers(group: Tablet, state: Metadata, alive: (node: NodeId) => boolean): void {
    const raft = group.raft;
    if (raft.role !== Role.leader || raft.hasPendingConfChange) return;
    const { voters, learners, votersOutgoing } = group.confState;
    if (votersOutgoing.length > 0) return;
    const nodes = [...state.nodes.values()];
    const wanted = new Set(nodes.map(metadataReplica));
    const staying = new Set(nodes.filter(({ leaving }) => leaving !== true).map(metadataReplica));
    const isReady = (replica: ReplicaId): boolean =>
      staying.has(replica) && alive(nodeOf(replica)) && isCaughtUp(raft, replica);
    const members = nodes.filter(({ leaving }) => leaving !== true);
    // An older node does not finish starting while there are fewer than `metadataVoters`.
    const mayBeFewer = (state.cluster?.version ?? ClusterVersion.v0_1) >= ClusterVersion.v0_3;
    const count = mayBeFewer ? voterCount(members) : metadataVoters(members.length);
    const locate = (replicas: readonly ReplicaId[]): Member[] =>
      replicas.map((replica) => ({ ...(state.nodes.get(nodeOf(replica)) as NodeRecord), replica }));
    const kept = locate(voters.filter((voter) => staying.has(voter)));
    const spares = locate(learners.filter(isReady));
    const missing = count - kept.length;
    const next = spread(spares, missing, kept).map(({ replica }) => replica);
    if (next.length % 2 === 1 && missing > next.length) {
      // Two voters stand still when either dies, three do not, though one of them still gets the log: so two come at once if they can.
      const second = learners.find(
        (replica) =>
          staying.has(replica) && !next.includes(replica) && alive(nodeOf(replica)) && hasAnswered(raft, replica),
      );
      if (second !== undefined) next.push(second);
    }
    const promotion: ChangedMember[] = next.map((replica) => ({ type: ConfChangeType.addVoter, replica }));

    const leaver = voters.find((voter) => {
      if (staying.has(voter)) return false;
      const left = voters.filter((other) => other !== voter);
      return isMajorityAtHand(raft, [...left, ...next], alive);
    });
    if (leaver === group.replica) {
      // It cannot lead its own leaving: another one takes over and does the rest.
      const heir = voters.find(isReady);
      if (heir !== undefined) {
        group.transferLeadership(heir);
        return;
      }
    } else if (leaver !== undefined) {
      const type = wanted.has(leaver) ? ConfChangeType.addLearner : ConfChangeType.remove;
      // Both at once, so that the group never has fewer voters than it can have.
      group.proposeConfChange({ transition: 'auto', changes: [{ type, replica: leaver }, ...promotion] });
      return;
    }
    const changes = [
      ...learners
        .filter((replica) => !wanted.has(replica))
        .map((replica) => ({ type: ConfChangeType.remove, replica })),
      ...[...wanted]
        .filter((replica) => !voters.includes(replica) && !learners.includes(replica))
        .map((replica) => ({ type: ConfChangeType.addLearner, replica })),
      ...promotion,
    ];
    if (changes.length > 0) group.proposeConfChange({ transition: 'auto', changes });
    else if (kept.length === voters.length) {
      const isGone = ({ id }: Member): boolean => !alive(id) && this.#history.isGone(id);
      const better = betterVoters(kept, spares, count, isGone)?.map(({ replica }) => replica);
      if (better !== undefined && isMajorityAtHand(raft, better, alive)) this.#replaceVoters(group, better, isReady);
    }
  }

  #replaceVoters(group: Tablet, better: readonly ReplicaId[], isReady: (replica: ReplicaId) => boolean): void {
    const { voters } = group.confState;
    if (!better.includes(group.replica)) {
      const heir = voters.find((voter) => better.includes(voter) && isReady(voter));
      if (heir !== undefined) group.transferLeadership(heir);
      return;
    }
    this.#log.info({ voters: better.map(nodeOf) }, 'changing the voters of the metadata group');
    const changes = [
      ...voters
        .filter((voter) => !better.includes(voter))
        .map((replica) => ({ type: ConfChangeType.addLearner, replica })),
      ...better
        .filter((voter) => !voters.includes(voter))
        .map((replica) => ({ type: ConfChangeType.addVoter, replica })),
    ];
    group.proposeConfChange({ transition: 'auto', changes });
  }
}

type Member = NodeRecord & { readonly replica: ReplicaId };
type ChangedMember = ConfChange['changes'][number];

function votesIn(group: Tablet, node: NodeId): boolean {
  const { voters, votersOutgoing } = group.confState;
  return [...voters, ...votersOutgoing].some((replica) => nodeOf(replica) === node);
}
