/**
 * What the leader of the metadata group does for the cluster: makes the tablets when the first nodes are there, and keeps the
 * group's own members in step with the nodes. Each step looks at the state anew and does one thing, so that a new leader
 * goes on where the old one stopped.
 */

import type { Logger } from '../../base/log.ts';
import { type ConfChange, ConfChangeType, type ReplicaId, Role } from '../../raft/types.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { isFirstProcess } from '../machines.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { finishRemoval, leavingNode, metadataReplica } from '../metadata/membership-changes.ts';
import { type Metadata, type NodeRecord, putCluster, putTablet } from '../metadata/metadata.ts';
import { hasAnswered, isCaughtUp, isMajorityAtHand } from '../metadata/replica-progress.ts';
import type { NodeId } from '../view.ts';
import { emptyTablets } from './empty-tablets.ts';
import { isReadyForTablets, withInitialProcesses } from './forming.ts';
import { type Site, without } from './members.ts';
import { slotsOf } from './spread.ts';
import { chooseVoters, electorOf, voterCount } from './voters.ts';

/** Whether a section of the catalog still depends on a node that is being removed. */
type IsNeeded = (transaction: Transaction, node: NodeId) => boolean;

/** Has a node close its doors; true once it has. */
type CloseDoors = (node: NodeId) => boolean;

/** Dead for so long that its vote is to pass on. */
type IsGone = (node: NodeId) => boolean;
/** Orders the voters that could take over, the best first. */
export type RankHeirs = (group: Tablet, heirs: readonly ReplicaId[]) => readonly ReplicaId[];

export class MetadataController {
  readonly #metadata: MetadataGroup;
  readonly #log: Logger;
  readonly #isNeeded: IsNeeded;
  readonly #closeDoors: CloseDoors;
  readonly #isGone: IsGone;
  readonly #rankHeirs: RankHeirs;
  #settled: { readonly state: Metadata; readonly confState: Tablet['confState'] } | null = null;
  #busy = false;
  /** When the number of nodes was last seen to change, before there were tablets. */
  #joined = { nodes: 0, at_ms: 0 };

  constructor(
    metadata: MetadataGroup,
    logger: Logger,
    isGone: IsGone,
    isNeeded: IsNeeded = () => false,
    closeDoors: CloseDoors = () => true,
    rankHeirs: RankHeirs = (_group, heirs) => heirs,
  ) {
    this.#rankHeirs = rankHeirs;
    this.#closeDoors = closeDoors;
    this.#isGone = isGone;
    this.#isNeeded = isNeeded;
    this.#metadata = metadata;
    this.#log = logger;
  }

  /** Makes the tablets of a new cluster when it is time; called after `step`. `isCountChosen`: by `--tablets`. */
  form(now_ms: number, isCountChosen: boolean): void {
    const { state } = this.#metadata;
    if (this.#busy || state.tablets.size > 0) return;
    if (state.nodes.size !== this.#joined.nodes) this.#joined = { nodes: state.nodes.size, at_ms: now_ms };
    if (isReadyForTablets(state, now_ms - this.#joined.at_ms)) this.#makeTablets(isCountChosen);
  }

  /** One step; called when something may have changed and every now and then. `group` is the metadata group's replica here. */
  step(group: Tablet, alive: (node: NodeId) => boolean): void {
    if (this.#busy || !group.serving) return;
    const state = this.#metadata.state;
    if (state.cluster === null) return;
    if (state === this.#settled?.state && group.confState === this.#settled.confState) return;
    this.#manageMembers(group, state, alive);
    this.#letGo(group, state);
    if (this.#isSettled(group, state)) this.#settled = { state, confState: group.confState };
  }

  /** All nodes stay, and all machines vote: whoever lives or dies, there is nothing to do. */
  #isSettled({ confState }: Tablet, state: Metadata): boolean {
    const { voters, learners, votersOutgoing } = confState;
    const nodes = [...state.nodes.values()];
    if (state.tablets.size === 0 || votersOutgoing.length > 0) return false;
    if (voters.length + learners.length !== nodes.length || voters.length !== voterCount(nodes)) return false;
    return nodes.every(
      (node) => node.leaving !== true && (isFirstProcess(node) ? voters : learners).includes(metadataReplica(node)),
    );
  }

  #makeTablets(isCountChosen: boolean): void {
    this.#busy = true;
    this.#metadata
      .write((transaction, state) => {
        if (state.cluster === null || state.tablets.size > 0) return 0;
        const cluster = withInitialProcesses(state.cluster, state, isCountChosen);
        const spans = Array.from({ length: cluster.tabletCount }, (_, number) => slotsOf(number, cluster.tabletCount));
        for (const tablet of emptyTablets(state, spans)) putTablet(transaction, tablet);
        putCluster(transaction, { ...cluster, nextTablet: cluster.nextTablet + cluster.tabletCount });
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

  /** Lets go of nodes that have nothing any more and that no group needs. */
  #letGo(group: Tablet, state: Metadata): void {
    let mayLeave = false;
    group.readLocal((transaction) => {
      mayLeave = this.#leaver(group, transaction, state) !== undefined;
    });
    if (!mayLeave) return;
    this.#busy = true;
    this.#metadata
      .write((transaction, newest) => {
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
   * Every node has a replica of the metadata group; up to five vote, each the first process of a machine. A node that is to be removed gives up its vote first
   * and goes on learning: it has to see where its replicas go, and that it may end.
   */
  #manageMembers(group: Tablet, state: Metadata, alive: (node: NodeId) => boolean): void {
    const raft = group.raft;
    if (raft.role !== Role.leader || raft.hasPendingConfChange) return;
    const { voters, learners, votersOutgoing } = group.confState;
    if (votersOutgoing.length > 0) return;
    const nodes = [...state.nodes.values()].map((node) => this.#memberOf(node, alive));
    const wanted = nodes.map(({ replica }) => replica);
    const staying = nodes.filter(({ isLeaving }) => !isLeaving);
    const spares = staying.filter(({ replica, isAlive }) => isAlive && learners.includes(replica));
    const ready = spares.filter(({ replica }) => isCaughtUp(raft, replica));
    const isLeader = ({ replica }: Member): number => Number(replica === group.replica);
    const chosen = chooseVoters({
      voters: nodes.filter(({ replica }) => voters.includes(replica)).sort((a, b) => isLeader(b) - isLeader(a)),
      ready,
      begun: without(spares, ready).filter(({ replica }) => hasAnswered(raft, replica)),
      staying,
      count: voterCount(staying),
    }).map(({ replica }) => replica);
    const next = this.#stepTowards(group, chosen, alive);
    const demoted = without(voters, next);
    const changes = [
      ...each(ConfChangeType.remove, without([...demoted, ...learners], wanted)),
      ...each(ConfChangeType.addLearner, without(wanted, [...next, ...learners])),
      ...each(ConfChangeType.addVoter, without(next, voters)),
    ];
    if (changes.length === 0 || group.transferee !== 0) return;
    if (demoted.length > 0) this.#log.info({ voters: next.map(nodeOf) }, 'changing the voters of the metadata group');
    group.proposeConfChange({ transition: 'auto', changes });
  }

  /** The voters that this leader can make now. It cannot lead its own leaving: another one takes over and does the rest. */
  #stepTowards(group: Tablet, chosen: readonly ReplicaId[], alive: (node: NodeId) => boolean): readonly ReplicaId[] {
    const { raft, confState, replica } = group;
    const { voters } = confState;
    if (without(voters, chosen).length === 0) return chosen;
    if (!isMajorityAtHand(raft, chosen, alive)) return voters;
    if (chosen.includes(replica)) return chosen;
    const kept = chosen.filter((voter) => voters.includes(voter));
    if (kept.length === 0) return [...voters, ...chosen];
    const heir = this.#rankHeirs(group, kept).find((voter) => alive(nodeOf(voter)) && isCaughtUp(raft, voter));
    if (heir !== undefined) group.transferLeadership(heir);
    return voters;
  }

  #memberOf(node: NodeRecord, alive: (node: NodeId) => boolean): Member {
    return { ...electorOf(node, alive(node.id), this.#isGone), replica: metadataReplica(node) };
  }
}

type Member = Site & { readonly replica: ReplicaId };

function each(type: ConfChangeType, replicas: readonly ReplicaId[]): ConfChange['changes'] {
  return replicas.map((replica) => ({ type, replica }));
}

function votesIn(group: Tablet, node: NodeId): boolean {
  const { voters, votersOutgoing } = group.confState;
  return [...voters, ...votersOutgoing].some((replica) => nodeOf(replica) === node);
}
