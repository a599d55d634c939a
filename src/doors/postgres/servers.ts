/** What the gateway needs to know of the PostgreSQL servers behind it: who is the primary, who may be read, how to reach them. */
import type { Duplex } from 'node:stream';
import type { NodeId } from '../../cluster/view.ts';

export type Availability = 'off' | 'starting' | 'serving' | 'switching' | 'failing-over' | 'unavailable';

export interface ServerView {
  readonly node: NodeId;
  /** The node's name. */
  readonly name: string;
  readonly role: 'primary' | 'standby' | 'reader' | 'learner' | 'down';
  /** In the zone of this node. */
  readonly isNear?: boolean;
  readonly isAlive: boolean;
  /** What it had replayed when last heard, as a 64-bit LSN; 0n while unknown. Learned about every 100 ms. */
  readonly replayedLsn: bigint;
}

export interface PostgresView {
  readonly availability: Availability;
  /** Says in one line why it is not serving, and the cure; '' when it is. */
  readonly reason: string;
  /** The primary's epoch; goes up with every promotion. */
  readonly epoch: number;
  /** 0 while nobody may be written to: statements wait. */
  readonly primary: NodeId;
  /** It takes connections and is about to be the primary; 0 for nobody. What is sent there has to wait until it is. */
  readonly upcoming: NodeId;
  readonly servers: readonly ServerView[];
  /** Transactions are read-only, because disks are full. */
  readonly isFull?: boolean;
  /** Of PostgreSQL; 0 or left out while it is not known. */
  readonly majorVersion?: number;
  /** `client_min_messages` is `error` for all servers, or is about to be. */
  readonly hidesWarnings?: boolean;
  /** Changes with the servers' `idle_session_timeout` and `statement_timeout`, which the gateway also enforces. */
  readonly timeouts?: string;
  /** Its roles are copies of those of a first group that was lost. */
  readonly hasLostRoles?: boolean;
  /** The cluster is a standby, or on its way to or from being one: the gateway writes nothing of its own. */
  readonly isStandby?: boolean;
  /** All servers replay another cluster's backup, `primary` too, so nothing can be committed. */
  readonly isFed?: boolean;
  /** The primary is read-only by default alone, which clients are not to lift. */
  readonly refusesWrites?: boolean;
  /** What a client commits all the same is going to be lost. */
  readonly losesCommits?: boolean;
  /** Changes when a base backup replaces the data, whose positions cannot be compared with those before. */
  readonly base?: number;
}

export interface PostgresServers {
  /** A new object after every change. No listener runs within this call. */
  view(): PostgresView;
  /** What `view` gave last, or a newer one. Cheaper, since a primary's lease is not checked. */
  readonly lastView?: PostgresView | null;
  /** Calls `listener` after every change of availability, epoch, primary, upcoming, membership, `hidesWarnings`, `timeouts`. Returns what ends that. */
  watch(listener: () => void): () => void;
  /**
   * A byte stream to the PostgreSQL server of a node: its unix socket here, or through the tunnel. Errors come as 'error'; nothing
   * was sent yet then. `pooled`: it is for clients' statements.
   */
  connect(node: NodeId, use?: 'pooled'): Duplex;
  /** On the node of that epoch's primary: a position in its log with all that was acknowledged or read. Else null. */
  shippedPosition?(epoch: number): bigint | null;
  /** Asks the primary's node for that. Null: only the server can tell. `done` may be called at once. */
  askShippedPosition?(done: (lsn: bigint | null) => void): void;
}

export type GroupId = number;
/** It owns the roles, and has the databases that no other group has. */
export const FIRST_GROUP: GroupId = 1;

/** The groups of servers, and which of them has each database. */
export interface PostgresDirectory {
  readonly all: readonly (PostgresServers & { readonly id: GroupId })[];
  /** The database that is on its way to a new group, and whether its transactions wait. */
  readonly moving: { readonly database: string; readonly to: GroupId; readonly isHeld: boolean } | null;
  ownerOf(database: string): GroupId;
  /** Undefined for a name that no group is known to have. */
  listedIn(database: string): GroupId | undefined;
  /** Resolves with the group that has the name, which is `group` if it was free. */
  reserve(database: string, group: GroupId): Promise<GroupId>;
  /** Calls `listener` after every change. Returns what ends that. */
  watch(listener: () => void): () => void;
}

/** The gateway gives this to the groups. */
export interface GatewayControl {
  /** Also those that are logging in. */
  readonly hasClients: boolean;
  /**
   * Resolves when no transaction of this node's clients runs on the group's primary, or after `patience_ms` with how many still do.
   * While the view says `switching` no new one begins. With a database that is held for a move: the same for that one.
   */
  quiesce(patience_ms: number, group?: GroupId, database?: string): Promise<number>;
  /** On the node of a group's primary. Resolves when that has the roles as they are now. */
  updateRoles(group: GroupId): Promise<void>;
  /** What the primary of a further group runs before it serves, so that every change of its roles is seen. */
  readonly noteRoles: (query: (sql: string) => Promise<readonly unknown[]>) => Promise<void>;
}
