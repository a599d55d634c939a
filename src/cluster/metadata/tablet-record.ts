/** What a tablet's record says of its replicas, and the edits that keep its lists and generations right. */
import type { ReplicaId } from '../../raft/types.ts';
import { generationOf, nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { NodeId } from '../view.ts';
import type { TabletRecord } from './metadata.ts';

/** Whether the members that the group is to have are those that its leader has confirmed. */
export function isConfirmed({ confirmed, replicas }: TabletRecord): boolean {
  return confirmed.length === replicas.length && confirmed.every((replica, i) => replica === replicas[i]);
}

/** Differs between any two records that ask for other members, also when a move was called off between them. */
export function placementKey({ replicas, confirmed, generations }: TabletRecord): string {
  return JSON.stringify([replicas, confirmed, generations]);
}

export function nodesOf({ replicas }: TabletRecord): NodeId[] {
  return replicas.map(nodeOf);
}

export function hasReplica(record: TabletRecord, node: NodeId): boolean {
  return record.replicas.some((replica) => nodeOf(replica) === node);
}

/** It has a replica, or one that the group may still count on. */
export function isMember(record: TabletRecord, node: NodeId): boolean {
  return hasReplica(record, node) || record.confirmed.some((replica) => nodeOf(replica) === node);
}

/** Replicas that are being copied. */
export function incoming({ replicas, confirmed }: TabletRecord): ReplicaId[] {
  return replicas.filter((replica) => !confirmed.includes(replica));
}

/** Replicas that are being given up, those that were confirmed first. */
export function outgoing({ replicas, confirmed }: TabletRecord): ReplicaId[] {
  return confirmed.filter((replica) => !replicas.includes(replica));
}

/** Nodes whose replica was lost and that have not been given another one yet. */
export function awaitingNodes(record: TabletRecord): NodeId[] {
  return Object.keys(record.rebuilding ?? {}).map(Number);
}

/** Nodes that have no whole replica yet: theirs was lost, or is new. */
export function rebuildingNodes(record: TabletRecord): NodeId[] {
  return [...new Set([...awaitingNodes(record), ...incoming(record).map(nodeOf)])];
}

/** The outgoing replicas that still have their data, and so may stay after all. */
export function recallable(record: TabletRecord): ReplicaId[] {
  const lost = awaitingNodes(record);
  const isNewest = (replica: ReplicaId): boolean => generationOf(replica) === record.generations[nodeOf(replica)];
  return outgoing(record).filter((replica) => isNewest(replica) && !lost.includes(nodeOf(replica)));
}

/** Skips a generation, so that the outgoing replica of `node`, which has lost its data or may never have had it, is not taken back. */
export function withoutRecall(record: TabletRecord, node: NodeId): TabletRecord {
  if (!outgoing(record).some((replica) => nodeOf(replica) === node)) return record;
  return { ...record, generations: { ...record.generations, [node]: (record.generations[node] ?? 0) + 1 } };
}

/** Gives `node` the replica that it is giving up, or else one of a new generation. `position` 0 makes it the preferred leader. */
export function withReplica(record: TabletRecord, node: NodeId, position = record.replicas.length): TabletRecord {
  const isRecalled = recallable(record).some((replica) => nodeOf(replica) === node);
  const generation = (record.generations[node] ?? 0) + (isRecalled ? 0 : 1);
  const replicas = record.replicas.toSpliced(position, 0, replicaId(node, generation));
  return { ...record, replicas, generations: { ...record.generations, [node]: generation } };
}

/**
 * The replica of `node` is given up, and kept until the group works without it: it may have become a member since the last
 * confirmation, and even the only one.
 */
export function withoutNode(record: TabletRecord, node: NodeId): TabletRecord {
  const isThere = (replica: ReplicaId): boolean => nodeOf(replica) === node;
  const replicas = record.replicas.filter((replica) => !isThere(replica));
  return { ...record, replicas, confirmed: [...record.confirmed, ...incoming(record).filter(isThere)] };
}

export function withoutRebuilding(record: TabletRecord, node: NodeId): TabletRecord {
  const { [node]: _position, ...rebuilding } = record.rebuilding ?? {};
  return { ...record, rebuilding };
}

/** The record whose replicas are on `nodes`. Newcomers take the places of those that go, and with them the preference to lead. */
export function onNodes(record: TabletRecord, nodes: readonly NodeId[]): TabletRecord {
  const newcomers = nodes.filter((node) => !hasReplica(record, node));
  let after = record;
  for (const node of nodesOf(record).filter((each) => !nodes.includes(each))) {
    const position = nodesOf(after).indexOf(node);
    const heir = newcomers.shift();
    after = withoutNode(after, node);
    if (heir !== undefined) after = withReplica(after, heir, position);
  }
  return newcomers.reduce((each, node) => withReplica(each, node), after);
}

export function preferredLeader({ replicas, chosenLeader }: TabletRecord): ReplicaId | undefined {
  return replicas.find((replica) => nodeOf(replica) === chosenLeader) ?? replicas[0];
}
