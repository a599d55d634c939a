/** The rules of the planner, on each record that the leader of the metadata applies, against the groups' real members. */
import { countMachines } from '../../src/cluster/machines.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../../src/cluster/metadata/metadata.ts';
import { awaitingNodes, incoming, isMember, nodesOf, outgoing } from '../../src/cluster/metadata/tablet-record.ts';
import { RESERVE_BYTES } from '../../src/cluster/placement/loads.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Machine, NodeProcess } from '../cluster/machine.ts';
import { Violation } from './violation.ts';

/** A plan is applied a while after it was made. */
const PLAN_MS = 1_000;
/** The same, and a node looks at its disk once a second. */
const SURVEY_MS = 2_500;

interface Seen {
  metadata: Metadata;
  /** When the node was last dead or full in the eyes of this process. */
  readonly doubtedAt_ms: Map<number, number>;
  /** When its disk last had the size for the planner's reserve. */
  readonly roomyAt_ms: Map<number, number>;
  readonly leadingSince_ms: number;
}

export class PlacementOracle {
  readonly #machines: readonly Machine[];
  readonly #seen = new WeakMap<NodeProcess, Seen>();
  /** By tablet: the replicas that an operator has asked to remove. */
  readonly #unwanted = new Map<number, readonly number[]>();

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  /** The pin does not always show: a change of the factor that is applied together with it lifts it. */
  noteRemoval({ id, replicas }: TabletRecord, node: number): void {
    const asked = replicas.filter((replica) => nodeOf(replica) === node);
    this.#unwanted.set(id, [...(this.#unwanted.get(id) ?? []), ...asked]);
  }

  observe(process: NodeProcess, now_ms: number): void {
    const { cluster } = process;
    const { metadata } = cluster;
    if (cluster.host?.get(METADATA_TABLET)?.serving !== true) {
      this.#seen.delete(process);
      return;
    }
    const seen = this.#seen.get(process) ?? {
      metadata,
      doubtedAt_ms: new Map(),
      roomyAt_ms: new Map(),
      leadingSince_ms: now_ms,
    };
    this.#seen.set(process, seen);
    for (const node of metadata.nodes.keys())
      if (!cluster.isAlive(node) || cluster.isFull(node)) seen.doubtedAt_ms.set(node, now_ms);
    for (const { nodeId, disk } of this.#machines)
      if (disk.size_bytes >= RESERVE_BYTES) seen.roomyAt_ms.set(nodeId, now_ms);
    const before = seen.metadata;
    seen.metadata = metadata;
    if (metadata === before) return;
    const isTrusted = (node: number): boolean =>
      now_ms - (seen.doubtedAt_ms.get(node) ?? seen.leadingSince_ms) > PLAN_MS;
    // A node whose join is applied together with a plan may have joined after that was made.
    const nodes = new Map([...metadata.nodes].filter(([id]) => before.nodes.has(id)));
    for (const record of metadata.tablets.values()) {
      const earlier = before.tablets.get(record.id);
      if (earlier === undefined) continue;
      this.#checkNoVoterGivenUp({ ...metadata, nodes }, earlier, record, isTrusted);
      const cramped = newcomers(earlier, record).find(
        (node) => now_ms - (seen.roomyAt_ms.get(node) ?? seen.leadingSince_ms) > SURVEY_MS,
      );
      if (cramped !== undefined && record.pinnedAt === undefined)
        throw new Violation('sent-without-room', `tablet ${record.id} is copied to node ${cramped}`);
    }
  }

  /**
   * No tablet falls below its factor by giving up a sound voter, unless an operator has placed it. A voter that was
   * already moving off a leaving node is not taken back for a free place, but it must keep a copy that replaces it.
   */
  #checkNoVoterGivenUp(
    { cluster, nodes }: Metadata,
    before: TabletRecord,
    after: TabletRecord,
    isTrusted: (node: number) => boolean,
  ): void {
    const size = (record: TabletRecord): number => record.replicas.length + awaitingNodes(record).length;
    const staying = countMachines([...nodes.values()].filter(({ leaving }) => leaving !== true));
    if (after.pinnedAt !== undefined || size(after) >= Math.min(size(before), cluster?.replicationFactor ?? 0, staying))
      return;
    const sound = outgoing(after).filter((replica) => {
      if (this.#unwanted.get(after.id)?.includes(replica)) return false;
      const machine = this.#machines.find(({ nodeId }) => nodeId === nodeOf(replica));
      const tablet = machine?.process?.cluster.host?.get(after.id);
      const votes = tablet?.replica === replica && tablet.confState.voters.includes(replica);
      return votes && machine?.wasDamaged === false && isTrusted(nodeOf(replica));
    });
    const moving = sound.filter((replica) => outgoing(before).includes(replica) && nodes.get(nodeOf(replica))?.leaving);
    const unreplaced = sound.find((replica) => !moving.includes(replica)) ?? moving[incoming(after).length];
    if (unreplaced === undefined) return;
    throw new Violation('sound-voter-given-up', `tablet ${after.id} gives up node ${nodeOf(unreplaced)} for nobody`);
  }
}

/** Not those that get a replica in place of a lost one. */
function newcomers(before: TabletRecord, after: TabletRecord): number[] {
  return nodesOf(after).filter((node) => !isMember(before, node) && !awaitingNodes(before).includes(node));
}
