/**
 * What nodes, joining processes and operators ask each other outside the hot paths: small JSON documents. Input from the network
 * is checked here, so that the rest may rely on its shape.
 */

import { ERRORS, type ErrorCode, FolkmootError } from '../../base/errors.ts';
import { count, flag, listOf, orNull, recordOf, type TypeOf } from '../../base/shape.ts';
import { isSeveralProcesses, isSibling, type Sibling } from '../machines.ts';
import { isZoneList } from '../metadata/zone-order.ts';
import { isReplicationFactor } from '../placement/replication-factor.ts';
import type { Announced, NodeId, NodePorts, TabletId } from '../view.ts';
import { lineage, type PeerLineages, peerLineages } from './lineage.ts';
import { isPorts } from './node-ports.ts';
import { type Inventory, inventory } from './recovery/inventory.ts';

/** A host name and a port. */
const ADDRESS_LENGTH_MAX = 255 + 6;

export interface Seed {
  readonly node: NodeId;
  readonly host: string;
  readonly port: number;
  readonly sibling?: Sibling | undefined;
}

export interface JoinRequest {
  readonly type: 'join';
  /** The newest cluster version that the process knows; 1 when left out. */
  readonly version?: number;
  readonly token: string;
  readonly redisId: string;
  readonly name: string;
  readonly host: string;
  readonly zone: string;
  readonly ports: NodePorts;
  readonly announced?: Announced | undefined;
  readonly sibling?: Sibling | undefined;
  /** Of a machine's first process: how many it is to have, if more than one. A new cluster waits for them before it makes tablets. */
  readonly processes?: number | undefined;
}

/** Asks whether the process belongs to a cluster. */
export interface HelloRequest {
  readonly type: 'hello';
  /** The member that asks: it is told when it has been removed. Left out by a process that is none. */
  readonly node?: NodeId;
  /** The member that asks, when it has lost its replica of the metadata group: who is asked may not reach it any more later. */
  readonly damaged?: NodeId;
  /** Makes the request longer than a packet. */
  readonly padding?: string;
}

/** Asks the leader of the metadata group for a change. */
export interface ReplicaRequest {
  readonly type: 'addReplica' | 'removeReplica' | 'chooseLeader';
  readonly tablet: TabletId;
  readonly node: NodeId;
}

/** The leader of a tablet has reached the `replicas` of its record. */
export interface ConfirmRequest {
  readonly type: 'confirm';
  readonly tablet: TabletId;
  readonly node: NodeId;
  readonly replicas: readonly number[];
  /** Of the same record; left out before 0.4. */
  readonly confirmed?: readonly number[];
}

/** The leader of a tablet asks whether its record is the newest. Answered with `again` when it is not. */
export interface CheckRecordRequest {
  readonly type: 'checkRecord';
  readonly tablet: TabletId;
  /** `placementKey` of the record. */
  readonly key: string;
}

/** A member has lost a replica to damage and asks for another one. */
export interface RebuildReplicaRequest {
  readonly type: 'rebuildReplica';
  readonly tablet: TabletId;
  readonly node: NodeId;
  /** 0 when it does not know which one it was. */
  readonly replica: number;
}

/**
 * A member has lost its replica of the metadata group, and with it all others. Answered with `again` until the group works
 * without the lost one, then with the generation of the one that the member is to have.
 */
export interface RebuildNodeRequest {
  readonly type: 'rebuildNode';
  readonly clusterId: string;
  readonly node: NodeId;
  readonly epoch: number;
  /** The lost replica of the metadata group; 0 when it does not know which one it was. */
  readonly replica: number;
}

/** Asks the leader of the metadata group to take a node out of the cluster. */
export interface RemoveNodeRequest {
  readonly type: 'removeNode';
  readonly node: NodeId;
  /** Also when a part of the cluster that has its members in the catalog cannot go on without the node. */
  readonly isForced?: boolean;
}

/** Asks the leader of a tablet to hand it to a node. */
export interface TransferRequest {
  readonly type: 'transfer';
  readonly tablet: TabletId;
  readonly node: NodeId;
}

/** A member tells where it is now. */
export interface MoveRequest {
  readonly type: 'move';
  readonly node: NodeId;
  readonly name: string;
  readonly host: string;
  readonly zone: string;
  readonly ports: NodePorts;
  readonly announced?: Announced | undefined;
}

/** Asks the leader of the metadata group to change the number of replicas of each tablet. */
export interface FactorRequest {
  readonly type: 'setReplicationFactor';
  readonly factor: number;
}

/** Asks the leader of the metadata group to prefer a zone, or none. From cluster version 4. */
export interface ZoneRequest {
  readonly type: 'setPreferredZone';
  readonly zone: string | null;
  /** The zones that take its place, the best first. Left out when there are none. From cluster version 6. */
  readonly fallbacks?: readonly string[];
}

/** A process that is to form the cluster asks for a vote, or gives it back (forming-votes.ts). */
export interface VoteRequest {
  readonly type: 'vote' | 'returnVote';
  /** Host and peer port. */
  readonly founder: string;
  /** Goes up with each attempt of this founder. */
  readonly attempt: number;
}

/** A process asks what is known of the node that it takes itself for (identity-check.ts). */
export interface IdentifyRequest {
  readonly type: 'identify';
  readonly clusterId: string;
  readonly node: NodeId;
  readonly epoch: number;
  readonly process: number;
}

/** A survivor asks another what its folder held (recovery/recovery-start.ts). */
export interface InventoryRequest {
  readonly type: 'inventory';
}

/** Another process as that node: its epoch, or 0, and whether it is alive. `lineage` is the answering node's own. */
const seen = recordOf({ epoch: count, isAlive: flag, lineage: orNull(lineage) });

/** Where the logs of the answering node's replicas end. */
const logEnds = listOf(recordOf({ tablet: count, replica: count, index: count, term: count }));
export type LogEnds = TypeOf<typeof logEnds>;

export type ClusterRequest =
  | IdentifyRequest
  | InventoryRequest
  | FactorRequest
  | ZoneRequest
  | VoteRequest
  | MoveRequest
  | JoinRequest
  | HelloRequest
  | ReplicaRequest
  | ConfirmRequest
  | CheckRecordRequest
  | TransferRequest
  | RebuildReplicaRequest
  | RebuildNodeRequest
  | RemoveNodeRequest;

export interface ClusterReply {
  /** Empty when all is well, else why not, in words for an operator. */
  readonly error: string;
  /** The asked process belongs to no cluster yet, or does not lead what it would have to: ask again or elsewhere. */
  readonly again: boolean;
  readonly clusterId: string;
  /** join: the node that the joining process is from now on. */
  readonly node: NodeId;
  readonly seeds: readonly Seed[];
  /** Code and cure of `error` where it is one of the product's table (base/errors.ts), else empty. */
  readonly code: string;
  readonly cure: string;
  /** rebuildNode: generation of the asking node's replica of the metadata group. */
  readonly generation: number;
  /** hello: the answering member has lost its replica of the metadata group. */
  readonly damaged: boolean;
  /** hello: its replicas run, none is lost, no read of them fails, and their groups can spare a voter. Left out before 0.6. */
  readonly readsWell?: boolean;
  /** join: the cluster refuses who does not know its secret. */
  readonly isStrict: boolean;
  /** join; left out before 0.5. */
  readonly clusterVersion?: number;
  /** identify. */
  readonly seen?: TypeOf<typeof seen>;
  /** identify. */
  readonly remembered?: PeerLineages;
  /** identify. */
  readonly logEnds?: LogEnds;
  readonly inventory?: Inventory;
  /** inventory: as `Recovery.plan`. */
  readonly plan?: string | undefined;
}

export function reply(fields: Partial<ClusterReply>): ClusterReply {
  return {
    error: '',
    again: false,
    clusterId: '',
    node: 0,
    seeds: [],
    code: '',
    cure: '',
    generation: 0,
    damaged: false,
    isStrict: false,
    ...fields,
  };
}

export function errorReply(error: unknown): ClusterReply {
  if (error instanceof FolkmootError) return reply({ error: error.message, code: error.code, cure: error.cure });
  return reply({ error: error instanceof Error ? error.message : String(error) });
}

/** The error of a reply as it was thrown where it came from. */
export function errorOf(answer: ClusterReply): Error {
  if (answer.code in ERRORS) return new FolkmootError(answer.code as ErrorCode, answer.error, answer.cure);
  return new Error(answer.error);
}

export function encode(message: ClusterRequest | ClusterReply): Buffer {
  return Buffer.from(JSON.stringify(message), 'utf8');
}

/** Null when the bytes are no request of this version. */
export function decodeRequest(bytes: Buffer): ClusterRequest | null {
  const value = parse(bytes);
  if (value === null) return null;
  switch (value['type']) {
    case 'hello':
      return {
        type: 'hello',
        ...(isId(value['node']) ? { node: value['node'] as NodeId } : {}),
        ...(isId(value['damaged']) ? { damaged: value['damaged'] as NodeId } : {}),
      };
    case 'inventory':
      return { type: 'inventory' };
    case 'join':
      return isText(value, ['token', 'redisId', 'name', 'host', 'zone']) &&
        isId(value['version'] ?? 1) &&
        isPorts(value['ports']) &&
        isAnnounced(value['announced']) &&
        isPlaceOnMachine(value)
        ? (value as unknown as JoinRequest)
        : null;
    case 'move':
      return isId(value['node']) &&
        isText(value, ['name', 'host', 'zone']) &&
        isPorts(value['ports']) &&
        isAnnounced(value['announced'])
        ? (value as unknown as MoveRequest)
        : null;
    case 'addReplica':
    case 'removeReplica':
    case 'chooseLeader':
    case 'transfer':
      return isId(value['tablet']) && isId(value['node']) ? (value as unknown as ReplicaRequest) : null;
    case 'rebuildNode':
      return isId(value['node']) &&
        isId(value['epoch']) &&
        Number.isSafeInteger(value['replica']) &&
        isText(value, ['clusterId'])
        ? (value as unknown as RebuildNodeRequest)
        : null;
    case 'rebuildReplica':
      return isId(value['tablet']) && isId(value['node']) && Number.isSafeInteger(value['replica'])
        ? (value as unknown as RebuildReplicaRequest)
        : null;
    case 'identify':
      return isId(value['node']) && isId(value['epoch']) && isId(value['process']) && isText(value, ['clusterId'])
        ? (value as unknown as IdentifyRequest)
        : null;
    case 'setReplicationFactor':
      return isReplicationFactor(value['factor']) ? (value as unknown as FactorRequest) : null;
    case 'setPreferredZone':
      return isZoneRequest(value) ? (value as unknown as ZoneRequest) : null;
    case 'vote':
    case 'returnVote':
      return typeof value['founder'] === 'string' &&
        value['founder'].length <= ADDRESS_LENGTH_MAX &&
        isId(value['attempt'])
        ? (value as unknown as VoteRequest)
        : null;
    case 'removeNode':
      return isId(value['node']) ? (value as unknown as RemoveNodeRequest) : null;
    case 'checkRecord':
      return isId(value['tablet']) && typeof value['key'] === 'string'
        ? (value as unknown as CheckRecordRequest)
        : null;
    case 'confirm':
      return isId(value['tablet']) && isId(value['node']) && Array.isArray(value['replicas'])
        ? (value as unknown as ConfirmRequest)
        : null;
    default:
      return null;
  }
}

/** Null when the bytes are no reply of this version. */
export function decodeReply(bytes: Buffer): ClusterReply | null {
  const value = parse(bytes);
  if (value === null) return null;
  // An error may be as long as it needs to be to help.
  if (typeof value['error'] !== 'string' || !isText(value, ['clusterId'])) return null;
  if (typeof value['again'] !== 'boolean') return null;
  if (!Number.isSafeInteger(value['node']) || !Array.isArray(value['seeds'])) return null;
  if (!isId(value['clusterVersion'] ?? 1)) return null;
  if (value['seen'] !== undefined && !seen(value['seen'])) return null;
  if (value['remembered'] !== undefined && !peerLineages(value['remembered'])) return null;
  if (value['logEnds'] !== undefined && !logEnds(value['logEnds'])) return null;
  if (value['plan'] !== undefined && !isText(value, ['plan'])) return null;
  if (value['inventory'] !== undefined && !inventory(value['inventory'])) return null;
  return reply(value as Partial<ClusterReply>);
}

function parse(bytes: Buffer): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(bytes.toString('utf8'));
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : null;
  } catch {
    // Not JSON: the caller refuses it.
    return null;
  }
}

function isZoneRequest(value: Record<string, unknown>): boolean {
  const { zone, fallbacks = [] } = value;
  return zone === null || (isText(value, ['zone']) && Array.isArray(fallbacks) && isZoneList([zone, ...fallbacks]));
}

function isText(value: Record<string, unknown>, names: readonly string[]): boolean {
  return names.every((name) => typeof value[name] === 'string' && (value[name] as string).length <= 255);
}

function isId(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0;
}

/** Only a machine's first process says how many it has. */
function isPlaceOnMachine({ sibling, processes }: Record<string, unknown>): boolean {
  if (sibling !== undefined) return isSibling(sibling) && processes === undefined;
  return processes === undefined || isSeveralProcesses(processes);
}

function isAnnounced(value: unknown): boolean {
  if (value === undefined) return true;
  if (typeof value !== 'object' || value === null) return false;
  return isText(value as Record<string, unknown>, ['host']) && isPorts((value as Announced).ports);
}
