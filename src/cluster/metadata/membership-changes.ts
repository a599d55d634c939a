/**
 * What nodes report of themselves, and the end of their membership, as pure functions on the metadata. Each refuses with an
 * error, or gives the state with all of its change. Where replicas go then is for the planner (placement/planner.ts).
 */

import { FolkmootError } from '../../base/errors.ts';
import type { ReplicaId } from '../../raft/types.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { generationOf, nodeOf, replicaId } from '../../tablet/replica-id.ts';
import { meantBy } from '../machines.ts';
import type { NodeId, TabletId } from '../view.ts';
import {
  deleteNode,
  type Metadata,
  type NodeRecord,
  putRemoved,
  type TabletRecord,
  withNode,
  withTablets,
} from './metadata.ts';
import { awaitingNodes, hasReplica, isMember, nodesOf, recallable, withoutRecall } from './tablet-record.ts';

/** `replica` is 0 when the node does not know which one it was. */
interface Loss {
  readonly node: NodeId;
  readonly replica: ReplicaId;
}

/** Goes up whenever a node joins or has been removed. */
export function membershipVersion({ nodes, removed }: Metadata): number {
  return nodes.size + 2 * removed.size;
}

/** The replica of the metadata group that a node is to have. */
export function metadataReplica(record: NodeRecord): ReplicaId {
  return replicaId(record.id, record.metadataGeneration ?? 1);
}

export function tabletOf({ tablets }: Metadata, id: TabletId): TabletRecord {
  const record = tablets.get(id);
  if (record === undefined) throw new FolkmootError('NOT_FOUND', `there is no tablet ${id}`, 'See folkmoot tablets.');
  return record;
}

/** Whether the members that the group has can form a majority without those that are `gone`. */
export function canDoWithout(record: TabletRecord, gone: (node: NodeId) => boolean): boolean {
  return 2 * record.confirmed.filter((replica) => !gone(nodeOf(replica))).length > record.confirmed.length;
}

/** The replica of `node` is lost: it leaves the members, and another one takes its place when it has left. */
function lose(record: TabletRecord, node: NodeId): TabletRecord {
  const position = nodesOf(record).indexOf(node);
  const replicas = record.replicas.toSpliced(position, 1);
  return { ...record, replicas, rebuilding: { ...record.rebuilding, [node]: position } };
}

/** One replica is damaged. Nothing changes when the metadata does not ask for that replica any more. */
export function withLostReplica(state: Metadata, tablet: TabletId, { node, replica }: Loss): Metadata {
  const record = tabletOf(state, tablet);
  if (!record.replicas.some((each) => nodeOf(each) === node && (replica === 0 || replica === each))) return state;
  refuseIfUnrecoverable([record], node);
  return withTablets(state, [lose(record, node)]);
}

/** Which replica a node has lost that has forgotten it. Generations may have been skipped since it was given that one. */
export function lostGeneration(record: TabletRecord, node: NodeId): number {
  const member = [...record.replicas, ...record.confirmed].find((replica) => nodeOf(replica) === node);
  return member === undefined ? (record.generations[node] ?? 1) : generationOf(member);
}

/**
 * All replicas of a node are lost, that of the metadata group included. `epoch` is the node's life that asks: asking again in the
 * same life changes nothing, unless `replica`, the one that it has lost, is the very one that it was given in this life.
 */
export function withLostNode(state: Metadata, epoch: number, { node, replica }: Loss): Metadata {
  const record = state.nodes.get(node);
  if (record === undefined) throw removedError(state, node);
  if ((record.rebuildEpoch ?? 0) >= epoch && replica !== metadataReplica(record)) return state;
  const tablets = [...state.tablets.values()].filter((tablet) => isMember(tablet, node));
  refuseIfUnrecoverable(
    tablets.filter((tablet) => hasReplica(tablet, node)),
    node,
  );
  const lost = tablets.map((tablet) => (hasReplica(tablet, node) ? lose(tablet, node) : withoutRecall(tablet, node)));
  const metadataGeneration = (record.metadataGeneration ?? 1) + 1;
  const rebuilt = { ...record, rebuildEpoch: epoch, metadataGeneration, markedGeneration: metadataGeneration };
  return withNode(withTablets(state, lost), rebuilt);
}

/** Where a leader of 0.3 has recorded the loss of a node, nobody knows whether an outgoing replica there is from before it. */
export function withoutDoubtfulSources({ nodes }: Metadata, record: TabletRecord): TabletRecord {
  const isDoubtful = (node: NodeId): boolean => {
    const { rebuildEpoch, metadataGeneration, markedGeneration } = nodes.get(node) ?? {};
    return rebuildEpoch !== undefined && markedGeneration !== metadataGeneration;
  };
  return recallable(record).map(nodeOf).filter(isDoubtful).reduce(withoutRecall, record);
}

function refuseIfUnrecoverable(records: readonly TabletRecord[], node: NodeId): void {
  const bad = records.filter((record) => {
    const lost = new Set([...awaitingNodes(record), node]);
    const counts = record.confirmed.some((replica) => nodeOf(replica) === node);
    return counts && !canDoWithout(record, (other) => lost.has(other));
  });
  if (bad.length === 0) return;
  throw unrecoverable(
    `node ${node} has damaged replicas of ${bad.length} tablets (${bad.map(({ id }) => id).join(', ')}) of which no majority is left without it`,
  );
}

export function unrecoverable(text: string): FolkmootError {
  return new FolkmootError(
    'UNRECOVERABLE',
    text,
    'Nothing was removed. Start the nodes whose data is undamaged, then this one; if there are not enough of them, run "folkmoot recover", which takes what still reads well, or restore a backup. If several folders are older copies, run "folkmoot clone" on all folders to go on with the newest data among them.',
  );
}

/** A node that is to leave, has no part in any tablet any more and is not needed otherwise. A machine's first process goes last. */
export function leavingNode(state: Metadata, isNeeded: (node: NodeId) => boolean): NodeRecord | undefined {
  const tablets = [...state.tablets.values()];
  for (const record of state.nodes.values()) {
    const isNext = record.leaving === true && meantBy(state.nodes.values(), record.id).length === 1;
    const isFree = isNext && !isNeeded(record.id);
    if (isFree && !tablets.some((tablet) => isMember(tablet, record.id))) return record;
  }
  return undefined;
}

export function finishRemoval(transaction: Transaction, record: NodeRecord): void {
  deleteNode(transaction, record.id);
  putRemoved(transaction, { id: record.id, name: record.name, host: record.host, peerPort: record.ports.peer });
}

export function removedError(state: Metadata, node: NodeId): FolkmootError {
  const removed = state.removed.get(node);
  const name = removed === undefined ? '' : ` (${removed.name})`;
  return new FolkmootError(
    'NODE_REMOVED',
    `node ${node}${name} has been removed from the cluster`,
    'It cannot come back under this identity. To use the machine again, start it with an empty data folder: it joins as a new node.',
  );
}
