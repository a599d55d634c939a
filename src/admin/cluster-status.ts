/**
 * The JSON that `/api/status` and `folkmoot status --json` answer with. Scripts rely on these fields: new ones may be
 * added, none is renamed or removed.
 */
import type { Sibling } from '../cluster/machines.ts';
import type { StandbyHealth } from '../cluster/standby/standby-health.ts';
import type { NodeId, NodePorts, Slot, TabletId } from '../cluster/view.ts';

export interface ClusterStatus {
  /** Empty while the cluster is not formed. */
  readonly clusterId: string;
  /** The node that answered; 0 before it has been given an id. */
  readonly self: NodeId;
  /** In order of id. */
  readonly nodes: readonly NodeStatus[];
  /** In order of slots. */
  readonly tablets: readonly TabletStatus[];
  /** Tablets that have fewer living and current voters than the replication factor asks for and the nodes allow. */
  readonly underReplicated: number;
  /** Tablets whose replicas share a zone or a machine although the nodes allow better. */
  readonly misplaced?: readonly TabletId[] | undefined;
  /** The group that holds members, users and schemas. `leader` is 0 while there is none. */
  readonly metadata?: { readonly voters: readonly NodeId[]; readonly leader: NodeId } | undefined;
  /** Replicas that each tablet is to have, once there are enough nodes. */
  readonly replicationFactor?: number | undefined;
  /** The zone that is to have the leaders and the primaries of PostgreSQL, where one is preferred. */
  readonly preferredZone?: string | undefined;
  /** That zone and those that take its place, the best first. Left out unless they are several. */
  readonly preferredZones?: readonly string[] | undefined;
  /** Whether Redis database 0 is spread over all tablets, or together on one. */
  readonly redisKeys?: 'spread' | 'together' | undefined;
  /** What is being restored from a backup, from the start of `folkmoot restore` until it has succeeded. */
  readonly restoring?: string | undefined;
  /** Of a cluster that is a standby, or has been one. */
  readonly standby?: StandbyHealth | undefined;
  /** Each time that `folkmoot recover` went on with the `survivors` alone; no replica was left of the `emptied` tablets. */
  readonly recoveries?:
    | readonly { readonly at_ms: number; readonly survivors: readonly number[]; readonly emptied: readonly number[] }[]
    | undefined;
  /** The first group of PostgreSQL servers, where there is one. */
  readonly postgres?: PostgresStatus;
  /** All of them, where there are several. */
  readonly postgresGroups?: readonly PostgresGroupStatus[];
  /** The last move of a database to a new group. */
  readonly postgresMove?: PostgresMoveStatus;
  /** Of the node that answered; `used_bytes` is without the page cache. */
  readonly memory?: { readonly used_bytes: number; readonly budget_bytes: number; readonly waitingClients: number };
  /** Of the node that answered. `obstacle`: why they are not batched, if they are meant to be. */
  readonly sockets?: { readonly backend: 'batched' | 'portable'; readonly obstacle?: string | undefined };
  /** The node that answered lets clients on its machine in without a login, or with a well-known one, and refuses that to others. */
  readonly trustsOwnMachine?: boolean;
  /** Version of the software of the node that answered. */
  readonly version: string;
  /** What all members understand: 6 for release 0.6, and 7 for 0.7. */
  readonly clusterVersion?: number;
  /** A node keeps the version from rising, by `--hold-cluster-version`. */
  readonly clusterVersionHeld?: boolean;
  /** The names of those nodes. */
  readonly clusterVersionHeldBy?: readonly string[];
  /** During an upgrade: names of the connected members that run an older release than the node that answered. */
  readonly olderNodes?: readonly string[];
  /** During an upgrade: names of the members that run older software or cannot be reached. */
  readonly upgradeWaitsFor?: readonly string[];
  /** Goes up with every change of nodes, tablets, leaders or liveness. */
  readonly viewVersion: number;
}

export interface PostgresStatus {
  readonly availability: 'off' | 'starting' | 'serving' | 'switching' | 'failing-over' | 'unavailable';
  /** Why it does not serve; empty when it does. */
  readonly reason: string;
  /** Goes up with every new primary; 0 before the first. */
  readonly epoch: number;
  /** 0 while there is none. */
  readonly primary: NodeId;
  readonly servers: readonly PostgresServerStatus[];
  /** The servers that commits and elections count on. */
  readonly voters?: readonly NodeId[];
  /** How many readers were asked for; those that there are, are among `servers`. */
  readonly readersWanted?: number;
  /** The primary's logical replication slots. */
  readonly slots?: readonly PostgresSlotStatus[];
  /** Slots that a new primary did not have, for a day. Their consumers have missed changes. */
  readonly lostSlots?: readonly { readonly name: string; readonly at_ms: number }[];
  /** The major version of PostgreSQL, where the primary has reported it. */
  readonly version?: number | undefined;
  /** The last major upgrade that was asked for; `problem` says why pg_upgrade failed, if it did. */
  readonly upgrade?: { readonly epoch: number; readonly version: number; readonly problem: string } | undefined;
  /** What users have set, on all servers. Ordinary users get `(hidden)` for each value. */
  readonly settings: Readonly<Record<string, string>>;
  /** When operators have given up servers that did not answer, and what may have been lost with them. */
  readonly overrides: readonly {
    readonly at_ms: number;
    readonly epoch: number;
    readonly pledged: readonly NodeId[];
  }[];
}

export interface PostgresGroupStatus extends PostgresStatus {
  readonly id: number;
  /** Without `postgres` and the templates, which every group has. Not listed for a cluster's only group. */
  readonly databases: readonly string[];
}

export function postgresGroupsOf({
  postgres,
  postgresGroups,
}: Pick<ClusterStatus, 'postgres' | 'postgresGroups'>): readonly PostgresGroupStatus[] {
  return postgresGroups ?? (postgres === undefined ? [] : [{ id: 1, databases: [], ...postgres }]);
}

/** The settings that wait for a restart, each with the names of the servers that lack it. */
export function pendingSettingsOf({
  servers,
}: Pick<PostgresStatus, 'servers'>): { setting: string; names: string[] }[] {
  return [...new Set(servers.flatMap(({ pending = [] }) => pending))].sort().map((setting) => ({
    setting,
    names: servers.filter(({ pending }) => pending?.includes(setting)).map(({ name }) => name),
  }));
}

/** Null for a server that has not said how far it is: one that was not heard, or is being copied. */
export function knownLag_bytes({
  replayed,
  lag_bytes,
}: Pick<PostgresServerStatus, 'replayed' | 'lag_bytes'>): number | null {
  return replayed === '0/0' ? null : lag_bytes;
}

export interface PostgresMoveStatus {
  readonly database: string;
  readonly from: number;
  readonly to: number;
  readonly phase: 'copying' | 'holding' | 'splitting' | 'opening' | 'cleaning' | 'done' | 'releasing' | 'cancelled';
  /** Why it is given up; empty while it is not. */
  readonly problem: string;
  /** While the copies are ready and old transactions hold it up: which, in words. */
  readonly waiting?: string;
  /** What each server of the new group copies: the whole old group. */
  readonly bytes: number;
  readonly copies: readonly {
    readonly node: NodeId;
    readonly name: string;
    readonly copied_bytes: number;
    readonly note: string;
  }[];
}

export interface PostgresSlotStatus {
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
  /** A consumer is connected. */
  readonly active: boolean;
  /** Bytes of log that are kept for it. */
  readonly retained_bytes: number;
  /** It was too far behind, and PostgreSQL has given it up. */
  readonly invalid: boolean;
  /** The standbys that could go on with it as primary. */
  readonly copies: readonly NodeId[];
}

export interface PostgresServerStatus {
  readonly node: NodeId;
  readonly name: string;
  /** A `learner` is being copied or catches up; nobody reads it. */
  readonly role: 'primary' | 'standby' | 'reader' | 'learner' | 'down';
  /** It is a member as a reader, whatever its role is at the moment. */
  readonly reader?: boolean;
  readonly alive: boolean;
  /** How far it has replayed the log, as PostgreSQL writes it: 0/3000148. 0/0 when that is not known. */
  readonly replayed: string;
  /** Bytes of the log that it still has to replay. It means nothing while `replayed` is 0/0. */
  readonly lag_bytes: number;
  /** How often it has been copied without following the primary in between; left out below two. */
  readonly copiesInARow?: number;
  /** The settings that it takes only by `folkmoot pg restart`; left out when there are none. */
  readonly pending?: readonly string[];
  /** What it does or waits for. */
  readonly note: string;
}

export interface NodeStatus {
  /** Only of a further process of a machine (`--processes`). */
  readonly sibling?: Sibling | undefined;
  readonly id: NodeId;
  readonly name: string;
  readonly host: string;
  readonly alive: boolean;
  readonly ports: NodePorts;
  readonly zone?: string;
  /** The node is being removed from the cluster. */
  readonly leaving?: boolean;
  /** The node is to lead nothing: an operator has said so, or it is about to end. */
  readonly drained?: boolean;
  /** The disk of the node has no room: it takes no writes, and leads nothing if that can be helped. */
  readonly diskFull?: boolean;
  /** The node lacks a change of users or schemas, as it does not reach the metadata leader, and refuses clients. */
  readonly catalogBehind?: boolean;
  /** The symptom for which the node leads nothing, if that can be helped: a broken link, packet loss, a slow disk. */
  readonly sick?: string;
  /** Goes up with every start of the node. */
  readonly epoch?: number;
  /** Given for the node that answered only. */
  readonly uptime_s?: number;
}

export interface TabletStatus {
  readonly id: TabletId;
  /** First and last slot, both inclusive. */
  readonly slots: readonly [Slot, Slot];
  /** Of a merged tablet: the slots at which its earlier parts began, where it is split again most cheaply. */
  readonly sections?: readonly Slot[];
  /** 0 while nobody leads, as far as the answering node knows. */
  readonly leader: NodeId;
  readonly replicas: readonly NodeId[];
  /** Nodes whose replica is not whole yet: it was lost to damage and is rebuilt, or it is new. */
  readonly rebuilding?: readonly NodeId[];
  /** Nodes that give up their replica, and are needed until the others are whole. Left out when there are none. */
  readonly leaving?: readonly NodeId[];
  /** Log entries that the slowest living replica still has to apply; null where the answering node does not know. */
  readonly lag: number | null;
  readonly term?: number;
}

/** A tablet whose replicas are being copied or given up. */
export interface MoveStatus {
  readonly tablet: TabletId;
  readonly from: readonly NodeId[];
  readonly to: readonly NodeId[];
  /** Estimated. */
  readonly left_bytes: number;
}

export interface HealthReport {
  readonly ok: boolean;
  /** Why not, in words for an operator. Empty when `ok`. */
  readonly reasons: readonly string[];
}
