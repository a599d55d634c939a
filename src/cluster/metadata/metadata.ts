/**
 * What the metadata group holds: the cluster, its nodes, its tablets. The group is a tablet like any other (id 1, a space of
 * its own); the records are JSON, because they are few and people read them when something is wrong. Every node has a
 * replica, as a voter or a learner, and reads it from its own memory.
 *
 * Keys in space fffffff0: 'c' the cluster | 'f' the catalog version | 'n' node id u32 | 'r' id of a removed node u32 | 't' tablet id u32 | 'z' the catalog |
 * '~' what a standby has staged for its catalog.
 */

import { assert } from '../../base/assert.ts';
import type { ReplicaId } from '../../raft/types.ts';
import type { ByteKey, KeyRange } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { Source } from '../../tablet/replicas/succession.ts';
import type { Sibling } from '../machines.ts';
import { type Announced, type NodeId, type NodePorts, SLOT_COUNT, type SlotSpan, type TabletId } from '../view.ts';
import type { ZoneOrder } from './zone-order.ts';

export const METADATA_TABLET = 1;
export const FIRST_DATA_TABLET = 2;
export const TABLETS_MAX = 2_000;
/** The node that forms the cluster is always the first one, with the first replica of the metadata group. */
export const FIRST_NODE = 1;
export const METADATA_FOUNDERS: readonly ReplicaId[] = [replicaId(FIRST_NODE, 1)];

export const METADATA_SPACE = '\xff\xff\xff\xf0';
export const METADATA_RANGE: KeyRange = { lo: METADATA_SPACE, hi: '\xff\xff\xff\xf1' };
export const CLUSTER_KEY = `${METADATA_SPACE}c`;
/** From here on stands the catalog (catalog/catalog-store.ts). */
const CATALOG_START = `${METADATA_SPACE}z`;

export interface ClusterRecord extends ZoneOrder {
  readonly clusterId: string;
  /** Tablets are made when this many machines have joined. */
  readonly initialNodes: number;
  /** The processes that they had by then, if any had several. */
  readonly initialProcesses?: number;
  /** They get their ids in this order, whoever comes first; those of later nodes follow. */
  readonly initialMembers: readonly { readonly host: string; readonly port: number }[];
  /** As it was asked for; it may be above the number of machines. */
  readonly replicationFactor: number;
  /**
   * True: the preferred zones have come from a backup or a primary. False: an operator has replaced such zones since, perhaps by none.
   *
   */
  readonly inheritsZones?: boolean;
  /** As it was formed, or as the cluster was whose keys it has taken as they are. */
  readonly tabletCount: number;
  /** As it was formed itself, if a restore has replaced `tabletCount`. */
  readonly ownTabletCount?: number;
  /** The `membershipVersion` at which an operator has last merged tablets: until it changes, their number is left alone. */
  readonly mergedByHandAt?: number;
  /** The machines that share their tablets (placement/copysets.ts), as the planner last found them. From version 7 on. */
  readonly copysets?: readonly (readonly NodeId[])[];
  readonly nextNode: NodeId;
  readonly nextTablet: TabletId;
  /** The cluster version (cluster-version.ts); 1 when left out. */
  readonly version?: number;
  /** The version at which it was formed; left out before 3. */
  readonly formedVersion?: number;
  /** Oldest first. */
  readonly recoveries?: readonly RecoveryRecord[];
}

/** An operator has gone on with the survivors of a lost majority. Kept for ever. */
export interface RecoveryRecord {
  readonly at_ms: number;
  /** The id that the cluster had until then. */
  readonly origin: string;
  /** Ascending. */
  readonly survivors: readonly NodeId[];
  /** Tablets of which no replica was left. */
  readonly emptied: readonly TabletId[];
}

export interface NodeRecord {
  readonly id: NodeId;
  /** 40 hexadecimal digits. */
  readonly redisId: string;
  readonly name: string;
  readonly host: string;
  readonly zone: string;
  readonly ports: NodePorts;
  readonly announced?: Announced | undefined;
  readonly sibling?: Sibling | undefined;
  /** How many processes a new cluster was told to wait for on this node's machine, if several. It is not kept up to date. */
  readonly processes?: number | undefined;
  /** Drawn by the joining process, so that a repeated request finds the node it has made already. */
  readonly token: string;
  /** The generation of the node's replica of the metadata group; 1 when left out. */
  readonly metadataGeneration?: number;
  /** The life of the node that last said that it has lost everything. */
  readonly rebuildEpoch?: number;
  /** The `metadataGeneration` at which its outgoing replicas were marked as lost too. A leader of 0.3 does not mark them. */
  readonly markedGeneration?: number;
  /** The node is to be removed: its replicas are being moved. */
  readonly leaving?: boolean;
  /** Its removal does not wait for sections of the catalog that depend on it. */
  readonly isForcedOut?: boolean;
}

/** What is kept of a node that was removed, so that it is told so and its id is never given out again. */
export interface RemovedRecord {
  readonly id: NodeId;
  readonly name: string;
  readonly host: string;
  readonly peerPort: number;
}

export interface TabletRecord {
  readonly id: TabletId;
  readonly slotFirst: number;
  readonly slotLast: number;
  /** Where its sections begin, but for the first (view.ts). Only on a standby do they change. */
  readonly sections?: readonly number[];
  /** Left out for the tablets that the cluster was formed with. */
  readonly origin?: Origin;
  /** Of one that a standby or a restore has made for a copy: the catalog version of that moment, and a term above those of the old tablets. */
  readonly replaced?: { readonly fence: number; readonly term: number };
  /** It is being split or merged, under its leader of this term. The id is that of its first successor. */
  readonly attempt?: { readonly id: TabletId; readonly term: number };
  /** An operator has made its first slot a boundary, so it is merged with the tablet before it only by hand. */
  readonly isSplitByHand?: boolean;
  /** The members that the group began with, empty; never changes. */
  readonly founders: readonly ReplicaId[];
  /** The members that the group is to have; its leader works towards it. The first one is the preferred leader. */
  readonly replicas: readonly ReplicaId[];
  /**
   * The members that the group had when its leader last confirmed that a change was complete, and those that were asked for
   * and given up since: any of these may still be needed for a quorum.
   */
  readonly confirmed: readonly ReplicaId[];
  /** The highest generation given to a replica so far, by node. */
  readonly generations: Readonly<Record<string, number>>;
  /** Nodes whose replica was lost to damage and that are to be given another, with its place in `replicas`, by node. */
  readonly rebuilding?: Readonly<Record<string, number>>;
  /** Replicas that were given up, or whose copy was called off, while no other node could take them; made up for when one can. */
  readonly vacant?: number;
  /** The node that an operator has made the leader; it is preferred to the first of `replicas`. */
  readonly chosenLeader?: NodeId | undefined;
  /** The `membershipVersion` at which an operator has last placed a replica or the leader (placement/wishes.ts). */
  readonly pinnedAt?: number;
}

/** The split or merge that has made a tablet (docs/internals/reshaping.md). */
export interface Origin {
  /** In order of slots. */
  readonly sources: readonly (Source & SlotSpan)[];
  /** The members that the group began with, each with the last state of the sources. */
  readonly founders: readonly ReplicaId[];
  /** It campaigns first. */
  readonly leader: NodeId;
  /** The group's log begins in this term, above those of the sources. */
  readonly term: number;
  /** The catalog version of that moment: no source had a higher fence. */
  readonly fence: number;
  readonly at_ms: number;
}

export interface Metadata {
  readonly cluster: ClusterRecord | null;
  readonly nodes: ReadonlyMap<NodeId, NodeRecord>;
  readonly tablets: ReadonlyMap<TabletId, TabletRecord>;
  readonly removed: ReadonlyMap<NodeId, RemovedRecord>;
}

export const EMPTY_METADATA: Metadata = { cluster: null, nodes: new Map(), tablets: new Map(), removed: new Map() };

/** Reads everything. The records are few, so every change reads all of them again. */
export function readMetadata(transaction: Transaction): Metadata {
  let cluster: ClusterRecord | null = null;
  const nodes = new Map<NodeId, NodeRecord>();
  const tablets = new Map<TabletId, TabletRecord>();
  const removed = new Map<NodeId, RemovedRecord>();
  transaction.scan(METADATA_SPACE, CATALOG_START, false, (key, value) => {
    const record: unknown = JSON.parse(value.toString('utf8'));
    const kind = key[METADATA_SPACE.length];
    if (kind === 'c') cluster = record as ClusterRecord;
    else if (kind === 'n') nodes.set((record as NodeRecord).id, record as NodeRecord);
    else if (kind === 't') tablets.set((record as TabletRecord).id, record as TabletRecord);
    else if (kind === 'r') removed.set((record as RemovedRecord).id, record as RemovedRecord);
    return true;
  });
  return { cluster, nodes, tablets, removed };
}

/** It has been split, merged or discarded. Ids ascend, so this is false for one that the node has yet to hear of. */
export function isRetired({ cluster, tablets }: Metadata, id: TabletId): boolean {
  return id !== METADATA_TABLET && id < (cluster?.nextTablet ?? 0) && !tablets.has(id);
}

export function withTablets(state: Metadata, records: Iterable<TabletRecord>): Metadata {
  const tablets = new Map(state.tablets);
  for (const record of records) tablets.set(record.id, record);
  return { ...state, tablets };
}

export function withNode(state: Metadata, record: NodeRecord): Metadata {
  return { ...state, nodes: new Map(state.nodes).set(record.id, record) };
}

/** Writes the records of `after` that are not those of `before`. */
export function putChanges(transaction: Transaction, before: Metadata, after: Metadata): void {
  if (after.cluster !== null && after.cluster !== before.cluster) putCluster(transaction, after.cluster);
  for (const [id, record] of after.nodes) if (record !== before.nodes.get(id)) putNode(transaction, record);
  for (const [id, record] of after.tablets) if (record !== before.tablets.get(id)) putTablet(transaction, record);
}

export function putCluster(transaction: Transaction, record: ClusterRecord): void {
  transaction.put(CLUSTER_KEY, toBytes(record));
}

export function putNode(transaction: Transaction, record: NodeRecord): void {
  transaction.put(`${METADATA_SPACE}n${idKey(record.id)}`, toBytes(record));
}

export function deleteNode(transaction: Transaction, id: NodeId): void {
  transaction.delete(`${METADATA_SPACE}n${idKey(id)}`);
}

export function putRemoved(transaction: Transaction, record: RemovedRecord): void {
  transaction.put(`${METADATA_SPACE}r${idKey(record.id)}`, toBytes(record));
}

export function deleteRemoved(transaction: Transaction, id: NodeId): void {
  transaction.delete(`${METADATA_SPACE}r${idKey(id)}`);
}

export function putTablet(transaction: Transaction, record: TabletRecord): void {
  assert(record.slotFirst <= record.slotLast && record.slotLast < SLOT_COUNT, 'a tablet owns a range of slots');
  transaction.put(`${METADATA_SPACE}t${idKey(record.id)}`, toBytes(record));
}

export function deleteTablet(transaction: Transaction, id: TabletId): void {
  transaction.delete(`${METADATA_SPACE}t${idKey(id)}`);
}

function idKey(id: number): ByteKey {
  const key = Buffer.allocUnsafe(4);
  key.writeUInt32BE(id, 0);
  return key.toString('latin1');
}

function toBytes(record: object): Buffer {
  return Buffer.from(JSON.stringify(record), 'utf8');
}
