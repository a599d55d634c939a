/**
 * What nodes, joining processes and operators ask each other outside the hot paths: small JSON documents. Input from the network
 * is checked here, so that the rest may rely on its shape.
 */

import { ERRORS, type ErrorCode, FolkmootError } from '../../base/errors.ts';
import {
  anyOf,
  count,
  flag,
  listOf,
  oneOf,
  optional,
  orNull,
  parseAs,
  recordOf,
  type TypeOf,
  text,
  where,
} from '../../base/shape.ts';
import { isSeveralProcesses, isSibling } from '../machines.ts';
import { isZoneList } from '../metadata/zone-order.ts';
import { isReplicationFactor } from '../placement/replication-factor.ts';
import { lineage, peerLineages } from './lineage.ts';
import { isPorts } from './node-ports.ts';
import { inventory } from './recovery/inventory.ts';

const NAME_LENGTH_MAX = 255;
const PORT_LENGTH_MAX = ':65535'.length;

const id = where(count, (value) => value > 0);
const name = where(text, ({ length }) => length <= NAME_LENGTH_MAX);
const announced = optional(recordOf({ host: name, ports: isPorts }));

const seed = recordOf({ node: count, host: text, port: count, sibling: optional(isSibling) });
export type Seed = TypeOf<typeof seed>;

const joinRequest = where(
  recordOf({
    type: oneOf('join'),
    /** The newest cluster version that the process knows. */
    version: id,
    token: name,
    redisId: name,
    name,
    host: name,
    zone: name,
    ports: isPorts,
    announced,
    sibling: optional(isSibling),
    /** Of a machine's first process: how many it is to have, if more than one. A new cluster waits for them before it makes tablets. */
    processes: optional(where(count, isSeveralProcesses)),
  }),
  ({ sibling, processes }) => sibling === undefined || processes === undefined,
);
export type JoinRequest = TypeOf<typeof joinRequest>;

/** Asks whether the process belongs to a cluster. */
const helloRequest = recordOf({
  type: oneOf('hello'),
  /** The member that asks: it is told when it has been removed. Left out by a process that is none. */
  node: optional(count),
  /** The member that asks, when it has lost its replica of the metadata group: who is asked may not reach it any more later. */
  damaged: optional(id),
  /** Makes the request longer than a packet. */
  padding: optional(text),
});
export type HelloRequest = TypeOf<typeof helloRequest>;

/** Asks the leader of the metadata group for a change. */
const replicaRequest = recordOf({ type: oneOf('addReplica', 'removeReplica', 'chooseLeader'), tablet: id, node: id });
export type ReplicaRequest = TypeOf<typeof replicaRequest>;

/** The leader of a tablet has reached the `replicas` of its record. `confirmed` is of the same record. */
const confirmRequest = recordOf({
  type: oneOf('confirm'),
  tablet: id,
  node: id,
  replicas: listOf(count),
  confirmed: listOf(count),
});
export type ConfirmRequest = TypeOf<typeof confirmRequest>;

/** The leader of a tablet asks whether its record, by its `placementKey`, is the newest. Answered with `again` when it is not. */
const checkRecordRequest = recordOf({ type: oneOf('checkRecord'), tablet: id, key: text });

/** A member has lost a replica to damage and asks for another one. `replica` is 0 when it does not know which one it was. */
const rebuildReplicaRequest = recordOf({ type: oneOf('rebuildReplica'), tablet: id, node: id, replica: count });
export type RebuildReplicaRequest = TypeOf<typeof rebuildReplicaRequest>;

/**
 * A member has lost its replica of the metadata group, and with it all others. Answered with `again` until the group works
 * without the lost one, then with the generation of the one that the member is to have.
 */
const rebuildNodeRequest = recordOf({
  type: oneOf('rebuildNode'),
  clusterId: name,
  node: id,
  epoch: id,
  /** The lost replica of the metadata group; 0 when it does not know which one it was. */
  replica: count,
});
export type RebuildNodeRequest = TypeOf<typeof rebuildNodeRequest>;

/** Asks the leader of the metadata group to take a node out of the cluster. */
const removeNodeRequest = recordOf({
  type: oneOf('removeNode'),
  node: id,
  /** Also when a part of the cluster that has its members in the catalog cannot go on without the node. */
  isForced: optional(flag),
});
export type RemoveNodeRequest = TypeOf<typeof removeNodeRequest>;

/** Asks the leader of a tablet to hand it to a node. */
const transferRequest = recordOf({ type: oneOf('transfer'), tablet: id, node: id });
export type TransferRequest = TypeOf<typeof transferRequest>;

/** A member tells where it is now. */
const moveRequest = recordOf({
  type: oneOf('move'),
  node: id,
  name,
  host: name,
  zone: name,
  ports: isPorts,
  announced,
});
export type MoveRequest = TypeOf<typeof moveRequest>;

/** Asks the leader of the metadata group to change the number of replicas of each tablet. */
const factorRequest = recordOf({ type: oneOf('setReplicationFactor'), factor: where(count, isReplicationFactor) });
export type FactorRequest = TypeOf<typeof factorRequest>;

/** Asks the leader of the metadata group to prefer a zone, or none. */
const zoneRequest = where(
  recordOf({
    type: oneOf('setPreferredZone'),
    zone: orNull(name),
    /** The zones that take its place, the best first. Left out when there are none. */
    fallbacks: optional(listOf(text)),
  }),
  ({ zone, fallbacks = [] }) => zone === null || isZoneList([zone, ...fallbacks]),
);
export type ZoneRequest = TypeOf<typeof zoneRequest>;

/** A process that is to form the cluster asks for a vote, or gives it back (forming-votes.ts). */
const voteRequest = recordOf({
  type: oneOf('vote', 'returnVote'),
  /** Host and peer port. */
  founder: where(text, ({ length }) => length <= NAME_LENGTH_MAX + PORT_LENGTH_MAX),
  /** Goes up with each attempt of this founder. */
  attempt: id,
});
export type VoteRequest = TypeOf<typeof voteRequest>;

/** A process asks what is known of the node that it takes itself for (identity-check.ts). */
const identifyRequest = recordOf({ type: oneOf('identify'), clusterId: name, node: id, epoch: id, process: id });
export type IdentifyRequest = TypeOf<typeof identifyRequest>;

/** A survivor asks another what its folder held (recovery/recovery-start.ts). */
const inventoryRequest = recordOf({ type: oneOf('inventory') });
export type InventoryRequest = TypeOf<typeof inventoryRequest>;

const clusterRequest = anyOf(
  identifyRequest,
  inventoryRequest,
  factorRequest,
  zoneRequest,
  voteRequest,
  moveRequest,
  joinRequest,
  helloRequest,
  replicaRequest,
  confirmRequest,
  checkRecordRequest,
  transferRequest,
  rebuildReplicaRequest,
  rebuildNodeRequest,
  removeNodeRequest,
);
export type ClusterRequest = TypeOf<typeof clusterRequest>;

/** Where the logs of the answering node's replicas end. */
const logEnds = listOf(recordOf({ tablet: count, replica: count, index: count, term: count }));
export type LogEnds = TypeOf<typeof logEnds>;

const clusterReply = recordOf({
  /** Empty when all is well, else why not, in words for an operator. */
  error: text,
  /** The asked process belongs to no cluster yet, or does not lead what it would have to: ask again or elsewhere. */
  again: flag,
  clusterId: name,
  /** join: the node that the joining process is from now on. */
  node: count,
  seeds: listOf(seed),
  /** Code and cure of `error` where it is one of the product's table (base/errors.ts), else empty. */
  code: text,
  cure: text,
  /** rebuildNode: generation of the asking node's replica of the metadata group. */
  generation: count,
  /** hello: the answering member has lost its replica of the metadata group. */
  damaged: flag,
  /** hello: its replicas run, none is lost, no read of them fails, and their groups can spare a voter. */
  readsWell: optional(flag),
  /** join: the cluster refuses who does not know its secret. */
  isStrict: flag,
  /** join. */
  clusterVersion: optional(id),
  /** identify: another process as that node, by its epoch or 0, and whether it is alive. `lineage` is the answering node's own. */
  seen: optional(recordOf({ epoch: count, isAlive: flag, lineage: orNull(lineage) })),
  /** identify. */
  remembered: optional(peerLineages),
  /** identify. */
  logEnds: optional(logEnds),
  inventory: optional(inventory),
  /** inventory: as `Recovery.plan`. */
  plan: optional(name),
});
export type ClusterReply = TypeOf<typeof clusterReply>;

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
  return parseAs(clusterRequest, bytes) ?? null;
}

/** Null when the bytes are no reply of this version. */
export function decodeReply(bytes: Buffer): ClusterReply | null {
  return parseAs(clusterReply, bytes) ?? null;
}
